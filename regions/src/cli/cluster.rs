//! The questions to a running cluster.

use std::pin::pin;
use std::time::{Duration, Instant};

use quorate::{ActorRef, CallError};
use serde::de::DeserializeOwned;

use super::Exit;
use super::answers::{history, outcome_of, plan, status, tree};
use super::arguments::Question;
use super::print::Printer;
use crate::admin::{AdminReply, INSPECTOR, Inspector, NOT_FOUND, drain, more_helpful, no_answer};
use crate::singleton::MOVE_TIMEOUT;
use crate::{Client, ClientError, Config};

/// The time between two answers with `--watch`.
const WATCH_EVERY: Duration = Duration::from_secs(1);
/// The time between two lines that say that the command still waits.
const PROGRESS_EVERY: Duration = Duration::from_secs(4);
/// Time limit for an answer that other nodes take part in.
const SLOW_ANSWER_TIMEOUT: Duration = Duration::from_mins(1);

pub(super) async fn ask(config: Config, question: Question, printer: &mut Printer<'_>) -> Exit {
    let own_region = config.node.region.to_string();
    let client = match Client::connect(config).await {
        Ok(client) => client,
        Err(error) => {
            printer.bad(&error);
            return match error {
                ClientError::NoNode(_) => Exit::NoCluster,
                ClientError::Certificates(_) => Exit::Problem,
            };
        }
    };
    if let Question::Status { watch: true, .. } = question {
        return watch(&client, &own_region, printer).await;
    }
    let found = match &question {
        Question::Tree { node } | Question::Drain { node, .. } => inspector_of(&client, node).await,
        // A node of an earlier release plans for its own names only.
        Question::Plan { without } => {
            let region = without.split('/').next().unwrap_or_default();
            any_inspector(&client, region).await
        }
        _ => any_inspector(&client, &own_region).await,
    };
    let inspector = match found {
        Ok(inspector) => inspector,
        Err(reason) => {
            printer.bad(reason);
            return Exit::Problem;
        }
    };
    match question {
        Question::Status { json, .. } => {
            let answer = inspector.status().await;
            show(printer, answer, |printer, text| {
                match read(printer, &text) {
                    Some(found) if json => {
                        printer.line(&text);
                        outcome_of(&found)
                    }
                    Some(found) => status(printer, &found),
                    None => Exit::Problem,
                }
            })
        }
        Question::Tree { .. } => show_json(printer, inspector.tree().await, tree),
        Question::Drain { force, .. } => {
            let drained = with_progress(printer, drain(&inspector, force, MOVE_TIMEOUT)).await;
            show(printer, drained, done)
        }
        Question::HandOff { name, region } => {
            let moved = ask_about_name(&client, inspector, |node| {
                let (name, region) = (name.clone(), region.clone());
                async move { node.hand_off(name, region).timeout(MOVE_TIMEOUT).await }
            });
            let moved = with_progress(printer, moved).await;
            show(printer, moved, done)
        }
        Question::Retire { name } => {
            let retired = ask_about_name(&client, inspector, |node| {
                let name = name.clone();
                async move { node.retire(name).timeout(SLOW_ANSWER_TIMEOUT).await }
            });
            show(printer, retired.await, done)
        }
        Question::Plan { without } => {
            let planned = inspector.plan(without).timeout(SLOW_ANSWER_TIMEOUT);
            show_json(printer, planned.await, plan)
        }
        Question::History { name } => {
            let moves = ask_about_name(&client, inspector, |node| {
                let name = Some(name.clone());
                async move { node.moves(name).await }
            });
            show_json(printer, moves.await, |printer, moves: &Vec<_>| {
                history(printer, moves)
            })
        }
    }
}

/// Asks `first`, and then the other nodes until one knows the name and the question. Nodes may have
/// different programs and releases.
async fn ask_about_name<F: Future<Output = Result<AdminReply, CallError>>>(
    client: &Client,
    first: ActorRef<Inspector>,
    question: impl Fn(ActorRef<Inspector>) -> F,
) -> Result<AdminReply, CallError> {
    let (mut refusal, mut next) = (None, Some(first));
    let mut members = client.members().await.into_iter();
    loop {
        if let Some(node) = next {
            match question(node).await {
                Ok(Err((NOT_FOUND, why))) => {
                    refusal = Some(more_helpful(refusal.unwrap_or_default(), why));
                }
                Err(CallError::UnknownMessage { .. }) => {}
                answer => return answer,
            }
        }
        let Some(member) = members.next() else {
            let too_old = || "the release of the nodes does not know this command".to_owned();
            return Ok(Err((NOT_FOUND, refusal.unwrap_or_else(too_old))));
        };
        let name = (member.region.as_str(), member.node.as_str());
        next = client.lookup(name, INSPECTOR).await.ok();
    }
}

