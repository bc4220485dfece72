//! Starts a [`System`], stops its actors, and shuts it down.
//!
//! A process may have several systems, which share nothing but the runtime they run on.

mod drain;

use std::sync::Arc;

use tokio::sync::oneshot;

use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::system::System;
use crate::error::Error;
use crate::header::signals::Signal;
use crate::header::{HeaderRef, panics};
use crate::id::{NodeId, random};
use crate::message::schema::SchemaFile;
use crate::metrics;
use crate::remote::node_table::NodeTable;
use crate::runtime::inline::{self, InlinePolicy};
use crate::supervision::root::Root;
use crate::supervision::tree::Tree;
use crate::supervision::{ChildError, GivenUpWatch, ShutdownReport};

/// The settings of a new [`System`].
#[derive(Clone, Debug)]
#[must_use]
pub struct SystemBuilder {
    name: Arc<str>,
    node: Option<NodeId>,
    inline_calls: InlinePolicy,
    schema_file: Arc<SchemaFile>,
}

impl SystemBuilder {
    /// Sets the node's identity. The default is the system's name with a random incarnation.
    pub fn node(mut self, node: NodeId) -> Self {
        self.node = Some(node);
        self
    }

    /// Sets where actors may run inline. By default each actor's own setting decides.
    pub fn inline_calls(mut self, policy: InlinePolicy) -> Self {
        self.inline_calls = policy;
        self
    }

    /// Sets the contents of the program's schema file, as in
    /// `.schemas(include_str!("../quorate.schema"))`. `testing::SchemaCheck` writes that file.
    ///
    /// The file describes states and reminders that were saved without their schemas, by earlier
    /// releases of Quorate. It also says which fields of older data may be dropped.
    ///
    /// # Panics
    /// If a line of the file is not valid. The schema check reports such a line earlier, in the
    /// tests.
    #[track_caller]
    pub fn schemas(self, file: &str) -> Self {
        match SchemaFile::parse(file) {
            Ok(file) => self.parsed_schemas(file),
            Err(error) => panic!("{error}"),
        }
    }

    /// As [`schemas`](Self::schemas), for a caller that reports the errors of the file itself.
    #[doc(hidden)]
    pub fn parsed_schemas(mut self, file: SchemaFile) -> Self {
        self.schema_file = Arc::new(file);
        self
    }

    /// Starts the system on the current tokio runtime.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn start(self) -> System {
        panics::install_hook();
        metrics::describe();
        let root = Root::start(&tokio::runtime::Handle::current());
        let name = self.name;
        let node = self.node.unwrap_or_else(|| NodeId {
            name: Arc::clone(&name),
            incarnation: random(),
        });
        let node_table = Box::new(NodeTable::default());
        System::from_parts(
            name,
            node,
            self.inline_calls,
            self.schema_file,
            root,
            node_table,
        )
    }
}

