//! The answer of a route has the program's own texts, and none that is meant for operators.

use std::error::Error;
use std::{fmt, io};

use axum::response::IntoResponse as _;
use quorate::durable::{FileStore, GaveUp, MemoryStore};
use quorate::prelude::*;
use quorate::remote::ConnectError;
use quorate::streams::{StreamError, SubscriptionError};
use quorate::{HandlerError, StartError};
use quorate_regions::keyed::ForgetError;
use quorate_regions::{ClientError, FindError, StartChildError};
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tracing::Level;

const DETAIL: &str = "/var/lib/shop";

#[actor]
#[derive(Default)]
struct Till(#[autosaved] u64);

#[actor(name = "tests::answers::Till")]
impl Till {
    pub fn add(&mut self, cents: u64) {
        assert!(cents > 0, "no cents in {DETAIL}");
        self.0 += cents;
    }
}

/// An error of a program, whose text includes that of another error.
#[derive(Debug)]
struct CheckoutError(CallError);

impl fmt::Display for CheckoutError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "no checkout: {}", self.0)
    }
}

impl Error for CheckoutError {}

async fn answer(error: impl Into<HandlerError>) -> (u16, String) {
    let (head, body) = error.into().into_response().into_parts();
    let body = axum::body::to_bytes(body, 4096).await.expect("a text");
    (head.status.as_u16(), String::from_utf8_lossy(&body).into())
}

#[test]
fn a_panic_is_answered_with_500_and_an_id_under_which_the_log_has_its_text() {
    if run_alone(a_panic_is_answered_with_500_and_an_id_under_which_the_log_has_its_text) {
        return;
    }
    let log = LogCapture::install_for_all_threads(Level::WARN);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let system = System::new("shop");
        let spec = Till::spec().store(MemoryStore::default());
        let till = system.spawn(spec).await.expect("it starts");
        let error = till.add(0).await.expect_err("it panics");
        let errors: [HandlerError; 4] = [
            error.clone().into(),
            GaveUp::new("pay", &error, true).into(),
            StartChildError::<Till>::Failed(error.to_string()).into(),
            CheckoutError(error).into(),
        ];
        for error in errors {
            assert!(error.to_string().contains(DETAIL), "{error}");
            let (status, text) = answer(error).await;
            assert!(!text.contains(DETAIL) && !text.contains(".rs"), "{text}");
            assert_eq!(status, 500);
            let id = text.rsplit(' ').next().expect("a word");
            let has_reason = |line: &String| line.contains(id) && line.contains(DETAIL);
            assert!(log.take().iter().any(has_reason), "{text}");
        }
    });
}

#[tokio::test]
async fn the_failure_of_a_store_stays_hidden_when_a_method_replies_with_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let spec = Till::spec().store(FileStore::new(dir.path().join("till")));
    let system = System::new("shop");
    let till = system.spawn(spec).await.expect("it starts");
    std::fs::remove_dir_all(dir.path()).expect("our folder");
    std::fs::write(dir.path(), "").expect("a file in its place");
    let Err(CallError::NotSaved(error)) = till.add(1).await else {
        panic!("the save has not failed");
    };
    let error = HandlerError::from(error);
    std::fs::remove_file(dir.path()).expect("our file");
    assert!(error.to_string().contains("os error"), "{error}");
    let (status, text) = answer(error).await;
    assert!(status == 503 && !text.contains("os error"), "{text}");
}

#[tokio::test]
async fn no_answer_has_a_path_an_address_or_the_text_of_a_database() {
    let (why, addr) = (|| DETAIL.to_owned(), ([10, 1, 2, 3], 7400).into());
    let failed = || ExitReason::Error(DETAIL.into());
    let (node, reason) = ("east/a".to_owned(), why());
    let errors: [HandlerError; 16] = [
        SubscriptionError::Refused(format!("its method {}", failed())).into(),
        SaveError::Failed(why()).into(),
        CallError::NotSaved(SaveError::Failed(why())).into(),
        CallError::Exited(failed()).into(),
        StartError::Failed(failed()).into(),
        StreamError::Interrupted(failed()).into(),
        quorate::durable::ReadError::Unavailable(why()).into(),
        quorate::durable::ReadError::Unreadable(why()).into(),
        ConnectError::Timeout { addr }.into(),
        quorate::Error::from(ConnectError::Timeout { addr }).into(),
        quorate_regions::keyed::ReadError::Store(why()).into(),
        quorate_regions::keyed::ReadError::Damaged(why()).into(),
        ForgetError::Store(why()).into(),
        StartChildError::<Till>::Failed(why()).into(),
        ClientError::NoNode(why()).into(),
        FindError::Unreachable { node, reason }.into(),
    ];
    let has_detail = |text: &str| text.contains(DETAIL) || text.contains("10.1.2.3");
    for error in errors {
        assert!(has_detail(&error.to_string()), "{error}");
        let (_, text) = answer(error).await;
        assert!(!has_detail(&text), "{text}");
    }
}

#[tokio::test]
async fn a_text_is_shown_only_if_the_program_or_quorate_has_written_it_for_clients() {
    // An earlier text for operators must not count against the next error.
    drop(SaveError::Failed(DETAIL.to_owned()).to_string());
    let refusal = (503, "no reply within the deadline".to_owned());
    assert_eq!(answer(CallError::Timeout).await, refusal);
    let own = HandlerError::new(404, "no cart");
    assert_eq!(answer(own).await, (404, "no cart".to_owned()));

    let (status, text) = answer(io::Error::other("mysql://shop:password@db")).await;
    assert!(status == 503 && !text.contains("password"), "{text}");
    for wrapped in [CallError::Timeout, CallError::Busy] {
        let (status, text) = answer(CheckoutError(wrapped)).await;
        assert!(status == 503 && !text.contains("checkout"), "{text}");
    }
}
