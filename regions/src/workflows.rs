//! Workflows: work in several steps, as one async function that outlives every node (feature
//! `workflows`).
//!
//! Each step has a name, and its answer is saved. After a crash or a wait of days, the function
//! goes on where it was. If it fails or is cancelled, the steps so far are undone.
//!
//! ```
//! use quorate_regions::prelude::*;
//! use quorate_regions::workflows::{WorkflowOutcome, Signal, Steps, Workflow};
//!
//! static WALLETS: Name<Wallet> = Name::new("wallets");
//! static APPROVAL: Signal<bool> = Signal::new("approval");
//! static PAYOUTS: Workflow<(String, u64)> = Workflow::new("payouts").signals(&[&APPROVAL]);
//!
//! #[actor]
//! pub struct Wallet(#[autosaved] u64);
//!
//! #[actor]
//! impl Wallet {
//!     pub fn debit(&mut self, cents: u64) -> Result<(), String> {
//!         self.0 = self.0.checked_sub(cents).ok_or("not enough money")?;
//!         Ok(())
//!     }
//!
//!     pub fn credit(&mut self, cents: u64) {
//!         self.0 += cents;
//!     }
//! }
//!
//! async fn pay_out(w: Steps, (to, cents): (String, u64)) -> Result<(), String> {
//!     let (firm, receiver) = (w.keyed(WALLETS).get("firm"), w.keyed(WALLETS).get(&to));
//!     w.call("debit", firm.debit(cents)).undo(firm.credit(cents)).await?;
//!     if w.wait("approval", APPROVAL, Duration::from_hours(72)).await != Some(true) {
//!         return Err("not approved".to_owned());
//!     }
//!     w.commit();
//!     w.call("credit", receiver.credit(cents)).await;
//!     Ok(())
//! }
//!
//! async fn run(config: Config) -> Result<(), MainError> {
//!     let node = Cluster::builder(config).keyed(WALLETS, |_| Wallet::spec());
//!     let cluster = node.workflow(PAYOUTS, pay_out).join().await?;
//!     let payout = cluster.workflows(PAYOUTS).get("payout-17");
//!     payout.start(("ann".to_owned(), 500)).await??;
//!     payout.signal(APPROVAL, true).await??;
//!     assert_eq!(payout.outcome().await?, WorkflowOutcome::Done(()));
//!     Ok(())
//! }
//! ```
//!
//! [`Steps`] has all kinds of steps, and [`WorkflowRef`] all requests. The manual has
//! [the rules][manual].
//!
//! [manual]: https://docs.rs/crate/quorate/latest/source/docs/how-to/workflows.md

pub use crate::workflow::{
    HistoryEntry, Signal, Stage, Step, Steps, Workflow, WorkflowOutcome, WorkflowRef,
    WorkflowStatus, Workflows,
};
