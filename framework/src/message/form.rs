//! [`Form`]: whether the refs in an archive have their names, their addresses, or both.

use std::cell::Cell;

thread_local! {
    /// The form of the refs in the archive that this thread writes or reads. The traits of rkyv
    /// have no parameter for it.
    static FORM: Cell<Form> = const { Cell::new(Form::Message) };
}

/// The form of the refs in an archive.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// The name, the address, or both.
    Message,
    /// The address only, for a peer that reads no names (rule W40).
    Address,
    /// The name only. A ref without a name is gone when it is read.
    Saved,
    /// A ref is an error, as in the arguments of a reminder.
    Refused,
}

impl Form {
    /// Returns the form of the archive that this thread writes or reads.
    pub(crate) fn current() -> Self {
        FORM.get()
    }

    /// Writes or reads an archive in this form.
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
