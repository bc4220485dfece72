//! An actor that runs closures, and writes its life into a log.

use futures_util::future::BoxFuture;
use quorate::prelude::*;
use quorate::testing::Log;
use tokio::time::sleep;

pub(super) const SECOND: Duration = Duration::from_secs(1);

pub(super) type Script =
    Box<dyn for<'a> FnOnce(&'a mut Puppet, &'a mut Context<Puppet>) -> BoxFuture<'a, ()> + Send>;

#[actor]
pub(super) struct Puppet {
    pub(super) name: &'static str,
    pub(super) log: Log,
    pub(super) on_stop: Option<Script>,
}

#[actor(local)]
impl Puppet {
    #[init]
    pub(super) fn new(name: &'static str, log: Log) -> Self {
        log.add(format!("{name} starts"));
        let on_stop = None;
        Self { name, log, on_stop }
    }

    pub(super) async fn play(&mut self, script: Script, cx: &mut Context<Self>) {
        script(self, cx).await;
    }

    /// Logs a number, or the end of a stream.
    pub(super) fn item(&mut self, item: Option<u64>) {
        self.log
            .add(item.map_or("end".to_owned(), |it| it.to_string()));
    }

    /// Logs a number after so much time.
    pub(super) async fn slowly(&mut self, item: Option<u64>, time: Duration) {
        sleep(time).await;
        self.item(item);
    }

    pub(super) fn route(&mut self, to: ActorRef<Self>, number: u64, reply: ReplyPort<()>) {
        to.item(Some(number)).forward(reply);
    }

    /// Forwards an even number, and casts the next one.
    pub(super) fn route_and_cast(&mut self, to: ActorRef<Self>, even: u64, reply: ReplyPort<()>) {
        to.item(Some(even)).forward(reply);
        to.item(Some(even + 1)).cast().unwrap();
    }

    pub(super) fn crash(&mut self) {
        panic!("{} crashes", self.name);
    }

    #[down]
    fn down(&mut self, down: Down) {
        self.log.add(format!("a child {}", down.reason));
    }

    #[stopped]
    async fn stopped(&mut self, cx: &mut Context<Self>) {
        if let Some(script) = self.on_stop.take() {
            script(self, cx).await;
        }
        self.log.add(format!("{} has stopped", self.name));
    }
}

pub(super) fn script<F>(script: F) -> Script
where
    F: for<'a> FnOnce(&'a mut Puppet, &'a mut Context<Puppet>) -> BoxFuture<'a, ()>,
    F: Send + 'static,
{
    Box::new(script)
}

/// Runs a block as a method of a puppet, and returns its value.
macro_rules! within {
    ($puppet:expr, |$me:pat_param, $cx:pat_param| $body:expr) => {{
        let (sender, value) = tokio::sync::oneshot::channel();
        let script = super::puppet::script(move |$me, $cx| {
            Box::pin(async move { sender.send($body).ok().expect("the test waits") })
        });
        $puppet.play(script).timeout(tests::PATIENCE).await.unwrap();
        value.await.unwrap()
    }};
}

/// Lets a block run in the `#[stopped]` hook of a puppet.
macro_rules! on_stop {
    ($puppet:expr, |$me:pat_param| $body:expr) => {{
        let hook = super::puppet::script(move |$me, _| Box::pin(async move { $body }));
        super::puppet::within!($puppet, |me, _| me.on_stop = Some(hook));
    }};
}

pub(super) use {on_stop, within};

/// Starts a system with one puppet, whose log is empty.
pub(super) async fn stage() -> (System, ActorRef<Puppet>, Log) {
    stage_with(|spec| spec).await
}

pub(super) async fn stage_with(
    change: impl FnOnce(ChildSpec<Puppet>) -> ChildSpec<Puppet>,
) -> (System, ActorRef<Puppet>, Log) {
    let (system, log) = (System::new("everyday"), Log::default());
    let puppet = system.spawn(change(Puppet::spec("puppet", log.clone())));
    let puppet = puppet.await.unwrap();
    log.take();
    (system, puppet, log)
}

/// Lets a puppet own another, and empties their log.
pub(super) async fn child_of(parent: &ActorRef<Puppet>, name: &'static str) -> ActorRef<Puppet> {
    within!(parent, |me, cx| {
        let spec = Puppet::spec(name, me.log.clone());
        let child = cx.spawn_child(spec).await.unwrap();
        me.log.take();
        child
    })
}

pub(super) fn texts(numbers: impl Iterator<Item = u64>) -> Vec<String> {
    numbers.map(|it| it.to_string()).collect()
}

/// Logs its drop.
pub(super) struct Guard(pub(super) Log, pub(super) &'static str);

impl Drop for Guard {
    fn drop(&mut self) {
        self.0.add(self.1);
    }
}
