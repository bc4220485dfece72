//! `quorate move-records`: begins a move, and waits for its end.

use std::time::Duration;

use super::Exit;
use crate::admin::MoveProgress;
use crate::config::StoreName;
use crate::terminal::Printer;

/// The time between two requests.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// Repeats the request `ask` until all shards have arrived, and prints each change.
pub(super) async fn follow<F>(
    printer: &mut Printer<'_>,
    to: &[StoreName],
    ask: impl Fn() -> F,
) -> Result<Exit, String>
where
    F: Future<Output = Result<MoveProgress, String>>,
{
    let mut shown = String::new();
    loop {
        let MoveProgress {
            name,
            remaining,
            obstacle,
        } = ask().await?;
        if remaining == Some(0) {
            let stores: Vec<_> = to.iter().map(ToString::to_string).collect();
            let advice = match to {
                [only] if !only.is_named() => format!(
                    "write `store = \"{only}\"` into the nodes' files, or list it if they have `databases`"
                ),
                _ => format!("`databases` in the nodes' files must list {stores:?} for it"),
            };
            printer.good(format!(
                "the records of {name} are in {}; {advice}",
                stores.join(", ")
            ));
            return Ok(Exit::Well);
        }
        let remaining = remaining.map(|count| format!("shards still moving: {count}"));
        let line: Vec<_> = remaining.into_iter().chain(obstacle).collect();
        let line = line.join("; ");
        if line != shown {
            printer.progress(format_args!("{line}; after Ctrl-C, run the command again"));
            shown = line;
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}
