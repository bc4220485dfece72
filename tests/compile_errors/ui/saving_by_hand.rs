use quorate::prelude::*;

static TICKETS: Name<Tickets> = Name::new("tickets");

#[actor]
pub struct Tickets(#[saved] u64);

#[actor]
impl Tickets {
    #[pipelined]
    pub async fn draw(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.save_with_reply(&self.0).await?;
        cx.flush().await
    }

    pub async fn ring(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.save(&self.0).done().await
    }

    pub async fn pass_on(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.save(&self.0).send_to(TICKETS, "next", |it| it.draw()).await
    }
}

fn main() {}
