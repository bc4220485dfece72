//! The command line of the driver.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::Outcome;
use super::geography::Geography;

pub(super) const USAGE: &str = "\
usage: distance MODE [OPTIONS]

MODE     shows                                  parts
calls    the times of single calls              echo, singleton, key, cold
rates    the saves a second of one actor        singleton, key, singleton-1000, key-1000,
                                                large, etcd
moves    calls while actors leave us-east       hand-off, stop, kill, lose
steady   whether all leases last
faults   whether all replies survive faults     hand-off, stop, kill, cut
tables   the costs of state that grows          save, start, once, once-bytes, repair, sends
streams  one stream, and many subscribers       delay, rate, room

--only A,B     runs only these parts
--count N      samples of a row in calls, streams (20) and tables (200); moves, faults: runs of
               each part (1)
--seconds N    the duration of a load in rates (4), steady (30) and the part once (600)
--entries N    tables: the entries in save and start (1000000) and repair (500000), the keys
               in once-bytes (10000), the messages in sends (50000); streams: subscribers (10000)
--rtt A,B,C    the round trips in ms: east-west, east-eu, west-eu (60,90,150)
--jitter MS    each chunk takes up to so much longer, in each direction (0)
--nodes N      the nodes of each region, 1 or 3 (1, but 3 for streams); not for faults
--placed BOOL  whether keys have a place: us-east, then us-west (true for calls, rates, tables)
--etcd PATH    rates: measures this program of etcd, too
--set LINE     one more line for each node's file, such as 'timings.lease = \"5s\"'; repeatable
--logs DIR     keeps the logs of the nodes, which RUST_LOG filters

The exit code is 1 if a check fails, or the run cannot be completed.";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Calls,
    Rates,
    Moves,
    Steady,
    Faults,
    Tables,
    Streams,
}

/// The options, as [`USAGE`] describes them.
pub(super) struct Options {
    pub(super) mode: Mode,
    only: Vec<String>,
    pub(super) count: u64,
    pub(super) duration: Duration,
    pub(super) entries: Option<u64>,
    pub(super) geography: Geography,
    pub(super) nodes: usize,
    pub(super) is_placed: bool,
    pub(super) etcd: Option<String>,
    pub(super) lines: Vec<String>,
    pub(super) logs: Option<PathBuf>,
}

impl Options {
    pub(super) fn parse(arguments: &[&str]) -> Outcome<Self> {
        let mut words = arguments.iter().copied();
        let (mode, parts) = match words.next().ok_or("the mode is missing")? {
            "calls" => (Mode::Calls, "echo singleton key cold"),
            "rates" => (
                Mode::Rates,
                "singleton key singleton-1000 key-1000 large etcd",
            ),
            "moves" => (Mode::Moves, "hand-off stop kill lose"),
            "steady" => (Mode::Steady, ""),
            "faults" => (Mode::Faults, "hand-off stop kill cut"),
            "tables" => (Mode::Tables, "save start once once-bytes repair sends"),
            "streams" => (Mode::Streams, "delay rate room"),
            other => return Err(format!("there is no mode {other}").into()),
        };
        let (count, seconds) = match mode {
            Mode::Calls | Mode::Streams => (20, 4),
            Mode::Steady => (1, 30),
            Mode::Tables => (200, 600),
            _ => (1, 4),
        };
        let mut options = Self {
            mode,
            only: Vec::new(),
            count,
            duration: Duration::from_secs(seconds),
            entries: None,
            geography: Geography::default(),
            nodes: if mode == Mode::Streams { 3 } else { 1 },
            is_placed: matches!(mode, Mode::Calls | Mode::Rates | Mode::Tables),
            etcd: None,
            lines: Vec::new(),
            logs: None,
        };
        while let Some(name) = words.next() {
            let value = words.next().ok_or(format!("{name} needs a value"))?;
            options
                .set(name, value)
                .map_err(|why| format!("{name} {value}: {why}"))?;
        }
        for part in &options.only {
            if !parts.split(' ').any(|it| it == part) {
                return Err(format!("this mode has no part {part}").into());
            }
            if part == "etcd" && options.etcd.is_none() {
                return Err("the part etcd needs --etcd".into());
            }
        }
        Ok(options)
    }

    fn set(&mut self, name: &str, value: &str) -> Outcome {
        let positive = || value.parse().map(std::num::NonZeroU64::get);
        match name {
            "--only" => self.only.extend(value.split(',').map(str::to_owned)),
            "--count" => self.count = positive()?,
            "--seconds" => self.duration = Duration::from_secs(positive()?),
            "--entries" => self.entries = Some(positive()?),
            "--rtt" => {
                let times: Result<Vec<u32>, _> = value.split(',').map(str::parse).collect();
                self.geography.round_trips_ms = times?.try_into().or(Err("needs three numbers"))?;
            }
            "--jitter" => self.geography.jitter = Duration::from_millis(value.parse()?),
            "--nodes" if value == "1" || value == "3" && self.mode != Mode::Faults => {
                self.nodes = value.parse()?;
            }
            "--placed" if self.mode != Mode::Tables => self.is_placed = value.parse()?,
            "--etcd" => self.etcd = Some(value.to_owned()),
            "--set" => self.lines.push(value.to_owned()),
            "--logs" => self.logs = Some(value.into()),
            _ => return Err("unknown option or value".into()),
        }
        Ok(())
    }

    pub(super) fn wants(&self, part: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|it| it == part)
    }

    /// Whether this part is the only one that was asked for.
    pub(super) fn wants_only(&self, part: &str) -> bool {
        self.only == [part]
    }

    /// Returns the log file of a process, in a run whose files are in `dir`.
    pub(super) fn log(&self, dir: &Path, process: &str) -> PathBuf {
        self.logs
            .as_deref()
            .unwrap_or(dir)
            .join(process.replace('/', "-") + ".log")
    }
}