impl System {
    /// Starts a system with default settings on the current tokio runtime.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn new(name: &str) -> Self {
        Self::builder(name).start()
    }

    /// Returns the settings of a new system, to be changed before its start.
    pub fn builder(name: &str) -> SystemBuilder {
        SystemBuilder {
            name: name.into(),
            node: None,
            inline_calls: inline::default_policy(),
            schema_file: Arc::default(),
        }
    }

    /// Stops an actor or supervisor that [`spawn`](Self::spawn) has started, within its shutdown
    /// timeout. Waits until it has ended and its name is free. The messages in its mailbox are not
    /// handled; [`drain`](Self::drain) handles them first.
    ///
    /// Returns false when the actor is stuck: it was killed, but its handler does not yield and
    /// still runs. Returns true at once for any other ref.
    ///
    /// Called from a handler of the actor or of an actor below it, this returns false at once. The
    /// actor ends after that handler has returned.
    ///
    /// # Cancel safety
    /// When this future is dropped after its first poll, the actor is stopped nevertheless.
    pub async fn terminate<A: Actor>(&self, actor: &ActorRef<A>) -> bool {
        match ActorRef::raw(actor).local_header() {
            Some(header) => self.terminate_header(header).await,
            None => true,
        }
    }

    async fn terminate_header(&self, header: HeaderRef) -> bool {
        let (done, ended) = oneshot::channel();
        Root::of(self).terminate(header, done);
        !matches!(
            ended.await,
            Ok(Err(ChildError::Stuck | ChildError::SelfWait))
        )
    }

    /// As [`terminate`](Self::terminate), for an actor whose lease has expired.
    ///
    /// After each [`ActorRef::expire_lease`], the root supervisor searches all its children for
    /// those that wait for a restart. This method tells the root which child is meant, so it stays
    /// cheap when many actors expire.
    #[doc(hidden)]
    pub async fn terminate_expired<A: Actor>(&self, actor: &ActorRef<A>) -> bool {
        let raw = ActorRef::raw(actor);
        if let Some(header) = raw.local_header() {
            header.signals.send(Signal::LeaseExpired);
            // Wakes the actor, which the root does not do if the actor is stopping already.
            raw.signal(Signal::Stop);
        }
        self.terminate(actor).await
    }

    /// Stops all actors in the reverse order of their start, each within its own shutdown timeout.
    /// Waits until they have ended.
    ///
    /// Then waits until other nodes have read the last casts and replies of this system, for at
    /// most 6 s. A node that has not confirmed that is named in a warning.
    ///
    /// # Errors
    /// [`Error::Stuck`] names the actors whose handlers do not yield. All others have ended.
    ///
    /// [`Error::SelfWait`] is returned at once when a handler or hook of one of the system's actors
    /// calls this, because the actor would wait for its own end. The shutdown has begun
    /// nevertheless.
    ///
    /// # Cancel safety
    /// When this future is dropped after its first poll, the shutdown goes on. Another call waits
    /// for its end.
    pub async fn shutdown(&self) -> Result<(), Error> {
        let report = self.shutdown_report().await;
        if Root::of(self).current_actor().is_some() {
            return Err(Error::SelfWait);
        }
        if report.stuck.is_empty() {
            return Ok(());
        }
        Err(Error::Stuck(report.stuck))
    }

    /// Stops all actors like [`shutdown`](Self::shutdown), and reports those that did not stop
    /// within their timeouts.
    ///
    /// In a handler of one of the system's actors, this begins the shutdown and returns at once.
    /// The report then lists only that actor, as stuck.
    pub async fn shutdown_report(&self) -> ShutdownReport {
        let root = Root::of(self);
        let report = root.shut_down().await;
        // The sessions end after the last actor, so an actor that waited for them would wait for
        // itself.
        if root.current_actor().is_none() {
            self.effects().end();
            self.flush_sessions().await;
        }
        report
    }

    /// Returns whether a [`shutdown`](Self::shutdown) has begun.
    pub fn is_shutting_down(&self) -> bool {
        Root::of(self).header.signals.signal().is_some()
    }

    /// Watches for actors that are given up after too many restarts, from now on.
    ///
    /// These are spawned actors and supervisors with more than 3 restarts in 5 s, and supervisors
    /// that exceed their own limit and are not permanent. The system runs on without them: spawn
    /// them again, or end the process. Actors with a [`Lease`](crate::durable::Lease) are left out,
    /// as the holder of the lease starts them again.
    ///
    /// ```no_run
    /// # async fn serve(system: quorate::System) {
    /// let mut given_up = system.watch_given_up();
    /// if let Some(actor) = given_up.next().await {
    ///     eprintln!("{actor}");
    ///     std::process::exit(1);
    /// }
    /// # }
    /// ```
    pub fn watch_given_up(&self) -> GivenUpWatch {
        GivenUpWatch::new(self)
    }

    /// Returns the tree of all actors that run now. To print it, write
    /// `println!("{}", system.tree().await)`.
    ///
    /// # Cancel safety
    /// May be dropped at any time.
    pub async fn tree(&self) -> Tree {
        Tree::of(self.name().into(), Root::of(self)).await
    }
}
