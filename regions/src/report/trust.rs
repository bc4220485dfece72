//! Whether the other regions accept this node's certificate, and when the certificate expires.
//!
//! A region admits its own nodes, so a node that is its region's only voter becomes a member with
//! any certificate. A node that is only cut off stays ready, for its regional singletons.

use std::time::Duration;

use crate::certificates::expiry_problem;
use crate::id::RegionName;
use crate::lease::{Time, majority};

#[derive(Default)]
pub(crate) struct Trust {
    rejection: Option<String>,
    /// A former member waits until this deadline for the first answers of the other regions.
    probation: Option<Time>,
    /// Whether a majority of the regions has answered this process.
    is_confirmed: bool,
    /// The problems that the log has.
    logged: Vec<String>,
}

impl Trust {
    pub(crate) fn new(probation: Option<Time>) -> Self {
        Self {
            probation,
            ..Self::default()
        }
    }

    /// Returns the reason why certificates keep this node from a majority of the regions.
    pub(crate) fn rejection(&self) -> Option<String> {
        self.rejection.clone()
    }

    pub(crate) fn allows_readiness(&self) -> bool {
        self.probation.is_none() && self.rejection.is_none()
    }

    /// Ends the probation and the rejection, because a majority of the regions answers.
    pub(crate) fn confirm(&mut self) {
        (self.probation, self.rejection, self.is_confirmed) = (None, None, true);
    }

    /// Returns the problems with certificates, and logs the new ones. A region that rejects this
    /// node comes with the reason.
    pub(crate) fn review(
        &mut self,
        now: Time,
        regions: &[(&RegionName, Option<String>)],
        hears_majority: bool,
        valid_for: Option<Duration>,
    ) -> Vec<String> {
        let rejections = regions.iter().filter_map(|(region, reason)| {
            let reason = reason.as_ref()?;
            Some(format!(
                "the region {region} and this node do not accept each other: {reason}"
            ))
        });
        let mut problems: Vec<_> = rejections.collect();
        // Once this node was accepted, one stranger must not make a partition a rejection.
        let accepting = regions.len() - problems.len();
        let is_cause = !self.is_confirmed || accepting < majority(regions.len());
        let rejection = problems.first().filter(|_| is_cause && !hears_majority);
        self.rejection = rejection.cloned();
        self.probation.take_if(|deadline| *deadline <= now);
        problems.extend(valid_for.and_then(|it| expiry_problem(it, "this node", "tls")));
        for problem in problems.iter().filter(|it| !self.logged.contains(it)) {
            tracing::warn!("{problem}");
        }
        self.logged.clone_from(&problems);
        problems
    }
}
