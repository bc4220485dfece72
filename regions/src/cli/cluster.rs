//! The subcommands that ask a running cluster, through the inspector actor of one of its nodes.

use std::io::Write as _;
use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use quorate::{ActorRef, CallError};
use serde::de::DeserializeOwned;

use super::answers::{history, plan, status, tree};
use super::arguments::Question;
use super::messages::MessageChoice;
use super::{Exit, calls, disks, keys, move_records, nodes, records, regions};
use crate::admin::json::JsonStatus;
use crate::admin::{
    AdminReply, ChangeOrder, ChangeProgress, FORBIDDEN, INSPECTOR, Inspector, JsonRecords,
    NOT_FOUND, StateRequest, WorkflowRequest, drain, more_helpful, no_answer,
};
use crate::certificates::near_end;
use crate::hosting::UnsentRequest;
use crate::node::no_inspector;
use crate::sharding::KeyAction;
use crate::singleton::MOVE_TIMEOUT;
use crate::terminal::Printer;
use crate::{Client, ClientError, Config};

/// The time between two answers with `--watch`.
const WATCH_EVERY: Duration = Duration::from_secs(1);
/// The time between two lines that say that the command still waits.
const PROGRESS_EVERY: Duration = Duration::from_secs(4);
/// Time limit for an answer that other nodes take part in.
const SLOW_ANSWER_TIMEOUT: Duration = Duration::from_mins(1);
/// Time limit for the steps of a change that are possible at once.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);

type Overview = (JsonStatus, Option<JsonRecords>);

pub(super) async fn ask(config: Config, question: Question, printer: &mut Printer<'_>) -> Exit {
    let is_status = matches!(question, Question::Status { .. });
    let failed = match connect(&config, printer).await {
        Ok(client) => match answer(&client, &config, question, printer).await {
            Ok(exit) => return exit,
            Err(reason) => printer.fail(reason),
        },
        Err(exit) => exit,
    };
    if is_status {
        disks::print_all(&config, printer).await;
    }
    failed
}

/// Connects to the cluster, or prints why that fails. Warns of a credential that ends soon.
pub(super) async fn connect(config: &Config, printer: &mut Printer<'_>) -> Result<Client, Exit> {
    let client = Client::connect(config.clone()).await.map_err(|error| {
        printer.bad(&error);
        match error {
            ClientError::NoNode(_) => Exit::NoCluster,
            ClientError::Certificates(_) | ClientError::Refused(_) => Exit::Problem,
        }
    })?;
    if let Some(when) = client.explorer().valid_for().and_then(near_end) {
        // Programs read the standard output, and a closed standard error must not stop the command.
        let _ = writeln!(
            std::io::stderr(),
            "Warning: the credential of this command {when}; get a new one."
        );
    }
    Ok(client)
}