/// Waits for actors to move, and says so from time to time.
async fn with_progress<T>(printer: &mut Printer<'_>, moving: impl Future<Output = T>) -> T {
    let (mut moving, begun) = (pin!(moving), Instant::now());
    loop {
        if let Ok(answer) = tokio::time::timeout(PROGRESS_EVERY, &mut moving).await {
            return answer;
        }
        let seconds = begun.elapsed().as_secs();
        printer.progress(format_args!("waiting for actors to stop and to start again ({seconds} s); Ctrl-C does not cancel that"));
    }
}

/// Finds the inspector of a node, as `REGION/NODE`.
async fn inspector_of(client: &Client, node: &str) -> Result<ActorRef<Inspector>, String> {
    let Some(name) = node.split_once('/') else {
        return Err(format!("{node:?} is no node; write REGION/NODE"));
    };
    let found = client.lookup(name, INSPECTOR).await;
    found.map_err(|error| error.to_string())
}

/// Finds the inspector of any node, of this region if possible.
async fn any_inspector(client: &Client, region: &str) -> Result<ActorRef<Inspector>, String> {
    let mut last = "no node is a member of the cluster".to_owned();
    let mut members = client.members().await;
    members.sort_by_key(|member| member.region.as_str() != region);
    for member in members {
        let name = (member.region.as_str(), member.node.as_str());
        match client.lookup(name, INSPECTOR).await {
            Ok(found) => return Ok(found),
            Err(error) => last = error.to_string(),
        }
    }
    Err(format!(
        "no node can be asked ({last}); its program needs the feature `admin` of quorate-regions"
    ))
}

fn show(
    printer: &mut Printer<'_>,
    answer: Result<AdminReply, CallError>,
    print: impl FnOnce(&mut Printer<'_>, String) -> Exit,
) -> Exit {
    match answer.unwrap_or_else(|error| Err(no_answer(&error))) {
        Ok(text) => print(printer, text),
        Err((_, reason)) => {
            printer.bad(reason);
            Exit::Problem
        }
    }
}

fn show_json<T: DeserializeOwned>(
    printer: &mut Printer<'_>,
    answer: Result<AdminReply, CallError>,
    print: impl FnOnce(&mut Printer<'_>, &T) -> Exit,
) -> Exit {
    show(printer, answer, |printer, text| {
        let value = read(printer, &text);
        value.map_or(Exit::Problem, |value| print(printer, &value))
    })
}

/// Reads an answer. Prints why it cannot be read.
fn read<T: DeserializeOwned>(printer: &mut Printer<'_>, text: &str) -> Option<T> {
    let value = serde_json::from_str(text);
    value
        .map_err(|error| {
            printer.bad(format_args!(
                "the node has another release, and its answer cannot be read: {error}"
            ));
        })
        .ok()
}

fn done(printer: &mut Printer<'_>, text: String) -> Exit {
    printer.good(text);
    Exit::Well
}

async fn watch(client: &Client, region: &str, printer: &mut Printer<'_>) -> Exit {
    let mut ended = pin!(tokio::signal::ctrl_c());
    let mut last = Exit::Well;
    loop {
        // Looked for each time, as the last node may be lost.
        let asked = async {
            let inspector = any_inspector(client, region).await?;
            let answer = inspector.status().await;
            answer.map_err(|error| no_answer(&error).1)
        };
        tokio::select! {
            answer = asked => {
                printer.clear();
                last = match answer {
                    Ok(answer) => show_json(printer, Ok(answer), status),
                    Err(reason) => {
                        printer.bad(reason);
                        Exit::Problem
                    }
                };
            }
            _ = &mut ended => return last,
        }
        tokio::select! {
            () = tokio::time::sleep(WATCH_EVERY) => {}
            _ = &mut ended => return last,
        }
    }
}
