//! Sets the monitors of a peer on the actors of this node, and grants its permits to cast.

use std::sync::Arc;

use super::handles::PeerWatch;
use super::open_session::OpenSession;
use crate::actor::request::node_link::{Answer as _, Endpoint};
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::header::monitor::{MonitorId, Watcher};
use crate::header::senders::Admitted;
use crate::remote::wire::convert;
use crate::remote::wire::frame::Frame;

/// Answers a `Monitor` frame, by the rules W30 and W63.
pub(super) fn watch(
    session: &Arc<OpenSession>,
    system: &System,
    (monitor, target): (u64, u64),
    is_permit: bool,
) {
    let (to, peer) = (system.nodes().exported(target), session.guarded());
    let is_allowed = |to: &dyn Endpoint| peer.is_none_or(|it| it.may_monitor(to));
    match (to, is_permit) {
        (Some(to), false) if is_allowed(&*to) => set_monitor(session, monitor, &to),
        (Some(to), true) if is_allowed(&*to) => grant_permit(session, monitor, &to),
        // The peer then sends its casts, which are denied, instead of waiting for another instance.
        (Some(_), true) => session.send_frame(&down(monitor, &ExitReason::MonitorsFull)),
        _ => session.send_frame(&down(monitor, &ExitReason::Gone)),
    }
}

fn set_monitor(session: &Arc<OpenSession>, monitor: u64, to: &Arc<dyn Endpoint>) {
    let id = MonitorId::next();
    let watch = PeerWatch {
        endpoint: Arc::clone(to),
        id,
        sender: None,
    };
    if session.session().watching(monitor, watch).is_ok() {
        let session = Arc::downgrade(session);
        to.monitor(Watcher::new(id, move |reason| {
            if let Some(session) = session.upgrade() {
                session.send_down(monitor, &reason);
            }
        }));
    }
}

fn grant_permit(session: &Arc<OpenSession>, monitor: u64, to: &Arc<dyn Endpoint>) {
    let (id, weak) = (MonitorId::next(), Arc::downgrade(session));
    let recall = Watcher::new(id, move |reason| {
        if let Some(session) = weak.upgrade().filter(|it| it.is_open()) {
            session.send_frame(&down(monitor, &reason));
        }
    });
    // The watcher is set before the sender is admitted, so that no recall misses an admitted
    // sender.
    to.monitor(recall.awaiting_recall());
    let Some(sender) = Admitted::new(to.to_header()) else {
        to.demonitor(id);
        return session.send_frame(&down(monitor, &ExitReason::Gone));
    };
    let watch = PeerWatch {
        endpoint: Arc::clone(to),
        id,
        sender: Some(sender),
    };
    let entered = session.session().watching(monitor, watch);
    if entered.is_err() {
        to.demonitor(id);
    }
}

fn down(monitor: u64, reason: &ExitReason) -> Frame {
    let outcome = convert::outcome(reason);
    Frame::Down { monitor, outcome }
}