/// Asks the named node, or else any, preferring the file's region, and prints its answer. The error
/// says why there is no answer.
async fn answer(
    client: &Client,
    config: &Config,
    question: Question,
    printer: &mut Printer<'_>,
) -> Result<Exit, String> {
    let region = config.node.region.as_str();
    Ok(match question {
        Question::Status { watch: true, .. } => watch(client, region, printer).await,
        Question::Status { json: true, .. } => {
            let answer = text(any_inspector(client, region).await?.status().await)?;
            let mut found: JsonStatus = read(&answer)?;
            if disks::complete(client.explorer(), &mut found).await {
                // Edit the raw JSON, because a later release may have fields that this command
                // lacks.
                let mut whole: serde_json::Value = read(&answer)?;
                whole["problems"] = found.problems.clone().into();
                printer.line(whole);
            } else {
                printer.line(answer);
            }
            Exit::of(&found.problems)
        }
        Question::Status { .. } => show_overview(printer, &ask_overview(client, region).await?),
        Question::Nodes => {
            let first = text(any_inspector(client, region).await?.status().await)?;
            nodes::list(client, &read(&first)?, printer).await
        }
        Question::Keys {
            name,
            prefix,
            after,
        } => {
            let (name, prefix) = (&name, &prefix);
            let page = |after: Option<String>| async move {
                let first = any_inspector(client, region).await?;
                let keys = ask_about_name(client, first, |node| {
                    let (name, prefix, after) = (name.clone(), prefix.clone(), after.clone());
                    async move {
                        node.keys(name, prefix, after)
                            .timeout(SLOW_ANSWER_TIMEOUT)
                            .await
                    }
                });
                read(&keys.await?)
            };
            records::keys(printer, after, page).await?
        }
        Question::State {
            name,
            key,
            table,
            limit,
        } => {
            let ask = |request| request_state(client, region, (&name, key.as_deref()), request);
            match table {
                None => records::state(printer, read(&ask(StateRequest::Show).await?)?),
                Some(table) => {
                    let page = |start| async move { read(&ask(StateRequest::Page(start)).await?) };
                    records::table(printer, &table, limit, page).await?
                }
            }
        }
        Question::Methods { name } => calls::methods(client, region, printer, &name).await?,
        Question::Call(call) => call.run(client, region, printer).await?,
        Question::Messages(choice) => messages(client, region, printer, &choice).await?,
        Question::Workflows(choice) => {
            let first = any_inspector(client, region).await?;
            let name = &choice.name;
            let ask = |request: WorkflowRequest| {
                let question = move |node: ActorRef<Inspector>| {
                    let request = request.clone();
                    async move {
                        node.workflows(name.clone(), request)
                            .timeout(SLOW_ANSWER_TIMEOUT)
                            .await
                    }
                };
                ask_about_name(client, first.clone(), question).boxed()
            };
            choice.run(printer, &ask).await?
        }
        Question::DropMessage { name, key, number } => {
            let request = StateRequest::DropMessage(number);
            let dropped = request_state(client, region, (&name, key.as_deref()), request);
            let name = with_progress(printer, dropped).await?;
            done(
                printer,
                format!("the message {number} of {name} was dropped"),
            )
        }
        Question::Restart { name, key } => {
            act_on_key(client, region, printer, (&name, &key), KeyAction::Restart).await?
        }
        Question::CancelReminder {
            name,
            key,
            reminder,
            force,
        } => {
            if !force {
                keys::check_not_built_in(&reminder)?;
            }
            let action = KeyAction::CancelReminder(reminder);
            act_on_key(client, region, printer, (&name, &key), action).await?
        }
        Question::Forget { name, key, yes } => {
            if !yes {
                keys::confirm_deletion(printer, &name, &key)?;
            }
            act_on_key(client, region, printer, (&name, &key), KeyAction::Forget).await?
        }
        Question::Tree { node } => {
            let node = inspector_of(client, &node).await?;
            tree(printer, &read(&text(node.tree().await)?)?)
        }
        Question::Drain { node, force } => {
            let node = inspector_of(client, &node).await?;
            let drained = with_progress(printer, drain(&node, force, MOVE_TIMEOUT)).await;
            done(printer, text(drained)?)
        }
        Question::HandOff { name, region: to } => {
            let first = any_inspector(client, region).await?;
            let moved = ask_about_name(client, first, |node| {
                let (name, to) = (name.clone(), to.clone());
                async move { node.hand_off(name, to).timeout(MOVE_TIMEOUT).await }
            });
            let moved = with_progress(printer, moved).await?;
            done(printer, moved)
        }
        Question::Retire { name } => {
            let first = any_inspector(client, region).await?;
            let retired = ask_about_name(client, first, |node| {
                let name = name.clone();
                async move { node.retire(name).timeout(SLOW_ANSWER_TIMEOUT).await }
            });
            done(printer, retired.await?)
        }
        Question::Unrevoke { name } => {
            let first = any_inspector(client, region).await?;
            let allowed = ask_about_name(client, first, |node| {
                let name = name.clone();
                async move { node.unrevoke(name).await }
            });
            done(printer, allowed.await?)
        }
        Question::AcceptLoss { name } => {
            let first = any_inspector(client, region).await?;
            let accepted = ask_about_name(client, first, |node| {
                let name = name.clone();
                async move { node.accept_loss(name).timeout(MOVE_TIMEOUT).await }
            });
            done(printer, accepted.await?)
        }
        Question::MoveRecords {
            name,
            mut to,
            leave_confinement,
        } => {
            to.leaves_confinement = leave_confinement;
            let begin = |node: ActorRef<Inspector>| {
                let (name, to) = (name.clone(), to.to_string());
                async move {
                    node.move_records(name, to)
                        .timeout(SLOW_ANSWER_TIMEOUT)
                        .await
                }
            };
            let ask = || async {
                let first = any_inspector(client, region).await?;
                read(&ask_about_name(client, first, begin).await?)
            };
            move_records::follow(printer, &to.stores, ask).await?
        }
        Question::AddRegion { regions, two } => {
            change_regions(client, printer, regions::addition(config, regions, two)?).await?
        }
        Question::RemoveRegion {
            regions,
            lost,
            end_regional,
            two,
        } => {
            let order = regions::removal(printer, config, regions, lost, end_regional, two)?;
            change_regions(client, printer, order).await?
        }
        Question::SetScope { name, scope } => {
            let node = any_inspector(client, region).await?;
            let set = node.set_scope(name, scope == "global");
            done(printer, text(set.timeout(SLOW_ANSWER_TIMEOUT).await)?)
        }
        Question::Plan { without } => {
            let node = any_inspector(client, region).await?;
            let planned = node.plan(without).timeout(SLOW_ANSWER_TIMEOUT).await;
            plan(printer, &read(&text(planned)?)?)
        }
        Question::History { name } => {
            let first = any_inspector(client, region).await?;
            let moves = ask_about_name(client, first, |node| {
                let name = Some(name.clone());
                async move { node.moves(name).await }
            });
            history(printer, &read::<Vec<_>>(&moves.await?)?)
        }
    })
}

