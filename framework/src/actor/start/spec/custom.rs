//! [`Custom`]: the settings of a spec that differ from those of its actor's type.

use std::any::Any;
use std::time::Duration;

use crate::actor::start::default_restart;
use crate::actor::start::start_error::StartError;
use crate::actor::system::System;
use crate::durable::view::StateView;
use crate::header::Header;
use crate::header::policy::{Policy, Restart};
use crate::header::ref_name::RefName;
use crate::lease::Lease;

#[derive(Clone)]
pub(super) struct Custom {
    pub(super) policy: Policy,
    pub(super) name: Option<&'static str>,
    /// Registers the cell under its name. This is a function pointer, so that the code by which
    /// other nodes reach the cell is compiled only for actor types that get a name.
    pub(super) register: fn(&System, &'static str, &dyn Any) -> bool,
    pub(super) lease: Option<Lease>,
    pub(super) ref_name: Option<RefName>,
    pub(super) lifetime: Option<Duration>,
    pub(super) may_be_evicted: bool,
    pub(super) is_restart_chosen: bool,
    pub(super) view: Option<StateView>,
}

impl Custom {
    pub(super) fn new(policy: Policy) -> Box<Self> {
        Box::new(Self {
            policy,
            name: None,
            register: |_, _, _| false,
            lease: None,
            ref_name: None,
            lifetime: None,
            may_be_evicted: true,
            is_restart_chosen: false,
            view: None,
        })
    }

    /// Gives a new cell its names, and notes the choice of its restart type.
    pub(super) fn apply(
        &self,
        system: &System,
        header: &Header,
        cell: &dyn Any,
    ) -> Result<(), StartError> {
        if let Some(name) = &self.ref_name {
            header.set_ref_name(name);
        }
        if self.is_restart_chosen && self.policy.restart == Restart::Permanent {
            default_restart::silence(system, header);
        }
        match self.name {
            Some(name) if !(self.register)(system, name, cell) => Err(StartError::NameTaken(name)),
            _ => Ok(()),
        }
    }
}
