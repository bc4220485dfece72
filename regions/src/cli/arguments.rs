//! The command line.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use clap_complete::Shell;

use super::backup::BackupCommand;
use crate::config::{RegionName, StoreName};
use crate::persistence::MoveOrder;

/// Shows and operates a cluster.
///
/// Exit codes: 0 all is well; 1 there is a problem, or a request was refused; 2 the command line is
/// wrong; 3 no node of the cluster answers.
#[derive(Parser)]
#[command(name = "quorate", version)]
pub(super) struct Arguments {
    /// The configuration file of a node of the cluster
    #[arg(
        long,
        global = true,
        env = "QUORATE_CONFIG",
        value_name = "FILE",
        default_value = "regions.toml"
    )]
    pub(super) config: PathBuf,
    /// A file from `quorate issue`, which is used in place of the secret
    #[arg(long, global = true, value_name = "FILE")]
    pub(super) credential: Option<PathBuf>,
    #[command(subcommand)]
    pub(super) command: CliCommand,
}

#[derive(Subcommand)]
pub(super) enum CliCommand {
    /// List every mistake in a configuration file, or say what its cluster survives
    Check {
        /// The file
        file: PathBuf,
    },
    /// Run each statement on a scratch shard of a database, and say what fails; needs no cluster
    CheckDatabase {
        /// The database, or postgres for [postgres]; without it, all that the file's region uses
        name: Option<StoreName>,
    },
    /// Show which nodes discovery finds for each region, and whether they answer
    Discover {
        /// The configuration file
        file: PathBuf,
    },
    /// Let nodes without data form a new cluster, or a region whose disks are lost
    Form,
    /// Write a credential with a name, a role and an end; needs the secret, and no cluster
    Issue(super::issue::IssueArguments),
    #[command(flatten)]
    Cluster(Question),
    #[command(flatten)]
    Backup(BackupCommand),
    /// Print a script that completes this command in a shell
    Completions {
        /// The shell
        shell: Shell,
    },
}

