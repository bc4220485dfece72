//! The steps that disturb the holder. After each change of the holder, the ledger must refuse a
//! write with the old epoch.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::patience::{LOOK_EVERY, Patience};
use super::results;
use super::scenario::{DEADLINE_MS, QUIET, wait_for_members, wait_until_all_are_seen};
use super::takeover;
use super::testbed::Testbed;
use crate::testbed::clock::{ms_between, now_ns};
use crate::testbed::process::{HAS_GUARDS, Process};
use crate::three_regions::caller::IN_FLIGHT_MAX;
use crate::three_regions::layout::{CALLER, LEASE_SECS, OPERATOR, REGIONS, SINGLETON};
use crate::three_regions::promises::BrokenPromise;
use crate::three_regions::protocol::{Holder, Order};
use crate::three_regions::report::Cause;
use crate::three_regions::stale_writer::Answer;
use crate::three_regions::timeline::{Grouped, Millis};
use crate::three_regions::times::median;
use crate::three_regions::work::{KEYS, keys_since};

/// The deadline of a call during the hand-off. So only a call that was lost can fail.
const PATIENT_DEADLINE_MS: u64 = 60_000;
/// The bound on calls with that deadline. More would overload `billing` on a slow machine.
const PATIENT_CALLS_MAX: usize = 8;
/// How often the holder's process is killed alone.
const CRASHES: usize = if HAS_GUARDS { 5 } else { 2 };
/// The pause after a refused hand-off, or after a write that the ledger did not answer.
const RETRY_AFTER: Duration = Duration::from_secs(1);

pub(super) async fn kill_the_holder(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    testbed.timeline.heading("A node dies.");
    let before = takeover::holder(testbed)?;
    testbed.observed.interesting = vec![before.node.clone()];
    let killed_ns = testbed.kill(std::slice::from_ref(&before.node)).await?;
    testbed.timeline.say(format_args!(
        "{} killed (SIGKILL): holder of {SINGLETON}, epoch {}",
        before.node,
        Grouped(before.epoch)
    ));
    takeover::fail_over(testbed, Cause::NodeKilled, &before, killed_ns).await?;
    write_stale(testbed, &before).await?;
    testbed.watch(QUIET).await
}

pub(super) async fn kill_the_region(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    testbed.timeline.heading("A region dies.");
    let before = takeover::holder(testbed)?;
    let victims = testbed.running_in(&before.region);
    let killed_ns = testbed.kill(&victims).await?;
    testbed.timeline.say(format_args!(
        "{} killed (SIGKILL), all that was left of {}; {} was the holder, epoch {}",
        victims.join(", "),
        before.region,
        before.node,
        Grouped(before.epoch)
    ));
    takeover::fail_over(testbed, Cause::RegionKilled, &before, killed_ns).await?;
    write_stale(testbed, &before).await?;
    testbed.watch(QUIET).await
}

pub(super) async fn restart_the_region(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    let home = REGIONS[0];
    testbed.timeline.heading("The region comes back.");
    let began_ns = now_ns();
    // On a busy machine, a killed holder may have been in the other home.
    let nodes = testbed.layout.nodes.iter().map(|node| node.name.clone());
    let back: Vec<String> = nodes.filter(|name| !testbed.runs(name)).collect();
    for name in &back {
        testbed.start_node(name)?;
    }
    testbed.timeline.say(format_args!(
        "{} started again, with the data they had",
        back.join(", ")
    ));
    wait_for_members(testbed, &back).await?;
    let took_ms = ms_between(began_ns, now_ns());
    testbed.timeline.say(format_args!(
        "{home} is whole again after {}",
        Millis(took_ms)
    ));
    wait_until_all_are_seen(testbed).await?;
    let holder = takeover::holder(testbed)?;
    testbed.timeline.say(format_args!(
        "{SINGLETON} stays at {}: fail-back is manual",
        holder.node
    ));
    testbed.watch(QUIET).await
}

