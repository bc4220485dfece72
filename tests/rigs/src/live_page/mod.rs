//! Looks at the live page of a node in a real browser, while a region is lost.

pub mod browser;
mod checks;
mod lookup;
mod mistakes;

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;

use self::browser::Browser;
use crate::testbed::process::on_this_thread;
use crate::three_regions::driver::scenario;
use crate::three_regions::promises::BrokenPromise;

/// Runs the checks, or one of the processes that they start. Those run `example`, the `main` of
/// `three_regions`. The command line names a directory for the pictures.
pub fn main(example: fn() -> ExitCode) -> ExitCode {
    let pictures = match std::env::args().nth(1).as_deref() {
        Some("node" | "ledger") => return example(),
        Some(directory) => PathBuf::from(directory),
        None => {
            eprintln!("usage: live_page DIRECTORY_FOR_PICTURES");
            return ExitCode::from(2);
        }
    };
    on_this_thread(async move {
        match run(pictures).await {
            Ok(code) => code,
            Err(error) => {
                eprintln!("the live page was not checked: {error}");
                ExitCode::from(2)
            }
        }
    })
}

async fn run(pictures: PathBuf) -> io::Result<ExitCode> {
    std::fs::create_dir_all(&pictures)?;
    let browser = Browser::start()?;
    let (mut testbed, dir, dns) = scenario::on_loopback("live-page-").await?;
    testbed.layout.require_token(lookup::TOKEN)?;
    let has_small_disk = mistakes::give_small_disk(&mut testbed.layout);
    let outcome = async {
        scenario::form(&mut testbed).await?;
        scenario::place(&mut testbed).await?;
        checks::run(&mut testbed, &browser, &pictures).await?;
        mistakes::make_and_find(&mut testbed, &dns, &browser, has_small_disk).await
    };
    let outcome: Result<(), BrokenPromise> = outcome.await;
    if outcome.is_err() {
        browser.picture(&pictures.join("failed.png"))?;
    }
    let _judged_already = testbed.kill_all().await;
    let breaches: Vec<_> = outcome.err().into_iter().collect();
    Ok(scenario::leave_behind(&testbed, &breaches, dir, false))
}
