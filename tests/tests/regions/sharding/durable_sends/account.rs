//! The actor of these tests, which sends numbers and saves those that it receives.

use quorate::durable::Table;
use quorate::testing::Log;
use quorate_regions::prelude::*;
use tests::three_regions::until;

use super::ACCOUNTS;

static LINES: Table<u32, String> = Table::new("lines");

/// Hears the events of all accounts, and gives them faults. Both read like `ann starts`.
#[derive(Clone, Default)]
pub(super) struct Probe {
    pub events: Log<String>,
    pub faults: Log<String>,
}

impl Probe {
    pub(super) fn count(&self, event: &str) -> usize {
        self.events.all().iter().filter(|it| *it == event).count()
    }

    pub(super) async fn until(&self, event: &'static str) {
        until(event, async || (self.count(event) > 0).then_some(())).await;
    }

    pub(super) fn mend(&self, fault: &str) {
        for other in self.faults.take().into_iter().filter(|it| it != fault) {
            self.faults.add(other);
        }
    }
}

/// The step of a sender after its send.
#[message]
pub(super) enum Ending {
    Stay,
    Stop,
    StopAndFail,
    Forget,
}

#[actor]
pub(super) struct Account {
    key: String,
    #[autosaved]
    numbers: Vec<u32>,
    probe: Probe,
}

#[actor(name = "tests::Account")]
impl Account {
    #[init]
    async fn open(
        probe: Probe,
        #[autosaved] numbers: Vec<u32>,
        cx: &mut Context<Self>,
    ) -> Result<Self, String> {
        let key = cx.key().unwrap_or("bank").to_owned();
        let account = Self {
            key,
            numbers,
            probe,
        };
        account.note("starts");
        if account.does("greets") {
            tell_bob(100, cx).await;
            // Without a checkpoint, a start that fails would drop the greeting.
            cx.save(&account.numbers)
                .await
                .map_err(|it| it.to_string())?;
        }
        if account.does("cannot start") {
            return Err("no start".to_owned());
        }
        Ok(account)
    }

    #[stopped]
    async fn stopped(&mut self, cx: &mut Context<Self>) {
        if self.does("says goodbye") {
            tell_bob(300, cx).await;
        }
        self.note("ends");
    }

    pub fn numbers(&self) -> Vec<u32> {
        self.numbers.clone()
    }

    pub async fn pay(
        &mut self,
        to: ActorRef<Account>,
        number: u32,
        ending: Ending,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        cx.send(to.add(number)).stage();
        self.end(ending, cx).await
    }

    pub async fn end(&mut self, ending: Ending, cx: &mut Context<Self>) -> Result<(), SaveError> {
        match ending {
            Ending::Stay => return Ok(()),
            Ending::Stop => {}
            Ending::StopAndFail => {
                cx.stop();
                return Err(SaveError::Failed("a later step".to_owned()));
            }
            Ending::Forget => cx.forget().await?,
        }
        cx.stop();
        Ok(())
    }

    pub async fn add(&mut self, number: u32, cx: &mut Context<Self>) -> Result<(), String> {
        if self.does("refuses") || self.does(&format!("refuses {number}")) {
            return Err("closed\x1b[2J".to_owned());
        }
        assert!(!self.does("panics"));
        self.numbers.push(number);
        // A test with one of the faults below has this checkpoint written at once. That stands for
        // a receiver that is cut off between its write and its confirmation.
        cx.save(&self.numbers).await.map_err(|it| it.to_string())?;
        self.note("adds");
        if self.does("is slow") {
            tokio::time::sleep(Duration::from_secs(35)).await;
        }
        if self.does("is done") {
            cx.stop();
        }
        assert!(!self.does("does not confirm"));
        Ok(())
    }

    pub async fn ask(
        &mut self,
        to: ActorRef<Account>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        cx.send(to.answer(true))
            .send(to.answer(false))
            .send(to.add(1))
            .await
    }

    pub fn answer(&mut self, replies: bool, reply: ReplyPort<u32>) {
        self.note("answers");
        if replies {
            reply.send(7);
        }
    }

    pub async fn plan(&mut self, after: Duration, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("ring", |me| me.ring(), after).await
    }

    pub async fn ring(&mut self, cx: &mut Context<Self>) {
        tell_bob(200, cx).await;
        self.note("rings");
        cx.stop();
    }

    pub async fn write(&mut self, count: u32, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let lines = (0..count).fold(cx.save(&self.numbers), |saving, it| {
            saving.put(LINES, &it, &format!("line\x1b{it}"))
        });
        lines.await
    }

    fn note(&self, event: &str) {
        self.probe.events.add(format!("{} {event}", self.key));
    }

    /// Returns whether this account has a fault, and notes that as an event.
    fn does(&self, fault: &str) -> bool {
        let has_fault = self
            .probe
            .faults
            .all()
            .contains(&format!("{} {fault}", self.key));
        if has_fault {
            self.note(fault);
        }
        has_fault
    }
}

async fn tell_bob(number: u32, cx: &mut Context<Account>) {
    let bob = cx.keyed(ACCOUNTS).get("bob");
    cx.send(bob.add(number)).await.unwrap();
}
