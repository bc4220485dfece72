//! `quorate workflows`: lists or counts the workflows of a kind, and shows or mends one.

use futures_util::future::BoxFuture;

use super::Exit;
use super::cluster::read;
use crate::admin::{JsonCounts, JsonEvent, JsonWorkflow, Period, WorkflowRequest};
use crate::backup::client::past_time::PastTime;
use crate::os::wall_clock;
use crate::report::printable;
use crate::terminal::{Printer, printable_json, time};
use crate::workflow_orders::{Ending, Mending};

#[derive(clap::Args, Debug)]
#[command(
    group = clap::ArgGroup::new("list").conflicts_with("id"),
    group = clap::ArgGroup::new("ended").args(["done", "failed", "cancelled", "count"]),
    group = clap::ArgGroup::new("order"),
    group = clap::ArgGroup::new("forced").args(["cancel", "resume", "skip", "accept_changes"]),
    group = clap::ArgGroup::new("chosen").args(["id", "stalled"]),
)]
#[allow(clippy::struct_excessive_bools, reason = "each is an option")]
pub(super) struct WorkflowChoice {
    /// The name of a kind of workflows
    pub(super) name: String,
    /// Show the history of the workflow with this id
    id: Option<String>,
    /// List only the workflows that have stalled
    #[arg(long, group = "list")]
    stalled: bool,
    /// List the workflows that are done
    #[arg(long, group = "list")]
    done: bool,
    /// List the workflows that have failed, first those that had committed
    #[arg(long, group = "list")]
    failed: bool,
    /// List the workflows that were cancelled
    #[arg(long, group = "list")]
    cancelled: bool,
    /// Count the workflows by their outcome
    #[arg(long, group = "list")]
    count: bool,
    /// Take only the workflows that have ended since this time, such as 1d or 2027-01-05T14:00Z
    #[arg(long, value_name = "TIME", value_parser = PastTime::parse_bound, requires = "ended")]
    since: Option<PastTime>,
    /// Take only the workflows that have ended by this time
    #[arg(long, value_name = "TIME", value_parser = PastTime::parse_bound, requires = "ended")]
    until: Option<PastTime>,
    /// List at most so many workflows
    #[arg(
        long,
        default_value_t = 1_000,
        value_name = "COUNT",
        conflicts_with = "id"
    )]
    limit: usize,
    /// Cancel the workflow, so that its steps are undone
    #[arg(long, group = "order", requires = "id")]
    cancel: bool,
    /// Run the failed step of a failed workflow again, if nothing was undone
    #[arg(long, group = "order", requires = "id")]
    resume: bool,
    /// Give the order although it may leave work half done, or have work done twice
    #[arg(long, requires = "forced")]
    force: bool,
    /// Skip the compensation of this step
    #[arg(long, value_name = "STEP", group = "order", requires = "id")]
    skip: Option<String>,
    /// Let the workflow, or all stalled ones, go on although saved steps have other arguments
    #[arg(long, group = "order", requires = "chosen")]
    accept_changes: bool,
    /// Stop reporting that the workflow has failed after its commit
    #[arg(long, group = "order", requires = "id")]
    dismiss: bool,
}