async fn request_state(
    client: &Client,
    region: &str,
    (name, key): (&str, Option<&str>),
    request: StateRequest,
) -> Result<String, String> {
    let first = any_inspector(client, region).await?;
    let answer = ask_about_name(client, first, |node| {
        let (name, key, request) = (name.to_owned(), key.map(str::to_owned), request.clone());
        async move {
            node.request_state(name, key, request)
                .timeout(SLOW_ANSWER_TIMEOUT)
                .await
        }
    });
    answer.await
}

async fn messages(
    client: &Client,
    region: &str,
    printer: &mut Printer<'_>,
    choice: &MessageChoice,
) -> Result<Exit, String> {
    let first = any_inspector(client, region).await?;
    let ask = |key: String, request: UnsentRequest| {
        let answer = ask_about_name(client, first.clone(), move |node| {
            let (name, key, request) = (choice.name.clone(), key.clone(), request.clone());
            async move {
                node.unsent(name, key, request)
                    .timeout(SLOW_ANSWER_TIMEOUT)
                    .await
            }
        });
        async { read(&answer.await?) }.boxed()
    };
    choice.run(printer, &ask).await
}

async fn act_on_key(
    client: &Client,
    region: &str,
    printer: &mut Printer<'_>,
    (name, key): (&str, &str),
    action: KeyAction,
) -> Result<Exit, String> {
    let first = any_inspector(client, region).await?;
    let acted = ask_about_name(client, first, |node| {
        let (name, key, action) = (name.to_owned(), key.to_owned(), action.clone());
        async move {
            node.act_on_key(name, key, action)
                .timeout(SLOW_ANSWER_TIMEOUT)
                .await
        }
    });
    let name = with_progress(printer, acted).await?;
    Ok(done(printer, keys::outcome(&name, key, &action)))
}

/// Adds or removes regions. Each request goes to a node outside of those regions, if possible.
async fn change_regions(
    client: &Client,
    printer: &mut Printer<'_>,
    order: ChangeOrder,
) -> Result<Exit, String> {
    let json = serde_json::to_string(&order).map_err(|error| error.to_string())?;
    let changes = |region: &str| order.goal.regions().any(|it| it.as_str() == region);
    let ask = || async {
        let node = first_inspector(client, changes).await?;
        let progress = node.change_regions(json.clone());
        match progress.timeout(CHANGE_TIMEOUT).await {
            Ok(Err((FORBIDDEN, why))) => Ok(ChangeProgress::refused(why)),
            progress => read(&text(progress)?),
        }
    };
    regions::follow(printer, &order.goal, ask).await
}

