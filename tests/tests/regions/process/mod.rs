//! Nodes as processes: signals, the guard, aborts, upgrades, damage, and a lack of processor time.

#[cfg(feature = "slow")]
mod damage;
#[cfg(feature = "slow")]
mod fatal_work;
#[cfg(feature = "slow")]
pub mod guard;
#[cfg(feature = "slow")]
pub mod overrun;
pub mod serve;
pub mod signals;
#[cfg(feature = "slow")]
pub mod slow_machine;
pub mod upgrade;
