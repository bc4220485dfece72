//! The numbers that programs get through the crate `metrics`.

use std::sync::LazyLock;

use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, Listener};
use tests::PATIENCE;
use tests::test_process::run_alone;

/// The recorder of this process, as a program installs it before its first system.
static RECORDER: LazyLock<PrometheusHandle> = LazyLock::new(|| {
    let builder = PrometheusBuilder::new();
    builder.install_recorder().expect("no other recorder")
});
static CLERK: Name<Clerk> = Name::new("clerk");

/// Does work of different lengths.
#[actor(mailbox = 2, restart = permanent)]
#[derive(Default)]
pub struct Clerk;

#[actor(name = "metrics::Clerk")]
impl Clerk {
    /// Returns its argument.
    pub fn echo(&mut self, value: u64) -> u64 {
        value
    }

    /// Waits for this long.
    pub async fn wait(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    /// Panics.
    pub fn fail(&mut self) {
        panic!("as the test wants");
    }
}

/// A [`Clerk`] whose messages only one test counts.
#[actor]
#[derive(Default)]
pub struct Counted;

#[actor(name = "metrics::Counted")]
impl Counted {
    /// Returns its argument.
    pub fn echo(&mut self, value: u64) -> u64 {
        value
    }

    /// Waits for this long.
    pub async fn wait(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
    }
}

/// Returns the value of the metric with this name and these labels, 0 if there is none.
fn value(name: &str, labels: &[&str]) -> f64 {
    let text = RECORDER.render();
    let mut lines = text.lines().filter(|line| {
        let rest = line.strip_prefix(name);
        rest.is_some_and(|rest| rest.starts_with(['{', ' ']))
            && labels.iter().all(|label| line.contains(label))
    });
    let value = lines.next().and_then(|line| line.rsplit(' ').next());
    value.map_or(0.0, |value| value.parse().expect("a number"))
}

async fn until(what: &str, reached: impl Fn() -> bool) {
    let waiting = async {
        while !reached() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let waited = tokio::time::timeout(PATIENCE, waiting).await;
    assert!(waited.is_ok(), "{what}:\n{}", RECORDER.render());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_are_counted_and_their_times_measured_by_actor_and_method() {
    if run_alone(messages_are_counted_and_their_times_measured_by_actor_and_method) {
        return;
    }
    LazyLock::force(&RECORDER);
    let system = System::new("metrics");
    let actor = system.spawn(Counted::spec()).await.expect("it starts");
    for number in 0..10_000 {
        assert_eq!(actor.echo(number).await, Ok(number));
    }
    let counted = value("quorate_messages_total", &["metrics::Counted"]);
    // The last messages are counted with the next one that is measured, or when the actor ends.
    assert!((9_900.0..=10_000.0).contains(&counted), "{counted}");
    let echo = ["metrics::Counted", "method=\"echo\""];
    let measured = value("quorate_handler_seconds_count", &echo);
    assert!((100.0..5_000.0).contains(&measured), "{measured} of 10000");

    // A handler that waits for long is measured, however busy the actor is.
    actor.wait(Duration::from_secs(1)).await.expect("a reply");
    // The reply may come before the end of the measurement.
    until("the time of the slow handler", || {
        let labels = ["metrics::Counted", "\"wait\""];
        // The measurement begins when the handler has begun to wait, which may be a little later.
        value("quorate_slow_handler_seconds_sum", &labels) >= 0.5
    })
    .await;
    system.shutdown().await.expect("a clean end");
    let counted = value("quorate_messages_total", &["metrics::Counted"]);
    assert!(counted >= 10_001.0, "{counted}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_goes_wrong_is_counted_with_its_reason() {
    if run_alone(what_goes_wrong_is_counted_with_its_reason) {
        return;
    }
    LazyLock::force(&RECORDER);
    let system = System::new("metrics");
    let clerk = system.spawn(Clerk::spec()).await.expect("it starts");
    let timeout = ["metrics::Clerk", "method=\"wait\"", "error=\"timeout\""];
    let long = clerk
        .wait(Duration::from_secs(1))
        .timeout(Duration::from_millis(10));
    assert_eq!(long.await, Err(CallError::Timeout));
    assert!(value("quorate_call_errors_total", &timeout) >= 1.0);

    // It is still busy: two casts wait, and the third finds no room.
    while clerk.echo(1).cast().is_ok() {}
    assert!(value("quorate_mailbox_full_total", &["metrics::Clerk"]) >= 1.0);

    ActorRef::kill(&clerk);
    until("the messages of the killed actor are lost", || {
        value("quorate_lost_messages_total", &["metrics::Clerk"]) >= 2.0
    })
    .await;
    until("the killed actor failed and was restarted", || {
        value("quorate_failed_actors_total", &["reason=\"killed\""]) >= 1.0
            && value("quorate_restarts_total", &["metrics::Clerk"]) >= 1.0
    })
    .await;
    let panicked = clerk.fail().await;
    assert!(panicked.is_err(), "{panicked:?}");
    until("the panic is counted", || {
        value("quorate_failed_actors_total", &["reason=\"panic\""]) >= 1.0
    })
    .await;
    system.shutdown().await.expect("a clean end");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_count_their_bytes() {
    if run_alone(sessions_count_their_bytes) {
        return;
    }
    LazyLock::force(&RECORDER);
    let (near, far) = (System::new("metrics-near"), System::new("metrics-far"));
    let options = quorate::remote::ListenOptions::cluster("metrics");
    let listener = Listener::bind_with("127.0.0.1:0".parse().expect("an address"), options);
    let listener = listener.await.expect("a free port");
    listener.serve("far", &far).expect("a new label");
    far.spawn(Clerk::spec().name(CLERK))
        .await
        .expect("it starts");
    let options = ConnectOptions::new("metrics", "far");
    let peer = near.connect(listener.local_addr(), options).await;
    let clerk = peer.as_ref().expect("a session").lookup(CLERK).await;
    let clerk = clerk.expect("it is there");
    assert_eq!(clerk.echo(7).await, Ok(7));
    // Both ends are in this process.
    for (name, node) in [("sent", "metrics-far"), ("received", "metrics-near")] {
        let name = format!("quorate_session_{name}_bytes_total");
        until("bytes are counted", || value(&name, &[node]) >= 80.0).await;
    }
    near.shutdown().await.expect("a clean end");
    far.shutdown().await.expect("a clean end");
}

#[tokio::test]
async fn counters_are_there_with_0_before_their_first_event() {
    if run_alone(counters_are_there_with_0_before_their_first_event) {
        return;
    }
    LazyLock::force(&RECORDER);
    let system = System::new("metrics");
    system.spawn(Clerk::spec()).await.expect("it starts");
    let _only_called = ActorRef::<Counted>::redirected();
    let text = RECORDER.render();
    for series in [
        r#"messages_total{actor="metrics::Clerk"}"#,
        r#"mailbox_full_total{actor="metrics::Clerk"}"#,
        r#"restarts_total{actor="metrics::Clerk"}"#,
        r#"failed_actors_total{actor="metrics::Clerk",reason="panic"}"#,
        r#"lost_messages_total{actor="metrics::Clerk",reason="exited"}"#,
        r#"lost_messages_total{actor="remote",reason="full"}"#,
        r#"call_errors_total{actor="metrics::Clerk",method="wait",error="timeout"}"#,
        r#"call_errors_total{actor="metrics::Counted",method="echo",error="node_down"}"#,
    ] {
        let line = format!("quorate_{series} 0\n");
        assert!(text.contains(&line), "{line}is not in\n{text}");
    }
}

#[tokio::test]
async fn nodes_that_come_and_go_leave_no_series_of_their_own() {
    if run_alone(nodes_that_come_and_go_leave_no_series_of_their_own) {
        return;
    }
    LazyLock::force(&RECORDER);
    let listener = Listener::bind(([127, 0, 0, 1], 0).into()).await.unwrap();
    listener.serve("", &System::new("server")).unwrap();
    let series_after = async |prefix: &str, nodes: usize| {
        for number in 0..nodes {
            let node = System::new(&format!("{prefix}{number}"));
            let peer = node.connect(listener.local_addr(), ConnectOptions::default());
            // The answer shows that the other end has opened its session, too.
            assert!(peer.await.unwrap().lookup(CLERK).await.is_err());
        }
        RECORDER.render().matches("{node=").count()
    };
    let first = series_after("east/old-", 1).await;
    assert_eq!(series_after("east/new-", 3).await, first);
    assert!(value("quorate_session_received_bytes_total", &["east/*"]) > 0.0);
    let many = series_after("old-", 32).await;
    assert_eq!(series_after("new-", 3).await, many);
}

/// Streams numbers.
#[actor]
#[derive(Default)]
pub struct Feed;

#[actor(name = "metrics::Feed")]
impl Feed {
    /// Returns the numbers below `count`.
    pub fn numbers(
        &mut self,
        count: u64,
        cx: &mut Context<Self>,
    ) -> quorate::streams::ReplyStream<u64> {
        cx.stream(futures_util::stream::iter(0..count))
    }
}

#[tokio::test]
async fn streams_are_counted_with_their_items_and_their_ends() {
    LazyLock::force(&RECORDER);
    let feed = System::new("feeds").spawn(Feed::spec()).await.unwrap();
    let (mut short, long) = (
        feed.numbers(3).await.unwrap(),
        feed.numbers(1_000).await.unwrap(),
    );
    while short.next().await.is_some() {}
    let of = |name, end| value(name, &["metrics::Feed", end]) as i64;
    let ends = || ["complete", "cancelled"].map(|end| of("quorate_stream_ends_total", end));
    assert_eq!((of("quorate_streams_open", ""), ends()), (1, [1, 0]));
    drop(long);
    assert_eq!((of("quorate_streams_open", ""), ends()), (0, [1, 1]));
    assert_eq!(of("quorate_stream_items_total", ""), 3);
}