pub(super) async fn hand_off_home(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    testbed.timeline.heading("A planned hand-off home.");
    limit_calls(testbed, PATIENT_DEADLINE_MS, PATIENT_CALLS_MAX).await?;
    // Calls that missed the short deadline may have begun an overload, which ends a second later.
    testbed.watch(QUIET).await?;
    let before = takeover::holder(testbed)?;
    testbed.observed.interesting = vec![before.node.clone(), OPERATOR.to_owned()];
    let (before, asked_ns) = ask_for_hand_off(testbed, before).await?;
    takeover::hand_off(testbed, &before, asked_ns).await?;
    write_stale(testbed, &before).await?;
    set_deadline(testbed, DEADLINE_MS).await?;
    testbed.watch(QUIET).await
}

/// Asks for a hand-off until it succeeds: it is refused while its target is not ready. Returns the
/// old holder, and the time of the successful request.
async fn ask_for_hand_off(
    testbed: &mut Testbed,
    mut before: Holder,
) -> Result<(Holder, u64), BrokenPromise> {
    let timeline = testbed.timeline;
    let mut patience = Patience::new(timeline, "hand-off", "a hand-off that is not refused");
    let mut why = String::new();
    loop {
        testbed.reported.hand_off = None;
        let asked_ns = now_ns();
        if why.is_empty() {
            timeline.say(format_args!(
                "{OPERATOR} asks for it: {SINGLETON} is to leave {}",
                before.node
            ));
        }
        testbed.send(OPERATOR, Order::HandOff).await?;
        let answered = |testbed: &Testbed| testbed.reported.hand_off.is_some();
        testbed
            .wait_for("hand-off", "an answer to the request", answered)
            .await?;
        match testbed.reported.hand_off.take() {
            Some(Ok(done)) => {
                timeline.say(format_args!(
                    "handed to {} in {}, epoch {}",
                    done.node,
                    done.region,
                    Grouped(done.epoch)
                ));
                return Ok((before, asked_ns));
            }
            Some(Err(refusal)) if refusal != why => {
                timeline.say(format_args!("refused: {refusal}; asking again"));
                patience.what = format!("a hand-off that is not refused ({refusal})");
                why = refusal;
            }
            _ => {}
        }
        let newest = takeover::holder(testbed)?;
        if newest.epoch > before.epoch {
            if newest.region == REGIONS[0] {
                // The singleton has moved, and only the confirmation was lost.
                return Ok((before, asked_ns));
            }
            before = newest;
        }
        patience.look()?;
        testbed.watch(RETRY_AFTER).await?;
    }
}

pub(crate) async fn set_deadline(testbed: &mut Testbed, ms: u64) -> Result<(), BrokenPromise> {
    limit_calls(testbed, ms, IN_FLIGHT_MAX).await
}

async fn limit_calls(
    testbed: &mut Testbed,
    ms: u64,
    calls_max: usize,
) -> Result<(), BrokenPromise> {
    testbed
        .send(CALLER, Order::Deadline { ms, calls_max })
        .await?;
    let set = |testbed: &Testbed| testbed.reported.deadline_ms == ms;
    testbed
        .wait_for("calls", "the caller's new deadline", set)
        .await?;
    testbed.timeline.say(format_args!(
        "{CALLER} now calls with a deadline of {}",
        Millis(ms)
    ));
    // Waits for the calls with the old deadline, which belong to the previous step.
    takeover::calls_end(testbed, now_ns()).await
}

pub(super) async fn pause_the_holder(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    testbed
        .timeline
        .heading("A node is paused for two lease terms, and goes on without knowing it.");
    let before = takeover::holder(testbed)?;
    testbed.observed.interesting = vec![before.node.clone()];
    testbed.observed.paused_epoch = Some(before.epoch);
    let ends = Instant::now() + Duration::from_secs(2 * LEASE_SECS);
    let paused_ns = testbed.process(&before.node).map_or(0, Process::pause);
    testbed.timeline.say(format_args!(
        "{} paused (SIGSTOP): holder of {SINGLETON}, epoch {}",
        before.node,
        Grouped(before.epoch)
    ));
    takeover::fail_over(testbed, Cause::NodePaused, &before, paused_ns).await?;
    write_stale(testbed, &before).await?;
    testbed.during(sleep_until(ends)).await?;
    if let Some(paused) = testbed.process(&before.node) {
        paused.resume();
    }
    testbed
        .timeline
        .say(format_args!("{} goes on (SIGCONT)", before.node));
    let has_ended = |testbed: &Testbed| {
        let instances = results::read_records(testbed, &mut Vec::new());
        let mut old = instances.iter().filter(|(_, it)| it.epoch == before.epoch);
        old.all(|(_, instance)| instance.end.is_some())
    };
    let what = format!("the end of the old instance at {}", before.node);
    wait_for_records(testbed, "lease-expires", &what, has_ended).await?;
    testbed.watch(QUIET).await?;
    write_stale(testbed, &before).await?;
    let holder = takeover::holder(testbed)?;
    testbed.timeline.say(format_args!(
        "{SINGLETON} is still {}, epoch {}",
        holder.node,
        Grouped(holder.epoch)
    ));
    Ok(())
}

