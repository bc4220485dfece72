//! Supervisors: they start actors in order, restart them after failures, and stop them in reverse
//! order.
//!
//! The rules are those of OTP, with the defaults of Elixir. A supervisor that restarts its children
//! too often gives up and ends with [`ExitReason::Shutdown`](crate::ExitReason). Its own supervisor
//! then decides whether to restart it.
//!
//! At the top is the root of the [`System`](crate::System), which supervises all spawned actors.
//! Spawned actors do not depend on each other, so when one of them restarts too often, only that
//! actor ends. The root then *gives the actor up*: it logs an error, and
//! [`System::watch_given_up`](crate::System::watch_given_up) tells the program.
//!
//! **All children of a supervisor share one limit, by default 3 restarts in 5 s.** If four bad
//! requests crash four different children of a [`DynamicSupervisor`], all its children end, and
//! none of them is restarted. Set `intensity` and `period` to fit the number of children, or make
//! the children `temporary`.
//!
//! ```
//! use quorate::prelude::*;
//! # #[actor]
//! # #[derive(Default)]
//! # pub struct Ledger;
//! # #[actor]
//! # impl Ledger {}
//! # #[actor]
//! # #[derive(Default)]
//! # pub struct Payments;
//! # #[actor]
//! # impl Payments {}
//! # #[actor]
//! # #[derive(Default)]
//! # pub struct Cart;
//! # #[actor]
//! # impl Cart {}
//!
//! /// Payments need the ledger: when it ends, both are restarted.
//! #[supervisor(strategy = rest_for_one, intensity = 3, period = "5s")]
//! pub struct Shop {
//!     #[child]
//!     ledger: Ledger,
//!     #[child(restart = transient, shutdown = "2s", backoff = "100ms..10s", jitter = 20)]
//!     payments: Payments,
//!     #[child(max_children = 10_000, intensity = 1_000, period = "5s")]
//!     carts: DynamicSupervisor<Cart>,
//!     #[child]
//!     jobs: TaskSupervisor,
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), quorate::Error> {
//! # let system = System::new("demo");
//! let shop = system.spawn(Shop::spec(Ledger::spec(), Payments::spec())).await?;
//! let cart = shop.carts.start(Cart::spec()).await?; // the fields of `shop` are refs
//! println!("{}", system.tree().await);
//! # system.shutdown().await
//! # }
//! ```
//!
//! # The keys of a supervisor
//!
//! | Key | Default | Meaning |
//! | --- | --- | --- |
//! | `strategy` | `one_for_one` | `one_for_one` restarts the child that ended. `rest_for_one` stops it and all children declared behind it in reverse order, then starts them in order. `one_for_all` does the same with all children. With the latter two, declare each child behind those that it needs. |
//! | `intensity`, `period` | 3 in `"5s"` | The number of restarts allowed within the period. One more ends the supervisor. A failed restart counts again, and a group restart counts once. Beware of a long back-off with a short period: the limit is never reached, and the child is restarted for ever. |
//! | `auto_shutdown` | `never` | `any_significant` ends the supervisor when a significant child ends by itself and is not restarted. `all_significant` waits for the last of them. The exit reason is `Shutdown`, so a transient supervisor is not restarted. |
//!
//! # The keys of a child
//!
//! The keys of a child's policy, such as `restart`, `shutdown` and `backoff`, are described on the
//! page of [`actor`](macro@crate::actor). Write them in the actor's own `#[actor(...)]`, or in the
//! field's `#[child(...)]`, which takes precedence. The following keys are for `#[child(...)]`
//! only:
//!
//! | Key | Default | Meaning |
//! | --- | --- | --- |
//! | `significant` | no | Whether the end of the child counts for `auto_shutdown`. Refused for permanent children, and without `auto_shutdown`. |
//! | `max_children` | no limit | For a [`DynamicSupervisor`] only: the greatest number of children, including those that are being restarted. |
//! | `intensity`, `period` | those of the child's spec | For a child that is a supervisor or a pool: its limit for the restarts of its own children. Write both. |
//! | `default` | no | Builds the child with its own `spec()`, so `Shop::spec(...)` takes no argument for it. |
//!
//! # Operating a supervisor
//!
//! - [`ActorRef::start_child`](crate::ActorRef::start_child),
//!   [`terminate_child`](crate::ActorRef::terminate_child),
//!   [`restart_child`](crate::ActorRef::restart_child) and
//!   [`delete_child`](crate::ActorRef::delete_child) change the children at run time.
//! - [`ActorRef::which_children`](crate::ActorRef::which_children) lists them, and
//!   [`System::tree`](crate::System::tree) shows the whole tree.
//! - Restarts and kills are logged with the target `quorate::supervision`, and unexpected exits
//!   with the target `quorate::exit`. Expected exits are not logged. The lines about restarts,
//!   kills, failed tasks and stuck actors are rate-limited, in case of a crash loop. Each kind of
//!   line is logged 100 times in 10 s, and after that less and less often, with a count of the
//!   events.
//! - Each incarnation runs in a `tracing` span named `actor`, with its path, type and id.
//!
//! [The manual][manual] compares these supervisors with those of OTP, Elixir, Akka and ractor, and
//! lists [the rules][rules] of OTP that are kept.
//!
//! [rules]: https://docs.rs/crate/quorate/latest/source/docs/internals/supervision-rules.md
//! [manual]: https://docs.rs/crate/quorate/latest/source/docs/concepts/supervision.md
//!
//! # Implementation
//!
//! `state` is a pure state machine that takes events with the current time and returns commands.
//! `driver` carries the commands out and decides nothing. The driver runs in the task of a
//! supervisor (`server`), or behind a lock for the root of a system (`root`).
//!
//! ```text
//! spec, intensity             the children, the restart limits, and the checks of both
//! builtin, dynamic, partition the ready-made supervisors that this crate provides
//! tasks, pool                 futures that run once; workers that are lent to callers
//! client, request, admin      changes to the children of a running supervisor
//! error                       the errors of these changes
//! child_info, tree            reports: the children of a supervisor, the tree of a system
//! unclean_exits, given_up     actors killed by a shutdown; actors with too many restarts
//! ```
//!
//! Sources: OTP's `supervisor.erl` and its test suite, and Elixir's `DynamicSupervisor`,
//! `PartitionSupervisor` and `Task.Supervisor`.

mod admin;
mod builtin;
mod child_info;
pub(crate) mod client;
pub(crate) mod driver;
mod dynamic;
mod error;
pub(crate) mod flags;
mod given_up;
mod intensity;
mod partition;
pub(crate) mod pool;
pub(crate) mod request;
pub(crate) mod root;
mod server;
pub(crate) mod spec;
pub(crate) mod state;
mod tasks;
pub(crate) mod tree;
pub(crate) mod unclean_exits;

use std::time::Duration;

pub use self::child_info::{ChildCounts, ChildInfo, ChildStatus};
pub use self::dynamic::{DynamicSupervisor, DynamicSupervisorHandle};
pub use self::error::{ChildError, RestartError};
pub(crate) use self::flags::{AutoShutdown, Flags, Strategy};
pub use self::given_up::{GIVEN_UP_MAX, GivenUp, GivenUpWatch};
pub use self::partition::{PartitionSupervisor, PartitionSupervisorHandle};
pub use self::spec::SupervisorSpec;
pub(crate) use self::spec::{Supervisor, SupervisorMessage};
pub use self::tasks::{
    LinkedTask, Task, TaskError, TaskStream, TaskSupervisor, TaskSupervisorHandle,
};
pub use self::unclean_exits::{ShutdownReport, UNCLEAN_EXITS_MAX, UncleanExit};
pub use crate::actor::start::child::ChildKind;

/// The default number of restarts that a supervisor allows within [`DEFAULT_PERIOD`] (Elixir: 3).
pub const DEFAULT_INTENSITY: u32 = 3;

/// The default period of the restart intensity (5 s).
pub const DEFAULT_PERIOD: Duration = Duration::from_secs(5);
