//! [`Workflow`] and [`Signal`]: the names and the types by which a program knows its workflows.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use quorate::host::{AnyValue, Body, Schema, StoredTypes, read_any, workflow_types};
use quorate::message::Storable;
use quorate::{Name, System};

use super::admission::StartAdmission;
use super::history::{HistoryEvent, encode};
use super::step::{LocalTask, signal_part};
use super::{Steps, WorkflowActor};

const DEFAULT_KEEP: Duration = Duration::from_hours(30 * 24);
/// The shortest time for which an outcome is kept. It is longer than a fail-over, so a `start` that
/// is repeated after a fail-over still finds the workflow, and does not run it again.
const KEEP_MIN: Duration = Duration::from_mins(1);

/// A kind of workflow, whose function takes the input `I` and returns a `Result<O, E>`.
///
/// [`ClusterBuilder::workflow`](crate::ClusterBuilder::workflow) registers the function. The
/// [module](crate::workflows) has an example.
pub struct Workflow<I, O = (), E = String> {
    pub(super) settings: WorkflowSettings,
    types: PhantomData<fn(I) -> (O, E)>,
}

/// A [`Workflow`] without its types.
#[derive(Clone, Copy)]
pub(super) struct WorkflowSettings {
    pub(super) name: &'static str,
    pub(super) keep_for: Duration,
    pub(super) signals: &'static [&'static dyn AnySignal],
}

/// A kind of message for a running workflow, such as an approval, with a value of the type `T`.
pub struct Signal<T = ()>(&'static str, PhantomData<fn(T) -> T>);

/// A [`Signal`] of any type, for [`Workflow::signals`].
pub trait AnySignal: Sync {
    #[doc(hidden)]
    fn declaration(&self) -> (&'static str, &'static Schema);

    /// Returns the schema of the arguments of a JSON request that sends this signal, and the type
    /// of the signal's value.
    #[doc(hidden)]
    fn argument(&self) -> Option<(&'static Schema, SoleArgument)> {
        None
    }
}

/// The type of a workflow's input or of a signal's value. Such a value is the only argument of its
/// request, so the encoded arguments are also the encoded value.
#[derive(Clone, Copy)]
#[cfg_attr(not(any(feature = "admin", feature = "gateway")), expect(dead_code))]
pub struct SoleArgument {
    pub(super) schema: &'static Schema,
    /// Returns whether the encoded value can be decoded as the Rust type.
    pub(super) accepts: fn(&System, &Body) -> bool,
}

impl SoleArgument {
    pub(super) fn of<T: Storable>() -> Self {
        Self {
            schema: T::STORED_SCHEMA,
            accepts: |system, archive| system.read_saved(|| T::decode_stored(archive).is_ok()),
        }
    }
}

/// Creates the future for one run of a workflow's function, from the saved input. The future
/// returns the event that ends the history: `Done` or `Failed`.
type BeginRun = dyn Fn(Steps, &AnyValue) -> Result<LocalTask<Result<HistoryEvent, String>>, String>
    + Send
    + Sync;

/// The function of a workflow without its types.
pub struct WorkflowCode {
    pub(super) settings: WorkflowSettings,
    pub(super) begin: Box<BeginRun>,
    pub(super) admission: Arc<StartAdmission>,
    /// Converts a saved input to the input type of this program, and returns it as JSON.
    pub(super) input_as_json: fn(&System, &AnyValue, &str) -> Option<String>,
}

impl<I: Storable, O: Storable, E: Storable> Workflow<I, O, E> {
    /// Declares a kind of workflow. Its workflows are keyed actors with this name, so the section
    /// `[singletons.NAME]` of the configuration file says where they run.
    pub const fn new(name: &'static str) -> Self {
        let settings = WorkflowSettings {
            name,
            keep_for: DEFAULT_KEEP,
            signals: &[],
        };
        Self {
            settings,
            types: PhantomData,
        }
    }

    /// Lists the signals that the workflow takes, as in `.signals(&[&PAID, &APPROVED])`.
    #[must_use]
    pub const fn signals(mut self, signals: &'static [&'static dyn AnySignal]) -> Self {
        self.settings.signals = signals;
        self
    }

    /// Sets the time for which the outcome and the history of a workflow stay after its end. The
    /// default is 30 days. Its id cannot be started again for another 30 days.
    ///
    /// # Panics
    /// If the time is shorter than a minute.
    #[must_use]
    pub const fn keep_for(mut self, time: Duration) -> Self {
        assert!(
            time.as_secs() >= KEEP_MIN.as_secs(),
            "an outcome is kept for at least a minute"
        );
        self.settings.keep_for = time;
        self
    }

    #[cfg(feature = "gateway")]
    pub(crate) fn takes<T>(self, signal: Signal<T>) -> bool {
        self.settings.signal_names().contains(&signal.name())
    }

    pub(crate) const fn name(self) -> Name<WorkflowActor> {
        Name::new(self.settings.name)
    }

    /// Returns the types that the schema check compares.
    pub(crate) fn stored_types(self) -> Vec<StoredTypes> {
        let name = self.settings.name;
        let own = [
            ("input", I::STORED_SCHEMA),
            ("output", O::STORED_SCHEMA),
            ("error", E::STORED_SCHEMA),
        ];
        let own = own.map(|(part, schema)| (format!("{name}.{part}"), schema));
        let signals = self.settings.signals.iter().map(|it| it.declaration());
        let signals = signals.map(|(signal, schema)| (signal_part(name, signal), schema));
        let all = own.into_iter().chain(signals);
        all.map(|(part, schema)| workflow_types(&part, schema))
            .collect()
    }

    pub(crate) fn code(
        self,
        function: impl AsyncFn(Steps, I) -> Result<O, E> + Send + Sync + 'static,
    ) -> WorkflowCode {
        let (function, name) = (Arc::new(function), self.settings.name);
        let begin = move |w: Steps, input: &AnyValue| {
            let input = read_input::<I>(w.system(), input, name)?;
            let function = Arc::clone(&function);
            Ok(Box::pin(async move {
                let end = match function(w, input).await {
                    Ok(output) => encode(&output).map(|output| HistoryEvent::Done { output }),
                    Err(error) => encode(&error).map(|error| HistoryEvent::Failed { error }),
                };
                end.map_err(|why| format!("its result {why}"))
            }) as LocalTask<_>)
        };
        WorkflowCode {
            settings: self.settings,
            begin: Box::new(begin),
            admission: StartAdmission::new(),
            input_as_json: |system, input, name| {
                encode(&read_input::<I>(system, input, name).ok()?)
                    .ok()?
                    .to_json()
            },
        }
    }
}

