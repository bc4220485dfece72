//! A confined place has an archive of its own, and a restore joins it with the common one (J5).

use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::TestCluster;
use tempfile::TempDir;
use tokio::time::sleep;

use super::clinic::{Books, Gate, PATIENTS};
use super::{
    Outcome, REGIONS, SECOND, assert_refused, confined, edit_files, placed, quorate, quorate_with,
    restart_all, simulate, status_with,
};

/// A simulation keeps the objects in memory, so the folders of the archives need only exist.
const SRC: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src");
const TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests");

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

    pub(super) fn add_to(&self, config: ConfigBuilder) -> ConfigBuilder {
        let key = |name| self.keys.path().join(name);
        let config = config
            .set("archive.url", SRC)
            .set("archive.key_file", key("all"));
        if !self.has_place {
            return config;
        }
        config
            .set("archives.eu.url", TESTS)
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
            Ok(status_with(us, "/tests can restore nothing").await)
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
        let verified = quorate(eu, "archive verify --place eu").await?;
        let history = verified
            .split([' ', '/', ':', '\n'])
            .find(|it| it.starts_with("test-"));
        let history = history.ok_or(verified.as_str())?;
        let restored = quorate(eu, &format!("{restore} --history {history}")).await?;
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

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_places_of_two_countries_are_restored_together_and_stay_confined() {
    simulate(async || {
        let key = TempDir::new()?;
        let configure = |config| {
            let config = confined(config, "patients").set("databases.us.regions", ["us"]);
            [("eu", SRC), ("us", TESTS)]
                .into_iter()
                .fold(config, |config, (place, url)| {
                    config.set(&format!("archives.{place}.url"), url).set(
                        &format!("archives.{place}.key_file"),
                        key.path().join(place),
                    )
                })
        };
        for place in ["eu", "us"] {
            std::fs::write(key.path().join(place), place.repeat(16))?;
        }
        let cluster =
            TestCluster::start_with(&REGIONS, configure, Gate::default().program()).await?;
        let [eu, us] = ["eu-a", "us"].map(|it| cluster.node(it, 0));
        let books = ["eu", "us"].map(|it| Books::new(Some(it), it, 4));
        let visits = async {
            for books in &books {
                books.fill(us, 2).await?;
            }
            sleep(20 * SECOND).await;
            Outcome::Ok(())
        };
        // The archivers start before any shard has a holder.
        tokio::select! {
            ended = quorate(eu, "archive run --place eu") => panic!("{ended:?}"),
            ended = quorate(us, "archive run --place us") => panic!("{ended:?}"),
            done = Box::pin(visits) => done?,
        }
        for (node, place) in [(eu, "eu"), (us, "us")] {
            quorate(
                node,
                &format!("forget patients@{place} key-{place}-0 --yes"),
            )
            .await?;
        }

        let restore = "restore --at latest --replace --prune --undo $undo";
        assert_refused(eu, &format!("{restore} --all"), "with --read-abroad").await;
        let rename = "--name patients@us --rename patients@us=patients@eu --unsent drop";
        let refused = format!("{restore} --read-abroad {rename}");
        assert_refused(eu, &refused, "allow that with --leave-confinement").await;
        quorate(eu, &format!("{restore} --read-abroad --all")).await?;
        for books in &books {
            books.check(us).await?;
        }
        Ok(())
    });
}

/// Gives the place `eu` its database and its archive.
async fn confine(cluster: &TestCluster, archives: &Archives) -> Outcome {
    let lines = format!(
        "singletons.patients.databases = {{ eu = ['eu'], us = ['regions'] }}
         archives.eu = {{ url = '{TESTS}', key_file = '{}' }}",
        archives.keys.path().join("eu").display()
    );
    edit_files(cluster, "singletons.patients.databases", &lines)?;
    restart_all(cluster).await?;
    quorate(cluster.node("eu-a", 0), "move-records patients@eu --to eu").await?;
    Ok(())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_erasure_covers_the_archive_from_before_the_confinement() {
    simulate(async || {
        let mut archives = Archives::new(false)?;
        let configure = |it| archives.add_to(placed(it, "patients"));
        let cluster =
            TestCluster::start_with(&REGIONS, configure, Gate::default().program()).await?;
        cluster.settle().await?;
        let [eu, us] = ["eu-a", "us"].map(|it| cluster.node(it, 0));
        let old_file = us.config_file().with_file_name("old.toml");
        std::fs::copy(us.config_file(), &old_file)?;
        let visits = async |word| {
            Books::new(Some("eu"), word, 4).fill(us, 1).await?;
            sleep(20 * SECOND).await;
            Outcome::Ok(())
        };
        archives.during(&cluster, visits("early")).await?;
        confine(&cluster, &archives).await?;
        archives.has_place = true;
        archives.during(&cluster, visits("late")).await?;
        let is_in = async |file, key| {
            let states = format!("archive states patients@eu key-early-{key}");
            let (Ok(printed) | Err(printed)) = quorate_with(file, &states).await;
            printed.contains("state-early")
        };
        assert!(is_in(&old_file, 0).await && is_in(eu.config_file(), 0).await);

        quorate(eu, "forget patients@eu key-early-0 --yes").await?;
        let erase = "archive erase patients@eu key-early-0";
        let (key, away) = (
            archives.keys.path().join("all"),
            archives.keys.path().join("away"),
        );
        std::fs::rename(&key, &away)?;
        assert_refused(eu, erase, "from before its confinement").await;
        std::fs::rename(&away, &key)?;
        quorate(eu, erase).await?;
        for file in [&old_file, eu.config_file()] {
            assert!(!is_in(file, 0).await && is_in(file, 1).await);
        }
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_common_archive_gets_nothing_of_a_place_from_its_confinement_on() {
    simulate(async || {
        let mut archives = Archives::new(false)?;
        let configure = |it| archives.add_to(placed(it, "patients"));
        let cluster =
            TestCluster::start_with(&REGIONS, configure, Gate::default().program()).await?;
        cluster.settle().await?;
        let [eu, us] = ["eu-a", "us"].map(|it| cluster.node(it, 0));
        let old_file = us.config_file().with_file_name("old.toml");
        std::fs::copy(us.config_file(), &old_file)?;
        let visits = async |word| {
            Books::new(Some("eu"), word, 4).fill(us, 1).await?;
            sleep(20 * SECOND).await;
            Outcome::Ok(())
        };
        archives.during(&cluster, visits("early")).await?;
        let export = async |name: &str| {
            let extract = format!("archive extract --at latest ${name}");
            quorate_with(&old_file, &extract).await?;
            quorate(us, &format!("export ${name}")).await
        };

        confine(&cluster, &archives).await?;
        let refusal = async {
            visits("late").await?;
            Outcome::Ok(status_with(us, "start the command with the present file").await)
        };
        tokio::select! {
            ended = quorate_with(&old_file, "archive run") => panic!("{ended:?}"),
            status = Box::pin(refusal) => drop(status?),
        }
        let before = export("before").await?;
        assert!(before.contains("state-early") && !before.contains("late"));

        archives.has_place = true;
        archives.during(&cluster, visits("last")).await?;
        assert!(!export("after").await?.contains("key-"));
        quorate(eu, "archive extract --at latest $both").await?;
        let both = quorate(eu, "export $both").await?;
        assert!(["early", "late", "last"].iter().all(|it| both.contains(it)));
        Ok(())
    });
}