/// A request to a running cluster. Some change the cluster.
#[derive(Subcommand)]
pub(super) enum Question {
    /// Show the regions, the singletons, the records, and what needs an operator
    Status {
        /// Repeat it every second, until Ctrl-C
        #[arg(long, conflicts_with = "json")]
        watch: bool,
        /// Print the node's answer as it is
        #[arg(long)]
        json: bool,
    },
    /// List the live nodes, each with its release, format, weight, records and shards
    Nodes,
    /// Show the actors of a node
    Tree {
        /// The node, as REGION/NODE
        node: String,
    },
    /// Hand everything that a node runs to other nodes, and give it nothing new
    Drain {
        /// The node, as REGION/NODE
        node: String,
        /// Also end the singletons that no other node can run
        #[arg(long)]
        force: bool,
    },
    /// Allow a name to end with the last node that has it; its saved state stays
    Retire {
        /// The singleton, or the name of keyed actors or of a cluster supervisor
        name: String,
    },
    /// Allow a credential or a token again that only the access files of absent nodes revoke
    Unrevoke {
        /// The name, as it stands in `revoked`
        name: String,
    },
    /// Hand a singleton to another region
    HandOff {
        /// The singleton
        name: String,
        /// The region
        region: String,
    },
    /// List the keys that have a record, in the order of their bytes
    Keys {
        /// The name of keyed actors or of a cluster supervisor
        name: String,
        /// List only the keys that begin with this text
        #[arg(long, default_value = "", hide_default_value = true)]
        prefix: String,
        /// Begin after this key
        #[arg(long, value_name = "KEY")]
        after: Option<String>,
    },
    /// Show the state, reminders, tables and unsent messages of one actor, without starting it
    State {
        /// The singleton, or the name of keyed actors or of a cluster supervisor
        name: String,
        /// The key, or the id of a child
        key: Option<String>,
        /// Print the entries of this table instead, one in each line
        #[arg(long, value_name = "NAME")]
        table: Option<String>,
        /// Print at most so many entries
        #[arg(long, requires = "table", value_name = "COUNT")]
        limit: Option<usize>,
    },
    /// List the methods of a name, with their arguments and replies
    Methods {
        /// A singleton, the name of keyed actors or of a cluster supervisor, or a kind of workflows
        name: String,
    },
    /// Call a method of one actor, or start or signal a workflow, and print the reply as JSON
    Call(super::calls::CallArguments),
    /// List the durable messages that have not arrived, and retry or drop them
    Messages(super::messages::MessageChoice),
    /// List the workflows of a kind that have not ended, or show or cancel one
    Workflows(super::workflows::WorkflowChoice),
    /// Drop a durable message that does not arrive; its running sender is stopped for that
    #[command(allow_missing_positional = true)]
    DropMessage {
        /// The sender: a singleton, or the name of keyed actors or of a cluster supervisor
        name: String,
        /// The key, or the id of a child
        key: Option<String>,
        /// The number of the message, as `quorate status` and `quorate state` show it
        number: u64,
    },
    /// Stop the actor of one key, and start it from its saved state
    Restart {
        /// The name of keyed actors or of a cluster supervisor
        name: String,
        /// The key, or the id of a child
        key: String,
    },
    /// Remove a reminder of one key; a running actor is stopped for that
    CancelReminder {
        /// The name of keyed actors or of a cluster supervisor
        name: String,
        /// The key, or the id of a child
        key: String,
        /// The name of the reminder, as `quorate state` shows it
        reminder: String,
        /// Also remove a reminder of Quorate's own, such as the answer of an effect
        #[arg(long)]
        force: bool,
    },
    /// End the actor of one key, and delete all but its unsent messages; asks first
    Forget {
        /// The name of keyed actors or of a cluster supervisor
        name: String,
        /// The key, or the id of a child
        key: String,
        /// Do not ask
        #[arg(long)]
        yes: bool,
    },
    /// Move the records of a name to another store or to several, while calls go on
    MoveRecords {
        /// The name of keyed actors or of a cluster supervisor
        name: String,
        /// The store: regions, postgres, or databases that share the shards, such as a,b,c
        #[arg(long, value_name = "STORES")]
        to: MoveOrder,
        /// Let the records of a confined place leave its regions
        #[arg(long)]
        leave_confinement: bool,
    },
    /// Let a name go on although its database has lost confirmed saves
    AcceptLoss {
        /// The name of keyed actors or of a cluster supervisor
        name: String,
    },
    /// Let regions vote whose sections are in the file, and whose nodes run
    AddRegion {
        /// The regions, in the order in which they are added
        #[arg(required = true, value_name = "NAME")]
        regions: Vec<RegionName>,
        /// Accept a cluster of two regions, which stops when either is away
        #[arg(long)]
        two: bool,
    },
    /// Take regions out of the cluster; their nodes hand over what they run, and end
    RemoveRegion {
        /// The regions
        #[arg(required = true, value_name = "NAME")]
        regions: Vec<RegionName>,
        /// Let one of two regions decide alone, because the other is lost for good
        #[arg(long)]
        lost: bool,
        /// Also end the singletons that can run only there; regional ones lose their states
        #[arg(long)]
        end_regional: bool,
        /// Accept a cluster of two regions, which stops when either is away
        #[arg(long)]
        two: bool,
    },
    /// Change the scope of a name that has no holder
    SetScope {
        /// The singleton, or the name of keyed actors or of a cluster supervisor
        name: String,
        /// The new scope
        #[arg(value_parser = ["global", "region"])]
        scope: String,
    },
    /// Say what would move, and what would stop, if a region or a node were lost
    Plan {
        /// The region, or the node as REGION/NODE
        #[arg(long, value_name = "REGION|NODE")]
        without: String,
    },
    /// Show when a singleton has moved, and why
    History {
        /// The singleton, or the name of keyed actors or of a cluster supervisor
        name: String,
    },
}
