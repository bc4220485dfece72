//! `quorate workflows`: lists the workflows of a kind, and shows or cancels one.

use futures_util::future::BoxFuture;

use super::Exit;
use super::cluster::read;
use crate::admin::{JsonEvent, JsonWorkflow, WorkflowRequest};
use crate::report::printable;
use crate::terminal::{Printer, printable_json, time};

#[derive(clap::Args, Debug)]
pub(super) struct WorkflowChoice {
    /// The name of a kind of workflows
    pub(super) name: String,
    /// Show the history of the workflow with this id
    id: Option<String>,
    /// List only the workflows that have stalled
    #[arg(long, conflicts_with = "id")]
    stalled: bool,
    /// List at most so many workflows
    #[arg(
        long,
        default_value_t = 1_000,
        value_name = "COUNT",
        conflicts_with = "id"
    )]
    limit: usize,
    /// Cancel the workflow, so that its steps are undone
    #[arg(long, requires = "id")]
    cancel: bool,
}

/// Sends a request to a node that knows the kind, and returns its JSON.
type AskNode<'a> = &'a (dyn Fn(WorkflowRequest) -> BoxFuture<'a, Result<String, String>> + Sync);

impl WorkflowChoice {
    pub(super) async fn run(
        &self,
        printer: &mut Printer<'_>,
        ask: AskNode<'_>,
    ) -> Result<Exit, String> {
        let Some(id) = self.id.clone() else {
            return self.list(printer, ask).await;
        };
        if !self.cancel {
            return history(printer, &id, ask).await;
        }
        let workflow = format!("the workflow {id:?} of {}", self.name);
        if !read::<bool>(&ask(WorkflowRequest::Cancel { id }).await?)? {
            return Err(format!(
                "refused: {workflow} has ended, or is past its point of no return"
            ));
        }
        printer.good(format_args!(
            "{workflow} is cancelled, and ends when its steps are undone"
        ));
        Ok(Exit::Well)
    }

    /// Prints the stalled workflows, and then the others.
    async fn list(&self, printer: &mut Printer<'_>, ask: AskNode<'_>) -> Result<Exit, String> {
        let mut all: Vec<JsonWorkflow> = Vec::new();
        for stalled in [true, false].into_iter().filter(|it| *it || !self.stalled) {
            let mut after = None;
            while all.len() <= self.limit {
                let page: Vec<JsonWorkflow> =
                    read(&ask(WorkflowRequest::List { stalled, after }).await?)?;
                let Some(last) = page.last() else { break };
                after = Some(last.id.clone());
                all.extend(page);
            }
        }
        let rows = all.iter().take(self.limit).map(|it| {
            let detail = it
                .problem
                .clone()
                .unwrap_or_else(|| it.open_steps.join(", "));
            [
                printable(&it.id),
                it.stage.clone(),
                time(it.started_at),
                printable(&detail),
            ]
        });
        match rows.collect::<Vec<_>>() {
            rows if !rows.is_empty() => printer.table(["ID", "STAGE", "STARTED", "STEPS"], &rows),
            _ if !all.is_empty() => {}
            _ if self.stalled => {
                printer.line(format_args!("No workflow of {} has stalled.", self.name));
            }
            _ => printer.line(format_args!("No workflow of {} is under way.", self.name)),
        }
        if all.len() > self.limit {
            printer.line("There are more; raise --limit to see them.");
        }
        Ok(Exit::Well)
    }
}

async fn history(printer: &mut Printer<'_>, id: &str, ask: AskNode<'_>) -> Result<Exit, String> {
    let mut rows = Vec::new();
    loop {
        let (id, skipped) = (id.to_owned(), rows.len() as u64);
        let page: Vec<JsonEvent> = read(&ask(WorkflowRequest::History { id, skipped }).await?)?;
        if page.is_empty() {
            printer.table(["TIME", "EVENT", "STEP", "DETAIL"], &rows);
            return Ok(Exit::Well);
        }
        let row = |it: JsonEvent| {
            [
                time(it.at),
                it.event,
                printable(&it.step),
                printable_json(&it.detail),
            ]
        };
        rows.extend(page.into_iter().map(row));
    }
}
