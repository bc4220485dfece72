//! Decides which actor keys may appear in the audit log of a node (J4).
//!
//! A *place*, such as `eu` in `carts@eu`, decides in which regions an actor runs. It is *confined*
//! if its data may be stored only in certain regions.
//!
//! If any place is confined to regions other than this node's, the log shows keys only for names
//! that the node knows, and all of whose places its region may store. The keys of an unknown name
//! are hidden too, because that name may be a misspelling of the confined one.

use std::collections::BTreeSet;

use quorate::host::Mutex;

use crate::config::Config;
use crate::id::{label_of, short};

/// The names whose keys may be logged, such as `carts` or `carts@us`; `None` stands for all.
#[derive(Default)]
pub(crate) struct AuditedKeys(Option<Mutex<BTreeSet<String>>>);

impl AuditedKeys {
    pub(super) fn new(config: &Config) -> Self {
        let (region, mut confined) = (config.node.region.as_str(), config.confined().values());
        let has_foreign = confined.any(|it| !it.confinement.allows(region));
        Self(has_foreign.then(Mutex::default))
    }

    /// Allows the keys of a name that is not confined to other regions.
    pub(crate) fn allow(&self, full_name: &str) {
        if let Some(names) = &self.0 {
            // A regional name that is typed without a region refers to this node's region.
            let forms = [with_place(full_name), short(full_name).to_owned()];
            names.lock().extend(forms);
        }
    }

    pub(super) fn allows(&self, typed: &str) -> bool {
        let names = self.0.as_ref();
        names.is_none_or(|it| it.lock().contains(&with_place(typed)))
    }
}

/// Returns a name as `carts@eu`, or as `carts` if it has neither a place nor a region.
pub(crate) fn with_place(name: &str) -> String {
    let regional = name.strip_prefix("region:");
    match regional.and_then(|it| it.split_once('/')) {
        Some((region, name)) => format!("{name}@{region}"),
        None => label_of(name.strip_prefix("global/").unwrap_or(name)),
    }
}
