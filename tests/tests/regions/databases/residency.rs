//! The data of a confined place stays in its regions (J1 to J5).

use std::cell::{Cell, RefCell};
use std::fs;
use std::io::{self, Write};
use std::path::PathBuf;

use metrics_exporter_prometheus::PrometheusBuilder;
use quorate::host::world::SimulatedHost;
use quorate_regions::ClusterSupervisor;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use quorate_regions::workflows::{Steps, Workflow, WorkflowOutcome};
use tokio::time::sleep;

use super::archives::Archives;
use super::clinic::{Books, Chart, Gate, PATIENTS};
use super::{
    Outcome, REGIONS, SECOND, assert_refused, confined, edit_files, file_without, placed, quorate,
    quorate_with, restart_all, simulate, status_with,
};

const WORD: &str = "zebra";
const KINDS: [&str; 10] = [
    "key", "state", "entry", "index", "message", "effect", "once", "flow", "child", "argument",
];
const LISTS: &str = "singletons.patients.databases";

static INTAKES: Workflow<String> = Workflow::new("intakes");
static WARDS: Name<ClusterSupervisor<Desk, String>> = Name::new("wards");

thread_local! {
    static AMERICAN_HOST: Cell<Option<SimulatedHost>> = const { Cell::new(None) };
    static AMERICAN_LOG: RefCell<Vec<u8>> = RefCell::default();
}

struct AmericanLog;

async fn intake(w: Steps, key: String) -> Result<(), String> {
    let patient = w.keyed(PATIENTS).at(w.place().ok_or("no place")?).get(&key);
    w.call("refer", patient.refer(0, w.id().to_owned())).await
}

async fn intake_abroad(w: Steps, key: String) -> Result<(), String> {
    let patient = w.keyed(PATIENTS).at("us").get(&key);
    w.call("refer", patient.refer(0, String::new())).await
}

/// Returns a copy of a node's file that knows of no confinement, as an earlier release would.
fn unaware_file(node: &TestNode) -> Outcome<PathBuf> {
    let file = node.config_file().with_file_name("unaware.toml");
    fs::write(
        &file,
        file_without(node, &["singletons", "databases", "archives"])?,
    )?;
    Ok(file)
}

