//! Confined places whose archives lie in the buckets of two countries.

use std::time::{Duration, SystemTime};

use quorate_regions::testing::TestCluster;
use tests::three_regions::until;

use super::bucket::{Bucket, Trouble};
use super::databases::with_servers;
use super::server::Server;
use crate::databases::clinic::{Books, Gate};
use crate::databases::{Outcome, REGIONS, confined, quorate};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn one_command_restores_two_places_from_buckets_that_refuse_and_stall() -> Outcome {
    let (european, american) = tokio::join!(Server::new(), Server::new());
    let buckets = [
        Bucket::start("eu-central-1").await?,
        Bucket::start("us-west-2").await?,
    ];
    let configure = |it| {
        let servers = [("eu", &european), ("us", &american)];
        let config = with_servers(confined(it, "patients"), &servers);
        let config = config.set("databases.us.regions", ["us"]);
        buckets[1].add_to(buckets[0].add_to(config, "eu"), "us")
    };
    let cluster = TestCluster::start_with(&REGIONS, configure, Gate::default().program()).await?;
    cluster.settle().await?;
    let [eu, us] = ["eu-a", "us"].map(|it| cluster.node(it, 0));
    let books = ["eu", "us"].map(|it| Books::new(Some(it), it, 4));
    let restore = "restore --all --replace --prune --undo $undo --read-abroad";

    let visits = async {
        for books in &books {
            books.fill(us, 3).await?;
            books.check(us).await?;
        }
        let visited = SystemTime::now();
        let archived = until("a moment of both archives", async || {
            let past = SystemTime::now() - Duration::from_secs(5);
            let at = humantime::format_rfc3339_seconds(past);
            let is_late_enough = past > visited + Duration::from_secs(1);
            let tried = quorate(eu, &format!("{restore} --at {at} --dry-run")).await;
            (is_late_enough && tried.ok()?.contains("replace 8 actors")).then_some(at)
        });
        Outcome::Ok(archived.await)
    };
    let at = tokio::select! {
        ended = quorate(eu, "archive run --place eu") => panic!("{ended:?}"),
        ended = quorate(us, "archive run --place us") => panic!("{ended:?}"),
        at = Box::pin(visits) => at?,
    };
    for place in ["eu", "us"] {
        quorate(eu, &format!("forget patients@{place} key-{place}-0 --yes")).await?;
    }

    buckets.iter().for_each(Bucket::make_unreliable);
    let restored = quorate(eu, &format!("{restore} --at {at}")).await?;
    assert!(restored.contains("restored 8 actors"), "{restored}");
    for (books, bucket) in books.iter().zip(&buckets) {
        books.check(us).await?;
        let troubles = bucket.troubles();
        assert_eq!(troubles[..2], [Trouble::Refusal, Trouble::Stall]);
    }
    Ok(())
}
