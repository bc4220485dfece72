//! The processes of the chat: three regions with one node each.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use rigs::testbed::cluster_file;
use rigs::testbed::ports::Ports;
use serde_json::{Value, json};

use crate::{Outcome, PATIENCE, until};

pub(crate) const LOBBY: &str = "/rooms/eu/lobby";
const REGIONS: [&str; 3] = ["east", "west", "south"];

/// A node, which is killed when this value is dropped.
pub(crate) struct Node {
    pub(crate) http: SocketAddr,
    admin: SocketAddr,
    dir: PathBuf,
    process: Option<Child>,
}

impl Node {
    /// Starts the nodes. Rooms prefer the first one, and then the second.
    pub(crate) fn start_three(dir: &Path) -> Outcome<[Self; 3]> {
        let mut ports = Ports::new();
        let addresses = [ports.take()?, ports.take()?, ports.take()?];
        let mut start = |index: usize| -> Outcome<Self> {
            let mut node = Self {
                http: ports.take()?,
                admin: ports.take()?,
                dir: dir.join(REGIONS[index]),
                process: None,
            };
            let mut file =
                cluster_file::node("chat", REGIONS[index], "n1", addresses[index], &node.dir)
                    .set("admin.listen", node.admin)
                    .set("singletons.rooms.places.eu", [REGIONS[0], REGIONS[1]]);
            for (region, address) in REGIONS.into_iter().zip(addresses) {
                file = file.region(region, 1, [address]);
                file = file.set(&format!("regions.{region}.initial_voters"), ["n1"]);
            }
            fs::create_dir(&node.dir)?;
            fs::write(node.dir.join("regions.toml"), file.to_string())?;
            node.start()?;
            Ok(node)
        };
        Ok([start(0)?, start(1)?, start(2)?])
    }

    pub(crate) fn start(&mut self) -> Outcome {
        let program = std::env::current_exe()?.with_file_name("chat");
        if !program.exists() {
            return Err("run `cargo build -p chat` first".into());
        }
        let log = self.dir.join("log");
        let log = File::options().create(true).append(true).open(log)?;
        // `setpriv` becomes the chat, which the kernel then kills if the rig dies.
        let process = Command::new("setpriv")
            .args(["--pdeathsig", "KILL"])
            .arg(program)
            .current_dir(&self.dir)
            .env_remove("CARGO_MANIFEST_DIR")
            .env("CHAT_LISTEN", self.http.to_string())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()?;
        self.process = Some(process);
        Ok(())
    }

    /// Sends SIGKILL, and waits until the process is gone.
    pub(crate) fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _killed = process.kill();
            let _gone = process.wait();
        }
    }

    pub(crate) fn wait_until_ready(&self) -> Outcome {
        until("a node to be ready", || {
            Ok(self.expect("GET /ready", &Value::Null, 200, "").is_ok())
        })
    }

    /// Waits until the lobby is in the node's own tree of actors.
    pub(crate) fn wait_for_the_lobby(&self) -> Outcome {
        let what = format!("the lobby to run on {}", self.dir.display());
        until(&what, || {
            Ok(send(self.admin, "GET /tree", &Value::Null)?.contains("\"lobby\""))
        })
    }

    /// Says a text in the lobby as a user of that name, so that no rate limit applies.
    pub(crate) fn say(&self, text: &str) -> Outcome {
        let line = json!({"user": text, "text": text});
        self.expect(&format!("PUT {LOBBY}/lines/{text}"), &line, 200, "")
    }

    /// Fails unless the response has this status and contains this text.
    pub(crate) fn expect(&self, request: &str, body: &Value, status: u16, text: &str) -> Outcome {
        let response = send(self.http, request, body)?;
        if response.starts_with(&format!("HTTP/1.1 {status}")) && response.contains(text) {
            return Ok(());
        }
        Err(format!("{request} must get {status} with {text:?}, but got: {response}").into())
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
    }
}

fn send(address: SocketAddr, request: &str, body: &Value) -> Outcome<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let length = body.to_string().len();
    let request = format!(
        "{request} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\
         Content-Type: application/json\r\nContent-Length: {length}\r\n\r\n{body}"
    );
    stream.write_all(request.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}
