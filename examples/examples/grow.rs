//! A cluster grows from one region to three while it runs, and then outlives its first region.
//! `cargo run -F cli --example grow`.
//!
//! The three nodes share this process. In production, each is a process on a machine of its own.

use std::error::Error;
use std::path::{Path, PathBuf};

use quorate_regions::cli::{self, Exit};
use quorate_regions::prelude::*;

/// Each region, with the address of its one node.
const REGIONS: [(&str, &str); 3] = [
    ("home", "127.0.0.1:7410"),
    ("us-west", "127.0.0.1:7411"),
    ("eu-central", "127.0.0.1:7412"),
];

static TICKETS: Name<Tickets> = Name::new("tickets");

/// The saved state of the tickets.
#[message]
#[derive(Default)]
struct Series {
    last: u64,
}

/// Numbers tickets, and never gives a number out twice.
#[actor]
struct Tickets(#[autosaved] Series);

#[actor]
impl Tickets {
    /// Returns the next number.
    pub fn draw(&mut self) -> u64 {
        self.0.last += 1;
        self.0.last
    }
}

/// Writes the file of the node `own`, with the sections of `regions`.
fn write_file(dir: &Path, own: usize, regions: &[(&str, &str)]) -> std::io::Result<PathBuf> {
    let (region, address) = REGIONS[own];
    let mut config = Config::builder("demo")
        .node(region, "n1")
        .set("node.listen", address)
        .set("node.data_dir", dir.join(region))
        .set("timings.lease_max", "4s"); // a region settles for so long; the default is 10 s
    for (name, address) in regions {
        config = config.region(name, 1, [*address]);
        config = config.set(&format!("regions.{name}.initial_voters"), ["n1"]);
    }
    let file = dir.join(format!("{region}.toml"));
    std::fs::write(&file, config.to_string())?;
    Ok(file)
}

async fn node(file: PathBuf) -> Result<Cluster, Box<dyn Error + Send + Sync>> {
    let builder = Cluster::builder(Config::load(file)?);
    Ok(builder.singleton(TICKETS, Tickets::spec()).join().await?)
}

/// Does what the command `quorate` does in a shell.
async fn quorate(file: &Path, command: &str) -> Result<(), String> {
    println!("\n$ quorate {command}");
    let line = ["quorate".into(), "--config".into(), file.into()].into_iter();
    let line = line.chain(command.split(' ').map(Into::into));
    match cli::run(line, &mut std::io::stdout(), false).await {
        Exit::Well => Ok(()),
        exit => Err(format!("the command has ended with {exit:?}")),
    }
}

async fn run() -> Result<(), Box<dyn Error + Send + Sync>> {
    let dir = tempfile::tempdir()?;
    let home = node(write_file(dir.path(), 0, &REGIONS[..1])?).await?;
    println!(
        "one region: ticket {}",
        home.singleton(TICKETS).draw().await?
    );

    // The new nodes have the new file, and wait until their regions are added.
    let file = write_file(dir.path(), 1, &REGIONS)?;
    let us_west = tokio::spawn(node(file.clone()));
    let eu_central = tokio::spawn(node(write_file(dir.path(), 2, &REGIONS)?));
    quorate(&file, "add-region us-west eu-central").await?;
    let (us_west, _eu_central) = (us_west.await??, eu_central.await??);
    let tickets = us_west.singleton(TICKETS);
    println!("\nthree regions: ticket {}", tickets.draw().await?);

    drop(home); // as a crash
    let draw = tickets.draw().once("after the crash");
    let ticket = draw.timeout(Duration::from_mins(1)).await?;
    println!("the first region is lost: ticket {ticket}");
    if ticket != 3 {
        return Err("a ticket was lost, or given out twice".into());
    }
    Ok(())
}

#[tokio::main]
async fn main() {
    if let Err(error) = run().await {
        eprintln!("error: {error}");
        std::process::exit(1);
    }
}
