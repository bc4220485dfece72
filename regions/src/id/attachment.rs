//! A value that travels with a name, and is no part of it. `config/stores.rs` says why.

use std::any::Any;
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::panic::RefUnwindSafe;
use std::sync::Arc;

/// An optional value of a higher layer. Comparisons and hashes ignore it.
#[derive(Clone, Default)]
pub(crate) struct Attachment(Option<Arc<dyn Any + Send + Sync + RefUnwindSafe>>);

impl Attachment {
    pub(crate) fn set(&mut self, value: impl Any + Send + Sync + RefUnwindSafe) {
        self.0 = Some(Arc::new(value));
    }

    pub(crate) fn get<T: Any>(&self) -> Option<&T> {
        let value: &dyn Any = self.0.as_deref()?;
        value.downcast_ref()
    }
}

impl PartialEq for Attachment {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Attachment {}

impl PartialOrd for Attachment {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Attachment {
    fn cmp(&self, _: &Self) -> Ordering {
        Ordering::Equal
    }
}

impl Hash for Attachment {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
