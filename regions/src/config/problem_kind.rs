//! The kinds of problems in a configuration. Each has a description and a correction.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use super::duration::Printed;

/// Kind of a problem. Its text ends with a correction.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProblemKind {
    /// The text is not valid TOML. The rest of the file is not checked.
    Syntax {
        /// Message of the parser.
        message: String,
        /// The correction.
        instead: &'static str,
    },
    /// The file is too long.
    TooLong {
        /// Maximum size in bytes.
        bytes_max: usize,
    },
    /// The key does not exist in this section.
    UnknownKey {
        /// The most similar key.
        nearest: Option<&'static str>,
        /// All keys of the section.
        known: &'static [&'static str],
    },
    /// The environment variable does not match a key. All names that begin with `QUORATE_` are
    /// reserved.
    UnknownVariable {
        /// The most similar variable.
        nearest: Option<String>,
    },
    /// The variable matches two keys.
    AmbiguousVariable {
        /// Paths of the keys.
        keys: [String; 2],
    },
    /// The variable's value is not Unicode.
    NotUnicode,
    /// A required key is missing.
    Missing {
        /// A line to add.
        example: &'static str,
    },
    /// The value has the wrong type.
    WrongType {
        /// Type of the value.
        found: &'static str,
        /// Type that the key needs.
        expected: &'static str,
        /// A value of that type.
        example: &'static str,
    },
    /// The name is not valid.
    BadName {
        /// The name.
        text: String,
        /// Rule for names of this kind.
        rule: &'static str,
    },
    /// The text is not a duration.
    BadDuration {
        /// The text.
        text: String,
        /// A valid duration.
        example: &'static str,
    },
    /// The text is not an address.
    BadAddress {
        /// The text.
        text: String,
        /// Kind of address that the key needs.
        expected: &'static str,
        /// A valid address.
        example: &'static str,
    },
    /// The number is too small or too large.
    OutOfRange {
        /// The number.
        found: i64,
        /// Minimum.
        min: i64,
        /// Maximum.
        max: i64,
    },
    /// The duration is too short or too long.
    DurationOutOfRange {
        /// The duration.
        found: Duration,
        /// Minimum.
        min: Duration,
        /// Maximum.
        max: Duration,
    },
    /// The key does not allow this word.
    UnknownWord {
        /// The word.
        text: String,
        /// The words that the key allows.
        words: Vec<&'static str>,
    },
    /// The region does not exist.
    UnknownRegion {
        /// The name.
        text: String,
        /// All regions.
        known: Vec<String>,
        /// The most similar region.
        nearest: Option<String>,
    },
    /// The home region is a witness, which cannot run singletons.
    WitnessHome {
        /// The region.
        region: String,
        /// Regions that can run singletons.
        hosts: Vec<String>,
    },
    /// Two regions would find the same nodes.
    SameNodes {
        /// The other region.
        region: String,
    },
    /// The list has the same entry twice.
    Repeated {
        /// The entry.
        text: String,
    },
    /// The list or text is empty.
    Empty {
        /// A valid value.
        example: &'static str,
    },
    /// The number of voters is even.
    EvenVoters {
        /// Number of voters.
        voters: u8,
    },
    /// `initial_voters` does not have as many names as the region has voters.
    InitialVoters {
        /// Number of names.
        named: usize,
        /// Number of voters.
        voters: u8,
    },
    /// The cluster has two regions.
    TwoRegions,
    /// Every region is a witness.
    NoHost,
    /// The configured cluster would not survive the loss that `cluster.survive` names.
    CannotSurvive {
        /// The loss: `node` or `region`.
        goal: &'static str,
        /// The obstacle.
        why: String,
        /// The correction.
        instead: &'static str,
    },
    /// The lease is too short to survive the loss of a region's Raft leader.
    LeaseTooShort {
        /// The lease.
        lease: Duration,
        /// Shortest valid lease.
        min: Duration,
        /// `election_max`.
        election_max: Duration,
        /// `heartbeat`.
        heartbeat: Duration,
        /// `stop_budget`.
        stop_budget: Duration,
    },
    /// The lease is longer than `lease_max`.
    LeaseAboveMax {
        /// The lease.
        lease: Duration,
        /// `lease_max`.
        lease_max: Duration,
    },
    /// The stop budget is longer than a quarter of the lease.
    StopBudgetTooLong {
        /// `stop_budget`.
        stop_budget: Duration,
        /// Maximum.
        max: Duration,
    },
    /// The call timeout is longer than half of the lease.
    CallTimeout {
        /// The call timeout.
        call_timeout: Duration,
        /// Maximum.
        max: Duration,
    },
    /// `election_min` is shorter than three heartbeats.
    ElectionTooHasty {
        /// `election_min`.
        election_min: Duration,
        /// `heartbeat`.
        heartbeat: Duration,
    },
    /// `election_max` is shorter than 1.5 times `election_min`, so that elections would collide.
    ElectionTooNarrow {
        /// `election_min`.
        election_min: Duration,
        /// `election_max`.
        election_max: Duration,
    },
    /// The key cannot be used together with others.
    Excluded {
        /// The other keys.
        with: &'static str,
    },
    /// The key does nothing unless another key is set.
    Unused {
        /// The other key.
        without: &'static str,
    },
    /// Other machines could reach the listener, and nodes have no certificates.
    Insecure {
        /// The address.
        listen: SocketAddr,
    },
    /// This version does not support the setting.
    NotYet {
        /// The missing feature.
        feature: &'static str,
        /// An alternative that works now.
        instead: &'static str,
    },
    /// A database, a place or an archive does not fit the rest of the file.
    #[non_exhaustive]
    Conflict {
        /// The cause.
        why: String,
        /// The correction.
        instead: String,
    },
}

