//! Changes the scope of a name, from global to regional or back. All regions first close the name,
//! so that they grant no lease for it. Only then does any region open it under the new scope (L42).

use futures_util::future::join_all;

use crate::id::{ResourceName, SingletonScope};
use crate::lease::{Binding, ChangeReply, ChangeRequest};
use crate::rpc::RemoteRegions;

use super::node::{AdminNode, AdminReply, CONFLICT, NO_ANSWER};
use super::regions::{REGION_TIMEOUT, Survey};
use super::scope_plan::{Addressee, regions_to_change, rounds, settled_regions, unknown};

const AGAIN: &str = "Until the command is run again and succeeds, the name may not run anywhere";

impl AdminNode {
    /// Gives a name that has no holder another scope. The request may be repeated.
    pub(super) async fn set_scope(&self, name: &str, scope: SingletonScope) -> AdminReply {
        let name = ResourceName::new(name).map_err(|_| unknown(name))?;
        let (remotes, known) = self.regions()?;
        let mut survey = Survey::default();
        survey.ask(&remotes).await;
        let regions = settled_regions(&known, &survey)?;
        let replies = ask_all(&remotes, &regions, |_| ChangeRequest::Name(name.clone())).await?;
        let rest = regions_to_change(&name, scope, regions.into_iter().zip(replies))?;
        if rest.is_empty() {
            return Ok(format!("{name} is {scope} already"));
        }
        for op in rounds(&name, scope) {
            let written = ask_all(&remotes, &rest, |it| ChangeRequest::Write(it, op.clone())).await;
            written.map_err(|(code, why)| (code, format!("{why}. {AGAIN}")))?;
        }
        Ok(format!(
            "{name} is {scope}. It has the state that it had last under this scope, if any; the other one stays saved"
        ))
    }
}

/// Returns the replies of all these regions, in their order.
async fn ask_all(
    remotes: &RemoteRegions,
    regions: &[Addressee],
    request: impl Fn(Binding) -> ChangeRequest,
) -> Result<Vec<ChangeReply>, (u16, String)> {
    let asked = regions.iter().map(async |(region, binding)| {
        let reply = match remotes.get(region) {
            Some(remote) => remote.change(&request(*binding), REGION_TIMEOUT).await,
            None => None,
        };
        match reply {
            None => Err((NO_ANSWER, format!("{region} has not answered"))),
            Some(ChangeReply::Refused(_)) => Err((
                CONFLICT,
                format!("{region} has refused: the name has got a holder, or the regions change"),
            )),
            Some(reply) => Ok(reply),
        }
    });
    join_all(asked).await.into_iter().collect()
}
