//! The processes of the examples `fencing_sqlite` and `fencing_postgres`, in which a database
//! refuses the write of an old instance.
//!
//! ```text
//! driver ── starts ──► east, west   one of them has the lease and runs the singleton
//!        └─ starts ──► south        calls the singleton
//! ```
//! 1. The first instance is about to write. The driver pauses its process.
//! 2. The lease ends. The other node starts a new instance, which writes.
//! 3. The old process goes on, and its write reaches the database.
//!
//! ```text
//! driver   starts the nodes, pauses one of them, and checks the outcome
//! node     a node of the cluster, and the pause of its process
//! report   the steps that nodes report to the driver
//! ```

mod driver;
mod node;
mod report;

pub use self::driver::Driver;
pub use self::node::Node;

use std::io;

use crate::testbed::process::die_with_the_parent;

/// The nodes, each alone in the region of the same name.
const NODES: [&str; 3] = ["east", "west", CALLER];
/// The node that calls the singleton. Its region is a witness, so it never runs the singleton.
const CALLER: &str = "south";
/// How many items are sold while the old process is paused.
const SALES: usize = 2;

/// The error of an example. The rig knows no database, so that other rigs build without its client.
pub trait DatabaseError: std::error::Error + Send + Sync + 'static {
    /// Returns whether the database has refused an old instance.
    fn is_refusal(&self) -> bool;
}

/// The part that this process has in the example.
#[derive(Debug)]
pub enum Role {
    /// The process that the user has started.
    Driver(Driver),
    /// A process that the driver has started.
    Node(Node),
}

impl Role {
    /// Reads the role from the command line, which is empty for the driver.
    ///
    /// # Errors
    ///
    /// The driver cannot create a directory, or a node finds that the driver is gone.
    pub fn of_this_process() -> io::Result<Self> {
        let arguments: Vec<String> = std::env::args().skip(1).collect();
        if let [name, dir, config] = &arguments[..] {
            die_with_the_parent()?;
            Ok(Self::Node(Node::new(name, dir, config)))
        } else {
            Ok(Self::Driver(Driver::new()?))
        }
    }
}
