//! The patterns of programs in one process: streams, children, threads, and orderly ends.
//!
//! - `puppet`: the actor of these tests, which runs any closure as its method.
//! - `attached`, `values`, `children`, `drain`, `threads`: one suite for each feature.
//! - `reinitialised`: the end of all of those after a failed save.
//! - `old_tasks`, `forwards`, `shutdowns`, `traps`: the obvious program does no harm in silence.

mod attached;
mod children;
mod drain;
mod forwards;
mod old_tasks;
mod puppet;
mod reinitialised;
mod shutdowns;
mod threads;
mod traps;
mod values;
