//! Items that have got a second path. Each is the same item under both.

mod prelude {
    use quorate_regions::prelude::{
        Actor, ActorRef, Archive, Archived, CallError, CastError, ChildSpec, Cluster,
        ClusterBuilder, ClusterSupervisor, Config, Context, Down, Duration, DynamicSupervisor,
        ExitReason, Group, GroupName, HandlerError, InCluster, InGroup, Info, IntoArchived,
        KeyedActors, LinkError, MainError, Message, MonitorId, Name, PartitionSupervisor, Pool,
        Readiness, Registry, ReplyPort, Restart, SaveError, Shutdown, Start, System,
        TaskSupervisor, actor, message, supervisor,
    };
}

mod framework {
    use quorate::message::fingerprint::format;
    use quorate::message::shape::{message_id, message_shape, number, start, text};
}

fn regions() {
    use quorate_regions::{self as root, cli, format, id, lease, store};
    use released::any;

    let _: root::FormatVersion = any::<format::FormatVersion>();
    let _: root::ConfigVersion = any::<id::ConfigVersion>();
    let _: root::Epoch = any::<id::Epoch>();
    let _: root::GroupId = any::<id::GroupId>();
    let _: root::MemberName = any::<id::MemberName>();
    let _: root::RaftNode = any::<id::RaftNode>();
    let _: root::ResourceId = any::<id::ResourceId>();
    let _: root::Scope = any::<id::Scope>();
    let _: root::Fence = any::<lease::Fence>();
    let _: root::Fenced = any::<lease::Fenced>();
    let _: root::TimingError = any::<lease::TimingError>();
    let _: root::VoterRow = any::<lease::VoterRow>();
    let _: root::OpenError = any::<store::OpenError>();
    let _: root::RaftTimingError = any::<store::RaftTimingError>();
    let _: root::Role = any::<store::Role>();
    let _: root::ReplicaStartError = any::<store::StartError>();
    let _: root::StopCause = any::<store::StopCause>();

    // The changelog names these as the successors of deprecated names.
    let _: lease::RegionSet = any::<lease::Configuration>();
    let _: root::formation::FormationSeq = any::<root::formation::Seq>();
    let _: cli::Exit = any::<cli::Outcome>();
}
