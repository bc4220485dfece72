//! Reads the saved arguments of supervised children, also those of earlier types.

use std::any::Any;
use std::sync::Arc;

use quorate::durable::StoredState;
use quorate::host::{Schema, StoredTypes};
use quorate::message::Storable;

use crate::sharding::key_spec::SupervisedSpec;

/// The reason given for a child that does not run because this program cannot read the type of its
/// arguments.
pub(super) const UNKNOWN_ARGUMENTS: &str = "its arguments have another type than this program's; \
     its saved state is kept; `.arguments_from(NAME, |old: OldArguments| ..)` on the cluster's \
     builder reads older types";

/// Makes the spec of a child from its id and its arguments.
pub(crate) type MakeChild =
    Arc<dyn Fn(&str, StoredState) -> Result<Box<dyn SupervisedSpec>, String> + Send + Sync>;

/// Decodes arguments. Returns `None` for another type, and a reason for damaged bytes.
type Read<T> = Arc<dyn Fn(&StoredState) -> Option<Result<T, String>> + Send + Sync>;

/// The earlier types of arguments, for all supervisors of a node.
#[derive(Default)]
pub(crate) struct OlderArguments(Vec<Older>);

struct Older {
    supervisor: &'static str,
    schema: &'static Schema,
    /// The schema of the type to which `read` converts.
    present: &'static Schema,
    /// A [`Read`] that converts this earlier type to the present type.
    read: Box<dyn Any + Send + Sync>,
}

impl OlderArguments {
    pub(crate) fn add<Old: Storable, T: Storable>(
        &mut self,
        supervisor: &'static str,
        convert: impl Fn(Old) -> T + Send + Sync + 'static,
    ) {
        let read: Read<T> = Arc::new(move |saved| Some(read(saved)?.map(&convert)));
        self.0.push(Older {
            supervisor,
            schema: Old::STORED_SCHEMA,
            present: T::STORED_SCHEMA,
            read: Box::new(read),
        });
    }

    /// Refuses a conversion that would never run.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.0.iter().try_for_each(|older| {
            let same = self.0.iter().filter(|it| it.supervisor == older.supervisor);
            let mut readers = vec![older.present];
            readers.extend(same.map(|it| it.schema));
            StoredTypes::of_children(older.supervisor, &readers).check_from_runs()
        })
    }

    /// Returns all types that a supervisor can decode as arguments. `T` is the type that this
    /// program uses now.
    pub(crate) fn types<T: Storable>(&self, supervisor: &str) -> StoredTypes {
        StoredTypes::of_children(supervisor, &self.readers::<T>(supervisor).0)
    }

    /// Wraps the user's function that makes a spec, so that it takes encoded arguments of any of
    /// these `types`.
    pub(crate) fn child_spec<T: Storable>(
        &self,
        supervisor: &str,
        types: StoredTypes,
        spec: impl Fn(&str, T) -> Box<dyn SupervisedSpec> + Send + Sync + 'static,
    ) -> MakeChild {
        let (_, reads) = self.readers(supervisor);
        Arc::new(move |id: &str, saved: StoredState| {
            let saved = types
                .adapt(saved)
                .map_err(|why| format!("{UNKNOWN_ARGUMENTS} ({why})"))?;
            let arguments = reads.iter().find_map(|read| read(&saved));
            Ok(spec(id, arguments.ok_or(UNKNOWN_ARGUMENTS)??))
        })
    }

    fn readers<T: Storable>(&self, supervisor: &str) -> (Vec<&'static Schema>, Vec<Read<T>>) {
        let present: (_, Read<T>) = (T::STORED_SCHEMA, Arc::new(read));
        let older = self.0.iter().filter(|it| it.supervisor == supervisor);
        let older = older.filter_map(|it| Some((it.schema, Arc::clone(it.read.downcast_ref()?))));
        std::iter::once(present).chain(older).unzip()
    }
}

fn read<T: Storable>(saved: &StoredState) -> Option<Result<T, String>> {
    let read = saved.read()?;
    Some(read.map_err(|error| format!("its arguments are damaged: {error}")))
}
