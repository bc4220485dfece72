//! Checks what the page shows, and how it behaves.

use std::io;
use std::path::Path;
use std::time::Duration;

use super::browser::Browser;
use super::lookup;
use crate::three_regions::driver::takeover;
use crate::three_regions::driver::testbed::Testbed;
use crate::three_regions::layout::{OPERATOR, SINGLETON};
use crate::three_regions::promises::BrokenPromise;

/// The longest wait for the page to show something. How long it took is printed.
const SHOWN_WITHIN: Duration = Duration::from_mins(3);
/// The sizes of a desktop and of a phone.
const SIZES: [(&str, (u32, u32)); 2] = [("wide", (1280, 1900)), ("narrow", (390, 2400))];
/// The size of the picture in the README.
const README_SIZE: (u32, u32) = (1120, 670);
/// Keys of the WebDriver.
const TAB: char = '\u{e004}';
pub(super) const ENTER: char = '\u{e007}';

/// Fills the page with 200 nodes and 64 shards of 20 names, and returns the time in milliseconds.
const MANY: &str = r##"
    const kept = state.status, region = (name) => ({...kept.regions[0], region: name, answers: true, voters: []});
    const names = ["a", "b", "c", "d", "e"].map((name) => `region-${name}`);
    const members = Array.from({length: 200}, (_, n) => ({region: names[n % 5], node: `node-${n}`, draining: false, address: null}));
    const singletons = Array.from({length: 1280}, (_, n) => ({name: `global/keyed-${n % 20}.shard-${n >> 4}`, home: names,
        holder: {epoch: n, region: members[n % 200].region, node: members[n % 200].node, running: true}, scope_conflicts: []}));
    const started = performance.now();
    state.status = {...kept, regions: names.map(region), members, singletons};
    showRegions(); showSingletons();
    const took = performance.now() - started, nodes = document.querySelectorAll("#regions button").length;
    state.status = kept; showRegions(); showSingletons();
    return [took, nodes];
"##;

/// Returns the elements that a keyboard reaches and a screen reader has no name for, the width that
/// does not fit, and the requests to other hosts.
const FLAWS: &str = r#"
    const reached = [...document.querySelectorAll("button, summary, input, select, a")].filter((it) => it.offsetParent);
    const unnamed = reached.filter((it) => !(it.getAttribute("aria-label") || it.textContent || it.labels?.length)).map((it) => it.outerHTML);
    const heads = [...document.querySelectorAll("th")].filter((it) => !it.scope).map((it) => it.outerHTML);
    const root = document.documentElement;
    const wide = root.scrollWidth > root.clientWidth ? [`${root.scrollWidth} pixels wide`] : [];
    const away = performance.getEntriesByType("resource").map((it) => it.name).filter((it) => !it.startsWith(location.origin) && !it.startsWith("data:"));
    return [...unnamed, ...heads, ...wide, ...away, ...(root.lang ? [] : ["no language"])];
"#;

pub(super) type Checked<T = ()> = Result<T, BrokenPromise>;

pub(super) fn broken(what: impl Into<String>) -> BrokenPromise {
    BrokenPromise::new("live-page", what.into())
}

pub(super) fn tried<T>(result: io::Result<T>) -> Checked<T> {
    result.map_err(|error| broken(error.to_string()))
}

/// Waits until an expression is true in the page, and returns how long that took.
pub(super) fn wait_for(browser: &Browser, what: &str, expression: &str) -> Checked<Duration> {
    let waited = tried(browser.wait_until(expression, SHOWN_WITHIN))?;
    waited.ok_or_else(|| {
        let shown = browser.run("return document.body.innerText");
        let shown = shown.unwrap_or_default();
        broken(format!(
            "it does not show {what} within {SHOWN_WITHIN:?}, but:\n{}",
            shown.as_str().unwrap_or_default()
        ))
    })
}

