//! The steps of the run in their order. The promises are judged at the end, from the report.

use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use tempfile::TempDir;
use tokio::signal::ctrl_c;
use tokio::signal::unix::{SignalKind, signal};

use super::patience::Patience;
use super::steps;
use super::testbed::{LEDGER, Testbed};
use super::{results, takeover};
use crate::dns::{DnsServer, Record};
use crate::three_regions::layout::{
    CALLER, DOMAIN, LEASE_SECS, Layout, OPERATOR, REGIONS, SINGLETON, srv_name,
};
use crate::three_regions::node::LED_BY;
use crate::three_regions::promises::{BrokenPromise, broken_promises};
use crate::three_regions::protocol::Order;
use crate::three_regions::timeline::{Grouped, Timeline};

/// The pause between two steps, so that the effects of one do not reach into the next.
pub(crate) const QUIET: Duration = Duration::from_secs(2);
/// The longest time for which a live cluster runs.
const LIVE_MAX: Duration = Duration::from_hours(24);
/// How long the nodes may take to leave. Then they are killed, which breaks no promise.
const LEAVE_WITHIN: Duration = Duration::from_secs(5);
/// The interval between two questions for the members of the cluster.
pub(crate) const STATUS_EVERY: Duration = Duration::from_millis(100);
/// The deadline of a call, except during the hand-off.
pub(crate) const DEADLINE_MS: u64 = 500;
/// The TTL of DNS answers, in seconds.
const TTL_SECS: u32 = 30;

/// Runs the whole program.
///
/// # Errors
///
/// The run cannot start, or the report cannot be written.
pub(in crate::three_regions) async fn drive(
    report_file: Option<&Path>,
    keep: bool,
    is_live: bool,
) -> io::Result<ExitCode> {
    let (mut testbed, dir, _dns) = on_loopback("three-regions-").await?;
    let timeline = testbed.timeline;
    let page = format!("http://{}/", testbed.layout.admin);
    timeline.say(format_args!("watch the cluster at {page}"));
    if is_live {
        open_in_browser(&page);
    }
    let mut breaches = Vec::new();

    let outcome = tokio::select! {
        outcome = run_steps(&mut testbed) => outcome,
        broken = interrupted() => Err(broken),
    };
    let ended = match outcome {
        Ok(()) => {
            if is_live {
                testbed.timeline.heading(format_args!(
                    "The cluster runs on, at {page}. End it with Ctrl-C."
                ));
                tokio::select! {
                    _ = interrupted() => {}
                    _ = testbed.watch(LIVE_MAX) => {}
                }
            }
            end(&mut testbed).await
        }
        interrupted => interrupted,
    };
    let is_complete = ended.is_ok();
    breaches.extend(ended.err());
    let _judged_already = testbed.kill_all().await;
    let (report, more) = results::report(&testbed);
    if let Some(path) = report_file {
        report.write(path)?;
    }
    breaches.extend(more);
    let broken = broken_promises(&report).into_iter();
    breaches.extend(broken.filter(|it| is_complete || !it.is_missing));
    results::summary(&testbed, &report);
    if !is_complete {
        timeline.heading("The run ended early, so only what it did until then was judged.");
    }
    Ok(leave_behind(&testbed, &breaches, dir, keep))
}

