//! Makes three mistakes that an operator must find on the page and by the command alone: a DNS zone
//! that is empty, a disk that is full, and a node with another file.

use std::fs::{self, File};
use std::io::Write as _;
use std::process::Command;
use std::time::Duration;

use quorate_regions::cli::{self, Exit};

use super::browser::Browser;
use super::checks::{Checked, broken, tried};
use crate::dns::DnsServer;
use crate::three_regions::driver::testbed::Testbed;
use crate::three_regions::layout::{DOMAIN, Layout, OPERATOR};

/// The region whose zone becomes empty.
const REGION: &str = "us-west";
/// The node whose disk becomes full.
const FULL: &str = "us-west-3";
/// The node that gets another file.
const OTHER: &str = "eu-central-3";
/// The time within which each mistake shows.
const SHOWN_WITHIN: Duration = Duration::from_mins(3);

/// Gives one node a small disk of its own. Returns false where users may mount none.
pub(super) fn give_small_disk(layout: &mut Layout) -> bool {
    let own_mounts = ["--user", "--map-root-user", "--mount"];
    let mount = "mkdir -p \"$0\" && mount -t tmpfs -o size=24m tmpfs \"$0\" && exec \"$@\"";
    let mut trial = Command::new("unshare");
    let trial = trial
        .args(own_mounts)
        .args(["sh", "-c", mount, "/tmp/quorate-trial", "true"]);
    if !trial.status().is_ok_and(|status| status.success()) {
        return false;
    }
    let disk = layout.data_dir(FULL);
    let disk = disk.to_string_lossy();
    let via = ["unshare"].into_iter().chain(own_mounts);
    let via = via.chain(["sh", "-c", mount, &disk]).map(str::to_owned);
    if let Some(node) = layout.nodes.iter_mut().find(|node| node.name == FULL) {
        node.via = via.collect();
    }
    true
}

/// Makes the mistakes, and waits until the page and the command show all of them.
pub(super) async fn make_and_find(
    testbed: &mut Testbed,
    dns: &DnsServer,
    browser: &Browser,
    has_small_disk: bool,
) -> Checked {
    testbed.timeline.heading("Three mistakes of operators.");
    let mut signs = vec![
        format!("there is no SRV record at _shop._tcp.{REGION}"),
        format!("the file of eu-central/{OTHER} has other settings in [singletons]"),
    ];
    dns.set_zone(&format!("{REGION}.{DOMAIN}"), []).await;
    if has_small_disk {
        fill_disk(testbed)?;
        signs.push("No space left on device".to_owned());
    } else {
        testbed
            .timeline
            .say("users may mount no disk here, so none becomes full");
    }
    testbed.crash(OTHER).await?;
    let node = testbed.layout.node(OTHER);
    let file = testbed
        .layout
        .config_file(node.expect("it is in the layout"));
    let text = tried(fs::read_to_string(&file))?;
    let changed = text.replace("failback = \"manual\"", "lock_delay = \"1s\"");
    tried(fs::write(&file, changed))?;
    testbed.start_node(OTHER)?;

    for sign in &signs {
        let is_shown = format!("document.querySelector('#state').textContent.includes('{sign}')");
        let shown = tried(browser.wait_until(&is_shown, SHOWN_WITHIN))?;
        let took = shown.ok_or_else(|| broken(format!("it does not show: {sign}")))?;
        testbed.timeline.say(format_args!(
            "the page says after {} ms: {sign}",
            took.as_millis()
        ));
    }
    let operator = testbed.layout.node(OPERATOR);
    let file = testbed
        .layout
        .config_file(operator.expect("it is in the layout"));
    let file = file.to_string_lossy();
    let arguments = ["quorate", "--config", &file, "status"].map(Into::into);
    let mut output = Vec::new();
    let outcome = cli::run(arguments, &mut output, false).await;
    let output = String::from_utf8_lossy(&output);
    output
        .lines()
        .take_while(|line| line.starts_with("- "))
        .for_each(|line| testbed.timeline.more(line));
    match signs.iter().find(|sign| !output.contains(sign.as_str())) {
        None if outcome == Exit::Problem => Ok(()),
        missing => Err(broken(format!(
            "`quorate status` ends with {outcome:?}, and does not say: {missing:?}"
        ))),
    }
}

/// Writes until the disk of the node is full.
fn fill_disk(testbed: &Testbed) -> Checked {
    let process = testbed.process(FULL);
    let pid = process.ok_or_else(|| broken("no node to fill"))?.node();
    let disk = testbed.layout.data_dir(FULL);
    let file = format!("/proc/{pid}/root{}/ballast", disk.display());
    let mut file = tried(File::create(file))?;
    let block = [1; 4096];
    while file.write_all(&block).is_ok() {}
    Ok(())
}
