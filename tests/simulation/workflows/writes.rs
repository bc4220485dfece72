//! Each kind of step makes the writes that `benches/README.md` lists.

use quorate_regions::prelude::*;
use quorate_regions::workflows::Steps;
use tokio::time::sleep;

use super::script::{DAY, Ending, GO, SCRIPTS, SECOND, WALLETS, act, only, run, start};
use crate::counters::Counters;

/// Runs as many steps as its signal says, of the kind with which its id begins.
async fn steps(w: Steps) -> Ending {
    for step in 0..w.wait("begin", GO, DAY).await.unwrap_or(0) {
        let (name, wallet) = (step.to_string(), w.keyed(WALLETS).get(w.id()));
        match w.id().split(' ').next() {
            Some("call") => _ = w.call(name, wallet.credit(1)).await,
            Some("send") => w.send(name, wallet.credit(1)).await,
            Some("run") => _ = act(&w, &name, 0).await,
            Some("sleep") => w.sleep(name, SECOND / 2).await,
            _ => w.value(name, || ()).await,
        }
    }
    w.wait("end", GO, DAY).await;
    Ok(String::new())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn each_kind_of_step_makes_the_published_writes() {
    run(async || {
        let recorder = Counters::default();
        let _recording = metrics::set_default_local_recorder(&recorder);
        let writes = || recorder.sum("quorate_record_writes_total") as u32;
        let (cluster, _) = start(steps).await?;
        let mut table = Vec::new();
        for kind in ["call", "send", "run", "sleep", "value"] {
            let mut counts = [1, 10];
            for count in &mut counts {
                let script = only(&cluster)
                    .workflows(SCRIPTS)
                    .get(&format!("{kind} {count}"));
                script.start(0).await??;
                sleep(3 * SECOND).await;
                let before = writes();
                script.signal(GO, *count).await??;
                sleep(15 * SECOND).await;
                // The first step begins in the write of the signal.
                *count = writes() - before - 1;
            }
            table.push((kind, counts));
        }
        let published = [
            ("call", [5, 23]),
            ("send", [4, 5]),
            ("run", [2, 20]),
            ("sleep", [1, 10]),
            ("value", [0, 0]),
        ];
        assert_eq!(table, published);
        Ok(())
    });
}
