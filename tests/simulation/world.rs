//! The promises of `Simulation` itself, and of the faults of a simulated node.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use quorate::host::world::SimulatedHost;
use quorate::testing::{Simulation, SimulationOutcome, note, random_below};
use quorate_regions::testing::TestCluster;
use tokio::time::{sleep, timeout};

use crate::journal::{GLOBAL, MEMBERS};
use crate::workload::Program;

const SECOND: Duration = Duration::from_secs(1);

fn fails_with<T: SimulationOutcome>(words: &str, test: impl AsyncFn() -> T + Sync) {
    let failure = Simulation::new().time_limit(5 * SECOND).find_failure(test);
    let text = failure.expect("it fails").to_string();
    assert!(text.contains(words), "{text}");
}

#[test]
fn clocks_hash_maps_and_select_follow_the_seed() {
    Simulation::new().seeds(3).replays(3).run(async || {
        let began = Instant::now();
        for _ in 0..20 {
            let branch = tokio::select! { () = sleep(SECOND) => 1, () = sleep(SECOND) => 2 };
            note(format_args!(
                "{branch} {:?}",
                (0..20).collect::<HashSet<_>>()
            ));
        }
        assert_eq!(began.elapsed(), 20 * SECOND);
    });
}

#[test]
fn a_failure_names_its_seed_and_shows_its_time_line() {
    let failure = Simulation::new()
        .seeds(200)
        .replays(0)
        .find_failure(async || {
            sleep(SECOND).await;
            note("rolls a die");
            assert!(random_below(6) != 0, "bad luck");
        });
    let failure = failure.expect("some seed fails");
    assert!(failure.reason().ends_with("bad luck"), "{failure}");
    assert!(
        failure
            .time_line()
            .starts_with("   1.000 s  test      rolls a die"),
        "{failure}"
    );
    assert!(
        failure
            .to_string()
            .contains(&format!("QUORATE_SEED={}", failure.seed()))
    );
}

#[test]
fn a_real_clock_is_found_by_the_replay() {
    // The line has the id of the process, and the real time of its start.
    fails_with("two runs differ", async || {
        note(std::fs::read_to_string("/proc/self/stat").unwrap());
    });
}

#[test]
fn a_thread_fails_the_run() {
    fails_with("started a thread", async || {
        tokio::task::spawn_blocking(|| ()).await.unwrap();
    });
}

#[test]
fn a_real_socket_is_refused_and_named() {
    fails_with("cannot open a real socket", async || {
        tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        Ok(())
    });
}

#[test]
fn an_idle_machine_runs_on_time_for_a_task_or_a_timer_from_another_machine() {
    Simulation::new().seeds(4).run(async || {
        let process = SimulatedHost::new("idle").start();
        process.handle().spawn(sleep(1_000 * SECOND));
        for millis in [1, 2, 63, 64, 777, 5_001] {
            let (began, time) = (Instant::now(), Duration::from_millis(millis));
            let timer = {
                let _there = process.handle().enter();
                sleep(time)
            };
            timer.await;
            let ran = process.handle().spawn(async { Instant::now() }).await?;
            // Each of the two wake-ups may come after the turn of its machine.
            let lateness = (ran - began).checked_sub(time).expect("it is not early");
            assert!(lateness <= Duration::from_millis(2), "{lateness:?}");
        }
        Ok(())
    });
}

#[test]
fn an_idle_machine_gets_no_turns() {
    Simulation::new().run(async || {
        let process = SimulatedHost::new("idle").start();
        let runtime = process.handle().metrics();
        process.handle().spawn(sleep(60 * SECOND)).await?;
        let turns = runtime.worker_park_count(0);
        assert!((1..20).contains(&turns), "{turns}");
        Ok(())
    });
}

#[test]
fn a_test_that_never_ends_fails() {
    fails_with("has not ended", std::future::pending::<()>);
}

#[test]
fn an_end_of_the_process_fails_the_run() {
    fails_with::<()>("its process has ended", async || std::process::exit(0));
}

#[test]
fn the_second_simulation_of_a_test_runs_too() {
    Simulation::new().run(async || ());
    fails_with("the second", async || Err("the second".into()));
}

#[test]
fn time_passes_beside_a_task_that_always_yields() {
    Simulation::new().run(async || {
        let busy = tokio::spawn(async {
            loop {
                tokio::task::yield_now().await;
            }
        });
        assert!(timeout(Duration::from_millis(5), busy).await.is_err());
    });
}

#[test]
fn a_node_with_a_port_for_operators_is_refused() {
    fails_with("are not simulated", async || {
        TestCluster::start_with(
            &[("east", 1)],
            |it| it.set("admin.listen", "127.0.0.1:9000"),
            |it| it,
        )
        .await?;
        Ok(())
    });
}

#[test]
fn a_frozen_node_answers_late_and_a_cut_holds_back_one_direction() {
    Simulation::new().run(async || {
        let cluster =
            TestCluster::start(&[("east", 2)], |it| Program::Singleton.register(it)).await?;
        let (a, b) = (cluster.node("east", 0), cluster.node("east", 1));
        cluster.until(async || a.group(MEMBERS).len() == 2).await?;
        let began = Instant::now();
        b.freeze(SECOND);
        for member in a.group(MEMBERS).each() {
            member.ping().await?;
        }
        assert_eq!(began.elapsed().as_secs(), 1);

        b.cluster().drain().await;
        b.singleton(GLOBAL).read().await?;
        a.cut_towards(b);
        assert!(b.singleton(GLOBAL).append(7).timeout(SECOND).await.is_err());
        assert_eq!(a.singleton(GLOBAL).ids().await?, [7]);
        Ok(())
    });
}

#[test]
fn clocks_beyond_their_bound_let_two_instances_act() {
    let failure = Simulation::new().find_failure(async || {
        let cluster = crate::sweeps::start(&[1, 1, 1], Program::Singleton).await?;
        cluster.node("east", 0).set_clock_rate(-900_000);
        cluster.cut("east");
        sleep(10 * SECOND).await;
        Ok(crate::observer::check()?)
    });
    assert!(
        failure
            .expect("it fails")
            .reason()
            .contains("two instances")
    );
}