/// Uses the European patients through the American node. Returns all that America then has.
async fn american_traces(
    configure: fn(ConfigBuilder, &str) -> ConfigBuilder,
    is_confined: bool,
) -> Outcome<[(&'static str, String); 7]> {
    let log = tracing_subscriber::fmt().with_max_level(tracing::Level::DEBUG);
    let _log = tracing::subscriber::set_default(log.with_writer(|| AmericanLog).finish());
    let metrics = PrometheusBuilder::new().install_recorder()?;
    let (gate, archives) = (Gate::default(), Archives::new(is_confined)?);
    let clinic = gate.program();
    let program = move |node: ClusterBuilder| {
        if node.config().node.region.as_str() == "us" {
            AMERICAN_HOST.set(SimulatedHost::current());
        }
        let wards = |_: &str, _: String| Desk::spec();
        clinic(node)
            .workflow(INTAKES, intake)
            .supervisor(WARDS, wards)
    };
    let names = ["patients", "intakes", "wards"];
    let configure = |it| archives.add_to(names.into_iter().fold(it, configure));
    let cluster = TestCluster::start_with(&REGIONS, configure, program).await?;
    cluster.settle().await?;
    let (us, books) = (cluster.node("us", 0), Books::new(Some("eu"), WORD, 4));
    let work = async {
        Books::new(Some("us"), "other", 2).fill(us, 1).await?;
        let flow = us.workflows(INTAKES).at("eu").get("flow-zebra");
        flow.start("key-zebra".to_owned()).await??;
        assert_eq!(flow.outcome().await?, WorkflowOutcome::Done(()));
        let wards = us.supervisor(WARDS).at("eu");
        wards
            .start("child-zebra", "argument-zebra".to_owned())
            .await?;
        gate.set_closed(true);
        books.fill(us, 3).await?;
        cluster.kill("eu-a").await;
        books.fill(us, 1).await?;
        let nearby = books.on(us).saved_nearby::<Chart>(&books.key(0)).await?;
        assert!(nearby.is_some_and(|it| it.state.visits.len() >= 3));
        // The answer travels, and the audit log of the American node has the request.
        assert!(
            quorate(us, "state patients@eu key-zebra-0")
                .await?
                .contains("state-zebra")
        );
        for mistyped in ["patients", "patient", "patients@eur", "patients/eu"] {
            assert_refused(us, &format!("state {mistyped} key-zebra-0"), "no such name").await;
        }
        quorate(us, "state patients@us key-other-0").await?;
        assert_refused(us, "state patients@us key-zebra-0", "no record").await;
        let status = status_with(us, "until").await;
        cluster.restart("eu-a").await?;
        sleep(20 * SECOND).await;
        Outcome::Ok(status)
    };
    let status = archives.during(&cluster, work).await?;
    assert!(!status.contains("silent shards"), "{status}");
    quorate(us, "backup --global $backup").await?;
    quorate_with(&unaware_file(us)?, "archive extract --at latest $moment").await?;
    let (mut disk, mut database) = (Vec::new(), Vec::new());
    for file in fs::read_dir(us.config_file().with_extension(""))? {
        disk.extend(fs::read(file?.path())?);
    }
    for (_, key, value) in cluster.dump_database("us") {
        database.extend(key.bytes().chain(value));
    }
    let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
    Ok([
        ("disk", text(disk)),
        ("database", text(database)),
        ("log", text(AMERICAN_LOG.take())),
        ("status", status),
        ("metrics", metrics.render()),
        ("backup", quorate(us, "export --replies $backup").await?),
        ("archive", quorate(us, "export --replies $moment").await?),
    ])
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn no_planted_word_leaves_a_confined_place() {
    simulate(async || {
        for (source, text) in american_traces(confined, true).await? {
            let leak = text.split(['\n', '\0']).find(|it| it.contains(WORD));
            assert_eq!(leak, None, "in the {source}");
            assert!(!text.is_empty(), "the {source} is empty");
            assert!(source != "log" || text.contains("(confined)"));
        }
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_reply_to_a_confined_workflow_waits_abroad_without_its_id_and_arrives_after_a_restore() {
    simulate(async || {
        let program = |it| Gate::default().program()(it).workflow(INTAKES, intake_abroad);
        let configure = |it| confined(confined(it, "patients"), "intakes");
        let cluster = TestCluster::start_with(&REGIONS, configure, program).await?;
        cluster.settle().await?;
        // Each shard must have its marker before the dump, or its database would be another one.
        quorate(cluster.node("eu-a", 0), "keys intakes@eu").await?;
        cluster.back_up_database("eu");
        let (eu, us) = (cluster.node("eu-a", 0), cluster.node("us", 0));
        // The delay keeps the reply in America for long enough to see it.
        for region in ["eu-a", "eu-b"] {
            cluster.set_round_trip(region, "us", SECOND / 5);
        }
        let flow = |node: &TestNode| node.workflows(INTAKES).at("eu").get("flow-zebra");
        flow(eu).start("ann".to_owned()).await??;
        let abroad = || {
            let records = cluster.dump_database("us").into_iter();
            String::from_utf8_lossy(&records.flat_map(|it| it.2).collect::<Vec<_>>()).into_owned()
        };
        while !abroad().contains("intakes@eu") {
            sleep(SECOND / 100).await;
        }
        assert!(!abroad().contains(WORD), "{}", abroad());

        // The secret is no key of the place, and it returns with the place's backup.
        cluster.cut("us");
        sleep(20 * SECOND).await;
        let keys = quorate(eu, "keys intakes@eu").await?;
        assert_eq!(keys.trim(), "flow-zebra");
        quorate(eu, "backup --name intakes@eu $flows").await?;
        cluster.roll_back_database("eu");
        quorate(eu, "accept-loss intakes@eu").await?;
        let restore =
            "restore $flows --name intakes@eu --replace --undo $undo --unsent run --overdue run";
        quorate(eu, restore).await?;
        cluster.heal();
        let outcome = flow(us).outcome().await?;
        assert_eq!(outcome, WorkflowOutcome::Done(()));
        status_with(us, "All is well").await;
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_search_finds_each_planted_word_of_a_place_that_is_not_confined() {
    let in_america =
        |it, name: &str| placed(it, name).set(&format!("singletons.{name}.databases"), ["us"]);
    let cases: [(fn(_, &str) -> _, _); 2] = [(placed, "disk"), (in_america, "database")];
    for (configure, store) in cases {
        simulate(async || {
            for (source, text) in american_traces(configure, false).await? {
                let expected = KINDS.into_iter().filter(|kind| match source {
                    "log" | "status" => *kind == "key",
                    // Indexes are filled anew after a restore.
                    "backup" | "archive" => *kind != "index",
                    _ => source == store,
                });
                for kind in expected {
                    assert!(
                        text.contains(&format!("{kind}-{WORD}")),
                        "no {kind} in the {source}"
                    );
                }
            }
            Ok(())
        });
    }
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_restore_has_one_option_to_read_abroad_and_another_to_end_a_confinement_which_it_names() {
    simulate(async || {
        let configure = |it| confined(it, "patients");
        let cluster =
            TestCluster::start_with(&REGIONS, configure, Gate::default().program()).await?;
        let [eu, us] = ["eu-a", "us"].map(|it| cluster.node(it, 0));
        Books::new(Some("eu"), WORD, 4).fill(us, 1).await?;
        quorate(eu, "backup --place eu $eu").await?;
        let restore = "restore $eu --name patients --unsent drop --leave-confinement";
        let ends = "ends the confinement of global/patients@eu to eu-a and eu-b";

        // The undo file would take the place to the machine of the command.
        let in_place = format!("{restore} --replace --undo $undo");
        assert_refused(us, &in_place, "--read-abroad").await;
        let printed = quorate(us, &format!("{in_place} --read-abroad")).await?;
        assert!(!printed.contains("confinement"), "{printed}");

        for option in [" --dry-run", ""] {
            let moved = format!("{restore} --rename patients@eu=patients@us{option}");
            let printed = quorate(eu, &moved).await?;
            assert!(printed.contains(ends), "{printed}");
        }
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_confined_place_leaves_its_regions_only_by_the_option() {
    simulate(async || {
        let configure = |it| confined(it, "patients");
        let cluster =
            TestCluster::start_with(&REGIONS, configure, Gate::default().program()).await?;
        let [eu, us] = ["eu-a", "us"].map(|it| cluster.node(it, 0));
        let books = Books::new(Some("eu"), WORD, 4);
        books.fill(us, 1).await?;
        status_with(us, "All is well").await;
        let reason = "confined to eu-a and eu-b";
        let unaware = quorate_with(&unaware_file(us)?, "backup $all").await;
        assert!(unaware.is_err_and(|it| it.contains(reason)));
        quorate(eu, "backup --place eu $eu").await?;
        assert_refused(us, "move-records patients@eu --to regions", reason).await;
        for command in [
            "backup $all",
            "backup --all-regions $all",
            "backup --name patients@eu $one",
            "restore $eu --name patients --rename patients@eu=patients@us --unsent drop",
            "move-records patients@eu --to us",
        ] {
            assert_refused(us, command, reason).await;
            quorate(us, &format!("{command} --leave-confinement")).await?;
        }
        assert_eq!(cluster.dump_database("eu"), []);
        status_with(us, "its records in us are not confined").await;
        assert_refused(
            eu,
            "restore $eu --name patients --unsent drop",
            "not confined yet",
        )
        .await;
        quorate(us, "move-records patients@eu --to eu").await?;
        status_with(us, "All is well").await;
        books.check(us).await?;

        edit_files(&cluster, LISTS, "")?;
        restart_all(&cluster).await?;
        status_with(us, "its file does not confine the place").await;
        assert!(
            books
                .on(us)
                .get("new")
                .refer(0, String::new())
                .await
                .is_err()
        );
        assert_refused(us, "backup $forgotten", "does not confine").await;
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_program_that_confines_a_name_saves_nothing_outside() {
    simulate(async || {
        let clinic = Gate::default().program();
        let configure = |it| placed(it, "patients");
        let cluster = TestCluster::start_with(&REGIONS, configure, clinic.clone()).await?;
        let (eu, books) = (cluster.node("eu-a", 0), Books::new(Some("eu"), WORD, 4));
        books.fill(eu, 1).await?;
        let restart = async |demand: fn(ClusterBuilder) -> ClusterBuilder| {
            let clinic = clinic.clone();
            let joined = eu.restart_with(move |it| demand(clinic(it))).await;
            joined.err().map(|it| it.to_string()).unwrap_or_default()
        };
        let in_eu = |it: ClusterBuilder| it.confine_at(PATIENTS, "eu");
        assert!(
            restart(in_eu)
                .await
                .contains("the program confines patients@eu,")
        );
        edit_files(
            &cluster,
            LISTS,
            &format!("{LISTS} = {{ eu = ['eu'], us = ['regions'] }}"),
        )?;
        assert!(
            restart(|it| it.confine(PATIENTS))
                .await
                .contains("confines patients@us,")
        );
        assert!(
            restart(|it| it.confine(INTAKES))
                .await
                .contains("confines intakes,")
        );
        assert_eq!(restart(in_eu).await, "");
        status_with(eu, "in regions, because its program confines them").await;

        cluster.restart("eu-b").await?;
        sleep(10 * SECOND).await;
        quorate(eu, "move-records patients@eu --to eu").await?;
        cluster.kill("eu-b").await;
        books.check(eu).await
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_stall_of_a_workflow_outside_shows_no_key_of_the_place() {
    simulate(async || {
        let program = |key: &'static str| {
            let flow = async move |w: Steps, _: String| {
                let patient = w.keyed(PATIENTS).at("eu").get(key);
                w.call("refer", patient.refer(0, String::new())).await?;
                w.sleep("rest", 60 * SECOND).await;
                Ok::<_, String>(())
            };
            move |node| Gate::default().program()(node).workflow(INTAKES, flow)
        };
        let configure = |it| confined(it, "patients");
        let cluster = TestCluster::start_with(&REGIONS, configure, program("key-zebra")).await?;
        cluster.settle().await?;
        let us = cluster.node("us", 0);
        us.workflows(INTAKES)
            .get("1")
            .start(String::new())
            .await??;
        for node in cluster.nodes() {
            node.restart_with(program("other-zebra")).await?;
        }
        let status = status_with(us, "and is now `call patients@eu[").await;
        assert!(!status.contains(WORD), "{status}");
        Ok(())
    });
}

static DESK: Name<Desk> = Name::new("desk");

#[actor]
struct Desk(#[autosaved] u32);

#[actor]
impl Desk {
    pub fn refer(&mut self, region: Option<String>, cx: &mut Context<Self>) {
        let all = cx.keyed(PATIENTS);
        let patient = region
            .map_or(all.clone(), |it| all.at(&it))
            .get("key-zebra");
        cx.send(patient.refer(self.0, "message-zebra".to_owned()))
            .stage();
    }
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_global_actor_must_name_a_confined_region_and_its_problems_show_no_key_there() {
    simulate(async || {
        let configure = |it: ConfigBuilder| {
            it.set("databases.eu.url_file", "eu-url")
                .set("databases.eu.regions", ["eu-a"])
                .set("singletons.patients.scope", "region")
                .set(LISTS, ["eu"])
        };
        let gate = Gate::default();
        let clinic = gate.program();
        let program = move |it| clinic(it).confine(PATIENTS).singleton(DESK, Desk::spec());
        let cluster = TestCluster::start_with(&REGIONS[..1], configure, program).await?;
        let node = cluster.any_node().await;
        let refused = node
            .singleton(DESK)
            .refer(None)
            .await
            .expect_err("no region");
        assert!(
            refused.to_string().contains("must name its region"),
            "{refused}"
        );
        gate.set_closed(true);
        node.singleton(DESK).refer(Some("eu-a".to_owned())).await?;
        let status = status_with(node, "does not arrive").await;
        assert!(!status.contains(WORD), "{status}");
        Ok(())
    });
}

impl Write for AmericanLog {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if SimulatedHost::current() == AMERICAN_HOST.get() {
            AMERICAN_LOG.with_borrow_mut(|it| it.extend(bytes));
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
