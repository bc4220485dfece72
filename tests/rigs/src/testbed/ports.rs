//! Free ports on 127.0.0.1.
//!
//! The ports lie below those that the kernel takes for outgoing connections. So the port of a
//! killed node is still free when the node is restarted.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::{fs, io};

/// The lowest port that is tried.
const PORT_MIN: u16 = 10_000;
/// The first port for outgoing connections, when the kernel does not name one.
const EPHEMERAL_PORT_MIN_DEFAULT: u16 = 32_768;

/// Finds ports that are free for TCP and UDP.
#[derive(Debug)]
pub struct Ports {
    next: u16,
    end: u16,
}

impl Default for Ports {
    fn default() -> Self {
        Self::new()
    }
}

impl Ports {
    /// Begins at a port that differs between two runs at the same time.
    pub fn new() -> Self {
        let range =
            fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").unwrap_or_default();
        let first = range
            .split_whitespace()
            .next()
            .and_then(|word| word.parse().ok());
        let end = first.unwrap_or(EPHEMERAL_PORT_MIN_DEFAULT);
        // When the kernel leaves no ports below its own, ports in the middle of the range are the
        // best choice.
        let end = if end <= PORT_MIN + 1_000 {
            EPHEMERAL_PORT_MIN_DEFAULT
        } else {
            end
        };
        let spread = u64::from(end - PORT_MIN);
        let offset = u64::from(std::process::id()).wrapping_mul(97) % spread;
        let offset = u16::try_from(offset).expect("less than a number of ports");
        Self {
            next: PORT_MIN + offset,
            end,
        }
    }

    /// Returns the next free port, with the address 127.0.0.1.
    ///
    /// # Errors
    ///
    /// No port is free.
    pub fn take(&mut self) -> io::Result<SocketAddr> {
        for _ in PORT_MIN..self.end {
            let addr = SocketAddr::from((Ipv4Addr::LOCALHOST, self.next));
            self.next += 1;
            if self.next == self.end {
                self.next = PORT_MIN;
            }
            if TcpListener::bind(addr).is_ok() && UdpSocket::bind(addr).is_ok() {
                return Ok(addr);
            }
        }
        Err(io::Error::new(
            io::ErrorKind::AddrInUse,
            "no port is free on 127.0.0.1",
        ))
    }
}
