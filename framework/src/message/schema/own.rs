//! [`OwnSchema`]: the layout and the text of a type of this program, computed at their first use.

use std::collections::BTreeMap;

use super::{Layout, Schema};
use crate::runtime::lock::RwLock;

/// Has an entry for each constant of the program that was asked for, by its address.
static KNOWN: RwLock<BTreeMap<usize, &OwnSchema>> = RwLock::new(BTreeMap::new());

/// The schema that this program stores and announces for one of its types.
#[derive(Debug)]
pub struct OwnSchema {
    /// The constant, which has the names and the comments.
    pub schema: &'static Schema,
    /// The layout. That of a type beyond the limits of a schema is opaque.
    pub layout: Layout,
    /// The text of the layout.
    pub text: String,
}

impl Schema {
    /// Returns the layout and the text of this type.
    pub fn own(&'static self) -> &'static OwnSchema {
        let address = std::ptr::from_ref(self).addr();
        if let Some(known) = KNOWN.read().get(&address) {
            return known;
        }
        let whole = Layout::of(self);
        let layout = Layout::parse(&whole.to_string()).unwrap_or_else(|_| whole.collapsed());
        let text = layout.to_string();
        let own = OwnSchema {
            schema: self,
            layout,
            text,
        };
        let mut known = KNOWN.write();
        known
            .entry(address)
            .or_insert_with(|| Box::leak(Box::new(own)))
    }
}
