//! Checks a database for `quorate check-database`: runs each statement on a scratch shard, and
//! compares the results with the expected ones (P5).

use std::time::Duration;

use futures_util::future::{BoxFuture, join};
use tokio::time::{Instant, timeout};

use crate::config::{Config, StoreName};
use crate::id::{Epoch, ResourceId, ResourceName, Scope};
use crate::lease::State;
use crate::os::random;
use crate::persistence::{ShardPresence, StoreIdentity};
use crate::records::{Agenda, KeyRange, Record, WallTime};

use super::error::DatabaseError;
use super::rows::{DatabaseRows, Queried, RowChange};
use super::saves;
use super::statements as sql;
use super::store::Postgres;

/// The number of records in the scratch shard.
const RECORDS: usize = 3_000;
const PAGE: u16 = 100;
/// The number of times that a save of the old holder races against a new holder's takeover.
const RACES: u64 = 20;
const STEP_TIMEOUT: Duration = Duration::from_mins(1);
const OWNER: StoreIdentity = StoreIdentity(1);

/// The trial of one database.
pub(crate) struct DatabaseTrial {
    database: Postgres,
    shard: ResourceId,
    /// The holder of the first epoch.
    holder: DatabaseRows,
}

/// Takes the name of each step, with its time or the reason of its failure.
type Report<'a> = dyn FnMut(&str, Result<Duration, String>) + Send + 'a;

impl DatabaseTrial {
    pub(crate) fn new(config: &Config, name: &StoreName) -> Result<Self, String> {
        let database = Postgres::new(config, name)?;
        let name = ResourceName::new(&format!("quorate.check-{:x}.shard-0", random::u64()));
        let (scope, name) = (Scope::Global, name.map_err(|it| it.to_string())?);
        let shard = ResourceId { scope, name };
        let holder = database.rows(&shard, OWNER, Some(Epoch(1)));
        Ok(Self {
            database,
            shard,
            holder,
        })
    }

    /// Runs all steps, except those that depend on a step that has failed.
    pub(crate) async fn run(&self, report: &mut Report<'_>) {
        let connecting = Box::pin(async { self.database.stored_id().await.map(drop) });
        if !self
            .step("connect, and create the tables", connecting, report)
            .await
        {
            return;
        }
        if self
            .step("claim and open a shard", Box::pin(self.open()), report)
            .await
            && self
                .step("save 3,000 records", Box::pin(self.fill()), report)
                .await
        {
            for (name, step) in self.steps() {
                self.step(name, step, report).await;
            }
        }
        self.step("remove the scratch shard", Box::pin(self.remove()), report)
            .await;
    }

    fn steps(&self) -> [(&'static str, BoxFuture<'_, Queried<()>>); 14] {
        [
            ("save beside other shards", Box::pin(self.save_together())),
            ("load records", Box::pin(self.load())),
            ("read a page of keys", Box::pin(self.keys())),
            ("read a page of records", Box::pin(self.range(false))),
            ("read a page backwards", Box::pin(self.range(true))),
            (
                "read a page of reminders",
                Box::pin(self.due(Agenda::Reminders)),
            ),
            (
                "read a page of expiries",
                Box::pin(self.due(Agenda::Expiries)),
            ),
            (
                "read a page of children",
                Box::pin(self.due(Agenda::Children)),
            ),
            ("count records and types", Box::pin(self.count())),
            ("open the rows of tables", Box::pin(self.open_entries())),
            (
                "go on after lost commits",
                Box::pin(self.accept_lost_writes()),
            ),
            ("fence the earlier holder", Box::pin(self.take_over())),
            ("delete and release a shard", Box::pin(self.release())),
            ("set the isolation level", Box::pin(self.set_isolation())),
        ]
    }

