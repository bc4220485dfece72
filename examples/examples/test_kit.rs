//! Tests an actor in virtual time, with the feature `test-util` of `quorate`. In your tests,
//! `#[test]` functions take the place of `main`. `cargo run -F test-util --example test_kit`.

use quorate::prelude::*;
use quorate::testing::{self, ActorWatch, Probe};

/// Sends mails.
#[actor]
#[derive(Default)]
struct Mailer;

#[actor]
impl Mailer {
    /// Reminds a customer.
    pub fn remind(&mut self, customer: u64) {
        println!("a real mailer would write to customer {customer}");
    }
}

/// Watches over shopping carts. This is the actor under test.
#[actor]
struct Carts {
    mailer: ActorRef<Mailer>,
}

#[actor]
impl Carts {
    #[init]
    fn new(mailer: ActorRef<Mailer>) -> Self {
        Self { mailer }
    }

    /// Reminds the customer an hour later.
    pub fn abandoned(&mut self, customer: u64) {
        assert!(customer > 0, "no customer has the number 0");
        self.mailer.remind(customer).after(Duration::from_hours(1));
    }
}

fn main() {
    std::panic::set_hook(Box::new(|_| {})); // the program prints the crash itself
    // Time is virtual: it jumps to the next timer when no actor has work.
    testing::run(async {
        let system = System::new("test");
        let mut mailer = Probe::<Mailer>::spawn(&system).await;
        let carts = system.spawn(Carts::spec(mailer.actor())).await.unwrap();

        carts.abandoned(7).await.unwrap();
        mailer.expect_none(Duration::from_mins(59)).await;
        testing::advance(Duration::from_mins(1)).await;
        let MailerMessage::Remind { customer } = mailer.next().await;
        println!("customer {customer} was reminded after an hour, which took no time");

        let mut watch = ActorWatch::of(&carts);
        carts.abandoned(0).await.unwrap_err();
        println!("the actor {}", watch.ended().await);
        watch.restarted().await;
        println!("and was restarted");
    });
}
