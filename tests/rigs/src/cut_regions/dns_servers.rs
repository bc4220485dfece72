//! The DNS servers of the hub: dnsmasq answers the nodes, and forwards to a BIND that has the zone.
//! Many offices, containers and virtual machines have such a pair.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use super::network::HUB;
use crate::three_regions::layout::{DOMAIN, NodePlan, REGIONS, srv_name};

/// The port of the BIND.
const ZONE_PORT: u16 = 5300;

/// The two servers. They are killed when this is dropped.
pub(super) struct DnsServers {
    dir: PathBuf,
    /// The serial number of the zone.
    serial: u32,
    /// The server with the zone, and the one that forwards to it.
    servers: [Child; 2],
}

impl DnsServers {
    /// The address that the nodes ask.
    pub(super) const ADDR: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(HUB), 53);

    /// Starts both servers, with a zone that has these nodes. Their files are written to `dir`.
    ///
    /// # Errors
    ///
    /// A server or a file cannot be created.
    pub(super) fn start(dir: &Path, nodes: &[NodePlan]) -> io::Result<Self> {
        let dir = dir.join("dns");
        fs::create_dir_all(&dir)?;
        fs::write(dir.join("zone"), zone(nodes, 1))?;
        let folder = dir.display();
        let config = format!(
            "options {{ directory \"{folder}\"; listen-on port {ZONE_PORT} {{ {HUB}; }}; listen-on-v6 {{ none; }}; \
             pid-file none; session-keyfile \"{folder}/session.key\"; recursion no; dnssec-validation no; }};\n\
             controls {{ }};\nzone \"{DOMAIN}\" {{ type master; file \"zone\"; }};\n"
        );
        fs::write(dir.join("named.conf"), config)?;
        let start = |program: &str, arguments: &[&str]| {
            let log = File::create(dir.join(program).with_extension("log"))?;
            Command::new(program)
                .args(arguments)
                .current_dir(&dir)
                .stdin(Stdio::null())
                .stdout(log.try_clone()?)
                .stderr(log)
                .spawn()
        };
        let named = start("named", &["-g", "-c", "named.conf"])?;
        let forwarder = [
            "--keep-in-foreground",
            "--conf-file=/dev/null",
            "--pid-file=",
            "--user=root",
            "--bind-interfaces",
            "--no-resolv",
            "--no-hosts",
            &format!("--listen-address={HUB}"),
            &format!("--server={HUB}#{ZONE_PORT}"),
        ];
        let servers = [named, start("dnsmasq", &forwarder)?];
        Ok(Self {
            dir,
            serial: 1,
            servers,
        })
    }

    /// Replaces the zone by one that has these nodes.
    ///
    /// # Errors
    ///
    /// The file cannot be written, or the server has ended.
    pub(super) fn update(&mut self, nodes: &[NodePlan]) -> io::Result<()> {
        self.serial += 1;
        fs::write(self.dir.join("zone"), zone(nodes, self.serial))?;
        let named = Pid::from_child(&self.servers[0]);
        Ok(kill_process(named, Signal::HUP)?)
    }
}

impl Drop for DnsServers {
    fn drop(&mut self) {
        for server in &mut self.servers {
            // An error means that it has ended already.
            let _ended = server.kill();
            let _status = server.wait();
        }
    }
}

/// Returns the zone with the nodes of all regions.
fn zone(nodes: &[NodePlan], serial: u32) -> String {
    let mut zone = format!(
        "$TTL 1\n$ORIGIN {DOMAIN}.\n@ SOA ns root {serial} 60 60 60 1\n@ NS ns\nns A {HUB}\n"
    );
    for region in REGIONS {
        for node in nodes.iter().filter(|node| node.region == region) {
            let host = format!("{}.{region}.{DOMAIN}.", node.name);
            // Writing to a string never fails.
            let _written = writeln!(
                zone,
                "{}. SRV 0 33 {} {host}\n{host} A {}",
                srv_name(region),
                node.listen.port(),
                node.listen.ip()
            );
        }
    }
    zone
}
