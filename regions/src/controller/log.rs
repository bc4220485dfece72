//! The wording and the level of the controller's lines in the log.

use crate::formation::ClusterProblem;
use quorate_protocol::controller::ControllerNote;

pub(super) fn log(note: ControllerNote) {
    match note {
        // Only a warning, because every region that is being added is unlisted at first.
        ControllerNote::Problem(problem @ ClusterProblem::NotListed { instead: None, .. }) => {
            tracing::warn!("{problem}");
        }
        ControllerNote::Problem(problem) => tracing::error!("{problem}"),
        ControllerNote::MayForm => {
            tracing::info!("a running cluster lacks this region, so the region may form");
        }
        ControllerNote::Replaced(raft_group) => {
            tracing::warn!(group = %raft_group, "another group has taken the place of this node's group, which was lost; this node discards its replica and joins the other group");
        }
        ControllerNote::Contradicted => {
            tracing::error!(
                "the region has lost log entries that this node had applied, most likely because disks were restored from old copies; this node discards its replica and joins the region again"
            );
        }
        ControllerNote::HarmlessDamage(what) => {
            tracing::warn!(
                "the disk of the data directory has failed ({what}), but all pages in use are whole, and the replica starts again; check the disk"
            );
        }
        ControllerNote::RepairBegins => {
            tracing::warn!(
                "a majority of the region's voters runs without this node, so it has set its damaged files aside and copies the region's data anew; check the disk"
            );
        }
        ControllerNote::RecoveryBegins => {
            tracing::warn!(
                "the voters of this region may have lost log entries, because too many of them were started again at once; the region grants no lease until every old one has ended"
            );
        }
        ControllerNote::RecoveryEnds => {
            tracing::info!("the region ends its recovery, and grants leases again");
        }
        ControllerNote::Settled => {
            tracing::info!("this region has settled in the set of regions");
        }
    }
}
