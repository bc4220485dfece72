//! The error of a cast has the message, so it is `Sync` only if all arguments of the actor are.

use quorate::prelude::*;

#[actor]
#[derive(Default)]
pub struct Worker;

#[actor(local)]
impl Worker {
    pub fn run(&mut self, job: Box<dyn FnOnce() + Send>) {
        job();
    }

    pub fn ping(&mut self) {}
}

pub fn wrong(worker: &ActorRef<Worker>) -> anyhow::Result<()> {
    worker.ping().cast()?;
    Ok(())
}

pub fn right(worker: &ActorRef<Worker>) -> anyhow::Result<()> {
    worker.ping().cast().map_err(quorate::Error::from)?;
    Ok(())
}

fn main() {}
