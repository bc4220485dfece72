//! Messages within a process: all [groups](benches::groups) with all [frameworks](benches::member),
//! [`streams`] and [`attached`] streams, measured by criterion.
//!
//! There are two worker threads, or one where the name says so. Producers and callers are ordinary
//! tokio tasks. `quorate` is an actor as a user writes it, with replies, deadlines and supervision.
//! `tokio_mpsc` has none of that, and is the lower bound. The feature `peers` adds the other
//! frameworks.

use std::time::Duration;

use benches::framework::{self, Framework, Visitor};
use benches::frameworks::channel::TokioChannel;
use benches::frameworks::quorate::Quorate;
use benches::groups::{GROUPS, Group};
use benches::runner::GroupRunner;
use benches::turns::Way;
use benches::{attached, streams, turns};
use criterion::measurement::WallTime;
use criterion::{BenchmarkGroup, Criterion, Throughput};

/// A group that is being measured.
struct Measured<'a> {
    group: Group,
    criterion: BenchmarkGroup<'a, WallTime>,
}

impl Visitor for Measured<'_> {
    fn visit<M: Framework>(&mut self) {
        // Started with the first sample, because the command line may filter this benchmark out.
        let mut runner: Option<GroupRunner<M>> = None;
        self.criterion.bench_function(M::NAME, |bencher| {
            let runner = runner.get_or_insert_with(|| GroupRunner::open(self.group));
            bencher.iter_custom(|messages| runner.run(messages));
        });
        if let Some(runner) = runner {
            runner.close();
        }
    }
}

fn compare_in_turns(group: Group) {
    let mut quorate = GroupRunner::<Quorate>::open(group);
    let mut channel = GroupRunner::<TokioChannel>::open(group);
    turns::compare(
        group.name,
        &mut [
            (Quorate::NAME, Box::new(|count| quorate.run(count))),
            (TokioChannel::NAME, Box::new(|count| channel.run(count))),
        ],
    );
    quorate.close();
    channel.close();
}

type WithWays = fn(usize, &mut dyn FnMut(&mut [Way<'_>]));

/// Returns the name and the number of threads of each measurement that has ways of its own.
fn stream_groups() -> impl Iterator<Item = ((&'static str, usize), WithWays)> {
    let replies: WithWays = |threads, measure| streams::with_ways(threads, measure);
    let fed: WithWays = |threads, measure| attached::with_ways(threads, measure);
    let replies = streams::GROUPS.map(|it| (it, replies));
    replies
        .into_iter()
        .chain(attached::GROUPS.map(|it| (it, fed)))
}

fn main() {
    if turns::are_wanted() {
        let chosen = GROUPS.into_iter().filter(|it| turns::is_chosen(it.name));
        chosen.for_each(compare_in_turns);
        for ((name, threads), with_ways) in stream_groups() {
            if turns::is_chosen(name) {
                with_ways(threads, &mut |ways| turns::compare(name, ways));
            }
        }
        return;
    }
    let mut criterion = Criterion::default()
        .warm_up_time(Duration::from_secs(1))
        .measurement_time(Duration::from_secs(3))
        .configure_from_args();
    for group in GROUPS {
        let mut measured = Measured {
            group,
            criterion: criterion.benchmark_group(group.name),
        };
        measured.criterion.throughput(Throughput::Elements(1));
        framework::visit_all(&mut measured);
        measured.criterion.finish();
    }
    for ((name, threads), with_ways) in stream_groups() {
        let mut group = criterion.benchmark_group(name);
        group.throughput(Throughput::Elements(1));
        with_ways(threads, &mut |ways| {
            for (name, run) in ways {
                group.bench_function(*name, |it| it.iter_custom(&mut *run));
            }
        });
        group.finish();
    }
    criterion.final_summary();
}
