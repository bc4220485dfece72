//! [`StoreReporter`]: tells other nodes where this node would store data.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::try_join_all;
use quorate::CallError;
use quorate::durable::SaveError;
use quorate::host::erased;
use quorate::prelude::*;
use quorate::remote::LookupError;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::report::OtherNode;

use super::StoreAgreement;

/// The name under which each node registers its reporter, before it becomes a member.
pub(crate) static STORE_REPORTER: Name<StoreReporter> = Name::new("quorate.stores");

/// Time limit for one question to another node.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// The longest time for which a check repeats a question that all nodes must answer.
const PATIENCE: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// A node's answer about a token that another node has written to a database.
#[message]
pub(crate) struct TokenSearch {
    pub(super) is_found: bool,
    /// Whether the answering node has passed its own comparison, and so may have saved there.
    pub(super) is_in_use: bool,
}

/// A database that a node reaches.
#[message]
pub(crate) struct ReachedDatabase {
    pub(super) name: String,
    pub(super) id: i64,
}

/// Answers from this node's configuration file and its databases.
#[actor]
pub(crate) struct StoreReporter {
    agreement: Weak<StoreAgreement>,
    /// The answers that wait for a database.
    answers: JoinSet<()>,
}

#[actor(name = "quorate-regions::StoreReporter")]
impl StoreReporter {
    #[init]
    fn new(agreement: Weak<StoreAgreement>) -> Self {
        let answers = JoinSet::new();
        Self { agreement, answers }
    }

    /// Looks for a token in a database. Returns `None` if this node does not reach that database.
    pub(crate) fn search_token(
        &mut self,
        database: String,
        token: u64,
        reply: ReplyPort<Option<TokenSearch>>,
    ) {
        self.spawn(|node| async move { reply.send(node.search_token(&database, token).await) });
    }

    /// Returns the databases of this node that are not confined to exactly these regions.
    pub(crate) fn databases_beside(
        &mut self,
        regions: Vec<String>,
        reply: ReplyPort<Result<Vec<ReachedDatabase>, String>>,
    ) {
        self.spawn(|node| async move { reply.send(node.databases_beside(&regions).await) });
    }

    /// Returns the regions to which this node's file confines a place, which are none if the place
    /// is not confined. Returns `None` if the file lacks the place.
    pub(crate) fn confinement(&self, name: String, place: String) -> Option<Vec<String>> {
        let (node, place) = (self.agreement.upgrade()?, place.parse().ok()?);
        node.config.places(&name)?.get(&place)?;
        Some(node.config.confinement(&name, Some(&place)).regions())
    }
}

impl StoreReporter {
    fn spawn<F>(&mut self, answer: impl FnOnce(Arc<StoreAgreement>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        while self.answers.try_join_next().is_some() {}
        if let Some(node) = self.agreement.upgrade() {
            self.answers.spawn(erased(answer(node)));
        }
    }
}

impl StoreAgreement {
    /// Asks one node. Returns `Ok(None)` if its release has no reporter.
    pub(super) async fn ask<T, F>(
        &self,
        node: &OtherNode,
        question: impl Fn(ActorRef<StoreReporter>) -> F,
    ) -> Result<Option<T>, String>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let asking = async {
            let sessions = self.sessions.upgrade().ok_or("this node has stopped")?;
            let session = sessions.get(&node.address, ANSWER_TIMEOUT).await;
            let session = session.map_err(|it| it.to_string())?;
            match session.lookup(STORE_REPORTER).await {
                Ok(reporter) => question(reporter)
                    .await
                    .map(Some)
                    .map_err(|it| it.to_string()),
                Err(LookupError::NotFound { .. }) => Ok(None),
                Err(error) => Err(error.to_string()),
            }
        };
        let answer = timeout(ANSWER_TIMEOUT, asking).await;
        answer.unwrap_or_else(|_| Err("it, or one of its databases, does not answer".to_owned()))
    }

    /// Asks each other live node, and returns the answers. A silent node is asked again until it is
    /// no member any more.
    pub(super) async fn ask_all<T, F>(
        &self,
        question: impl Fn(ActorRef<StoreReporter>) -> F,
    ) -> Result<Vec<(OtherNode, T)>, SaveError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let (deadline, question) = (Instant::now() + PATIENCE, &question);
        loop {
            let nodes = self.all_others().await?;
            let answers = nodes.into_iter().map(|node| async move {
                match self.ask(&node, question).await {
                    Ok(answer) => Ok(answer.map(|it| (node, it))),
                    Err(why) => Err(format!(
                        "it must be compared with the node {}: {why}",
                        node.name
                    )),
                }
            });
            match try_join_all(answers).await {
                Ok(answers) => return Ok(answers.into_iter().flatten().collect()),
                Err(why) if Instant::now() >= deadline => return Err(SaveError::Failed(why)),
                Err(_) => sleep(RETRY_PAUSE).await,
            }
        }
    }

    /// Returns the other live nodes, as soon as all regions have listed theirs.
    pub(super) async fn all_others(&self) -> Result<Vec<OtherNode>, SaveError> {
        let mut others = self.others.clone();
        let complete = others.wait_for(|it| it.is_complete).await;
        Ok(complete.map_err(|_| SaveError::InDoubt)?.nodes.clone())
    }
}
