//! The actor that receives requests from the singleton managers of other nodes.
//!
//! It turns each request into an event of this node's manager, and sends the manager's answer back.
//! Requests contain a singleton's full name with its scope, because each region may have a
//! singleton of the same short name.

use quorate::host::{ActorAddress, erased};
use quorate::prelude::*;
use tokio::sync::mpsc;

use crate::hosting::Shapes;
use crate::id::{Epoch, HostPort, NodeName, RegionName, ResourceId};
use crate::report::{HandOffError, HandOffTarget, HandedOff, MoveCause};
use crate::singleton::message::{HandOffResult, LeaseEvent, ManagerInput, Notice, Responder};

use super::event::Event;

/// The name under which each node registers its endpoint.
pub(crate) static MANAGER_ENDPOINT: Name<ManagerEndpoint> = Name::new("quorate.manager");

/// The result of a hand-off in its wire format.
#[message]
pub(crate) enum HandOffResponse {
    /// The singleton runs on another node now.
    Moved {
        /// The epoch of the new holder.
        epoch: u64,
        /// The region of the new holder.
        region: String,
        /// The node of the new holder.
        node: String,
    },
    /// The hand-off failed.
    Failed {
        /// The code of the [`HandOffError`].
        code: u8,
        /// The name in that error, if it has one.
        detail: String,
    },
}

impl HandOffResponse {
    pub(crate) fn into_result(self) -> HandOffResult {
        match self {
            Self::Moved {
                epoch,
                region,
                node,
            } => {
                let names = RegionName::new(&region).ok().zip(NodeName::new(&node).ok());
                let (region, node) = names.ok_or(HandOffError::Unconfirmed)?;
                Ok(HandedOff {
                    epoch: Epoch(epoch),
                    region,
                    node,
                })
            }
            Self::Failed { code, detail } => Err(HandOffError::from_code(code, detail)),
        }
    }
}

impl From<HandOffResult> for HandOffResponse {
    fn from(result: HandOffResult) -> Self {
        match result {
            Ok(HandedOff {
                epoch,
                region,
                node,
            }) => Self::Moved {
                epoch: epoch.0,
                region: region.into(),
                node: node.into(),
            },
            Err(error) => {
                let (code, detail) = error.code();
                Self::Failed { code, detail }
            }
        }
    }
}

/// Receives requests from the managers of other nodes.
#[actor(mailbox = 1024)]
pub(crate) struct ManagerEndpoint {
    manager: mpsc::Sender<Event>,
}

#[actor(name = "quorate-regions::ManagerEndpoint")]
impl ManagerEndpoint {
    #[init]
    fn new(manager: mpsc::Sender<Event>) -> Self {
        Self { manager }
    }

    /// Reports that a singleton runs under this epoch on `node`, which listens at `at`. `cause` is
    /// the label of a [`MoveCause`].
    pub(crate) async fn located(
        &mut self,
        resource: String,
        epoch: u64,
        at: String,
        node: String,
        cause: String,
    ) {
        if let (Some(at), Ok(node)) = (HostPort::parse(&at), node.parse()) {
            let cause = MoveCause::from_label(&cause);
            self.pass(&resource, epoch, Notice::Started { at, node, cause })
                .await;
        }
    }

    /// Reports that the holder releases the lease of this epoch, and that no node in particular is
    /// to take over. `cause` is the label of a [`MoveCause`].
    pub(crate) async fn given_up(&mut self, resource: String, epoch: u64, cause: String) {
        self.pass(&resource, epoch, released(&cause, false)).await;
    }

    /// Asks this node to let another one try first, as the holder releases the lease of this epoch.
    /// `cause` is the label of a [`MoveCause`].
    pub(crate) async fn yield_to_others(&mut self, resource: String, epoch: u64, cause: String) {
        self.pass(&resource, epoch, released(&cause, true)).await;
    }

    /// Returns whether this node can run the singleton.
    pub(crate) async fn can_run(&mut self, resource: String) -> bool {
        self.ability(&resource).await.is_some()
    }

    /// Returns the shapes of saved data that this node can read. The result is empty if the node
    /// cannot run the singleton.
    pub(crate) async fn readable_shapes(&mut self, resource: String) -> Shapes {
        self.ability(&resource).await.unwrap_or_default()
    }

    /// Asks this node to take over a singleton whose lease has just been released. `cause` is the
    /// label of a [`MoveCause`].
    pub(crate) async fn take_over(
        &mut self,
        resource: String,
        after: u64,
        cause: String,
        reply: ReplyPort<HandOffResponse>,
    ) {
        let Ok(resource) = resource.parse::<ResourceId>() else {
            return reply.send(HandOffResponse::from(Err(HandOffError::Unknown(resource))));
        };
        let (after, cause) = (Epoch(after), MoveCause::from_label(&cause));
        let take = |done| ManagerInput::Lease(resource, after, LeaseEvent::TakeOver(cause, done));
        self.forward(take, reply).await;
    }

    /// Asks this node, as the holder, to hand the singleton to another region. An empty `target`
    /// means the singleton's first home region.
    pub(crate) async fn hand_off(
        &mut self,
        resource: String,
        target: String,
        reply: ReplyPort<HandOffResponse>,
    ) {
        let Ok(resource) = resource.parse::<ResourceId>() else {
            return reply.send(HandOffResponse::from(Err(HandOffError::Unknown(resource))));
        };
        let Some(target) = HandOffTarget::from_wire(&target) else {
            return reply.send(HandOffResponse::from(Err(HandOffError::NoTarget(target))));
        };
        let hand_off = |done| ManagerInput::HandOff {
            resource,
            target,
            may_forward: false,
            done,
        };
        self.forward(hand_off, reply).await;
    }