/// Sends a request to a node that knows the kind, and returns its JSON.
type AskNode<'a> = &'a (dyn Fn(WorkflowRequest) -> BoxFuture<'a, Result<String, String>> + Sync);

impl WorkflowChoice {
    pub(super) async fn run(
        &self,
        printer: &mut Printer<'_>,
        ask: AskNode<'_>,
    ) -> Result<Exit, String> {
        match (self.id.clone(), self.order()) {
            (Some(id), Some(order)) => self.mend(printer, id, order, ask).await?,
            (Some(id), None) if self.cancel => self.cancel(printer, id, ask).await?,
            (Some(id), None) => history(printer, &id, ask).await?,
            (None, Some(order)) if self.accept_changes && self.stalled => {
                self.mend_all(printer, &order, ask).await?;
            }
            (None, order) if order.is_some() || self.cancel => {
                return Err("this order needs the id of a workflow".to_owned());
            }
            (None, _) if self.count => {
                let counts: JsonCounts = read(&ask(WorkflowRequest::Count(self.period())).await?)?;
                let rows = counts
                    .into_iter()
                    .map(|(word, count)| [word, count.to_string()]);
                printer.table(["STAGE", "WORKFLOWS"], &rows.collect::<Vec<_>>());
            }
            (None, _) => {
                let all = self.list(ask).await?;
                if !all.is_empty() {
                    self.print_list(printer, &all);
                }
                self.print_rest(printer, &all);
            }
        }
        Ok(Exit::Well)
    }

    fn order(&self) -> Option<Mending> {
        let orders = [
            (self.cancel && self.force).then_some(Mending::ForceCancel),
            (self.resume).then_some(Mending::Resume { force: self.force }),
            (self.skip.clone()).map(|step| Mending::Skip {
                step,
                force: self.force,
            }),
            (self.accept_changes).then_some(Mending::AcceptChanges { force: self.force }),
            self.dismiss.then_some(Mending::Dismiss),
        ];
        orders.into_iter().flatten().next()
    }

    /// Returns the ways of ending that are listed.
    fn endings(&self) -> &'static [Ending] {
        match (self.done, self.failed, self.cancelled) {
            (true, ..) => &[Ending::Done],
            (_, true, _) => &[Ending::FailedAfterCommit, Ending::Failed],
            (.., true) => &[Ending::Cancelled],
            _ => &[],
        }
    }

    fn period(&self) -> Period {
        let time = |bound: Option<PastTime>| Some(bound?.time(wall_clock::now().into())?.0);
        (
            time(self.since).unwrap_or(0),
            time(self.until).unwrap_or(u64::MAX),
        )
    }

    async fn cancel(
        &self,
        printer: &mut Printer<'_>,
        id: String,
        ask: AskNode<'_>,
    ) -> Result<(), String> {
        let workflow = format!("the workflow {id:?} of {}", self.name);
        if !read::<bool>(&ask(WorkflowRequest::Cancel { id }).await?)? {
            return Err(format!(
                "refused: {workflow} has ended, or is past its point of no return"
            ));
        }
        printer.good(format_args!(
            "{workflow} is cancelled, and ends when its steps are undone"
        ));
        Ok(())
    }

    async fn mend(
        &self,
        printer: &mut Printer<'_>,
        id: String,
        order: Mending,
        ask: AskNode<'_>,
    ) -> Result<(), String> {
        let workflow = format!("the workflow {id:?} of {}", self.name);
        let answer = ask(WorkflowRequest::Mend { id, order }).await;
        let deed: String = read(&answer.map_err(|why| printable(&why))?)?;
        printer.good(format_args!("{workflow} {}", printable(&deed)));
        Ok(())
    }

    /// Gives each listed workflow an order, and goes on after a refusal.
    async fn mend_all(
        &self,
        printer: &mut Printer<'_>,
        order: &Mending,
        ask: AskNode<'_>,
    ) -> Result<(), String> {
        let (all, mut outcome) = (self.list(ask).await?, Ok(()));
        for JsonWorkflow { id, .. } in all.iter().take(self.limit) {
            let mended = self.mend(printer, id.clone(), order.clone(), ask).await;
            outcome = outcome.and(mended.map_err(|why| format!("{id:?}: {why}")));
        }
        self.print_rest(printer, &all);
        outcome
    }

    /// Returns the chosen workflows, and at least one more than the limit if there are more.
    async fn list(&self, ask: AskNode<'_>) -> Result<Vec<JsonWorkflow>, String> {
        let (mut all, period) = (Vec::new(), self.period());
        for &ending in self.endings() {
            let request = |last: Option<&JsonWorkflow>| {
                let after = last.map(|it| (it.ended_at, it.id.clone()));
                WorkflowRequest::ListEnded {
                    ending,
                    period,
                    after,
                }
            };
            self.add_pages(&mut all, &request, ask).await?;
        }
        let is_listed = |stalled: &bool| self.endings().is_empty() && (*stalled || !self.stalled);
        for stalled in [true, false].into_iter().filter(is_listed) {
            let request = |last: Option<&JsonWorkflow>| {
                let after = last.map(|it| it.id.clone());
                WorkflowRequest::List { stalled, after }
            };
            self.add_pages(&mut all, &request, ask).await?;
        }
        Ok(all)
    }

    async fn add_pages(
        &self,
        all: &mut Vec<JsonWorkflow>,
        request: &(dyn Fn(Option<&JsonWorkflow>) -> WorkflowRequest + Sync),
        ask: AskNode<'_>,
    ) -> Result<(), String> {
        let start = all.len();
        while all.len() <= self.limit {
            let page: Vec<JsonWorkflow> = read(&ask(request(all[start..].last())).await?)?;
            if page.is_empty() {
                break;
            }
            all.extend(page);
        }
        Ok(())
    }

    fn print_list(&self, printer: &mut Printer<'_>, all: &[JsonWorkflow]) {
        let shown = all.iter().take(self.limit);
        let row = |it: &JsonWorkflow, last| {
            let (id, stage) = (printable(&it.id), it.stage.clone());
            [id, stage, time(it.started_at), last]
        };
        if self.failed {
            let rows = shown.map(|it| {
                let [id, stage, started, ended] = row(it, time(it.ended_at));
                [id, stage, started, ended, printable_json(&it.failure)]
            });
            let titles = ["ID", "STAGE", "STARTED", "ENDED", "ERROR"];
            printer.table(titles, &rows.collect::<Vec<_>>());
        } else if self.endings().is_empty() {
            let steps = |it: &JsonWorkflow| it.problem.clone().unwrap_or(it.open_steps.join(", "));
            let rows = shown.map(|it| row(it, printable(&steps(it))));
            printer.table(
                ["ID", "STAGE", "STARTED", "STEPS"],
                &rows.collect::<Vec<_>>(),
            );
        } else {
            let rows = shown.map(|it| row(it, time(it.ended_at)));
            printer.table(
                ["ID", "STAGE", "STARTED", "ENDED"],
                &rows.collect::<Vec<_>>(),
            );
        }
    }

    /// Says if there is no such workflow, or if there are more than the limit.
    fn print_rest(&self, printer: &mut Printer<'_>, all: &[JsonWorkflow]) {
        if all.len() > self.limit {
            printer.line("There are more; raise --limit to see them.");
        } else if all.is_empty() {
            let none = match self.endings() {
                [] if self.stalled => "has stalled",
                [] => "is under way",
                _ => "has ended so",
            };
            printer.line(format_args!("No workflow of {} {none}.", self.name));
        }
    }
}

async fn history(printer: &mut Printer<'_>, id: &str, ask: AskNode<'_>) -> Result<(), String> {
    let mut rows = Vec::new();
    loop {
        let (id, skipped) = (id.to_owned(), rows.len() as u64);
        let page: Vec<JsonEvent> = read(&ask(WorkflowRequest::History { id, skipped }).await?)?;
        if page.is_empty() {
            printer.table(["TIME", "EVENT", "STEP", "DETAIL"], &rows);
            return Ok(());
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