/// Asks for the status, and for the amounts of records. Picks a node on each call, because the
/// previous node may be lost.
async fn ask_overview(client: &Client, region: &str) -> Result<Overview, String> {
    let node = any_inspector(client, region).await?;
    let (status, records) = tokio::join!(node.status(), node.records());
    let mut status = read(&text(status)?)?;
    disks::complete(client.explorer(), &mut status).await;
    Ok((status, text(records).and_then(|it| read(&it)).ok()))
}

fn show_overview(printer: &mut Printer<'_>, (found, records): &Overview) -> Exit {
    let exit = status(printer, found);
    if let Some(records) = records {
        records::amounts(printer, records);
    }
    exit
}

/// Asks `first`, and then the other nodes until one knows the name and the question. Nodes may have
/// different programs and releases.
pub(super) async fn ask_about_name<F: Future<Output = Result<AdminReply, CallError>>>(
    client: &Client,
    first: ActorRef<Inspector>,
    question: impl Fn(ActorRef<Inspector>) -> F,
) -> Result<String, String> {
    let (mut refusal, mut next) = (None, Some(first));
    let mut members = client.members().await.into_iter();
    loop {
        if let Some(node) = next {
            match question(node).await {
                Ok(Err((NOT_FOUND, why))) => {
                    refusal = Some(more_helpful(refusal.unwrap_or_default(), why));
                }
                Err(CallError::UnknownMessage { .. }) => {}
                answer => return text(answer),
            }
        }
        let Some(member) = members.next() else {
            let too_old = || "the release of the nodes does not know this command".to_owned();
            return Err(refusal.unwrap_or_else(too_old));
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
pub(super) async fn any_inspector(
    client: &Client,
    region: &str,
) -> Result<ActorRef<Inspector>, String> {
    first_inspector(client, |other| other != region).await
}

/// Finds the inspector of any node. The nodes of the regions that are `avoided` come last.
async fn first_inspector(
    client: &Client,
    avoided: impl Fn(&str) -> bool,
) -> Result<ActorRef<Inspector>, String> {
    let mut last = "none is a member of the cluster; check that most voters run".to_owned();
    let mut members = client.members().await;
    if members.is_empty()
        && let Some(refusal @ ClientError::Refused(_)) = client.obstacle().await
    {
        return Err(refusal.to_string());
    }
    members.sort_by_key(|member| avoided(member.region.as_str()));
    for member in members {
        let name = (member.region.as_str(), member.node.as_str());
        match client.lookup(name, INSPECTOR).await {
            Ok(found) => return Ok(found),
            Err(error) => last = no_inspector(&error),
        }
    }
    Err(format!("no node can be asked: {last}"))
}

/// Returns the text of an answer, or the reason why there is none.
fn text(answer: Result<AdminReply, CallError>) -> Result<String, String> {
    let answer = answer.unwrap_or_else(|error| Err(no_answer(&error)));
    answer.map_err(|(_, reason)| reason)
}

pub(super) fn read<T: DeserializeOwned>(json: &str) -> Result<T, String> {
    serde_json::from_str(json).map_err(|error| {
        format!("the node has another release, and its answer cannot be read: {error}")
    })
}

fn done(printer: &mut Printer<'_>, text: String) -> Exit {
    printer.good(text);
    Exit::Well
}

async fn watch(client: &Client, region: &str, printer: &mut Printer<'_>) -> Exit {
    let mut ended = pin!(tokio::signal::ctrl_c());
    let mut last = Exit::Well;
    loop {
        tokio::select! {
            answer = ask_overview(client, region) => {
                printer.clear();
                last = match answer {
                    Ok(found) => show_overview(printer, &found),
                    Err(reason) => printer.fail(reason),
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
