//! [`ArchivedBank`]: a bank whose nodes have `[archive]`, and the check of each of its moments.

use std::cell::Cell;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use futures_util::future::join_all;
use quorate::host::world::elapsed;
use quorate::testing::{SimulationError, note, random_below};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::TestNode;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use super::SECOND;
use super::vouchers::Vouchers;
use crate::backups::bank::Bank;
use crate::backups::command;
use crate::backups::export::Export;
use crate::sweeps::pause;
use crate::{Outcome, observer};

/// The time by which the nodes' knowledge of the time may lag.
const UNCERTAINTY: Duration = Duration::from_secs(2);
/// The time in which an archive must be up to date after the last fault.
const CATCH_UP_MAX: Duration = Duration::from_secs(90);

pub(super) struct ArchivedBank {
    pub(super) bank: Bank,
    vouchers: Vouchers,
    folder: TempDir,
    opened: SystemTime,
    /// The time since which no restore has taken saves back.
    timeline_start: Cell<SystemTime>,
    /// The time before a moment in which a confirmed save may be missing from it.
    pub(super) lag_max: Cell<Duration>,
}

impl ArchivedBank {
    pub(super) async fn open(
        sizes: &[usize],
        configure: impl FnOnce(ConfigBuilder) -> ConfigBuilder,
    ) -> Result<Self, SimulationError> {
        observer::watch_panics();
        let folder = TempDir::new()?;
        let key_file = folder.path().join("key");
        std::fs::write(&key_file, "k".repeat(32))?;
        let with_archive = |it| {
            configure(it)
                .set("archive.url", ".")
                .set("archive.key_file", key_file)
        };
        let bank = Bank::start(sizes, with_archive).await?;
        bank.cluster.settle().await?;
        bank.open_accounts().await;
        Ok(Self {
            bank,
            vouchers: Vouchers::default(),
            folder,
            opened: SystemTime::now(),
            timeline_start: Cell::new(SystemTime::now()),
            lag_max: Cell::default(),
        })
    }

    /// Lets the customers pay and use vouchers until the work has ended.
    pub(super) async fn during<T>(&self, work: impl Future<Output = T>) -> T {
        let is_done = Cell::new(false);
        let customer = async |_| {
            while !is_done.get() {
                self.vouchers.use_one(&self.bank).await;
                pause(1).await;
            }
        };
        let work = async { (work.await, is_done.set(true)).0 };
        tokio::join!(self.bank.during(work), join_all((0..3).map(customer))).0
    }

