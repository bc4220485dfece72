//! A turn that may be undone neither deletes nor starts another actor of the cluster, and an erased
//! key stays erased.

use quorate::testing::Simulation;
use quorate_regions::keyed::ForgetError;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestNode;

use super::{one_node, seconds};
use crate::Outcome;

static CLERKS: Name<Clerk> = Name::new("clerks");
static HELPERS: Name<ClusterSupervisor<Clerk, ()>> = Name::new("helpers");

#[actor]
struct Clerk(#[autosaved] u32);

#[actor]
impl Clerk {
    pub(super) fn count(&mut self, more: u32) -> u32 {
        self.0 += more;
        self.0
    }

    /// Makes each kind of request, and then fails with the list of those that have succeeded.
    pub(super) async fn reorganise(
        &mut self,
        has_checkpoint: bool,
        cx: &mut Context<Self>,
    ) -> Result<(), [bool; 4]> {
        if has_checkpoint {
            cx.save(&self.0).await.unwrap();
        }
        let (clerks, helpers) = (cx.keyed(CLERKS), cx.supervisor(HELPERS));
        Err([
            clerks.forget("bob").await != Err(ForgetError::UnsavedTurn),
            helpers.stop("old").await.is_ok(),
            helpers.start("new", ()).await.is_ok(),
            helpers.start_or_get("spare", ()).await.is_ok(),
        ])
    }

    pub(super) fn plan_clean_up(&self, cx: &mut Context<Self>) {
        cx.remind("clean", |me| me.clean_up(), Duration::ZERO)
            .stage();
    }

    /// Fails at its first attempt, after it has deleted a key.
    pub(super) async fn clean_up(&mut self, cx: &mut Context<Self>) -> Result<(), HandlerError> {
        self.0 += 1;
        cx.keyed(CLERKS).forget("bob").await?;
        match cx.attempt() {
            1 => Err(HandlerError::new(500, "it fails once")),
            _ => Ok(()),
        }
    }

    pub(super) async fn leave_and_save(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.forget().stage();
        cx.save(&self.0).await
    }

    pub(super) fn leave(&mut self, cx: &mut Context<Self>) {
        cx.me().count(0).after(Duration::from_secs(1));
        cx.me().count(0).cast().unwrap();
        cx.forget().stage();
    }
}

fn run(test: impl AsyncFn(&TestNode) -> Outcome + Sync) {
    Simulation::new().replays(0).run(async || {
        let cluster = one_node(|it| {
            it.keyed(CLERKS, |_| Clerk::spec())
                .supervisor(HELPERS, |_, ()| Clerk::spec())
        });
        test(cluster.await?.node("east", 0)).await
    });
}

#[test]
fn a_turn_forgets_starts_and_stops_others_only_after_a_checkpoint() {
    run(async |node| {
        let (clerks, helpers) = (node.keyed(CLERKS), node.supervisor(HELPERS));
        let ids = async || {
            let children = helpers.children().await.unwrap();
            children.into_iter().map(|it| it.id).collect::<Vec<_>>()
        };
        clerks.get("bob").count(5).await?;
        helpers.start("old", ()).await?;

        let done = clerks.get("ann").reorganise(false).await?;
        assert_eq!(done, Err([false, false, false, true]));
        assert_eq!(clerks.saved::<u32>("bob").await?, Some(5));
        assert_eq!(ids().await, ["old", "spare"]);

        assert_eq!(clerks.get("ann").reorganise(true).await?, Err([true; 4]));
        assert_eq!(clerks.saved::<u32>("bob").await?, None);
        assert_eq!(ids().await, ["new", "spare"]);
        Ok(())
    });
}

#[test]
fn an_own_cast_that_changes_nothing_revives_no_forgotten_key() {
    run(async |node| {
        let clerks = node.keyed(CLERKS);
        clerks.get("ann").count(5).await?;
        clerks.get("ann").leave().await?;
        clerks.get("bob").count(0).cast()?;
        seconds(3).await;
        assert_eq!(clerks.saved::<u32>("ann").await?, None);
        assert_eq!(clerks.saved::<u32>("bob").await?, Some(0));
        Ok(())
    });
}

#[test]
fn a_reminder_may_forget_another_key_because_it_comes_again_until_it_is_saved() {
    run(async |node| {
        let clerks = node.keyed(CLERKS);
        clerks.get("bob").count(5).await?;
        clerks.get("ann").plan_clean_up().await?;
        seconds(10).await;
        assert_eq!(clerks.saved::<u32>("bob").await?, None);
        assert_eq!(clerks.saved::<u32>("ann").await?, Some(1));
        Ok(())
    });
}

#[test]
fn a_checkpoint_does_not_cancel_a_deletion_in_silence() {
    run(async |node| {
        let ann = node.keyed(CLERKS).get("ann");
        ann.count(5).await?;
        let refusal = ann.leave_and_save().await?.unwrap_err().to_string();
        assert!(refusal.contains("a checkpoint after `forget`"), "{refusal}");
        Ok(())
    });
}
