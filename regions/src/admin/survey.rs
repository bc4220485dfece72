//! Answers that need several nodes, because each node knows only the names of its own program.

use futures_util::future::join_all;

use crate::report::{Loss, MemberStatus, Status, parse_loss};
use crate::singleton::Event;

use super::json::JsonPlan;
use super::node::{AdminNode, AdminReply, NO_ANSWER, NOT_FOUND, json, no_answer};
use super::{names, plan};

/// Time limit for one node's share of an answer, for which that node may have to ask others.
const PART_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);

impl AdminNode {
    /// Predicts what the loss of a region or a node would change. Combines the plans of all nodes
    /// in the affected region.
    pub(super) async fn plan(&self, without: String) -> AdminReply {
        let (mut whole, status, loss) = self.own_plan(&without).await?;
        let members = status.members.iter();
        let asked = members.filter(|it| it.region == *loss.region()).map(name);
        let parts = asked.map(async |node| (self.plan_of(&node, &without).await, node));
        for (part, node) in join_all(parts).await {
            match part {
                Ok(Some(part)) => plan::merge(&mut whole, part, &node),
                Ok(None) => {}
                Err((_, why)) => whole
                    .problems
                    .push(format!("the plan may lack singletons of {node}: {why}")),
            }
        }
        json(&whole)
    }

    /// Says what a loss would change for the names of this node.
    pub(super) async fn own_plan(
        &self,
        without: &str,
    ) -> Result<(JsonPlan, Status, Loss), (u16, String)> {
        let status = self.ask(Event::Status).await?;
        let Some(loss) = parse_loss(&status, without) else {
            let why = format!(
                "the cluster has no region and no live node {without:?}; write REGION or REGION/NODE"
            );
            return Err((NOT_FOUND, why));
        };
        let moves = self.ask(|done| Event::Plan(loss.clone(), done)).await?;
        let seconds = self.parts()?.fail_over_max.as_secs_f64();
        let plan = plan::plan(&status, (without, &loss), moves, seconds);
        Ok((plan, status, loss))
    }

    /// Asks another node for the plan for its own names. Returns `None` if `node` is this node.
    async fn plan_of(&self, node: &str, without: &str) -> Result<Option<JsonPlan>, (u16, String)> {
        let Some(other) = self.inspector_of(node).await? else {
            return Ok(None);
        };
        let part = other.own_plan(without.to_owned());
        let part = part.timeout(PART_TIMEOUT).await;
        let part = serde_json::from_str(&part.map_err(|error| no_answer(&error))??);
        part.map_err(|error| (NO_ANSWER, error.to_string()))
    }

    /// Retires a name on all live nodes, so that it may end with the last node that has it.
    pub(super) async fn retire(&self, retired: String) -> AdminReply {
        let status = self.ask(Event::Status).await?;
        let told = status.members.iter().map(name);
        let told = told.map(async |node| (self.retire_at(&node, retired.clone()).await, node));
        let (mut lines, mut unknown, mut has_failed) = (Vec::new(), String::new(), false);
        for (answer, node) in join_all(told).await {
            match answer {
                Ok(name) => lines.push(format!("{node}: {name} is retired")),
                Err((NOT_FOUND, why)) => unknown = names::more_helpful(unknown, why),
                Err((_, why)) => {
                    has_failed = true;
                    lines.push(format!("{node}: {why}"));
                }
            }
        }
        match lines.join("\n") {
            text if has_failed => Err((NO_ANSWER, text)),
            text if text.is_empty() => Err((NOT_FOUND, unknown)),
            text => Ok(text),
        }
    }

    /// Retires a name on this node. Returns the name with its scope.
    pub(super) async fn retire_own(&self, name: String) -> AdminReply {
        let name = names::find(&self.ask(Event::Names).await?, &name)?;
        self.ask(|done| Event::Retire(name.clone(), done)).await?;
        Ok(name)
    }

    async fn retire_at(&self, node: &str, name: String) -> AdminReply {
        let Some(other) = self.inspector_of(node).await? else {
            return self.retire_own(name).await;
        };
        let answer = other.retire_own(name).timeout(PART_TIMEOUT).await;
        answer.map_err(|error| no_answer(&error))?
    }
}

pub(super) fn name(member: &MemberStatus) -> String {
    format!("{}/{}", member.region, member.node)
}
