//! The processes of the bank, and a small client of HTTP.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use rigs::Outcome;
use rigs::testbed::cluster_file;
use rigs::testbed::ports::Ports;
use rustix::process::{Pid, Signal, kill_process};

use crate::{PATIENCE, until};

/// A node, which is killed when this value is dropped.
pub(crate) struct Node {
    pub(crate) http: SocketAddr,
    dir: PathBuf,
    pub(crate) process: Child,
}

/// A connection that stays open for further requests.
pub(crate) struct Connection(BufReader<TcpStream>);

/// Returns a command whose process the kernel kills if the rig dies.
pub(crate) fn command(program: impl AsRef<Path>) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL"]).arg(program.as_ref());
    command
}

impl Node {
    /// Starts one node in each of these regions, and waits for the cluster.
    pub(crate) fn start_all(dir: &Path, regions: &[&str]) -> Outcome<Vec<Self>> {
        let mut ports = Ports::new();
        let addresses = regions.iter().map(|_| ports.take());
        let (addresses, mut nodes) = (addresses.collect::<Result<Vec<_>, _>>()?, Vec::new());
        for (region, own) in regions.iter().zip(&addresses) {
            let (dir, http) = (dir.join(region), ports.take()?);
            let mut file = cluster_file::node("bank", region, "n1", *own, &dir);
            for (region, address) in regions.iter().zip(&addresses) {
                file = file.region(region, 1, [*address]);
                file = file.set(&format!("regions.{region}.initial_voters"), ["n1"]);
            }
            fs::create_dir(&dir)?;
            fs::write(dir.join("regions.toml"), file.to_string())?;
            let process = spawn(&dir, http)?;
            nodes.push(Self { http, dir, process });
        }
        nodes.iter().try_for_each(Self::wait_until_ready)?;
        Ok(nodes)
    }

    /// Ends the process by a signal, and waits for that.
    pub(crate) fn end(&mut self, signal: Signal) -> Outcome {
        kill_process(Pid::from_child(&self.process), signal)?;
        let status = self.process.wait()?;
        let has_cut_off =
            fs::read_to_string(self.dir.join("log"))?.contains("server has not ended");
        if signal == Signal::TERM && (!status.success() || has_cut_off) {
            return Err(format!("a node has not ended its requests in order: {status}").into());
        }
        Ok(())
    }

    pub(crate) fn restart(&mut self) -> Outcome {
        self.process = spawn(&self.dir, self.http)?;
        Ok(())
    }

    /// Returns the number of payments in a user's wallet.
    pub(crate) fn payments(&self, user: &str) -> Option<u64> {
        let headers = format!("Authorization: Bearer {user}\r\n");
        let balance = Connection::open(self.http)
            .ok()?
            .send("GET /wallet/balance", &headers, "");
        balance.ok()?.parse::<serde_json::Value>().ok()?["number"].as_u64()
    }

    pub(crate) fn wait_until_ready(&self) -> Outcome {
        until("a node to be ready", || self.payments("probe").is_some())
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _killed = self.process.kill();
        let _gone = self.process.wait();
    }
}

fn spawn(dir: &Path, http: SocketAddr) -> Outcome<Child> {
    let log = File::options()
        .create(true)
        .append(true)
        .open(dir.join("log"))?;
    let mut node = command(std::env::current_exe()?);
    let region = dir
        .file_name()
        .ok_or("the folder has the name of the region")?;
    node.args(["node", &http.to_string()])
        .arg(region)
        .current_dir(dir);
    Ok(node.stdout(log.try_clone()?).stderr(log).spawn()?)
}

impl Connection {
    pub(crate) fn open(address: SocketAddr) -> Outcome<Self> {
        let stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        Ok(Self(BufReader::new(stream)))
    }

    /// Sends a request, and returns the head of its answer. Each header ends with its line break.
    pub(crate) fn begin(&mut self, line: &str, headers: &str, json: &str) -> Outcome<String> {
        let request = format!(
            "{line} HTTP/1.1\r\nHost: bank\r\n{headers}Content-Type: application/json\r\n\
             Content-Length: {}\r\n\r\n{json}",
            json.len()
        );
        self.0.get_mut().write_all(request.as_bytes())?;
        let mut head = String::new();
        while self.0.read_line(&mut head)? > "\r\n".len() {}
        Ok(head)
    }

    /// Returns the port of this end, and that of the other one.
    pub(crate) fn ports(&self) -> Outcome<[u16; 2]> {
        let stream = self.0.get_ref();
        Ok([stream.local_addr()?.port(), stream.peer_addr()?.port()])
    }

    /// As `begin`, but returns the body of an answer with the status 200.
    pub(crate) fn send(&mut self, line: &str, headers: &str, json: &str) -> Outcome<String> {
        let head = self.begin(line, headers, json)?;
        let length = head
            .lines()
            .find_map(|it| it.strip_prefix("content-length: "));
        let mut body = vec![0; length.ok_or("the answer has no length")?.parse()?];
        self.0.read_exact(&mut body)?;
        let body = String::from_utf8(body)?;
        if !head.starts_with("HTTP/1.1 200") {
            return Err(format!("{line} has failed: {head}{body}").into());
        }
        Ok(body)
    }
}
