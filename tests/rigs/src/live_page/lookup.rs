//! Logs in, and looks up the record of a key.

use super::browser::Browser;
use super::checks::{Checked, ENTER, broken, tried, wait_for};

/// The token of the page.
pub(super) const TOKEN: &str = "token-of-the-live-page";

/// Renders a record with markup and a large integer. Returns whether both stay as they were saved.
const IS_VERBATIM: &str = r#"
    const markup = '<b>a, {"b": 1}</b>', text = JSON.stringify(markup), large = "18446744073709551615";
    const card = el("div", null, recordParts({state: [0], view: `{"id":${large},"text":${text}}`,
        tables: [{name: markup, entries: [[text, text]]}], unsent: [],
        reminders: [{name: markup, method: "ring", due_at: 1e19, failures: 0}]}));
    return !card.querySelector("b") && [markup, text, large].every((it) => card.textContent.includes(it));
"#;

/// Refreshes the page. Returns whether the form has kept its values, its focus and its answer.
const SURVIVES_REFRESH: &str = r#"
    return Promise.all([askStatus(), askRecords()]).then(() => $("lookup-name").value === "global/carts"
        && document.activeElement.value === "customer-0" && $("record").querySelector("pre") !== null);
"#;

pub(super) fn log_in(browser: &Browser) -> Checked {
    wait_for(browser, "the form for the token", "!$('login').hidden")?;
    let submit = format!("$('token').value = '{TOKEN}'; $('login').requestSubmit()");
    tried(browser.run(&submit)).map(drop)
}

pub(super) fn check(browser: &Browser) -> Checked {
    enter(browser, "<b>nobody & co</b>")?;
    let is_missing = "/<b>nobody & co.*no record/.test($('record').textContent)";
    wait_for_answer(browser, "that a key has no record", is_missing)?;

    enter(browser, "customer-0")?;
    let has_state = r"/Saved: 2.*State\d+No reminders/.test($('record').textContent)";
    wait_for_answer(browser, "the state of a cart", has_state)?;

    for (script, flaw) in [
        (SURVIVES_REFRESH, "a refresh resets the lookup"),
        (IS_VERBATIM, "a state is not shown as it was saved"),
    ] {
        if tried(browser.run(script))? != true {
            return Err(broken(flaw));
        }
    }
    Ok(())
}

/// Fills in the key of a cart, and submits the form by keyboard.
fn enter(browser: &Browser, key: &str) -> Checked {
    tried(browser.run("$('lookup-name').value = 'global/carts'; $('lookup-key').focus()"))?;
    tried(browser.run(&format!("$('lookup-key').value = '{key}'")))?;
    tried(browser.press(ENTER))
}

/// Asks again after any other answer, because the cart may be moving or may not have saved yet.
fn wait_for_answer(browser: &Browser, what: &str, is_shown: &str) -> Checked {
    let again = "void (/Asking the node/.test($('record').textContent) || lookUp())";
    let expression = format!("state.lookups && ({is_shown} || {again})");
    wait_for(browser, what, &expression).map(drop)
}
