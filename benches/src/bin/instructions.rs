//! Counts the instructions of a cast, a call and a spawn: a test for regressions that noise cannot
//! disturb.
//!
//! The program runs itself under callgrind on a current-thread runtime, twice for each figure: with
//! few and with many operations. The difference excludes the start of the process. A cast and a
//! call include the handling of the message, a spawn includes the end of the actor. The system does
//! not measure its handlers here. Otherwise the number of messages in a batch, and with it the
//! instructions for each, would vary by a tenth with the speed of the machine.
//!
//! `cargo run --release -p benches --bin instructions` compares with `benches/instructions.txt`,
//! as [`counts`] describes. With `--workspace`, tokio is built for tests, and a call takes 13 %
//! more instructions.

use std::env;
use std::process::ExitCode;

use benches::counts::{self, Counts, instructions_of};
use benches::frameworks::quorate::Quorate;
use benches::groups::Group;
use benches::runner::GroupRunner;

/// The first argument of the process that callgrind watches.
const WATCHED: &str = "--watched";

/// Each operation, its group, and how often the two runs do it.
const OPERATIONS: [(&str, &str, [u64; 2]); 4] = [
    ("cast", "cast_1_producer_1_thread", [2_048, 22_528]),
    ("call", "call_sequential_1_thread", [1_000, 11_000]),
    (
        "call_async",
        "call_sequential_async_1_thread",
        [1_000, 11_000],
    ),
    ("spawn", "spawn_stop_1_thread", [200, 2_200]),
];

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [WATCHED, group, times] => watched(group, times),
        _ => counts::main("instructions", count_all),
    }
}

/// Does the operation in the process that callgrind watches.
fn watched(group: &str, times: &str) -> ExitCode {
    let (Some(group), Ok(times)) = (Group::named(group), times.parse()) else {
        return ExitCode::from(2);
    };
    let mut runner = GroupRunner::open_with(group, Quorate::open_unmeasured);
    runner.run(1);
    runner.run(times);
    runner.close();
    ExitCode::SUCCESS
}

fn count_all() -> Counts {
    let mut counted = Vec::new();
    for (operation, group, [few, many]) in OPERATIONS {
        let count =
            |times: u64| instructions_of(|it| it.args([WATCHED, group, &times.to_string()]));
        let difference = count(many)?.0 - count(few)?.0;
        counted.push((operation, difference / (many - few) as f64));
    }
    Ok(counted)
}
