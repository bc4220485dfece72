//! `quorate methods` and `quorate call`. The node converts arguments and replies from and to JSON,
//! because only its program knows their types.

use std::io::Read as _;
use std::time::Duration;

use quorate::ActorRef;

use super::Exit;
use super::cluster::{any_inspector, ask_about_name, read};
use crate::Client;
use crate::admin::{CallRequest, Inspector, JsonCallEnd, JsonMethod};
use crate::report::printable;
use crate::terminal::{Printer, printable_json};

/// The most JSON that the command sends. A message between nodes holds a little less than 8 MiB.
const JSON_BYTES_MAX: u64 = 4 << 20;
/// The extra time for the node's answer, on top of the timeout of the call itself.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(clap::Args, Debug)]
#[command(override_usage = "quorate call [OPTIONS] <NAME> [KEY] <METHOD> [JSON]")]
pub(super) struct CallArguments {
    /// A singleton, the name of keyed actors or of a cluster supervisor, or a kind of workflows
    name: String,
    /// The key or the id, unless it is a singleton; the method; and its arguments as an object of
    /// JSON, or - to read them from the standard input
    #[arg(required = true, num_args = 1..=3, value_name = "[KEY] METHOD [JSON]")]
    words: Vec<String>,
    /// Make the call safe to repeat, with this idempotency key
    #[arg(long, value_name = "KEY")]
    once: Option<String>,
    /// The time limit of the call
    #[arg(long, default_value = "20s", value_parser = humantime::parse_duration, value_name = "TIME")]
    timeout: Duration,
}

pub(super) async fn methods(
    client: &Client,
    region: &str,
    printer: &mut Printer<'_>,
    name: &str,
) -> Result<Exit, String> {
    let first = any_inspector(client, region).await?;
    let ask = |node: ActorRef<Inspector>| async move { node.methods(name.to_owned()).await };
    let methods: Vec<JsonMethod> = read(&ask_about_name(client, first, ask).await?)?;
    if methods.is_empty() {
        printer.line(format_args!(
            "{name} has no method that other nodes can call."
        ));
    }
    for it in methods {
        let (name, arguments, reply) = (it.name, it.arguments, it.reply);
        printer.line(printable(&match it.obstacle {
            Some(why) => format!("{name} {why}"),
            None => format!("{name} {arguments} -> {reply}"),
        }));
        if !it.comment.is_empty() {
            printer.line(format_args!("    {}", printable(&it.comment)));
        }
    }
    Ok(Exit::Well)
}

impl CallArguments {
    pub(super) async fn run(
        &self,
        client: &Client,
        region: &str,
        printer: &mut Printer<'_>,
    ) -> Result<Exit, String> {
        // An earlier command with the same idempotency key may have run the method.
        let when = if self.once.is_some() {
            " this time"
        } else {
            ""
        };
        let not_run = |why: String| format!("the method has not run{when}: {}", printable(&why));
        let request = self.request().map_err(not_run)?;
        let first = any_inspector(client, region).await.map_err(not_run)?;
        let ask = |node: ActorRef<Inspector>| {
            let (name, request) = (self.name.clone(), request.clone());
            async move {
                let timeout = request.timeout.saturating_add(ANSWER_TIMEOUT);
                match node.call(name, request).timeout(timeout).await {
                    Err(error) if error.may_have_been_handled() => {
                        let end = serde_json::json!(JsonCallEnd::InDoubt(error.to_string()));
                        Ok(Ok(end.to_string()))
                    }
                    answer => answer,
                }
            }
        };
        let end = ask_about_name(client, first, ask).await.map_err(not_run)?;
        let advice = match self.once {
            Some(_) => "repeat the command with the same key to learn its result",
            None => "look at the state before you repeat it, and use --once next time",
        };
        Err(match read(&end)? {
            JsonCallEnd::Reply(json) => {
                printer.line(printable_json(&json));
                return Ok(Exit::Well);
            }
            JsonCallEnd::Err(error) => {
                format!(
                    "the method has returned an error: {}",
                    printable_json(&error)
                )
            }
            JsonCallEnd::Unprinted(why) => {
                format!(
                    "the method has run, and its reply cannot be shown: {}",
                    printable(&why)
                )
            }
            JsonCallEnd::Unsaved(why) => {
                format!("{}; a repetition would fail too", printable(&why))
            }
            JsonCallEnd::InDoubt(why) => {
                format!("the method may have run: {}; {advice}", printable(&why))
            }
        })
    }

    /// Splits the positional words into key, method and JSON arguments. A last word with a brace is
    /// always taken as the arguments. Otherwise the arguments could be mistaken for a key or a
    /// method, and end up in the audit log.
    fn request(&self) -> Result<CallRequest, String> {
        let mut words = self.words.clone();
        let has_three = words.len() == 3;
        let is_json = |it: &mut String| has_three || it == "-" || it.contains('{');
        let arguments = match words.pop_if(is_json) {
            Some(dash) if dash == "-" => standard_input()?,
            Some(json) => json.into_bytes(),
            None => b"{}".to_vec(),
        };
        let method = words.pop().ok_or("name the method before its arguments")?;
        Ok(CallRequest {
            key: words.pop(),
            method,
            arguments,
            idempotency_key: self.once.clone(),
            timeout: self.timeout,
        })
    }
}

fn standard_input() -> Result<Vec<u8>, String> {
    let (mut json, mut input) = (Vec::new(), std::io::stdin().take(JSON_BYTES_MAX + 1));
    match input.read_to_end(&mut json) {
        Ok(length) if length as u64 <= JSON_BYTES_MAX => Ok(json),
        Ok(_) => Err("the JSON has more than 4 MiB; send it in parts".to_owned()),
        Err(error) => Err(format!("the standard input cannot be read: {error}")),
    }
}
