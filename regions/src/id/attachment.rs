//! A value that travels with a name, and is no part of it. `config/stores.rs` says why.

use std::any::Any;
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

/// A value of a higher layer.
pub(crate) type Attachment = Arc<dyn Any + Send + Sync + RefUnwindSafe>;

/// A text with an optional [`Attachment`], which comparisons and hashes ignore. Both are behind one
/// pointer, because each request for a record has names of regions.
#[derive(Clone)]
pub(crate) struct AttachedText(Arc<(Box<str>, Option<Attachment>)>);

impl AttachedText {
    /// Replaces the attachment of this value, and not that of its clones.
    pub(crate) fn attach(&mut self, attachment: Option<Attachment>) {
        self.0 = Arc::new((self.0.0.clone(), attachment));
    }

    pub(crate) fn attachment<T: Any>(&self) -> Option<&T> {
        let value: &dyn Any = self.0.1.as_deref()?;
        value.downcast_ref()
    }
}

impl From<&str> for AttachedText {
    fn from(text: &str) -> Self {
        Self(Arc::new((text.into(), None)))
    }
}

impl Deref for AttachedText {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0.0
    }
}

impl PartialEq for AttachedText {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for AttachedText {}

impl PartialOrd for AttachedText {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for AttachedText {
    fn cmp(&self, other: &Self) -> Ordering {
        (**self).cmp(other)
    }
}

impl Hash for AttachedText {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (**self).hash(state);
    }
}
