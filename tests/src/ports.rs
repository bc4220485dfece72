//! Loopback addresses for nodes that start later, or start again.
//!
//! A port that the system chose is free for any other socket while its node is down. A node of
//! another test could then answer there. These ports lie below the range that the system uses.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::atomic::{AtomicU32, Ordering};

const FIRST: u32 = 12_000;
const COUNT: u32 = 20_000;
/// Processes with consecutive ids begin this many ports apart.
const STRIDE: u32 = 1_237;

/// Returns a free address that this process has not had before.
///
/// # Panics
///
/// When all ports are used up.
pub fn free_address() -> SocketAddr {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let start = std::process::id() % COUNT * STRIDE;
    loop {
        let taken = TAKEN.fetch_add(1, Ordering::Relaxed);
        assert!(taken < COUNT, "no free port is left");
        let port = u16::try_from(FIRST + (start + taken) % COUNT).expect("it is below 32,000");
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        if TcpListener::bind(address).is_ok() {
            return address;
        }
    }
}