    async fn step(
        &self,
        name: &str,
        step: BoxFuture<'_, Queried<()>>,
        report: &mut Report<'_>,
    ) -> bool {
        let (began, late) = (Instant::now(), |_| {
            expect(false, "there is none within a minute")
        });
        let result = timeout(STEP_TIMEOUT, step).await.unwrap_or_else(late);
        let has_passed = result.is_ok();
        let reason = |error| match error {
            DatabaseError::Interrupted(why)
            | DatabaseError::Unavailable(why)
            | DatabaseError::Aborted(why)
            | DatabaseError::Rejected(why)
            | DatabaseError::Unsupported(why)
            | DatabaseError::Unusable(why) => why,
            DatabaseError::Mismatch => "the shard's row is not as expected".to_owned(),
            DatabaseError::Full => "the disk is full".to_owned(),
        };
        report(name, result.map(|()| began.elapsed()).map_err(reason));
        has_passed
    }

    async fn open(&self) -> Queried<()> {
        self.holder.claim(Some(StoreIdentity::default())).await?;
        self.holder.open().await?;
        let other = self
            .database
            .rows(&self.shard, StoreIdentity(2), Some(Epoch(1)));
        expect_refused(other.claim(None).await, "a second cluster got the shard")
    }

    async fn fill(&self) -> Queried<()> {
        self.save(sql::SAVE_ALONE, RECORDS).await
    }

    /// Saves twice, so that the second save uses the statement that the first has prepared.
    async fn save_together(&self) -> Queried<()> {
        self.save(sql::SAVE_TOGETHER, 1).await?;
        self.save(sql::SAVE_TOGETHER, 1).await
    }

    async fn save(&self, statement: &str, count: usize) -> Queried<()> {
        let changes: Vec<_> = (0..count).map(|it| change(it, Some(record(it)))).collect();
        let saves = Vec::from_iter(self.holder.as_save(&changes).map(Into::into));
        let saved = saves::query(&self.holder.pool, statement, &saves).await?;
        expect(saved.len() == 1, "nothing was saved")?;
        self.holder.open().await
    }

    async fn load(&self) -> Queried<()> {
        let one = self.holder.load(&key(7)).await?.0;
        let many = self.holder.load_many(&[key(8), key(RECORDS)]).await?;
        expect(
            one == Some(record(7)) && many == [Some(record(8)), None],
            "a record has changed",
        )
    }

    async fn keys(&self) -> Queried<()> {
        expect_page(&self.holder.keys(&key(10), PAGE).await?.keys, 10..RECORDS)
    }

    async fn range(&self, is_reversed: bool) -> Queried<()> {
        let range = KeyRange {
            from: key(10),
            to: key(RECORDS),
            is_reversed,
            limit: PAGE,
        };
        let records = self.holder.range(&range).await?.records;
        let keys: Vec<_> = records.into_iter().map(|it| it.0).collect();
        if is_reversed {
            expect_page(&keys, (10..RECORDS).rev())
        } else {
            expect_page(&keys, 10..RECORDS)
        }
    }

    async fn due(&self, agenda: Agenda) -> Queried<()> {
        let mut listed = (0..RECORDS).filter_map(|it| Some((record(it).due(agenda)?, it)));
        let after = listed.next().map(|(time, it)| (time, key(it)));
        let page = self.holder.due(agenda, after.as_ref(), PAGE).await?;
        let keys: Vec<_> = page.entries.into_iter().map(|it| it.1).collect();
        expect_page(&keys, listed.map(|it| it.1))
    }

    async fn count(&self) -> Queried<()> {
        let usage = self.holder.usage(WallTime(9), WallTime(3)).await?;
        let shapes = self.holder.shapes().await?.states.len();
        let counts = (usage.totals.records, usage.due, usage.late, shapes);
        expect(counts == (RECORDS as u64, 4, 2, 2), "the counts are wrong")
    }

    async fn open_entries(&self) -> Queried<()> {
        let entries = self.holder_of(1).of_entries();
        self.open_after_repair(&entries).await
    }

    async fn accept_lost_writes(&self) -> Queried<()> {
        let lose = "UPDATE quorate_shards SET turn = 0 WHERE shard = $1";
        self.holder.query(lose, &[]).await?;
        expect(self.holder.has_lost().await?, "the loss is not noticed")?;
        self.holder.accept_loss().await?;
        self.open_after_repair(&self.holder).await
    }

