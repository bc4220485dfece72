//! The log names the causes that a caller cannot see, and has no false ones.

use quorate::durable::MemoryStore;
use quorate::prelude::*;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tokio::sync::oneshot;
use tracing::Level;

use super::account::{Bank, Step};

#[actor]
struct Impatient(#[autosaved] u64);

#[actor]
impl Impatient {
    pub async fn compute(&mut self, cx: &mut Context<Self>) {
        let (sender, result) = oneshot::channel();
        cx.spawn(async move { sender.send(1).unwrap() }).unwrap();
        self.0 = result.await.unwrap();
    }
}

/// Returns the warnings and errors of a program.
fn log_of(program: impl Future<Output = ()>) -> Vec<String> {
    let (log, _guard) = LogCapture::install(Level::WARN);
    quorate::testing::run(program);
    log.take()
}

#[test]
fn a_method_that_waits_for_its_own_task_is_named() {
    if run_alone(a_method_that_waits_for_its_own_task_is_named) {
        return;
    }
    let lines = log_of(async {
        let system = System::new("tasks");
        let actor = system.spawn(Impatient::spec().store(MemoryStore::default()));
        actor.await.unwrap().compute().await.unwrap_err();
    });
    let names_it = |it: &String| it.contains("waits for the task") && it.contains("compute");
    assert!(lines.iter().any(names_it), "{lines:#?}");
}

#[test]
fn a_panic_is_not_blamed_on_the_store() {
    if run_alone(a_panic_is_not_blamed_on_the_store) {
        return;
    }
    let lines = log_of(async {
        let bank = Bank::open().await;
        bank.play(&[Step::Add(1), Step::Panic]).await.unwrap_err();
        assert_eq!(bank.account.cents().await, Ok(0));
    });
    assert!(
        lines.iter().any(|it| it.contains("on purpose")),
        "{lines:#?}"
    );
    assert!(!lines.iter().any(|it| it.contains("store")), "{lines:#?}");
}

#[test]
fn an_err_within_an_ok_undoes_its_turn_and_is_logged_once_for_each_method() {
    if run_alone(an_err_within_an_ok_undoes_its_turn_and_is_logged_once_for_each_method) {
        return;
    }
    let lines = log_of(async {
        let bank = Bank::open().await;
        assert_eq!(bank.account.refuse(1).await, Ok(Ok(Err(1))));
        assert_eq!(bank.account.refuse_by_port().await, Ok(Ok(Err(1))));
        for oks in 0..=4 {
            assert_eq!(bank.account.cents().await, Ok(0), "before {oks}");
            let _verdict = bank.account.refuse(oks).await.unwrap();
        }
        assert_eq!(bank.account.cents().await, Ok(1));
    });
    let nested: Vec<_> = lines
        .iter()
        .filter(|it| it.contains("within an `Ok`"))
        .collect();
    assert!(
        matches!(nested[..], [_, second] if second.contains("refuse_by_port")),
        "{lines:#?}"
    );
}
