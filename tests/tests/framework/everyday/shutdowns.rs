//! The waits of a shutdown for the pipes of its actors do not add up.

use std::future::pending;

use tokio::time::{Instant, sleep};

use super::puppet::{Puppet, SECOND, stage, within};

#[tokio::test(start_paused = true)]
async fn pending_reads_of_many_actors_delay_a_shutdown_only_once() {
    let (system, _, log) = stage().await;
    for _ in 0..20 {
        let session = system.spawn(Puppet::spec("session", log.clone())).await;
        let session = session.unwrap();
        within!(session, |_, cx| cx
            .pipe(pending(), |me, it| me.item(it))
            .unwrap());
    }
    let began = Instant::now();
    system.shutdown().await.unwrap();
    assert_eq!(began.elapsed().as_secs(), 4);
}

#[tokio::test(start_paused = true)]
async fn a_pipe_that_begins_during_a_shutdown_gets_its_whole_time() {
    let (system, last, log) = stage().await;
    let first = system.spawn(Puppet::spec("first", log.clone())).await;
    let first = first.unwrap();
    within!(first, |_, cx| cx
        .pipe(pending(), |me, it| me.item(it))
        .unwrap());
    let (result, ()) = tokio::join!(system.shutdown(), async {
        sleep(3 * SECOND).await;
        within!(last, |_, cx| cx
            .pipe(sleep(3 * SECOND), |me, ()| me.item(Some(1)))
            .unwrap());
    });
    result.unwrap();
    assert_eq!(
        log.take()[1..],
        ["first has stopped", "1", "puppet has stopped"]
    );
}
