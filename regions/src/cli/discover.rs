//! `quorate discover`: which nodes discovery finds, and whether they answer.

use std::time::Duration;

use super::Exit;
use crate::Config;
use crate::node::Explorer;
use crate::terminal::Printer;

/// Time limit for the first answer about a region.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

pub(super) async fn discover(config: &Config, printer: &mut Printer<'_>) -> Exit {
    let explorer = match Explorer::new(config).await {
        Ok(explorer) => explorer,
        Err(error) => return printer.fail(error),
    };
    let (mut rows, mut problems) = (Vec::new(), Vec::new());
    for (region, mut contacts) in explorer.contacts() {
        let is_known = contacts.wait_for(|it| it.answered || it.last_error.is_some());
        if tokio::time::timeout(ANSWER_WITHIN, is_known).await.is_err() {
            problems.push(format!("{region}: no answer within {ANSWER_WITHIN:?}"));
            continue;
        }
        let contacts = contacts.borrow().clone();
        let error = contacts.last_error.as_ref();
        problems.extend(error.map(|error| format!("{region}: {error}")));
        for contact in &contacts.all {
            let addresses: Vec<_> = contact.addrs.iter().map(ToString::to_string).collect();
            let answer = explorer.greet(&contact.target).await;
            let answer = match answer {
                Ok(node) => format!("answers as {node}"),
                Err(reason) => {
                    problems.push(format!("{region}: {}: {reason}", contact.target));
                    "does not answer".to_owned()
                }
            };
            let target = contact.target.to_string();
            rows.push([region.to_string(), target, addresses.join(", "), answer]);
        }
    }
    printer.table(["REGION", "NODE", "ADDRESSES", "ANSWER"], &rows);
    for problem in &problems {
        printer.bad(problem);
    }
    Exit::of(&problems)
}
