//! A handler that stops its own actor does not wait for itself.

use std::pin::Pin;

use quorate::prelude::*;
use quorate::testing;

type Job = Pin<Box<dyn Future<Output = String> + Send>>;

#[actor]
#[derive(Default)]
struct Admin;

#[actor(local)]
impl Admin {
    pub async fn run(&mut self, job: Job) -> String {
        job.await
    }
}

#[supervisor]
struct Office {
    #[child(default)]
    admin: Admin,
}

/// Runs the job in a handler of a supervised actor, which then must end without a kill.
fn in_handler<F>(job: impl FnOnce(System, ActorRef<Office>) -> F) -> String
where
    F: Future<Output = String> + Send + 'static,
{
    testing::run(async {
        let system = System::new("test");
        let office = system.spawn(Office::spec()).await.unwrap();
        let call = office.admin.run(Box::pin(job(system, office.clone())));
        let answer = call.timeout(Duration::from_millis(1)).await.unwrap();
        let reason = testing::wait_for(ActorRef::gone(&office.admin)).await;
        assert_eq!(reason, ExitReason::Shutdown);
        answer
    })
}

#[test]
fn a_shutdown_in_a_handler_begins_and_is_an_error_at_once() {
    let answer = in_handler(async |system, _| format!("{:?}", system.shutdown().await));
    assert_eq!(answer, "Err(SelfWait)");
    let report = in_handler(async |system, _| system.shutdown_report().await.to_string());
    assert_eq!(report, "tests::Office/admin is stuck in `run`");
}

#[test]
fn a_handler_that_terminates_its_actor_or_its_supervisor_is_answered_at_once() {
    let answer = in_handler(async |system, office| system.terminate(&office).await.to_string());
    assert_eq!(answer, "false");
    let answer = in_handler(async |_, office| {
        format!("{:?}", ActorRef::terminate_child(&office, "admin").await)
    });
    assert_eq!(answer, "Err(SelfWait)");
}

#[test]
fn a_handler_waits_for_the_shutdown_of_another_system() {
    testing::run(async {
        let admin = System::new("own").spawn(Admin::spec()).await.unwrap();
        let other = System::new("other");
        other.spawn(Admin::spec()).await.unwrap();
        let job = async move { format!("{:?}", other.shutdown().await) };
        assert_eq!(admin.run(Box::pin(job)).await.unwrap(), "Ok(())");
    });
}