/// Ends the run: shows logs and keeps the files when they are of interest, and prints the verdict
/// last, because readers often see the end of the output only. Broken promises go to stderr.
pub(crate) fn leave_behind(
    testbed: &Testbed,
    breaches: &[BrokenPromise],
    dir: TempDir,
    keep: bool,
) -> ExitCode {
    if breaches.is_empty() {
        testbed.timeline.heading("Every promise was kept.");
    } else {
        let mut interesting = testbed.observed.interesting.clone();
        interesting.extend(testbed.suspect().map(str::to_owned));
        results::logs(&testbed.layout, &interesting);
    }
    if keep || !breaches.is_empty() {
        eprintln!(
            "configurations, data, records and logs are in {}",
            dir.keep().display()
        );
    }
    for breach in breaches {
        eprintln!("broken promise: {breach}");
    }
    if breaches.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Waits for ctrl-c or SIGTERM, which leave the run incomplete.
pub(crate) async fn interrupted() -> BrokenPromise {
    let Ok(mut term) = signal(SignalKind::terminate()) else {
        return std::future::pending().await;
    };
    let signal = tokio::select! {
        Ok(()) = ctrl_c() => "ctrl-c",
        _ = term.recv() => "SIGTERM",
    };
    BrokenPromise::new("complete", format!("the run was interrupted by {signal}"))
}

async fn run_steps(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    form(testbed).await?;
    place(testbed).await?;
    steps::kill_the_holder(testbed).await?;
    steps::kill_the_region(testbed).await?;
    steps::restart_the_region(testbed).await?;
    steps::hand_off_home(testbed).await?;
    steps::pause_the_holder(testbed).await?;
    steps::crash_the_holder(testbed).await?;
    steps::see_children_at_work(testbed).await
}

/// Opens a page in the user's browser, if the desktop has a way to do that.
fn open_in_browser(page: &str) {
    let quiet = std::process::Stdio::null;
    let opener = if cfg!(target_os = "macos") {
        "open"
    } else {
        "xdg-open"
    };
    let mut open = std::process::Command::new(opener);
    let opened = open.arg(page).stdout(quiet()).stderr(quiet()).spawn();
    if opened.is_err() {
        eprintln!("open {page} in a browser");
    }
}

/// Starts all nodes, and waits until they are one cluster. DNS must answer for the regions.
pub(crate) async fn form(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    let timeline = testbed.timeline;
    timeline.heading(format_args!(
        "Nine nodes in three regions: {}. They run one {SINGLETON}, under a lease of {LEASE_SECS} s.",
        REGIONS.join(", ")
    ));
    for region in REGIONS {
        timeline.say(format_args!(
            "DNS at {} answers for {}",
            testbed.layout.dns,
            srv_name(region)
        ));
    }
    testbed.start_ledger()?;
    let ready = |testbed: &Testbed| testbed.is_ready(LEDGER);
    testbed
        .wait_for("processes-live", "an open ledger", ready)
        .await?;
    timeline.say(format_args!(
        "the ledger is open at {}",
        testbed.layout.ledger
    ));
    let names: Vec<String> = testbed
        .layout
        .nodes
        .iter()
        .map(|node| node.name.clone())
        .collect();
    for name in &names {
        testbed.start_node(name)?;
    }
    testbed.observed.nodes = u32::try_from(names.len()).unwrap_or(u32::MAX);
    testbed.observed.interesting = vec![REGIONS[0].to_owned() + "-1", OPERATOR.to_owned()];
    timeline.say(format_args!(
        "{} node processes started; each knows the regions' DNS names and no other node",
        names.len()
    ));
    wait_for_members(testbed, &names).await?;
    wait_until_all_are_seen(testbed).await
}

/// Prepares a run on loopback addresses: its files in a new directory, and a DNS server with the
/// records of all nodes.
pub(crate) async fn on_loopback(prefix: &str) -> io::Result<(Testbed, TempDir, DnsServer)> {
    let timeline = Timeline::start();
    let dir = tempfile::Builder::new().prefix(prefix).tempdir()?;
    let dns = DnsServer::start().await?;
    let layout = Layout::create(dir.path(), dns.addr())?;
    for region in REGIONS {
        serve_zone(&layout, &dns, region).await;
    }
    Ok((Testbed::new(timeline, layout), dir, dns))
}

async fn serve_zone(layout: &Layout, dns: &DnsServer, region: &str) {
    let zone = format!("{region}.{DOMAIN}");
    let records = layout.region(region).flat_map(|node| {
        let host = format!("{}.{zone}", node.name);
        let IpAddr::V4(ip) = node.listen.ip() else {
            unreachable!("layouts have IPv4 addresses only")
        };
        [
            Record::srv(&srv_name(region), TTL_SECS, &host, node.listen.port()),
            Record::a(&host, TTL_SECS, ip),
        ]
    });
    dns.set_zone(&zone, records.collect::<Vec<_>>()).await;
}

/// Waits until these nodes are members, and prints each of them.
pub(crate) async fn wait_for_members(
    testbed: &mut Testbed,
    names: &[String],
) -> Result<(), BrokenPromise> {
    let mut left = names.to_vec();
    loop {
        let what = match &left[..] {
            [last] => format!("{last} as a member of the cluster"),
            [first, .., last] => {
                format!("{} members of the cluster, {first} to {last}", left.len())
            }
            [] => return Ok(()),
        };
        let any = |testbed: &Testbed| left.iter().any(|name| testbed.is_ready(name));
        testbed.wait_for("cluster-forms", &what, any).await?;
        let (ready, rest): (Vec<_>, Vec<_>) =
            left.into_iter().partition(|name| testbed.is_ready(name));
        left = rest;
        testbed
            .timeline
            .say(format_args!("{} joined", ready.join(", ")));
    }
}

/// Returns the cluster as one node sees it.
pub(crate) async fn status(testbed: &mut Testbed) -> Result<String, BrokenPromise> {
    testbed.reported.status.remove(OPERATOR);
    testbed.send(OPERATOR, Order::Status).await?;
    let answered = |testbed: &Testbed| testbed.reported.status.contains_key(OPERATOR);
    testbed
        .wait_for("status", "a node's status", answered)
        .await?;
    let status = testbed.reported.status.get(OPERATOR);
    Ok(status.cloned().unwrap_or_default())
}

/// Returns the leader of each region, as one node sees them.
pub(crate) async fn leaders(testbed: &mut Testbed) -> Result<Vec<String>, BrokenPromise> {
    let status = status(testbed).await?;
    let leaders = status.lines().filter_map(|line| line.split_once(LED_BY));
    Ok(leaders.map(|(_, leader)| leader.to_owned()).collect())
}

/// Waits until one node sees all others as members, and prints its view.
pub(super) async fn wait_until_all_are_seen(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    let timeline = testbed.timeline;
    let mut patience = Patience::new(timeline, "cluster-forms", "all members");
    loop {
        let status = status(testbed).await?;
        let mut nodes = testbed.layout.nodes.iter();
        let Some(unseen) = nodes.find(|node| !status.contains(&node.name)) else {
            drop(patience);
            timeline.say(format_args!("{OPERATOR} sees all nodes:"));
            status.lines().for_each(|line| timeline.more(line));
            return Ok(());
        };
        patience.what = format!("{} as a member in the view of {OPERATOR}", unseen.name);
        patience.look()?;
        testbed.watch(STATUS_EVERY).await?;
    }
}

pub(crate) async fn place(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    let answered = |testbed: &Testbed| testbed.reported.calls.newest().is_some();
    testbed
        .wait_for("calls", "a first answer of billing", answered)
        .await?;
    let holder = takeover::holder(testbed)?;
    testbed.timeline.say(format_args!(
        "{SINGLETON} answers: {}, epoch {} (each new holder gets a higher one)",
        holder.node,
        Grouped(holder.epoch)
    ));
    testbed.timeline.say(format_args!(
        "{CALLER} calls it every 20 ms, with a deadline of {DEADLINE_MS} ms, and repeats no call"
    ));
    testbed.watch(QUIET).await
}

pub(crate) async fn end(testbed: &mut Testbed) -> Result<(), BrokenPromise> {
    testbed.timeline.heading("All processes leave.");
    testbed.send(CALLER, Order::EndCalls).await?;
    let ended = |testbed: &Testbed| testbed.reported.calls_ended;
    testbed
        .wait_for("calls", "the end of the calls", ended)
        .await?;
    let stayed = testbed.leave(LEAVE_WITHIN).await?;
    if stayed.is_empty() {
        testbed.timeline.say("all processes have left");
    } else {
        // A holder releases its leases at a majority of regions, and these are leaving too.
        let stayed = stayed.join(", ");
        testbed.timeline.say(format_args!(
            "all processes have left but {stayed}, killed: no majority was left to take their leases back"
        ));
    }
    testbed.close_ledger().await
}
