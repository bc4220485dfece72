//! The context and the exit reason may be aliases, and anyhow's trait may stand beside the context.

use anyhow::Context as _;
use quorate::prelude::*;
use quorate::testing;

mod sized {
    pub(super) type Context = quorate::Context<super::Parser>;
    pub(super) type ExitReason<'a> = &'a quorate::ExitReason;
}

mod object {
    pub(super) type Context = dyn super::Described;
}

trait Described {
    /// Has the name of the function by which the macro recognises the context.
    fn context(&self) -> u64;
}

impl<A: Actor> Described for Context<A> {
    fn context(&self) -> u64 {
        7
    }
}

#[actor]
struct Parser;

#[actor(local)]
impl Parser {
    #[init]
    fn new(_cx: &mut sized::Context) -> Self {
        Self
    }

    pub fn parse(&self, text: &str, cx: &mut Context<Self>) -> anyhow::Result<u64> {
        Ok(text.parse::<u64>().context("no number")? + cx.context())
    }

    pub async fn by_alias(&self, cx: &sized::Context) -> u64 {
        let number = cx.context();
        std::future::ready(number).await
    }

    pub fn by_object(&self, cx: &mut object::Context) -> u64 {
        cx.context()
    }

    #[stopped]
    fn stopped(&mut self, _reason: sized::ExitReason<'_>, _cx: &mut sized::Context) {}
}

#[test]
fn each_spelling_of_the_context_gets_it() {
    testing::run(async {
        let system = System::new("aliases");
        let parser = system.spawn(Parser::spec()).await.unwrap();
        assert_eq!(parser.parse("1").await.unwrap().unwrap(), 8);
        assert_eq!(parser.by_alias().await, Ok(7));
        assert_eq!(parser.by_object().await, Ok(7));
    });
}
