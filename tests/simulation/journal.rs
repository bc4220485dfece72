//! The actor of all workloads: a saved list of ids, which grows in each way that a state can.

use std::time::UNIX_EPOCH;

use quorate::host::world::elapsed;
use quorate::testing::{compute, random_below};
use quorate_regions::ClusterSupervisor;
use quorate_regions::prelude::*;
use tokio::time::sleep;

use crate::history::{Summary, summary};
use crate::observer::{self, Instance};

pub(crate) static GLOBAL: Name<Journal> = Name::new("global");
pub(crate) static KEYS: Name<Journal> = Name::new("keys");
pub(crate) static CHILDREN: Name<ClusterSupervisor<Journal, String>> = Name::new("children");
pub(crate) static MEMBERS: GroupName<Member> = GroupName::new("members");

/// The time for which `work` keeps its actor.
pub(crate) const WORK: Duration = Duration::from_millis(50);
/// The time at which each simulation begins: 1 January 2030.
const WORLD_BEGINS: Duration = Duration::from_hours(525_960);

#[actor]
pub(crate) struct Journal {
    name: String,
    instance: Instance,
    #[autosaved]
    ids: Vec<u32>,
}

#[actor]
impl Journal {
    #[init]
    fn open(name: String, #[autosaved] ids: Vec<u32>, cx: &mut Context<Self>) -> Self {
        let instance = Instance {
            id: random_below(u64::MAX),
            process: cx.system().node().incarnation,
            epoch: cx.epoch().expect("it has a lease"),
        };
        observer::acts(&name, instance);
        Self {
            name,
            instance,
            ids,
        }
    }

    pub fn append(&mut self, id: u32) -> Result<Summary, SaveError> {
        self.act();
        self.ids.push(id);
        Ok(summary(&self.ids))
    }

    /// As `append`, but waits for the write before it returns.
    pub async fn append_with_checkpoint(
        &mut self,
        id: u32,
        cx: &mut Context<Self>,
    ) -> Result<Summary, SaveError> {
        let summary = self.append(id)?;
        cx.save(&self.ids).await?;
        Ok(summary)
    }

    pub fn append_and_remind(
        &mut self,
        id: u32,
        cx: &mut Context<Self>,
    ) -> Result<Summary, SaveError> {
        let due = wall_time() + Duration::from_millis(random_below(8_000));
        cx.remind_at(&id.to_string(), |me| me.ring(id, due), UNIX_EPOCH + due)
            .stage();
        self.append(id)
    }

    /// Appends to another journal. `None` leaves the outcome in doubt.
    pub async fn relay(&self, id: u32, other: ActorRef<Journal>) -> Option<Summary> {
        self.act();
        let call = other.append(id).timeout(Duration::from_secs(3));
        call.once(id.to_string()).await.ok()?.ok()
    }

    pub fn ring(&self, id: u32, due: Duration) {
        self.act();
        observer::note_reminder(id);
        if wall_time() < due {
            observer::violate(format!("the reminder {id} has come early"));
        }
    }

    pub fn read(&self) -> Summary {
        self.act();
        summary(&self.ids)
    }

    pub fn ids(&self) -> Vec<u32> {
        self.ids.clone()
    }

    pub async fn work(&self) {
        self.act();
        compute(WORK / 10);
        sleep(WORK).await;
    }

    /// Acts without a caller, also on a node that is cut off.
    #[tick(every = "100ms")]
    fn tick(&self) {
        self.act();
    }
}

impl Journal {
    fn act(&self) {
        observer::acts(&self.name, self.instance);
    }
}

/// Runs on each node, in one group.
#[actor]
#[derive(Default)]
pub(crate) struct Member;

#[actor]
impl Member {
    pub fn ping(&mut self) {}
}

/// Returns the true time since 1970, whatever the clock of the node shows.
fn wall_time() -> Duration {
    WORLD_BEGINS + elapsed()
}
