//! A writer with an expired epoch, like a holder that was paused for too long and then goes on.
//!
//! It is an actor with a lease of that epoch which always claims to be valid. So its messages have
//! the same stamp as those of the real holder had.

use std::error::Error;
use std::net::SocketAddr;
use std::sync::Arc;

use quorate::durable::{Lease, Validity};
use quorate::prelude::*;

use super::ledger::{self, Ledger, Refusal};

/// The reaction of the ledger to a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The ledger entered the charge.
    Accepted,
    /// The ledger refused the charge.
    Refused {
        /// The highest epoch that the ledger has seen.
        highest: u64,
    },
}

/// Sends writes with expired epochs.
#[derive(Debug)]
pub struct StaleWriter {
    system: System,
    ledger: SocketAddr,
}

impl StaleWriter {
    /// Prepares writes to the ledger at this address.
    pub fn new(ledger: SocketAddr) -> Self {
        Self {
            system: System::new("stale-writer"),
            ledger,
        }
    }

    /// Sends a write with this epoch.
    ///
    /// # Errors
    ///
    /// The ledger did not answer, or the write arrived without its epoch.
    pub async fn write(&self, epoch: u64) -> Result<Answer, Box<dyn Error + Send + Sync>> {
        let ledger = ledger::find(&self.system, self.ledger).await?;
        // Takes a new singleton name for each epoch, so that the runtime does not drop the message
        // as stale. Only the fence of the ledger can refuse it.
        let lease = Lease::new(&format!("stale-writer/{epoch}"), epoch, Arc::new(ForEver));
        let writer = self.system.spawn(Writer::spec(ledger).lease(lease)).await?;
        let answer = writer.write().await?;
        self.system.terminate(&writer).await;
        match answer? {
            Ok(_) => Ok(Answer::Accepted),
            Err(Refusal::Stale(highest)) => Ok(Answer::Refused { highest }),
            Err(Refusal::Unstamped) => Err("the write arrived without its epoch".into()),
        }
    }
}

struct ForEver;

impl Validity for ForEver {
    fn is_valid(&self) -> bool {
        true
    }
}

/// Writes with the epoch of its lease.
#[actor(restart = temporary)]
struct Writer {
    ledger: ActorRef<Ledger>,
}

#[actor(local)]
impl Writer {
    #[init]
    fn open(ledger: ActorRef<Ledger>) -> Self {
        Self { ledger }
    }

    /// Writes a charge.
    pub async fn write(&mut self) -> Result<Result<u64, Refusal>, CallError> {
        self.ledger.enter(0, 1).await
    }
}
