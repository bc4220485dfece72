//! The chat's page in the browser of one user.

use rigs::live_page::browser::Browser;
use serde_json::json;

use crate::node::{LOBBY, Node};
use crate::{Outcome, until};

/// Selects the texts of the room's lines.
pub(crate) const LINES: &str = ".line p";

pub(crate) struct Page {
    pub(crate) browser: Browser,
    user: &'static str,
}

impl Page {
    pub(crate) fn new(user: &'static str) -> Outcome<Self> {
        let browser = Browser::start()?;
        browser.show_as((720, 510), false)?;
        Ok(Self { browser, user })
    }

    pub(crate) fn visit(&self, node: &Node) -> Outcome {
        let url = format!("http://{}{LOBBY}?user={}", node.http, self.user);
        Ok(self.browser.open(&url)?)
    }

    /// Enters each text and clicks a button, without waiting for the node.
    pub(crate) fn submit(&self, button: &str, texts: &[&str]) -> Outcome {
        self.browser.run(&format!(
            "for (const text of {}) {{
                document.querySelector('#text').value = text;
                document.querySelector('{button}').click();
            }}",
            json!(texts)
        ))?;
        Ok(())
    }

    /// Returns the texts of the elements that a CSS selector finds.
    pub(crate) fn texts(&self, selector: &str) -> Outcome<Vec<String>> {
        let elements = format!("[...document.querySelectorAll('{selector}')]");
        let script = format!("return {elements}.map((it) => it.textContent)");
        Ok(serde_json::from_value(self.browser.run(&script)?)?)
    }

    /// Waits until the texts of a selector meet a condition.
    pub(crate) fn wait(&self, selector: &str, holds: impl Fn(&[String]) -> bool) -> Outcome {
        until(selector, || Ok(holds(&self.texts(selector)?))).or_else(|error| {
            let (user, shown) = (self.user, self.texts("header span, article")?);
            Err(format!("{user}: {error}, and the page shows {shown:#?}").into())
        })
    }

    /// Waits until a selector finds exactly these texts.
    pub(crate) fn shows(&self, selector: &str, texts: &[&str]) -> Outcome {
        self.wait(selector, |it| it == texts)
    }
}
