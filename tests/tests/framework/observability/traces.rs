//! Traces that follow requests through actors and nodes, with OpenTelemetry.

use opentelemetry::trace::{
    SpanContext, SpanId, TraceContextExt as _, TraceFlags, TracerProvider as _,
};
use opentelemetry_sdk::trace::{InMemorySpanExporter, SdkTracerProvider, SpanData};
use quorate::durable::MemoryStore;
use quorate::host::RefName;
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};
use tests::test_process::run_alone;
use tracing::Instrument as _;
use tracing_opentelemetry::OpenTelemetrySpanExt as _;
use tracing_subscriber::Layer as _;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::SubscriberExt as _;

#[path = "../../../../framework/src/trace/opentelemetry.rs"]
mod opentelemetry_tracer;

static STOCK: Name<Stock> = Name::new("stock");

/// Counts what is left.
#[actor]
#[derive(Default)]
pub struct Stock;

#[actor]
impl Stock {
    /// Takes some, after a wait.
    pub async fn take(&mut self, count: u64) -> u64 {
        tokio::time::sleep(Duration::from_millis(1)).await;
        tracing::info_span!("database").in_scope(|| 100 - count)
    }
}

/// Takes orders.
#[actor]
pub struct Shop {
    stock: ActorRef<Stock>,
}

#[actor]
impl Shop {
    #[init]
    fn new(stock: ActorRef<Stock>) -> Self {
        Self { stock }
    }

    /// Takes an order, on another node.
    pub async fn order(&mut self, count: u64) -> Option<u64> {
        self.stock.take(count).await.ok()
    }

    /// Reorders in an hour.
    pub async fn plan(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("reorder", |me| me.reorder(), Duration::from_hours(1))
            .await
    }

    /// Sends a durable message.
    pub async fn reorder(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.send(self.stock.take(1)).await
    }
}

/// Returns the names from this span up to the first one of its trace.
fn ancestry(spans: &[SpanData], span: &SpanData) -> Vec<String> {
    let name = span.name.to_string();
    let parent = spans.iter().find(|it| {
        it.span_context.span_id() == span.parent_span_id && span.parent_span_id != SpanId::INVALID
    });
    let above = parent.map_or_else(Vec::new, |parent| ancestry(spans, parent));
    [vec![name], above].concat()
}

/// Returns the context of a request from outside. The last entry of its `tracestate` does not fit
/// into a message.
fn incoming(number: u64) -> opentelemetry::Context {
    let long = "x".repeat(250);
    let state = format!("ot=th:8,shop={long},bank={long}");
    let state = state.parse().expect("a valid state");
    let trace = u128::from(number).into();
    let parent = SpanContext::new(trace, number.into(), TraceFlags::SAMPLED, true, state);
    opentelemetry::Context::new().with_remote_span_context(parent)
}

