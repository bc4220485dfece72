//! Partition supervisors: the partition of each key, and the end of a partition.
//!
//! The tests cover rule R29 and the cases of Elixir's `PartitionSupervisor` under their names.

use quorate::__private::SpecProblem;
use quorate::StartError;
use quorate::prelude::*;
use quorate::supervision::ChildStatus;
use quorate::testing;

/// Counts its calls.
#[actor]
#[derive(Default)]
struct Shard {
    counted: u64,
}

#[actor]
impl Shard {
    pub fn count(&mut self) -> u64 {
        self.counted += 1;
        self.counted
    }

    pub fn crash(&mut self) {
        panic!("on request")
    }
}

/// Supervisor with one child of each kind that the framework provides.
#[supervisor(strategy = rest_for_one, intensity = 3, period = "5s")]
struct Services {
    #[child]
    shards: PartitionSupervisor<Shard>,
    #[child(max_children = 2)]
    carts: DynamicSupervisor<Shard>,
    #[child]
    jobs: TaskSupervisor,
}

async fn shards(system: &System, count: usize) -> ActorRef<PartitionSupervisor<Shard>> {
    system
        .spawn(PartitionSupervisor::partitions(count, Shard::spec()))
        .await
        .expect("it starts")
}

#[test]
fn r29_an_integer_goes_to_its_absolute_value_modulo_the_count() {
    testing::run(async {
        let system = System::new("test");
        let shards = shards(&system, 4).await;
        for (number, at) in [
            (0, 0),
            (3, 3),
            (4, 0),
            (-5, 1),
            (i64::MIN, 0),
            (i64::MAX, 3),
        ] {
            assert_eq!(shards.of_number(number), &shards.all()[at], "{number}");
        }
    });
}

#[test]
fn r29_any_other_key_goes_to_the_partition_of_its_hash() {
    testing::run(async {
        let system = System::new("test");
        let shards = shards(&system, 4).await;
        let mut hit = [0_u32; 4];
        for key in 0..400 {
            let name = format!("user-{key}");
            let shard = shards.of(&name);
            assert_eq!(
                shard,
                shards.of(name.as_str()),
                "a String and its text are one key"
            );
            let at = shards.all().iter().position(|one| one == shard).unwrap();
            hit[at] += 1;
        }
        assert!(hit.iter().all(|count| *count > 50), "{hit:?}");
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn r29_there_are_as_many_partitions_as_worker_threads() {
    let system = System::new("test");
    let shards = system
        .spawn(PartitionSupervisor::spec(Shard::spec()))
        .await
        .unwrap();
    assert_eq!(shards.all().len(), 3);
}

#[test]
fn bad_partitions_are_refused() {
    testing::run(async {
        let system = System::new("test");
        let spawned = system
            .spawn(PartitionSupervisor::partitions(0, Shard::spec()))
            .await;
        assert!(matches!(
            spawned.err(),
            Some(StartError::Spec {
                problem: SpecProblem::NoPartitions,
                ..
            })
        ));
    });
}

#[test]
fn counts_and_a_crash_of_one_partition_affects_no_other() {
    testing::run(async {
        let system = System::new("test");
        let shards = shards(&system, 3).await;
        for shard in shards.all() {
            assert_eq!(shard.count().await, Ok(1));
        }
        assert!(shards.of_number(1).crash().await.is_err());
        assert_eq!(
            shards.of_number(1).count().await,
            Ok(1),
            "it has been restarted"
        );
        assert_eq!(shards.of_number(2).count().await, Ok(2));
        let children = ActorRef::which_children(&shards).await;
        let ids: Vec<_> = children.iter().map(|child| &*child.id).collect();
        assert_eq!(ids, ["0", "1", "2"]);
        assert_eq!(ActorRef::count_children(&shards).await.active, 3);
    });
}

#[test]
fn synchronous_stop_returns_when_all_partitions_have_ended() {
    testing::run(async {
        let system = System::new("test");
        let shards = shards(&system, 3).await;
        assert!(system.terminate(&shards).await);
        for shard in shards.all() {
            assert!(!ActorRef::is_alive(shard));
            assert_eq!(shard.count().await, Err(CallError::Gone));
        }
        assert!(ActorRef::which_children(&shards).await.is_empty());
    });
}

#[test]
fn supervisors_of_the_framework_can_be_children_of_a_declared_supervisor() {
    testing::run(async {
        let system = System::new("test");
        let spec = Services::spec(PartitionSupervisor::partitions(2, Shard::spec()));
        let services = system.spawn(spec).await.unwrap();
        assert_eq!(services.shards.of_number(0).count().await, Ok(1));
        let cart = services.carts.start(Shard::spec()).await.unwrap();
        assert_eq!(cart.count().await, Ok(1));
        services.carts.start(Shard::spec()).await.unwrap();
        let third = services.carts.start(Shard::spec()).await;
        assert_eq!(third.err(), Some(StartError::MaxChildren));
        assert_eq!(services.jobs.run(async { 7 }).await.unwrap().await, 7);
        let children = ActorRef::which_children(&services).await;
        assert!(
            children
                .iter()
                .all(|child| matches!(child.status, ChildStatus::Running(_)))
        );
        assert_eq!(ActorRef::count_children(&services).await.supervisors, 3);

        // Crashes beyond the intensity end the partition supervisor. With `rest_for_one`, its later
        // siblings are restarted too.
        for _ in 0..4 {
            assert!(services.shards.of_number(0).crash().await.is_err());
        }
        assert_eq!(services.shards.of_number(0).count().await, Ok(1));
        assert_eq!(
            cart.count().await,
            Err(CallError::Gone),
            "a dynamic child does not survive the restart"
        );
        while services.carts.start(Shard::spec()).await.is_err() {
            tokio::task::yield_now().await;
        }
        assert_eq!(services.carts.count_children().await.active, 1);
    });
}
