//! The log has the errors that no caller gets, with their sources. Replies and exit reasons do not.

use std::error::Error;
use std::{fmt, io};

use anyhow::Context as _;
use quorate::durable::MemoryStore;
use quorate::prelude::*;
use quorate::{StartError, testing};
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tokio::time::sleep;
use tracing::Level;

const WITH_SOURCE: &str = "cannot open the microphone: permission denied";

type Boxed = Box<dyn Error + Send + Sync>;

fn denied() -> io::Error {
    io::ErrorKind::PermissionDenied.into()
}

#[message]
#[derive(Debug, PartialEq)]
enum DeviceError {
    Denied,
    /// Its own source.
    Circular,
    /// Panics when it is formatted.
    Unprintable,
}

impl fmt::Display for DeviceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        assert_ne!(*self, Self::Unprintable);
        f.write_str("cannot open the microphone")
    }
}

impl Error for DeviceError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(match self {
            Self::Circular => self,
            _ => Box::leak(Box::new(denied())),
        })
    }
}

struct Mute;

#[actor]
struct Recorder;

#[actor(local)]
impl Recorder {
    #[init]
    fn open(is_allowed: bool) -> anyhow::Result<Self> {
        let opened = is_allowed.then_some(Self).ok_or_else(denied);
        opened.context("cannot open the microphone")
    }

    pub fn own(&self, error: DeviceError) -> Result<(), DeviceError> {
        Err(error)
    }

    pub fn boxed(&self) -> Result<(), Boxed> {
        Err(DeviceError::Denied.into())
    }

    pub fn io(&self) -> io::Result<()> {
        Err(denied())
    }

    pub fn anyhow(&self) -> anyhow::Result<()> {
        Err(denied()).context("cannot open the microphone")
    }

    pub fn give_up(&self, cx: &mut Context<Self>) {
        cx.fail(self.anyhow().unwrap_err());
    }

    pub fn number(&self) -> Result<(), u32> {
        Err(4711)
    }

    pub fn mute(&self) -> Result<(), Mute> {
        Err(Mute)
    }
}

#[actor]
struct Archivist(#[autosaved] u32);

#[actor]
impl Archivist {
    #[init]
    async fn open(is_allowed: bool, #[autosaved] count: u32) -> Result<Self, DeviceError> {
        tokio::task::yield_now().await;
        is_allowed.then_some(Self(count)).ok_or(DeviceError::Denied)
    }

    pub fn record(&self) -> Result<(), DeviceError> {
        Err(DeviceError::Denied)
    }

    pub async fn plan(&self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("record", |me| me.record(), Duration::ZERO).await
    }
}

/// Returns the warnings and errors of a program.
fn log_of(program: impl AsyncFnOnce(&System)) -> Vec<String> {
    let (log, _guard) = LogCapture::install(Level::WARN);
    testing::run(async move {
        let system = System::new("studio");
        program(&system).await;
        sleep(Duration::from_millis(10)).await;
        system.shutdown().await.unwrap();
    });
    log.take()
}

#[track_caller]
fn assert_logged(lines: &[String], words: &[&str]) {
    let has_words = |line: &String| words.iter().all(|it| line.contains(it));
    assert!(lines.iter().any(has_words), "{words:?} in {lines:#?}");
}

#[test]
fn a_failed_cast_logs_its_error_with_the_sources_or_else_its_type() {
    if run_alone(a_failed_cast_logs_its_error_with_the_sources_or_else_its_type) {
        return;
    }
    let lines = log_of(async |system| {
        let recorder = system.spawn(Recorder::spec(true)).await.unwrap();
        // The log has only the first, second, fourth, eighth cast and so on.
        (0..1).for_each(|_| recorder.own(DeviceError::Denied).cast().unwrap());
        (1..2).for_each(|_| recorder.boxed().cast().unwrap());
        (2..4).for_each(|_| recorder.io().cast().unwrap());
        (4..8).for_each(|_| recorder.anyhow().cast().unwrap());
        (8..16).for_each(|_| recorder.number().cast().unwrap());
        (16..32).for_each(|_| recorder.mute().cast().unwrap());
    });
    assert_logged(&lines, &["\"own\"", WITH_SOURCE]);
    assert_logged(&lines, &["\"boxed\"", WITH_SOURCE]);
    assert_logged(&lines, &["\"io\"", "permission denied"]);
    assert_logged(&lines, &["\"anyhow\"", WITH_SOURCE]);
    assert_logged(&lines, &["\"number\"", "error=\"4711\""]);
    assert_logged(&lines, &["\"mute\"", "error_texts::Mute"]);
}

#[test]
fn the_causes_of_a_failure_are_in_the_log_and_not_in_the_exit_reason() {
    if run_alone(the_causes_of_a_failure_are_in_the_log_and_not_in_the_exit_reason) {
        return;
    }
    let lines = log_of(async |system| {
        let spec = Recorder::spec(true).restart(Restart::Temporary);
        let recorder = system.spawn(spec).await.unwrap();
        recorder.give_up().await.unwrap();
        let reason = ExitReason::error("cannot open the microphone");
        assert_eq!(ActorRef::gone(&recorder).await, reason);
    });
    assert_logged(&lines, &["Recorder", WITH_SOURCE]);
}

#[test]
fn an_error_that_cannot_be_printed_does_not_end_its_actor() {
    if run_alone(an_error_that_cannot_be_printed_does_not_end_its_actor) {
        return;
    }
    let lines = log_of(async |system| {
        let spec = Recorder::spec(true).restart(Restart::Temporary);
        let recorder = system.spawn(spec).await.unwrap();
        recorder.own(DeviceError::Circular).cast().unwrap();
        recorder.own(DeviceError::Unprintable).cast().unwrap();
        assert_eq!(recorder.number().await, Ok(Err(4711)));
    });
    assert_logged(&lines, &["a cast ended", "cannot open the microphone"]);
    assert_logged(&lines, &["a cast ended", "`Display` has panicked"]);
}

#[test]
fn an_actor_with_a_store_logs_the_errors_of_casts_and_reminders() {
    if run_alone(an_actor_with_a_store_logs_the_errors_of_casts_and_reminders) {
        return;
    }
    let lines = log_of(async |system| {
        let spec = Archivist::spec(true).store(MemoryStore::default());
        let archivist = system.spawn(spec).await.unwrap();
        archivist.record().cast().unwrap();
        archivist.plan().await.unwrap().unwrap();
    });
    assert_logged(&lines, &["a cast ended", WITH_SOURCE]);
    assert_logged(&lines, &["a reminder has failed", WITH_SOURCE]);
}

#[test]
fn a_failed_init_logs_the_sources_that_its_exit_reason_lacks() {
    if run_alone(a_failed_init_logs_the_sources_that_its_exit_reason_lacks) {
        return;
    }
    let lines = log_of(async |system| {
        let failed = StartError::Failed(ExitReason::error("cannot open the microphone"));
        let recorder = system.spawn(Recorder::spec(false)).await;
        assert_eq!(recorder.unwrap_err(), failed);
        let spec = Archivist::spec(false).store(MemoryStore::default());
        assert_eq!(system.spawn(spec).await.unwrap_err(), failed);
    });
    assert_logged(&lines, &["Recorder", WITH_SOURCE]);
    assert_logged(&lines, &["Archivist", WITH_SOURCE]);
}
