//! Reads the saved arguments of supervised children, also those of earlier types.

use std::any::Any;
use std::sync::Arc;

use quorate::{Actor, ChildSpec, Message, StoredState};

use crate::sharding::children::{MakeChild, UNKNOWN_ARGUMENTS};

/// Decodes arguments. Returns `None` for another type, and a reason for damaged bytes.
type Read<T> = Arc<dyn Fn(&StoredState) -> Option<Result<T, String>> + Send + Sync>;

/// The earlier types of arguments, for all supervisors of a node.
#[derive(Default)]
pub(crate) struct OlderArguments(Vec<Older>);

struct Older {
    supervisor: &'static str,
    shape: u64,
    /// A [`Read`] for the present type.
    read: Box<dyn Any + Send + Sync>,
}

impl OlderArguments {
    pub(crate) fn add<Old: Message, T: Message>(
        &mut self,
        supervisor: &'static str,
        convert: impl Fn(Old) -> T + Send + Sync + 'static,
    ) {
        let read: Read<T> = Arc::new(move |saved| Some(read(saved)?.map(&convert)));
        self.0.push(Older {
            supervisor,
            shape: StoredState::shape_for(Old::SHAPE),
            read: Box::new(read),
        });
    }

    /// Wraps the function of a user, so that it takes encoded arguments. Also returns the shapes
    /// that it reads then, that of `T` first.
    pub(crate) fn child_spec<A: Actor, T: Message>(
        &self,
        supervisor: &str,
        spec: impl Fn(&str, T) -> ChildSpec<A> + Send + Sync + 'static,
    ) -> (MakeChild<A>, Vec<u64>) {
        let present: (_, Read<T>) = (StoredState::shape_for(T::SHAPE), Arc::new(read));
        let older = self.0.iter().filter(|it| it.supervisor == supervisor);
        let older = older.filter_map(|it| Some((it.shape, Arc::clone(it.read.downcast_ref()?))));
        let (shapes, reads): (_, Vec<_>) = std::iter::once(present).chain(older).unzip();
        let make = move |id: &str, saved: StoredState| {
            let arguments = reads.iter().find_map(|read| read(&saved));
            Ok(spec(id, arguments.ok_or(UNKNOWN_ARGUMENTS)??))
        };
        (Arc::new(make), shapes)
    }
}

fn read<T: Message>(saved: &StoredState) -> Option<Result<T, String>> {
    let read = saved.read()?;
    Some(read.map_err(|error| format!("its arguments are damaged: {error}")))
}
