//! [`Form`]: chooses how an `ActorRef` is encoded in an archive. A ref can be identified by the
//! name of its actor, by its address on a node, or by both.

use std::cell::Cell;

thread_local! {
    /// The form of the refs in the archive that this thread writes or reads. It is a thread-local
    /// because the traits of rkyv have no parameter through which it could be passed.
    static FORM: Cell<Form> = const { Cell::new(Form::Message) };
}

/// The form of the refs in an archive.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// For a message to a peer: a ref has its name, its address, or both.
    Message,
    /// For stored data: the name only. A ref that has no name is read back as a ref to an actor
    /// that is gone.
    Saved,
    /// Refs are not allowed, and encoding one is an error. This applies to the arguments of a
    /// reminder, for example.
    Refused,
}

impl Form {
    /// Returns the form of the archive that this thread writes or reads.
    pub(crate) fn current() -> Self {
        FORM.get()
    }

    /// Runs `work`, which writes or reads an archive, with this form as the current one.
    #[inline]
    pub(crate) fn scope<T>(self, work: impl FnOnce() -> T) -> T {
        /// Restores the outer form, after a panic too.
        struct Restore(Form);

        impl Drop for Restore {
            fn drop(&mut self) {
                FORM.set(self.0);
            }
        }

        let _restore = Restore(FORM.replace(self));
        work()
    }
}
