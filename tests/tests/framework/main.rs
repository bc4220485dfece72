//! Tests of the crate `quorate`.
//!
//! They are one program, because linking costs more than compiling them. They run side by side:
//! a test that needs the whole process calls [`run_alone`](tests::test_process::run_alone).

pub mod actors;
pub mod built_in;
pub mod conversion;
pub mod everyday;
pub mod gen_server;
pub mod generics;
pub mod macros;
pub mod messages;
pub mod observability;
pub mod refs;
pub mod remote;
pub mod saved;
pub mod scheduling;
pub mod supervisors;
pub mod versions;
pub mod wire;