fn record_spans() -> InMemorySpanExporter {
    let exporter = InMemorySpanExporter::default();
    let provider = SdkTracerProvider::builder()
        .with_simple_exporter(exporter.clone())
        .build();
    let layer = tracing_opentelemetry::layer().with_tracer(provider.tracer("test"));
    let layer = layer.with_filter(filter_fn(|span| span.target() != "quorate::actor"));
    let subscriber = tracing_subscriber::registry().with(layer);
    tracing::subscriber::set_global_default(subscriber).expect("the first subscriber");
    let set = quorate::trace::set_tracer(opentelemetry_tracer::OpenTelemetry);
    assert!(set.is_ok(), "the first tracer");
    exporter
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_through_two_nodes_is_one_trace() {
    if run_alone(a_request_through_two_nodes_is_one_trace) {
        return;
    }
    let exporter = record_spans();
    let (near, far) = (System::new("near"), System::new("far"));
    let listener = Listener::bind_with(
        "127.0.0.1:0".parse().expect("an address"),
        ListenOptions::cluster("shop"),
    );
    let listener = listener.await.expect("a free port");
    listener.serve("app", &far).expect("a new label");
    far.spawn(Stock::spec().name(STOCK))
        .await
        .expect("it starts");
    let peer = near.connect(listener.local_addr(), ConnectOptions::new("shop", "app"));
    let peer = peer.await.expect("a session");
    let stock = peer.lookup(STOCK).await.expect("it is there");
    let shop = near.spawn(Shop::spec(stock)).await.expect("it starts");

    for count in [1, 2] {
        let request = tracing::info_span!("request");
        request.set_parent(incoming(count)).expect("a new span");
        let order = async { shop.order(count).await };
        assert_eq!(order.instrument(request).await, Ok(Some(100 - count)));
    }
    // Outside of a trace there is no span for the message.
    assert_eq!(shop.order(3).await, Ok(Some(97)));
    near.shutdown().await.expect("a clean end");
    far.shutdown().await.expect("a clean end");

    let spans = exporter.get_finished_spans().expect("spans");
    let messages = spans.iter().filter(|span| span.name == "message");
    assert_eq!(messages.count(), 4, "two for each request in a trace");
    let requests: Vec<_> = spans.iter().filter(|span| span.name == "request").collect();
    assert_eq!(requests.len(), 2);
    for request in requests {
        let trace = request.span_context.trace_id();
        let of_trace = spans
            .iter()
            .filter(|it| it.span_context.trace_id() == trace);
        let of_trace: Vec<_> = of_trace.cloned().collect();
        let database = of_trace.iter().find(|span| span.name == "database");
        assert_eq!(
            ancestry(&of_trace, database.expect("it is in the trace")),
            ["database", "message", "message", "request"]
        );
        let state = database.map(|span| span.span_context.trace_state().header());
        assert_eq!(state, Some(format!("ot=th:8,shop={}", "x".repeat(250))));
        let methods = of_trace.iter().flat_map(|span| &span.attributes);
        let methods = methods.filter(|it| it.key.as_str() == "method");
        let mut methods: Vec<_> = methods.map(|it| it.value.to_string()).collect();
        methods.sort();
        assert_eq!(methods, ["order", "take"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_trace_goes_on_through_a_restart_a_reminder_and_a_durable_message() {
    if run_alone(a_trace_goes_on_through_a_restart_a_reminder_and_a_durable_message) {
        return;
    }
    let (exporter, system) = (record_spans(), System::new("shop"));
    let stock = Stock::spec().reminder_store(MemoryStore::default());
    let stock = system
        .spawn(stock.ref_name(RefName::new("stock", "")))
        .await
        .unwrap();
    let shop = Shop::spec(stock.clone()).reminder_store(MemoryStore::default());
    let shop = system.spawn(shop).await.unwrap();
    system.resolve_refs_by("stock", move |_| Some(stock.clone()));

    let request = tracing::info_span!("request");
    request.set_parent(incoming(1)).expect("a new span");
    assert_eq!(
        shop.plan().into_future().instrument(request).await,
        Ok(Ok(()))
    );
    ActorRef::kill(&shop);
    tokio::time::sleep(Duration::from_hours(2)).await;

    let spans = exporter.get_finished_spans().expect("spans");
    let database = spans.iter().find(|it| it.name == "database").unwrap();
    assert_eq!(
        ancestry(&spans, database),
        ["database", "message", "message", "message", "request"]
    );
    assert_eq!(spans.len(), 5, "the release of the message has no span");
    assert!(
        database
            .span_context
            .trace_state()
            .header()
            .starts_with("ot=th:8")
    );
}

#[cfg(feature = "regions")]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_steps_of_a_workflow_belong_to_the_trace_of_its_start() {
    use quorate::durable::Effect;
    use quorate_regions::testing::TestCluster;
    use quorate_regions::workflows::{Signal, Steps, Workflow};

    static PAY: Effect<()> = Effect::new("pay");
    static GO: Signal<()> = Signal::new("go");
    static ORDERS: Workflow<(), ()> = Workflow::new("orders").signals(&[&GO]);

    async fn order(w: Steps, (): ()) -> Result<(), String> {
        w.wait("go", GO, Duration::from_hours(1)).await;
        for step in ["first", "second"] {
            w.run(step, PAY.with(()))
                .await
                .map_err(|it| it.to_string())?;
        }
        Ok(())
    }

    if run_alone(all_steps_of_a_workflow_belong_to_the_trace_of_its_start) {
        return;
    }
    let exporter = record_spans();
    let cluster = TestCluster::start(&[("east", 1)], |node| {
        let pay = async |_, ()| tracing::info_span!("provider").in_scope(|| Ok(()));
        node.effect(PAY, pay).workflow(ORDERS, order)
    });
    let cluster = cluster.await.unwrap();
    let order = cluster.node("east", 0).workflows(ORDERS).get("a");
    let request = tracing::info_span!("request");
    request.set_parent(incoming(7)).expect("a new span");
    let start = order.start(()).timeout(Duration::from_mins(2));
    start
        .into_future()
        .instrument(request)
        .await
        .unwrap()
        .unwrap();
    // This signal belongs to no trace.
    order.signal(GO, ()).await.unwrap().unwrap();
    order.outcome().await.unwrap();

    let spans = exporter.get_finished_spans().expect("spans");
    let steps = spans.iter().filter(|it| it.name == "provider");
    let traces: Vec<_> = steps.map(|it| it.span_context.trace_id()).collect();
    assert_eq!(traces, [7u128.into(); 2]);
}