/// Runs all checks, and takes pictures before and after the loss of a region.
pub(super) async fn run(testbed: &mut Testbed, browser: &Browser, pictures: &Path) -> Checked {
    let page = format!("http://{}/", testbed.layout.admin);
    testbed.timeline.heading(format_args!(
        "The live page of {OPERATOR} in Chromium: {page}"
    ));
    tried(browser.open(&page))?;
    lookup::log_in(browser)?;
    let wait = |what: &str, expression: &str| wait_for(browser, what, expression);
    wait(
        "nine nodes that answer",
        "document.querySelectorAll('#regions button:not(.silent)').length === 9",
    )?;
    let leaders = "document.querySelectorAll('#regions button.leads').length === 3";
    wait("three leaders", leaders)?;
    let before = takeover::holder(testbed)?;
    let card = format!("document.querySelector('[data-singleton=\"global/{SINGLETON}\"]')");
    let holder = format!("{card}?.textContent.includes('{}')", before.node);
    wait("the holder of the singleton", &holder)?;
    wait(
        "a healthy cluster",
        "document.querySelector('#state .good')",
    )?;

    wait(
        "the records of the carts, and the fullest region",
        "/global.carts.*regions.*The fullest region/s.test(document.querySelector('#records').innerText)",
    )?;

    // With the keyboard alone: to a node, and its actors.
    for _ in 0..40 {
        tried(browser.press(TAB))?;
        let is_node =
            tried(browser.run("return document.activeElement.matches('#regions button')"))?;
        if is_node == true {
            break;
        }
    }
    tried(browser.press(ENTER))?;
    wait(
        "the actors of a node that was chosen by keyboard",
        "document.querySelectorAll('#node .tree li').length > 2",
    )?;
    wait(
        "measured methods",
        "document.querySelector('#node table td')",
    )?;
    lookup::check(browser)?;
    take_pictures(browser, pictures, "healthy")?;

    let many = tried(browser.run(MANY))?;
    let (took, nodes) = (many[0].as_f64().unwrap_or(f64::MAX), &many[1]);
    if *nodes != 200 {
        return Err(broken(format!("it shows {nodes} of 200 nodes")));
    }
    testbed.timeline.say(format_args!(
        "200 nodes and 1280 shards are shown in {took:.0} ms"
    ));

    let metrics = "return ask('metrics').then((it) => it.text())";
    let metrics = tried(browser.run(metrics))?;
    let metrics = metrics.as_str().unwrap_or_default();
    tried(std::fs::write(pictures.join("metrics.txt"), metrics))?;

    let victims = testbed.running_in(&before.region);
    testbed.kill(&victims).await?;
    testbed
        .timeline
        .say(format_args!("{} killed (SIGKILL)", victims.join(", ")));
    let lost = format!(
        "document.querySelector('[data-region=\"{}\"].lost')",
        before.region
    );
    let took = wait("the lost region", &lost)?;
    testbed.timeline.say(format_args!(
        "the page shows the lost region after {} ms",
        took.as_millis()
    ));
    // Shards may move after the singleton, and their many moves must not hide its move.
    let all_moved = format!(
        "state.status.singletons.every((it) => it.holder && it.holder.region !== '{}')",
        before.region
    );
    let took = wait("a new holder of each shard", &all_moved)?;
    tried(browser.run("return askMoves()"))?;
    let moved = format!(
        "[...document.querySelectorAll('#moves tr[data-cause=region-lost], #moves tr[data-cause=node-lost]')]\
         .some((row) => row.textContent.includes('{SINGLETON}') && row.textContent.includes('{} →'))",
        before.node
    );
    let took = took + wait("the move and its cause", &moved)?;
    testbed.timeline.say(format_args!(
        "it shows all new holders, and why {SINGLETON} has moved, after {} ms more",
        took.as_millis()
    ));
    tried(browser.run(&format!("{card}.open = true")))?;
    take_pictures(browser, pictures, "region-lost")?;
    for (colours, is_dark) in [("light", false), ("dark", true)] {
        tried(browser.show_as(README_SIZE, is_dark))?;
        tried(browser.picture(&pictures.join(format!("readme-{colours}.png"))))?;
    }
    Ok(())
}

/// Takes a picture of each size in light and dark colours, and looks for flaws.
fn take_pictures(browser: &Browser, pictures: &Path, name: &str) -> Checked {
    for (size, pixels) in SIZES {
        for (colours, is_dark) in [("light", false), ("dark", true)] {
            let file = pictures.join(format!("{name}-{size}-{colours}.png"));
            tried(browser.show_as(pixels, is_dark))?;
            // The page lays itself out for the new size.
            tried(browser.run("scrollTo(0, 0); return document.body.offsetHeight"))?;
            tried(browser.picture(&file))?;
            let flaws = tried(browser.run(FLAWS))?;
            if flaws.as_array().is_none_or(|flaws| !flaws.is_empty()) {
                return Err(broken(format!("flaws in {name}, {size}: {flaws}")));
            }
        }
    }
    Ok(())
}
