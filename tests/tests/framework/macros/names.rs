//! The user's names do not collide with names in generated code.

#![allow(
    clippy::unused_async,
    reason = "other code is generated for async methods"
)]

use quorate::prelude::*;
use quorate::testing;

mod short {
    //! Actors and arguments with the names that type parameters usually have.

    use quorate::prelude::*;

    #[actor]
    #[derive(Default)]
    pub(crate) struct A {
        next: Option<ActorRef<A>>,
    }

    #[actor(local)]
    impl A {
        pub fn set(&mut self, next: ActorRef<A>) -> bool {
            self.next.replace(next).is_none()
        }
    }

    #[actor]
    #[derive(Default)]
    pub(crate) struct F;

    #[actor]
    impl F {
        pub fn get(&mut self) -> S {
            S { n: 1 }
        }
    }

    #[message]
    #[derive(Debug, PartialEq)]
    pub struct S {
        pub n: u64,
    }
}

#[test]
fn types_can_have_the_names_of_type_parameters() {
    testing::run(async {
        let system = System::new("names");
        let a = system.spawn(short::A::spec()).await.unwrap();
        assert_eq!(a.set(a.clone()).await, Ok(true));
        let f = system
            .spawn(short::F::spec_with(|| short::F))
            .await
            .unwrap();
        assert_eq!(f.get().await, Ok(short::S { n: 1 }));
        system.shutdown().await.unwrap();
    });
}

mod values {
    //! Constants and statics in lower case. A local name cannot shadow them.

    #![allow(non_upper_case_globals, dead_code)]

    use quorate::prelude::*;

    const actor: u8 = 0;
    const args: u8 = 0;
    const body: u8 = 0;
    const children: u8 = 0;
    const cx: u8 = 0;
    const envelope: u8 = 0;
    const event: u8 = 0;
    const hash: u8 = 0;
    const index: u8 = 0;
    static message: u8 = 0;
    static method: u8 = 0;
    static port: u8 = 0;
    static raw: u8 = 0;
    static reply: u8 = 0;
    static spec: u8 = 0;
    static value0: u8 = 0;

    #[actor]
    #[derive(Default)]
    pub(crate) struct Counter {
        total: u64,
    }

    #[actor]
    impl Counter {
        pub fn add(&mut self, n: u64) -> u64 {
            self.total += n;
            self.total
        }

        pub async fn len(&mut self, text: &str) -> u64 {
            text.len() as u64
        }

        #[down]
        fn on_down(&mut self, _: Down) {}

        #[info]
        fn on_info(&mut self, _: Info) {}

        #[continued]
        fn on_continued(&mut self) {}

        #[stopped]
        fn on_stopped(&mut self, _: &ExitReason) {}

        #[tick(every = "1h")]
        fn on_tick(&mut self) {}

        #[undelivered]
        fn on_undelivered(_: CounterMessage) {}
    }

    #[message]
    pub enum Event {
        Added { n: u64 },
    }

    #[supervisor]
    pub(crate) struct Root {
        #[child]
        pub counter: Counter,
    }
}

#[test]
fn constants_can_have_the_names_of_generated_variables() {
    testing::run(async {
        let system = System::new("names");
        let root = system
            .spawn(values::Root::spec(values::Counter::spec()))
            .await
            .unwrap();
        assert_eq!(root.counter.add(2).await, Ok(2));
        assert_eq!(root.counter.len("four").await, Ok(4));
        system.shutdown().await.unwrap();
    });
}

mod methods {
    //! A trait that gives every type methods with the names that generated code calls.

    use quorate::prelude::*;

    #[expect(dead_code, reason = "only wrong generated code would call it")]
    pub(crate) trait Everywhere: Sized {
        fn add(self) {}
        fn children(self) {}
        fn clone(self) {}
        fn into(self) {}
        fn into_start(self) {}
        fn max_children(self) {}
        fn policy_mut(self) {}
        fn port(self) {}
        fn raw(self) {}
        fn send(self) {}
        fn spec(self) {}
        fn start(self) {}
    }

    impl<T> Everywhere for T {}

    #[actor]
    pub(crate) struct Counter {
        total: u64,
    }

    #[actor]
    impl Counter {
        #[init]
        fn new(total: u64) -> Self {
            Self { total }
        }

        pub fn total(&self) -> Result<u64, String> {
            Ok(self.total)
        }

        pub async fn len(&mut self, text: &str) -> u64 {
            text.len() as u64
        }
    }

    #[supervisor]
    pub(crate) struct Root {
        #[child]
        pub counter: Counter,
        #[child(max_children = 3)]
        pub counters: DynamicSupervisor<Counter>,
    }
}

#[test]
fn traits_can_have_the_methods_that_generated_code_calls() {
    testing::run(async {
        let system = System::new("names");
        let root = system
            .spawn(methods::Root::spec(methods::Counter::spec(7)))
            .await
            .unwrap();
        assert_eq!(root.counter.total().await, Ok(Ok(7)));
        assert_eq!(root.counter.len("four").await, Ok(4));
        system.shutdown().await.unwrap();
    });
}

/// A reply with the name of a standard type.
#[message]
#[derive(Debug, PartialEq)]
pub struct Result {
    /// The score of a match.
    pub score: u64,
}

/// An actor whose methods and parameters have names that occur in generated code.
#[actor]
pub struct Match {
    cx: u64,
}

#[actor]
impl Match {
    #[init]
    fn new(cx: u64, context: &mut Context<Self>) -> Self {
        let _ = context.me();
        Self { cx }
    }

    /// Returns a type that is called `Result`, and is none.
    pub fn result(&self) -> Result {
        Result { score: self.cx }
    }

    /// Has the name of the enum in the mailbox.
    pub fn envelope(&self) -> u64 {
        self.cx
    }

    /// Has parameters that would have the same name without underscores.
    pub fn sum(&self, _n: u64, n: u64, (a, b): (u64, u64), arg2: u64) -> u64 {
        n + a + b + arg2
    }
}

#[test]
fn methods_and_parameters_can_have_the_names_of_generated_items() {
    testing::run(async {
        let system = System::new("names");
        let game = system.spawn(Match::spec(3)).await.unwrap();
        assert_eq!(game.result().await, Ok(Result { score: 3 }));
        assert_eq!(game.envelope().await, Ok(3));
        assert_eq!(game.sum(100, 1, (2, 3), 4).await, Ok(10));
        let message = MatchMessage::Sum {
            n_: 100,
            n: 1,
            arg2_: (2, 3),
            arg2: 4,
        };
        ActorRef::send(&game, message).unwrap();
        system.shutdown().await.unwrap();
    });
}
