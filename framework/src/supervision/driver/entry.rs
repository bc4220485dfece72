//! The driver's data of one child. A supervisor may have a million children, so fields that few of
//! them need are boxed.

use std::sync::Arc;

use crate::actor::start::child::Child;
use crate::supervision::request::{ChildReply, StartReply};

pub(super) struct ChildEntry {
    pub(super) child: Arc<dyn Child>,
    ext: Option<Box<EntryExt>>,
}

/// Fields that most children of a dynamic supervisor never need.
#[derive(Default)]
pub(super) struct EntryExt {
    pub(super) id: Option<Arc<str>>,
    /// The child belongs to the supervisor's own spec, which keeps it for the next incarnation.
    pub(super) is_declared: bool,
    /// The caller that waits for the child's start.
    pub(super) start_reply: Option<StartReply>,
    /// The callers that wait for the child's end.
    pub(super) terminate_replies: Vec<ChildReply>,
}

impl ChildEntry {
    #[inline]
    pub(super) fn new(child: Arc<dyn Child>) -> Self {
        Self { child, ext: None }
    }

    /// Returns whether the child has no id, is not declared, and no caller waits for it.
    #[inline]
    pub(super) fn is_plain(&self) -> bool {
        self.ext.is_none()
    }

    pub(super) fn id(&self) -> Option<&Arc<str>> {
        self.ext.as_ref()?.id.as_ref()
    }

    pub(super) fn is_declared(&self) -> bool {
        self.ext.as_ref().is_some_and(|ext| ext.is_declared)
    }

    /// Changes the boxed fields, and frees the box when they are empty afterwards.
    pub(super) fn with_ext<T>(&mut self, change: impl FnOnce(&mut EntryExt) -> T) -> T {
        let ext = self.ext.get_or_insert_default();
        let result = change(ext);
        if ext.is_empty() {
            self.ext = None;
        }
        result
    }

    pub(super) fn take_start_reply(&mut self) -> Option<StartReply> {
        if self.is_plain() {
            return None;
        }
        self.with_ext(|ext| ext.start_reply.take())
    }

    pub(super) fn take_terminate_replies(&mut self) -> Vec<ChildReply> {
        if self.is_plain() {
            return Vec::new();
        }
        self.with_ext(|ext| std::mem::take(&mut ext.terminate_replies))
    }
}

impl EntryExt {
    fn is_empty(&self) -> bool {
        self.id.is_none()
            && !self.is_declared
            && self.start_reply.is_none()
            && self.terminate_replies.is_empty()
    }
}
