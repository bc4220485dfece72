//! The ledger: the store that the singleton writes to, in a process outside of the cluster.
//!
//! It keeps the highest epoch of all writers, and refuses writes with a lower one. This alone stops
//! a writer that was paused, for however long, and then goes on. The ledger needs no clock for
//! that.

use std::net::SocketAddr;

use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener, Pem, Tls, TlsError};
use quorate_regions::fencing::{Epoch, Fence};

use super::layout::CLUSTER;

/// The name under which the ledger is found.
pub static LEDGER: Name<Ledger> = Name::new("ledger");

/// The label of the ledger's system.
const SYSTEM: &str = "ledger";

/// A certificate and its key, which the ledger and its clients share. They protect nothing, because
/// everybody can read them here. But a listener beyond loopback needs some.
const CERTIFICATE: &[u8] = include_bytes!("ledger.pem");

/// A sum of charges, protected by a fence.
#[actor]
#[derive(Default)]
pub struct Ledger {
    fence: Fence,
    balance_cents: u64,
    totals: Totals,
}

/// The totals with which instances of the singleton went on.
#[message]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// The highest total that the regions had, as far as the ledger knows.
    saved_cents: u64,
    /// Instances that went on from that total or a later one.
    pub kept: u32,
    /// Instances that went on from an earlier one.
    pub lost: u32,
}

#[actor]
impl Ledger {
    /// Enters a charge and returns the new balance, in cents.
    ///
    /// The epoch comes from the message's own stamp, which the runtime sets, and not from an
    /// argument.
    pub fn enter(
        &mut self,
        order: u64,
        cents: u64,
        cx: &mut Context<Self>,
    ) -> Result<u64, Refusal> {
        self.admit(order, cx)?;
        self.balance_cents += cents;
        Ok(self.balance_cents)
    }

    /// Notes the total that the regions have.
    pub fn saved(&mut self, total_cents: u64, cx: &mut Context<Self>) -> Result<(), Refusal> {
        self.admit(0, cx)?;
        self.totals.saved_cents = self.totals.saved_cents.max(total_cents);
        Ok(())
    }

    /// Compares the total with which a new instance goes on.
    pub fn goes_on(&mut self, total_cents: u64, cx: &mut Context<Self>) -> Result<(), Refusal> {
        self.admit(0, cx)?;
        if total_cents >= self.totals.saved_cents {
            self.totals.kept += 1;
        } else {
            self.totals.lost += 1;
        }
        Ok(())
    }

    /// Returns what the ledger knows of the totals.
    pub fn totals(&mut self) -> Totals {
        self.totals
    }
}

impl Ledger {
    fn admit(&mut self, order: u64, cx: &Context<Self>) -> Result<(), Refusal> {
        let epoch = cx.caller_epoch().map(Epoch).ok_or(Refusal::Unstamped)?;
        self.fence.admit(epoch).map_err(|fenced| {
            tracing::info!(order, offered = %fenced.offered, highest = %fenced.highest, "refused");
            Refusal::Stale(fenced.highest.0)
        })
    }
}

/// Why the ledger refused a charge.
#[message]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The writer's epoch is lower than this one, the highest that the ledger has seen.
    Stale(u64),
    /// The writer is no singleton, so its message has no epoch.
    Unstamped,
}

/// Starts the ledger at this address. Dropping the listener stops new connections.
///
/// # Errors
///
/// The actor does not start, or the port is taken.
pub async fn open(
    listen: SocketAddr,
) -> Result<(System, Listener), Box<dyn std::error::Error + Send + Sync>> {
    let system = System::new(SYSTEM);
    system.spawn(Ledger::spec().name(LEDGER)).await?;
    let options = ListenOptions::cluster(CLUSTER).tls(tls()?);
    let listener = Listener::bind_with(listen, options).await?;
    listener.serve(SYSTEM, &system)?;
    Ok((system, listener))
}

/// Connects to the ledger at this address.
///
/// # Errors
///
/// The ledger cannot be reached.
pub async fn find(
    system: &System,
    ledger: SocketAddr,
) -> Result<ActorRef<Ledger>, Box<dyn std::error::Error + Send + Sync>> {
    let options = ConnectOptions::new(CLUSTER, SYSTEM).tls(tls()?);
    let peer = system.connect(ledger, options).await?;
    Ok(peer.lookup(LEDGER).await?)
}

fn tls() -> Result<Tls, TlsError> {
    Tls::new(Pem {
        authorities: CERTIFICATE,
        certificate: CERTIFICATE,
        key: CERTIFICATE,
    })
}

#[cfg(test)]
mod tests {
    use super::super::stale_writer::{Answer, StaleWriter};
    use super::*;

    #[tokio::test]
    async fn a_write_with_an_old_epoch_is_refused() {
        let (_system, listener) = open(([127, 0, 0, 1], 0).into()).await.unwrap();
        let stale_writer = StaleWriter::new(listener.local_addr());
        assert_eq!(stale_writer.write(7).await.unwrap(), Answer::Accepted);
        assert_eq!(stale_writer.write(9).await.unwrap(), Answer::Accepted);
        assert_eq!(
            stale_writer.write(7).await.unwrap(),
            Answer::Refused { highest: 9 }
        );
        assert_eq!(stale_writer.write(9).await.unwrap(), Answer::Accepted);
    }

    #[tokio::test]
    async fn a_write_without_an_epoch_is_refused() {
        let (_system, listener) = open(([127, 0, 0, 1], 0).into()).await.unwrap();
        let ledger = find(&System::new("writer"), listener.local_addr())
            .await
            .unwrap();
        assert_eq!(ledger.enter(1, 100).await, Ok(Err(Refusal::Unstamped)));
    }
}