    /// Gives the address of the actor that the following `located` notice is about, so that this
    /// node need not look the actor up.
    pub(crate) async fn addressed(&mut self, resource: String, epoch: u64, actor: ActorAddress) {
        if let Ok(resource) = resource.parse() {
            drop(
                self.manager
                    .send(Event::Addressed(resource, Epoch(epoch), actor))
                    .await,
            );
        }
    }

    /// Reports that the holder releases the lease of this epoch, and has chosen this node as its
    /// successor. `cause` is the label of a [`MoveCause`].
    pub(crate) async fn passed(&mut self, resource: String, epoch: u64, cause: String) {
        let cause = MoveCause::from_label(&cause);
        self.pass(&resource, epoch, Notice::Passed { cause }).await;
    }

    /// Returns this node's encoded table of revoked credentials; `None` if the node is stopping.
    pub(crate) async fn revocations(&mut self) -> Option<Vec<u8>> {
        Event::ask(&self.manager, Event::Revocations).await
    }

    async fn pass(&self, resource: &str, epoch: u64, notice: Notice) {
        if let Ok(resource) = resource.parse() {
            let event = Event::lease(resource, Epoch(epoch), LeaseEvent::Notice(notice));
            drop(self.manager.send(event).await);
        }
    }

    async fn ability(&self, resource: &str) -> Option<Shapes> {
        let resource = resource.parse().ok()?;
        Event::ask(&self.manager, |done| Event::Ability(resource, done)).await?
    }

    async fn forward(
        &self,
        input: impl FnOnce(Responder<HandOffResult>) -> ManagerInput,
        reply: ReplyPort<HandOffResponse>,
    ) {
        let (event, answer) = Event::with_reply(|done| Event::Input(input(done.into())));
        if self.manager.send(event).await.is_ok() {
            tokio::spawn(erased(async move {
                reply.send(HandOffResponse::from(
                    answer.await.unwrap_or(Err(HandOffError::Unconfirmed)),
                ));
            }));
        }
    }
}

fn released(cause: &str, has_target: bool) -> Notice {
    let cause = MoveCause::from_label(cause);
    Notice::Released { cause, has_target }
}

#[cfg(test)]
mod tests {
    use quorate::Actor;

    use super::ManagerEndpoint;
    use crate::rpc::Voter;
    use crate::sharding::Shard;
    use crate::singleton::driver::directory::Directory;

    /// Returns the name and the shape of each message that the actor receives from other nodes.
    fn messages<A: Actor>() -> Vec<(&'static str, u64)> {
        let wire = A::WIRE.expect("an actor that other nodes call");
        let shapes = wire
            .methods
            .iter()
            .map(|method| (method.name, method.shape));
        shapes.collect()
    }

    /// Nodes and clients of the previous release send these messages. So a message that changes
    /// gets a new method, and the old method stays for one release.
    #[test]
    fn messages_between_nodes_keep_their_shape() {
        let voter = [
            ("lease", 1_856_796_343_807_809_476),
            ("records", 1_856_796_343_807_809_476),
            ("raft", 4_422_552_206_757_996_735),
            ("formation", 1_025_891_531_142_597_853),
            ("join", 7_258_147_267_507_374_555),
            ("thin_id", 8_254_240_969_860_611_228),
            ("view", 5_773_697_472_064_650_017),
            ("time", 10_659_834_724_913_350_516),
            ("heard_clocks", 11_857_708_592_755_171_229),
            ("change", 11_209_098_526_632_056_110),
        ];
        let manager = [
            ("located", 10_684_502_679_101_070_891),
            ("given_up", 17_907_952_838_517_321_625),
            ("yield_to_others", 17_907_952_838_517_321_625),
            ("can_run", 17_920_048_005_501_914_993),
            ("readable_shapes", 7_613_241_378_883_395_988),
            ("take_over", 922_208_883_077_733_546),
            ("hand_off", 6_418_786_891_214_816_889),
            ("addressed", 909_781_841_645_516_861),
            ("passed", 17_907_952_838_517_321_625),
            ("revocations", 16_254_082_537_424_751_870),
        ];
        let shard = [
            ("open", 2_585_011_936_071_268_747),
            ("open_for_actor", 4_029_175_592_536_818_448),
            ("start_child", 16_985_185_946_514_744_119),
            ("list", 5_982_131_377_341_931_747),
            ("stop_child_with_shape", 4_140_188_842_798_108_345),
            ("forget", 1_242_964_124_001_005_110),
            ("act", 13_435_522_417_231_527_061),
            ("record", 9_831_214_848_143_419_178),
            ("keys", 2_464_971_904_664_170_571),
            ("storage", 7_825_769_834_126_023_445),
            ("move_records", 9_831_214_848_143_419_178),
            ("shown_record", 9_831_214_848_143_419_178),
            ("drop_message", 4_140_188_842_798_108_345),
            ("shown_entries", 15_563_537_658_179_696_141),
            ("index_rows", 9_689_317_240_128_042_221),
            ("index_page", 9_047_802_164_684_975_670),
            ("mark", 6_387_616_431_967_485_067),
            ("release", 17_730_543_826_704_256_511),
            ("unsent", 3_403_665_805_158_251_702),
            ("usage", 9_831_214_848_143_419_178),
            ("database_id", 9_831_214_848_143_419_178),
            ("accept_loss", 7_825_769_834_126_023_445),
        ];
        let directory = [
            ("members", 565_925_862_983_932_129),
            ("locate", 12_467_392_496_489_948_571),
            ("votes", 4_735_601_135_345_321_798),
        ];
        assert_eq!(messages::<Directory>(), directory);
        assert_eq!(messages::<ManagerEndpoint>(), manager);
        assert_eq!(messages::<Shard>(), shard);
        assert_eq!(messages::<Voter>(), voter);
    }
}