fn read_input<I: Storable>(system: &System, input: &AnyValue, name: &str) -> Result<I, String> {
    let input = read_any(system, input, &format!("{name}.input"));
    input.map_err(|why| format!("its input has another type: {why}"))
}

impl WorkflowSettings {
    pub(super) fn signal_names(&self) -> Vec<&'static str> {
        self.signals.iter().map(|it| it.declaration().0).collect()
    }
}

impl<T> Signal<T> {
    /// Declares a kind of signal. The name is saved in the histories of workflows, so a renamed
    /// signal is a different kind.
    pub const fn new(name: &'static str) -> Self {
        Self(name, PhantomData)
    }

    pub(super) fn name(self) -> &'static str {
        self.0
    }
}

impl<T: Storable> AnySignal for Signal<T> {
    fn declaration(&self) -> (&'static str, &'static Schema) {
        (self.0, T::STORED_SCHEMA)
    }

    fn argument(&self) -> Option<(&'static Schema, SoleArgument)> {
        let arguments = const { &Schema::Arguments(&["value"], &[T::STORED_SCHEMA]) };
        Some((arguments, SoleArgument::of::<T>()))
    }
}

impl<I, O, E> Clone for Workflow<I, O, E> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<I, O, E> Copy for Workflow<I, O, E> {}

impl<T> Clone for Signal<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Signal<T> {}

impl<I, O, E> fmt::Debug for Workflow<I, O, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Workflow({:?})", self.settings.name)
    }
}

impl<T> fmt::Debug for Signal<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Signal({:?})", self.0)
    }
}

impl<I, O, E> AsRef<str> for Workflow<I, O, E> {
    fn as_ref(&self) -> &str {
        self.settings.name
    }
}
