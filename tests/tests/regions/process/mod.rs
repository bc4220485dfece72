//! Nodes as processes: signals, the guard, aborts, upgrades, damage, and a lack of processor time.

mod damage;
mod fatal_work;
pub mod guard;
pub mod overrun;
pub mod serve;
pub mod signals;
pub mod slow_machine;
pub mod upgrade;