impl fmt::Display for ProblemKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.what(f)?;
        let asks = matches!(
            self,
            Self::UnknownKey {
                nearest: Some(_),
                ..
            } | Self::UnknownVariable { nearest: Some(_) }
                | Self::UnknownRegion {
                    nearest: Some(_),
                    ..
                }
        );
        f.write_str(if asks {
            "? write instead: "
        } else {
            "; write instead: "
        })?;
        self.instead(f)
    }
}

impl ProblemKind {
    fn what(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Syntax { message, .. } => write!(f, "not TOML: {message}"),
            Self::TooLong { bytes_max } => write!(f, "longer than {bytes_max} bytes"),
            Self::UnknownKey { nearest: Some(nearest), .. } => write!(f, "no such key; did you mean `{nearest}`"),
            Self::UnknownKey { nearest: None, .. } => f.write_str("no such key"),
            Self::UnknownVariable { nearest: Some(nearest) } => write!(f, "no such variable; did you mean `{nearest}`"),
            Self::UnknownVariable { nearest: None } => {
                f.write_str("no such variable; names that begin with QUORATE_ override keys of the file")
            }
            Self::AmbiguousVariable { keys: [a, b] } => write!(f, "it matches both `{a}` and `{b}`"),
            Self::NotUnicode => f.write_str("its value is not Unicode"),
            Self::Missing { .. } => f.write_str("missing"),
            Self::WrongType { found, expected, .. } => write!(f, "{expected} is needed, this is {found}"),
            Self::BadName { text, .. } => write!(f, "{text:?} is not a name"),
            Self::BadDuration { text, .. } => write!(f, "{text:?} is not a duration"),
            Self::BadAddress { text, expected, .. } => write!(f, "{text:?} is not {expected}"),
            Self::OutOfRange { found, min, max } => write!(f, "{found} is not between {min} and {max}"),
            Self::DurationOutOfRange { found, min, max } => {
                write!(f, "{} is not between {} and {}", Printed(*found), Printed(*min), Printed(*max))
            }
            Self::UnknownWord { text, .. } => write!(f, "{text:?} is not allowed here"),
            Self::UnknownRegion { text, nearest: Some(nearest), .. } => {
                write!(f, "there is no region {text:?}; did you mean {nearest:?}")
            }
            Self::UnknownRegion { text, nearest: None, .. } => write!(f, "there is no region {text:?}"),
            Self::WitnessHome { region, .. } => write!(f, "{region:?} is a witness, which votes but runs no singletons"),
            Self::SameNodes { region } => {
                write!(f, "it finds nodes of the region {region:?}, and a node belongs to one region")
            }
            Self::Repeated { text } => write!(f, "{text:?} is listed twice"),
            Self::Empty { .. } => f.write_str("empty"),
            Self::EvenVoters { voters } => {
                write!(f, "{voters} is even, and survives no more failures than {}", voters.saturating_sub(1))
            }
            Self::InitialVoters { named, voters } => write!(f, "{named} nodes are named, and the region has {voters} voters"),
            Self::TwoRegions => f.write_str(
                "two regions cannot both survive the loss of the other: neither of them alone is a majority of regions",
            ),
            Self::CannotSurvive { goal, why, .. } => write!(f, "the cluster would not survive the loss of a {goal}: {why}"),
            Self::NoHost => f.write_str("every region is a witness, so no region can run singletons"),
            Self::LeaseTooShort { lease, election_max, heartbeat, stop_budget, .. } => write!(
                f,
                "a lease of {} cannot survive the loss of a region's Raft leader: \
                 lease >= 16/7 * (election_max {} + heartbeat {} + stop_budget {}) does not hold",
                Printed(*lease),
                Printed(*election_max),
                Printed(*heartbeat),
                Printed(*stop_budget)
            ),
            Self::LeaseAboveMax { lease, lease_max } => {
                write!(f, "a lease of {} is longer than lease_max, {}", Printed(*lease), Printed(*lease_max))
            }
            Self::StopBudgetTooLong { stop_budget, .. } => write!(
                f,
                "a stop_budget of {} is longer than a quarter of the lease: one lost renewal could end the lease",
                Printed(*stop_budget)
            ),
            Self::CallTimeout { call_timeout, .. } => write!(
                f,
                "{} is longer than half of the lease, within which an attempt must end",
                Printed(*call_timeout)
            ),
            Self::ElectionTooHasty { election_min, heartbeat } => write!(
                f,
                "{} is shorter than three heartbeats of {}: one late heartbeat would start an election",
                Printed(*election_min),
                Printed(*heartbeat)
            ),
            Self::ElectionTooNarrow { election_min, election_max } => write!(
                f,
                "{} is too close to election_min, {}: voters would start elections at the same time",
                Printed(*election_max),
                Printed(*election_min)
            ),
            Self::Insecure { listen } => write!(
                f,
                "{listen} can be reached from other machines, and without [tls] anybody there could join the cluster"
            ),
            Self::Excluded { with } => write!(f, "it cannot be used together with {with}"),
            Self::Unused { without } => write!(f, "it has no effect without {without}"),
            Self::Conflict { why, .. } => f.write_str(why),
            Self::NotYet { feature, .. } => write!(f, "this version does not support {feature}"),
        }
    }

    fn instead(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLong { .. } => f.write_str("the path of a configuration file"),
            Self::UnknownKey {
                nearest: Some(nearest),
                ..
            } => f.write_str(nearest),
            Self::UnknownKey {
                nearest: None,
                known,
            } => write!(f, "one of {}", known.join(", ")),
            Self::UnknownVariable {
                nearest: Some(nearest),
            } => f.write_str(nearest),
            Self::UnknownVariable { nearest: None } => f.write_str(
                "QUORATE_<SECTION>_<KEY>, for a section and a key that exist, or nothing",
            ),
            Self::AmbiguousVariable { .. } => f.write_str("the key, in the file"),
            Self::NotUnicode => f.write_str("text in UTF-8"),
            Self::Missing { example }
            | Self::WrongType { example, .. }
            | Self::BadAddress { example, .. }
            | Self::Empty { example } => f.write_str(example),
            Self::BadName { rule, .. } => f.write_str(rule),
            Self::BadDuration { example, .. } => {
                write!(f, "a number and ms, s, m, h or d, such as {example}")
            }
            Self::OutOfRange { min, max, .. } => write!(f, "a number from {min} to {max}"),
            Self::DurationOutOfRange { found, min, max } => {
                write!(f, "\"{}\"", Printed(*if found < min { min } else { max }))
            }
            Self::UnknownWord { words, .. } => write!(f, "{}", Alternatives(words)),
            Self::UnknownRegion {
                nearest: Some(nearest),
                ..
            } => write!(f, "{nearest:?}"),
            Self::UnknownRegion { known, .. } if known.is_empty() => {
                f.write_str("[regions.NAME] sections first")
            }
            Self::UnknownRegion { known, .. } => write!(f, "{}", Alternatives(known)),
            Self::WitnessHome { hosts, .. } if hosts.is_empty() => {
                f.write_str("a region without `witness = true`")
            }
            Self::WitnessHome { hosts, .. } => write!(f, "{}", Alternatives(hosts)),
            Self::SameNodes { .. } => {
                f.write_str("a DNS name or a list that has the nodes of this region only")
            }
            Self::Repeated { .. } => f.write_str("it once"),
            Self::EvenVoters { voters } => {
                write!(
                    f,
                    "{} or {}",
                    voters.saturating_sub(1),
                    voters.saturating_add(1)
                )
            }
            Self::InitialVoters { voters, .. } => write!(f, "the names of {voters} nodes"),
            Self::TwoRegions => {
                f.write_str("a third [regions.NAME], with `witness = true` if it should only vote; or `form = false` in [cluster], if the cluster exists")
            }
            Self::NoHost => {
                f.write_str("`witness = false` in the regions that should run singletons")
            }
            Self::LeaseTooShort { min, .. } => {
                write!(
                    f,
                    "lease = \"{}\" or longer, or shorter elections",
                    Printed(*min)
                )
            }
            Self::LeaseAboveMax { lease, .. } => {
                write!(
                    f,
                    "a shorter lease, or on all nodes lease_max = \"{}\"",
                    Printed(*lease)
                )
            }
            Self::StopBudgetTooLong { max, .. } => {
                write!(
                    f,
                    "stop_budget = \"{}\" or shorter, or a longer lease",
                    Printed(*max)
                )
            }
            Self::CallTimeout { max, .. } => write!(f, "\"{}\" or shorter", Printed(*max)),
            Self::ElectionTooHasty { heartbeat, .. } => {
                write!(f, "\"{}\" or longer", Printed(heartbeat.saturating_mul(3)))
            }
            Self::ElectionTooNarrow { election_min, .. } => {
                write!(
                    f,
                    "\"{}\" or longer",
                    Printed(election_min.saturating_mul(3) / 2)
                )
            }
            Self::Insecure { listen } => write!(
                f,
                "secret_file = \"/etc/shop/secret\" in [tls], or listen = \"127.0.0.1:{}\"",
                listen.port()
            ),
            Self::Excluded { .. } => f.write_str("only one of them"),
            Self::Unused { without } => write!(f, "nothing, or also {without}"),
            Self::Conflict { instead, .. } => f.write_str(instead),
            Self::Syntax { instead, .. }
            | Self::CannotSurvive { instead, .. }
            | Self::NotYet { instead, .. } => f.write_str(instead),
        }
    }
}

/// Formats `"a", "b" or "c"`.
struct Alternatives<'a, S>(&'a [S]);

impl<S: AsRef<str>> fmt::Display for Alternatives<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, word) in self.0.iter().enumerate() {
            let separator = match index {
                0 => "",
                last if last + 1 == self.0.len() => " or ",
                _ => ", ",
            };
            write!(f, "{separator}{:?}", word.as_ref())?;
        }
        Ok(())
    }
}