/// Waits until the records of the processes show something.
async fn wait_for_records(
    testbed: &mut Testbed,
    promise: &'static str,
    what: &str,
    is_there: impl Fn(&Testbed) -> bool,
) -> Result<(), BrokenPromise> {
    let mut patience = Patience::new(testbed.timeline, promise, what);
    while !is_there(testbed) {
        patience.look()?;
        testbed.watch(LOOK_EVERY).await?;
    }
    Ok(())
}

/// Waits until every importer and every cart has saved a new state, after all that was killed.
pub(super) async fn see_children_at_work(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    let since_ns = now_ns();
    let what = "new work of every importer and every cart";
    let all = |testbed: &Testbed| keys_since(&results::read_work(testbed), since_ns) == 2 * KEYS;
    wait_for_records(testbed, "children-run-again", what, all).await?;
    let timeline = testbed.timeline;
    timeline.say("every importer and every cart has gone on with its work");
    Ok(())
}

/// Kills the holder's process again and again, but not its guard, and starts the node again.
pub(super) async fn crash_the_holder(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    let guard = if HAS_GUARDS {
        "Its guard notices it."
    } else {
        "A guard needs Linux, so the lease must expire."
    };
    testbed.timeline.heading(format_args!(
        "The holder's process dies {CRASHES} times, on a machine that lives. {guard}"
    ));
    let mut times = Vec::new();
    for _ in 0..CRASHES {
        let before = takeover::holder(testbed)?;
        testbed.observed.interesting = vec![before.node.clone()];
        testbed.timeline.say(format_args!(
            "the process of {} killed (SIGKILL)",
            before.node
        ));
        let crashed_ns = testbed.crash(&before.node).await?;
        times.push(takeover::fail_over(testbed, Cause::ProcessKilled, &before, crashed_ns).await?);
        testbed.start_node(&before.node)?;
        let is_back = |testbed: &Testbed| testbed.is_ready(&before.node);
        let what = format!("{} as a member of the cluster", before.node);
        testbed.wait_for("cluster-forms", &what, is_back).await?;
        if times.len() == CRASHES {
            write_stale(testbed, &before).await?;
        }
    }
    times.sort_unstable();
    testbed.timeline.say(format_args!(
        "{SINGLETON} was away for {} (median), at most {}",
        Millis(median(&times)),
        Millis(times.last().copied().unwrap_or_default())
    ));
    Ok(())
}

/// Sends the ledger a write with an expired epoch, again and again until the ledger answers.
pub(crate) async fn write_stale(testbed: &mut Testbed, over: &Holder) -> Result<(), BrokenPromise> {
    testbed.observed.stale_writes_offered += 1;
    let timeline = testbed.timeline;
    let epoch = Grouped(over.epoch);
    let what = format!("the ledger's answer to a write with the old epoch {epoch}");
    let mut patience = Patience::new(timeline, "stale-writes-are-refused", &what);
    loop {
        match testbed.stale_writer.write(over.epoch).await {
            Ok(Answer::Refused { highest }) => {
                testbed.observed.fenced_writes_refused += 1;
                let highest = Grouped(highest);
                timeline.say(format_args!(
                    "the ledger refuses a write with epoch {epoch}, because it has seen {highest}"
                ));
                return Ok(());
            }
            Ok(Answer::Accepted) => {
                timeline.say(format_args!(
                    "the ledger ACCEPTED a write with the old epoch {epoch}"
                ));
                return Ok(());
            }
            Err(error) => timeline.say(format_args!(
                "the ledger did not answer a write with epoch {epoch}: {error}; trying again"
            )),
        }
        patience.look()?;
        testbed.watch(RETRY_AFTER).await?;
    }
}
