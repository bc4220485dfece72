//! The things that Ann and Bob do, and must see. Neither uses the node that first runs the room.

use std::path::Path;
use std::time::Instant;

use serde_json::json;

use crate::node::{LOBBY, Node};
use crate::page::{LINES, Page};
use crate::{Outcome, until};

const MARKUP: &str = "<i>Markup</i> stays text &amp; nothing else.";
const LONG_QUESTION: &str = "Will you finish this answer, although I kill your node in the middle \
    of it, and will each of your words come once and in order?";
const ANN_SAYS: [&str; 3] = [
    "I am killing the node that runs this room.",
    "Did anything get lost?",
    "Or arrive twice?",
];
const BOB_SAYS: [&str; 3] = [
    "I am on another node, and keep typing.",
    "Still here.",
    "I see each line once, and in order.",
];

/// Drops the next response after the node has handled its request.
const LOSE_A_RESPONSE: &str = "
    const real = fetch;
    fetch = async (...request) => { fetch = real; await real(...request); throw new Error(); };";

pub(crate) fn run(dir: &Path, pictures: &Path) -> Outcome {
    let started = Instant::now();
    let step = |name| println!("{:5.1} s  {name}", started.elapsed().as_secs_f64());
    let (ann, bob) = (Page::new("Ann")?, Page::new("Bob")?);
    let [mut east, west, mut south] = Node::start_three(dir)?;
    for node in [&east, &west, &south] {
        node.wait_until_ready()?;
    }

    step("markup stays text, and a repeated request adds no line");
    ann.visit(&west)?;
    bob.visit(&south)?;
    both_are_present(&ann, &bob)?;
    ann.browser.run(LOSE_A_RESPONSE)?;
    ann.submit("#send", &[MARKUP])?;
    ann.shows(".pending", &[])?;
    bob.shows(LINES, &[MARKUP])?;

    step("the room's node is killed");
    chat_during_a_kill(&ann, &bob, &mut east)?;
    west.wait_for_the_lobby()?;
    both_are_present(&ann, &bob)?;

    step("the assistant is stopped");
    ann.browser.picture(&pictures.join("chat.png"))?;
    east.start()?;
    ann.submit("#ask", &[&"a ".repeat(999)])?;
    bob.wait(".writing p", |it| it.concat().starts_with("You asked"))?;
    bob.submit(".writing button", &[""])?;
    ann.wait(".complete p", |it| it.len() == 2 && it[1].len() < 1998)?;

    step("Bob's node is killed, and his page catches up");
    east.wait_until_ready()?;
    let lines = miss_lines(&ann, &bob, &west, &mut south)?;

    step("a new page reads the history in pages");
    bob.visit(&east)?;
    bob.wait(LINES, |it| it == &lines[lines.len() - 20..])?;
    bob.submit("#older", &[""])?;
    bob.wait(LINES, |it| it == lines)?;
    bob.shows("#older:not([hidden])", &[])?;

    step("a flood and bad input are refused");
    until("the rate limit", || {
        bob.submit("#send", &["flood"; 11])?;
        bob.shows(".pending", &[])?;
        let refusals = bob.texts(".refused small")?;
        Ok(refusals.iter().any(|it| it.contains("too many messages")))
    })?;
    send_bad_input(&west)?;
    step("done");
    Ok(())
}

fn both_are_present(ann: &Page, bob: &Page) -> Outcome {
    ann.shows("#users span", &["Ann", "Bob"])?;
    bob.shows("#users span", &["Ann", "Bob"])
}

/// Kills the room's node during an answer of the assistant, and while both users send lines.
fn chat_during_a_kill(ann: &Page, bob: &Page, holder: &mut Node) -> Outcome {
    holder.wait_for_the_lobby()?;
    bob.submit("#ask", &[LONG_QUESTION])?;
    bob.wait(".writing p", |it| it.concat().starts_with("You asked"))?;
    ann.submit("#send", &ANN_SAYS[..1])?;
    bob.submit("#send", &BOB_SAYS[..2])?;
    holder.kill();
    ann.submit("#send", &ANN_SAYS[1..])?;
    bob.submit("#send", &BOB_SAYS[2..])?;

    for page in [ann, bob] {
        page.shows(".pending", &[])?;
    }
    ann.shows(".mine p", &[&[MARKUP], &ANN_SAYS[..]].concat())?;
    let bobs = [&[LONG_QUESTION], &BOB_SAYS[..]].concat();
    ann.shows(".line:not(.mine) p", &bobs)?;
    let lines = ann.texts(LINES)?;
    bob.wait(LINES, |it| it == lines)?;
    let answer =
        format!("You asked: {LONG_QUESTION} I am only a stand-in, but I answer word by word.");
    ann.shows(".complete p", &[&answer])?;
    bob.shows(".complete p", &[&answer])
}

/// Lets Bob miss more lines than a new page would load. Returns all lines of the room.
fn miss_lines(ann: &Page, bob: &Page, anns: &Node, bobs: &mut Node) -> Outcome<Vec<String>> {
    let mut lines = ann.texts(LINES)?;
    // A double that arrived late is not among the expected lines.
    lines.truncate(3 + ANN_SAYS.len() + BOB_SAYS.len());
    bobs.kill();
    for number in 0..25 {
        let text = format!("missed-{number}");
        anns.say(&text)?;
        lines.push(text);
    }
    ann.shows("#users span", &["Ann"])?;
    bobs.start()?;
    for page in [ann, bob] {
        page.wait(LINES, |it| it == lines)?;
    }
    both_are_present(ann, bob)?;
    Ok(lines)
}

fn send_bad_input(node: &Node) -> Outcome {
    let long = "x".repeat(2001);
    for (id, user, text, status, reason) in [
        ("a", " ", "hello", 400, "name must have 1 to 40"),
        ("b", "Eve", &*long, 400, "text must have 1 to 2000"),
        (&*long, "Eve", "hello", 400, "key"),
        ("missed-0", "Eve", "another text", 422, "key"),
    ] {
        let line = json!({"user": user, "text": text});
        node.expect(&format!("PUT {LOBBY}/lines/{id}"), &line, status, reason)?;
    }
    for (request, status, reason) in [
        ("GET /", 307, LOBBY),
        ("GET /rooms/moon/lobby", 404, "no such place"),
        ("GET /rooms/eu/%20", 400, "room's name"),
        ("GET /rooms/eu/lobby/before/x", 400, "number"),
        ("PUT /rooms/eu/lobby/questions/a", 422, "missing field"),
    ] {
        node.expect(request, &json!({}), status, reason)?;
    }
    Ok(())
}