    /// Runs `quorate archive run` until the work has ended. If the command ends with its node, or
    /// finds no cluster, it starts again on the next node.
    pub(super) async fn followed<'a, T>(
        &self,
        next_node: impl AsyncFn() -> &'a TestNode,
        work: impl Future<Output = T>,
    ) -> T {
        let follow = async {
            loop {
                let node = next_node().await;
                note(format_args!("`archive run` begins on {}", node.name()));
                let ended = command::spawn(node, "archive run").join_next().await;
                if let Some(Ok(output)) = ended {
                    note(format_args!(
                        "`archive run` has ended: {}",
                        self.shown(&output)
                    ));
                }
                pause(6).await;
            }
        };
        tokio::select! {
            outcome = work => outcome,
            never = follow => never,
        }
    }

    /// Waits until the status says that the present can be restored.
    pub(super) async fn until_up_to_date(&self) -> Outcome {
        let called = Instant::now();
        loop {
            sleep(2 * SECOND).await;
            let status = command::spawn(self.bank.cluster.any_node().await, "status --json")
                .join_next()
                .await;
            let status = status
                .and_then(Result::ok)
                .and_then(|it| serde_json::from_str(&it.unwrap_or_else(|it| it)).ok());
            let status: serde_json::Value = status.unwrap_or_default();
            let age = status["archive_age_ms"].as_u64().map(Duration::from_millis);
            if age.is_some_and(|it| it + UNCERTAINTY < called.elapsed()) {
                return Ok(());
            }
            if called.elapsed() > CATCH_UP_MAX {
                let verified = self.shown(&self.run("archive verify").await);
                return Err(format!(
                    "the archive stays behind: {}\n{verified}",
                    status["problems"]
                )
                .into());
            }
        }
    }

    pub(super) fn forget_timeline(&self) {
        self.timeline_start.set(SystemTime::now());
        self.vouchers.forget();
    }

    /// Kills all nodes, checks each second that the archive can restore since the timeline began,
    /// and returns those.
    pub(super) async fn check_moments(&self) -> Result<Vec<SystemTime>, SimulationError> {
        self.check_since(self.timeline_start.get()).await
    }

    /// Also checks the sums of the seconds before the timeline.
    pub(super) async fn check_all_sums(&self) -> Outcome {
        self.check_since(self.opened).await.map(drop)
    }

    async fn check_since(&self, start: SystemTime) -> Result<Vec<SystemTime>, SimulationError> {
        join_all(self.bank.cluster.nodes().map(TestNode::kill)).await;
        let verified = self
            .run("archive verify")
            .await
            .map_err(|it| self.shown(&Err(it)))?;
        note(self.shown(&Ok(verified.clone())));
        let mut moments = Vec::new();
        for span in verified
            .lines()
            .filter_map(|it| it.split_once("to each second from "))
        {
            let (first, last) = span.1.split_once(" to ").ok_or("a span has two times")?;
            let (first, last) = (
                humantime::parse_rfc3339(first)?,
                humantime::parse_rfc3339(last)?,
            );
            let seconds = (0..)
                .map(|it| first + it * SECOND)
                .take_while(|it| *it <= last);
            moments.extend(seconds.filter(|it| *it >= start));
        }
        if moments.is_empty() {
            return Err("the archive has no moment".into());
        }
        for &moment in &moments {
            let (file, export) = self.extract(moment).await?;
            self.check(moment, &export);
            if export.under_way().next().is_some() && export.has_rows() {
                self.bank.restorable.replace(Some(file));
            }
        }
        Ok(moments)
    }

    /// Returns the backup of a moment. Reading it checks that each state is one that was saved.
    pub(super) async fn extract(&self, moment: SystemTime) -> Result<(PathBuf, Export), String> {
        let (file, time) = (self.new_file(), humantime::format_rfc3339_seconds(moment));
        let extracted = self
            .run(&format!("archive extract --at {time} {}", file.display()))
            .await;
        let output = extracted.map_err(|it| self.shown(&Err(it)))?;
        note(output.lines().next().unwrap_or_default());
        let export = Export::of(&file).await;
        Ok((file, export))
    }

    pub(super) async fn restore(&self, node: &TestNode, moment: SystemTime) -> Outcome {
        let (undo, time) = (self.new_file(), humantime::format_rfc3339_seconds(moment));
        let words = format!(
            "restore --at {time} --all --replace --prune --undo {}",
            undo.display()
        );
        let restored = command::spawn(node, &words)
            .join_next()
            .await
            .ok_or("it has a task")??;
        Ok(restored.map(drop).map_err(|it| self.shown(&Err(it)))?)
    }

    fn check(&self, moment: SystemTime, export: &Export) {
        let cents: i32 = export.final_cents().iter().sum();
        assert_eq!(cents, 0, "a moment has a wrong sum of cents");
        // A call credits its cash only after the debit is saved.
        let cash: i32 = export.books.iter().map(|it| it.cash).sum();
        assert!(cash <= 0, "a moment has more cash than there is");
        if moment < self.timeline_start.get() {
            return;
        }
        let sure = moment - self.lag_max.get();
        for (books, stamp) in export.books.iter().zip(self.bank.confirmed_before(sure)) {
            assert!(
                books.stamp >= stamp,
                "the save {stamp} was confirmed before a moment that has {books:?}"
            );
            assert!(
                SystemTime::now() - elapsed() + books.began() < moment + UNCERTAINTY,
                "a save has begun after its moment: {books:?}"
            );
        }
        self.vouchers
            .check(&export.vouchers, sure, moment + UNCERTAINTY);
    }

    /// Runs a command that needs no cluster.
    pub(super) async fn run(&self, words: &str) -> Result<String, String> {
        command::run_here(self.bank.cluster.node("east", 0), words).await
    }

    fn new_file(&self) -> PathBuf {
        self.folder
            .path()
            .join(format!("{}.jsonl", random_below(u64::MAX)))
    }

    /// Returns an output without the folder, which differs between two runs of one seed.
    fn shown(&self, output: &Result<String, String>) -> String {
        let (Ok(output) | Err(output)) = output;
        output.replace(&self.folder.path().display().to_string(), "")
    }
}
