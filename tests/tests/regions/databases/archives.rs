//! A confined place has an archive of its own, and a restore joins it with the common one (J5).

use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::TestCluster;
use tempfile::TempDir;
use tokio::time::sleep;

use super::clinic::{Books, Gate, PATIENTS};
use super::{Outcome, REGIONS, SECOND, assert_refused, confined, quorate, simulate, status_with};

/// The common archive, and perhaps that of the place `eu`.
pub(super) struct Archives {
    keys: TempDir,
    has_place: bool,
}

impl Archives {
    pub(super) fn new(has_place: bool) -> Outcome<Self> {
        let keys = TempDir::new()?;
        for name in ["all", "eu"] {
            std::fs::write(keys.path().join(name), name.repeat(16))?;
        }
        Ok(Self { keys, has_place })
    }

    /// A simulation keeps the objects in memory, so the folders need only exist.
    pub(super) fn add_to(&self, config: ConfigBuilder) -> ConfigBuilder {
        let key = |name| self.keys.path().join(name);
        let config = config
            .set("archive.url", "src")
            .set("archive.key_file", key("all"));
        if !self.has_place {
            return config;
        }
        config
            .set("archives.eu.url", "tests")
            .set("archives.eu.key_file", key("eu"))
    }

    pub(super) async fn during<T>(
        &self,
        cluster: &TestCluster,
        work: impl Future<Output = Outcome<T>>,
    ) -> Outcome<T> {
        let [eu, us] = ["eu-b", "us"].map(|it| cluster.node(it, 0));
        tokio::select! {
            ended = quorate(us, "archive run") => panic!("{ended:?}"),
            ended = quorate(eu, "archive run --place eu"), if self.has_place => panic!("{ended:?}"),
            done = Box::pin(work) => done,
        }
    }
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn all_archives_are_restored_at_their_newest_common_moment() {
    simulate(async || {
        let mut archives = Archives::new(true)?;
        let configure = |it| archives.add_to(confined(it, "patients"));
        let cluster =
            TestCluster::start_with(&REGIONS, configure, Gate::default().program()).await?;
        cluster.settle().await?;
        let [eu, us] = ["eu-a", "us"].map(|it| cluster.node(it, 0));
        let books = ["eu", "us"].map(|it| Books::new(Some(it), it, 4));
        assert_refused(us, "archive run --place eu", "run this command there").await;
        assert_refused(eu, "archive run --place eu --global", "of its own").await;
        let visits = async {
            for books in &books {
                books.fill(us, 3).await?;
            }
            sleep(20 * SECOND).await;
            Ok(status_with(us, "The archive of the place eu has a moment").await)
        };
        archives.during(&cluster, visits).await?;

        // Only the common archive gets these visits.
        archives.has_place = false;
        let visits = async {
            sleep(2 * SECOND).await;
            Books::new(Some("us"), "late", 4).fill(us, 1).await?;
            Ok(status_with(us, "the archive tests can restore nothing").await)
        };
        archives.during(&cluster, visits).await?;
        assert!(
            quorate(us, "archive states patients@us key-late-0")
                .await?
                .contains("state-late")
        );
        assert!(
            quorate(eu, "archive states patients@eu key-eu-0")
                .await?
                .contains("state-eu")
        );
        quorate(eu, "archive verify --place eu").await?;
        quorate(eu, "forget patients@eu key-eu-0 --yes").await?;

        let restore = "restore --all --at latest --replace --prune --undo $undo";
        assert_refused(us, restore, "confined to eu-a and eu-b").await;
        let partial = format!("{restore} --skip patients@eu --dry-run");
        assert_refused(us, &partial, "this restore lacks global/patients@eu").await;
        quorate(us, &format!("{partial} --unsent run")).await?;
        let restored = quorate(eu, restore).await?;
        assert!(restored.contains("deleted 4 actors"), "{restored}");
        for books in &books {
            books.check(us).await?;
        }
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn no_message_in_another_archive_brings_an_erased_key_back() {
    simulate(async || {
        let (archives, gate) = (Archives::new(true)?, Gate::default());
        let configure = |it| archives.add_to(confined(it, "patients"));
        let cluster = TestCluster::start_with(&REGIONS, configure, gate.program()).await?;
        cluster.settle().await?;
        let eu = cluster.node("eu-a", 0);
        let has_message = async |file: &str| {
            sleep(15 * SECOND).await;
            quorate(eu, &format!("archive extract --at latest ${file}")).await?;
            Outcome::Ok(
                quorate(eu, &format!("export ${file}"))
                    .await?
                    .contains("message-w"),
            )
        };
        let erasure = async {
            let [ann, bob] =
                [("eu", "ann"), ("us", "bob")].map(|it| eu.keyed(PATIENTS).at(it.0).get(it.1));
            gate.set_closed(true);
            bob.visit(0, "w".to_owned(), ann).await?;
            assert!(has_message("before").await?);
            quorate(eu, "archive erase patients@eu ann").await?;
            assert!(!has_message("after").await?);
            Ok(())
        };
        archives.during(&cluster, erasure).await
    });
}
