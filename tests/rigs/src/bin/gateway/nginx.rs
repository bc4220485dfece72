//! [`Nginx`]: runs the configuration of the gateway's guide in front of the bank.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Child;

use rigs::Outcome;
use rigs::testbed::ports::Ports;

use crate::node::{Node, command};
use crate::until;

/// The proxy, which is killed when this value is dropped.
pub(crate) struct Nginx {
    pub(crate) http: SocketAddr,
    process: Child,
}

impl Nginx {
    /// Gives the guide's text the addresses of these nodes, and lets the pages of `origin` in.
    pub(crate) fn start(dir: &Path, guide: &str, nodes: &[Node], origin: &str) -> Outcome<Self> {
        let http = Ports::new().take()?;
        let mut servers = guide.replace("127.0.0.1:8000", &http.to_string());
        for (number, node) in nodes.iter().enumerate() {
            servers = servers.replace(&format!("127.0.0.1:808{number}"), &node.http.to_string());
        }
        let servers = servers.replace("https://app.example.com", origin);
        let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        let folders = folders.map(|it| format!("{it}_temp_path {it};")).concat();
        let file = dir.join("nginx.conf");
        fs::write(
            &file,
            format!(
                "daemon off; master_process off; pid nginx.pid; error_log nginx.log; events {{}}\n\
                 http {{ access_log off; {folders}\n{servers}}}"
            ),
        )?;
        let process = command("nginx")
            .arg("-p")
            .arg(dir)
            .arg("-c")
            .arg(file)
            .spawn()?;
        let nginx = Self { http, process };
        until("nginx to listen", || TcpStream::connect(http).is_ok())?;
        Ok(nginx)
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        let _killed = self.process.kill();
        let _gone = self.process.wait();
    }
}
