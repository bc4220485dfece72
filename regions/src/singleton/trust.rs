//! Whether the other regions accept this node's certificate, and when the certificate expires.
//!
//! A region admits its own nodes, so a node that is its region's only voter becomes a member with
//! any certificate. A node that is only cut off stays ready, for its regional singletons.

use quorate::remote::Tls;
use tokio::sync::watch;

use crate::lease::{Time, majority};
use crate::report::metrics;
use crate::singleton::manager::SingletonManager;

/// A certificate is a problem for so many days before it expires.
const WARN_DAYS: u64 = 14;
const SECONDS_A_DAY: u64 = 24 * 60 * 60;

pub(in crate::singleton) struct Trust {
    tls: Option<Tls>,
    /// The reason why certificates keep this node from a majority of the regions.
    rejection: watch::Sender<Option<String>>,
    /// A former member waits until this deadline for the first answers of the other regions.
    probation: Option<Time>,
    /// Whether a majority of the regions has answered this process.
    is_confirmed: bool,
    /// The problems that the log has.
    logged: Vec<String>,
}

impl Trust {
    pub(in crate::singleton) fn new(
        tls: Option<Tls>,
        rejection: watch::Sender<Option<String>>,
        probation: Option<Time>,
    ) -> Self {
        Self {
            probation: probation.filter(|_| tls.is_some()),
            tls,
            rejection,
            is_confirmed: false,
            logged: Vec::new(),
        }
    }

    pub(in crate::singleton) fn allows_readiness(&self) -> bool {
        self.probation.is_none() && self.rejection.borrow().is_none()
    }

    /// Ends the probation and the rejection, because a majority of the regions answers.
    pub(in crate::singleton) fn confirm(&mut self) {
        (self.probation, self.is_confirmed) = (None, true);
        self.rejection.send_replace(None);
    }

    fn review_expiry(&self) -> Option<String> {
        let left = self.tls.as_ref()?.valid_for()?;
        metrics::certificate_is_valid_for(left);
        let when = match left.as_secs().div_ceil(SECONDS_A_DAY) {
            0 => "has expired".to_owned(),
            1 => "expires within a day".to_owned(),
            days @ ..=WARN_DAYS => format!("expires within {days} days"),
            _ => return None,
        };
        Some(format!(
            "the certificate of this node {when}; replace the files of [tls]"
        ))
    }
}

impl SingletonManager {
    pub(in crate::singleton) fn hears_majority(&self, now: Time) -> bool {
        let regions = &self.holder.config().regions;
        let heard = regions.keys().filter(|it| self.regions.answers(now, it));
        heard.count() >= majority(regions.len())
    }

    /// Returns the problems with certificates, and logs the new ones.
    pub(in crate::singleton) fn review_trust(&mut self, now: Time) -> Vec<String> {
        let silent = self.clients.iter();
        let silent = silent.filter(|(region, _)| !self.regions.answers(now, region));
        let rejections = silent.filter_map(|(region, client)| {
            let reason = client.rejection(2 * self.timing.term)?;
            Some(format!(
                "the region {region} and this node do not accept each other: {reason}"
            ))
        });
        let mut problems: Vec<_> = rejections.collect();
        // Once this node was accepted, one stranger must not make a partition a rejection.
        let regions = self.clients.len();
        let is_cause = !self.trust.is_confirmed || regions - problems.len() < majority(regions);
        let rejection = problems
            .first()
            .filter(|_| is_cause && !self.hears_majority(now));
        let trust = &mut self.trust;
        trust.rejection.send_replace(rejection.cloned());
        trust.probation.take_if(|deadline| *deadline <= now);
        problems.extend(trust.review_expiry());
        for problem in problems.iter().filter(|it| !trust.logged.contains(it)) {
            tracing::warn!("{problem}");
        }
        trust.logged.clone_from(&problems);
        problems
    }
}