    /// Races a save against each takeover. The new holder must see the save if it was confirmed.
    async fn take_over(&self) -> Queried<()> {
        let mut old = self.holder_of(2);
        old.open().await?;
        for race in 1..=RACES {
            let (new, value) = (self.holder_of(2 + race), Some(record(race as usize)));
            let (changes, key) = ([change(0, value.clone())], key(0));
            let loading = async {
                self.open_after_repair(&new).await?;
                new.load(&key).await
            };
            let (saved, loaded) = join(old.write(&changes), loading).await;
            expect(
                saved.is_ok() == (loaded?.0 == value),
                "a save has passed a takeover",
            )?;
            expect_refused(old.write(&changes).await, "the earlier holder can save")?;
            expect_refused(
                old.write(&[change(0, None)]).await,
                "the earlier holder can delete",
            )?;
            expect_refused(old.open().await, "the earlier holder can open the shard")?;
            old = new;
        }
        Ok(())
    }

    async fn release(&self) -> Queried<()> {
        let last = self.holder_of(3 + RACES);
        last.open().await?;
        let deletes: Vec<_> = (0..RECORDS).map(|it| change(it, None)).collect();
        last.write(&deletes).await?;
        last.release().await?;
        expect(
            last.presence().await? == ShardPresence::Absent,
            "the shard is still there",
        )
    }

    async fn set_isolation(&self) -> Queried<()> {
        let connection = self.holder.pool.live_connection().await?;
        Ok(connection
            .query_read_committed("SELECT 1", &[])
            .await
            .map(drop)?)
    }

    async fn remove(&self) -> Queried<()> {
        let records = "DELETE FROM quorate_records WHERE id >= $4 AND id < $5";
        self.holder.query(records, &[]).await?;
        let entries = self.holder_of(1).of_entries();
        let shards = "DELETE FROM quorate_shards WHERE shard IN ($1, $7)";
        self.holder.query(shards, &[&entries.shard]).await.map(drop)
    }

    /// Opens a shard with one retry, because the first attempt may only repair the shard's row.
    async fn open_after_repair(&self, rows: &DatabaseRows) -> Queried<()> {
        match rows.open().await {
            Err(DatabaseError::Mismatch | DatabaseError::Aborted(_)) => rows.open().await,
            opened => opened,
        }
    }

    fn holder_of(&self, epoch: u64) -> DatabaseRows {
        self.database.rows(&self.shard, OWNER, Some(Epoch(epoch)))
    }
}

fn key(number: usize) -> String {
    format!("{number:05}")
}

/// Returns a record with one of two shapes, which is in one of the three agendas.
fn record(number: usize) -> Record {
    let (time, shape) = (WallTime(number as u64), u64::MAX - number as u64 % 2);
    let bytes = vec![number as u8; 200].into();
    let state = Some(State { shape, bytes });
    Record {
        shape: Some(shape),
        saved_at: time,
        remind_at: number.is_multiple_of(3).then_some(time),
        expires_at: (number % 3 == 1).then_some(time),
        arguments: state.clone().filter(|_| number % 3 == 2),
        state,
    }
}

fn change(number: usize, record: Option<Record>) -> RowChange {
    RowChange {
        key: key(number),
        record,
        view: Some("{}".to_owned()),
        shows_key: true,
    }
}

fn expect(is_right: bool, otherwise: &str) -> Queried<()> {
    let wrong = || DatabaseError::Unusable(format!("wrong result: {otherwise}"));
    is_right.then_some(()).ok_or_else(wrong)
}

fn expect_refused<T>(result: Queried<T>, otherwise: &str) -> Queried<()> {
    match result {
        Ok(_) => expect(false, otherwise),
        Err(DatabaseError::Mismatch | DatabaseError::Unusable(_)) => Ok(()),
        Err(error) => Err(error),
    }
}

fn expect_page(keys: &[String], all: impl Iterator<Item = usize>) -> Queried<()> {
    let first: Vec<_> = all.take(PAGE.into()).map(key).collect();
    expect(keys == first, "the page has other keys, or another order")
}
