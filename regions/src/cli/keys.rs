//! The prompts and the output of `quorate restart`, `cancel-reminder` and `forget`.

use std::io::{self, BufRead as _};

use quorate::host::ReminderFacts;

use crate::sharding::KeyAction;
use crate::terminal::Printer;

/// Lets the operator confirm that a key is deleted.
pub(super) fn confirm_deletion(
    printer: &mut Printer<'_>,
    name: &str,
    key: &str,
) -> Result<(), String> {
    printer.line(format_args!(
        "This ends the actor of the key {key:?} of {name}, and deletes its state, its tables, its reminders and its idempotency keys in all regions. Its unsent messages are still delivered. Only a backup can undo it. Type yes to go on:"
    ));
    let is_confirmed = typed_line().is_some_and(|it| it == "yes");
    let refusal = "refused: the deletion was not confirmed, and nothing changed; --yes confirms it in advance";
    is_confirmed.then_some(()).ok_or_else(|| refusal.to_owned())
}

/// Refuses to cancel a reminder that Quorate has set, because nothing would set it again.
pub(super) fn check_not_built_in(reminder: &str) -> Result<(), String> {
    if !ReminderFacts::is_built_in_name(reminder) {
        return Ok(());
    }
    Err(format!(
        "refused: the reminder {reminder:?} delivers the answer of an effect, wakes a workflow or \
         removes expired entries, and that work would be lost; mend the program, and the reminder \
         comes again by itself; --force cancels it nevertheless"
    ))
}

/// Reads the operator's answer to a question. `None` if the input has ended.
pub(super) fn typed_line() -> Option<String> {
    let line = io::stdin().lock().lines().next()?;
    Some(line.ok()?.trim().to_owned())
}

/// Describes an action that was carried out.
pub(super) fn outcome(name: &str, key: &str, action: &KeyAction) -> String {
    match action {
        KeyAction::Restart => format!("the key {key:?} of {name} was restarted"),
        KeyAction::CancelReminder(reminder) => {
            format!("the reminder {reminder:?} of the key {key:?} of {name} was cancelled")
        }
        KeyAction::Forget => format!("the key {key:?} of {name} was deleted"),
    }
}
