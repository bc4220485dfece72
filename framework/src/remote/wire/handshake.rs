//! The handshake: two nodes find out whether they may talk, before anything else is read.
//!
//! ```text
//! connecting end                       accepting end
//!   Hello ------------------------------>  judge()
//!   judge_ack()  <---- HelloAck ---------    they fit
//!   HelloError   <---- HelloRefused -----    they do not fit
//! ```
//!
//! Each refusal carries the values of the end that refuses. So the log of either node shows both
//! ends' values, and an operator sees what to change. The layout of the three bodies is in
//! `docs/internals/wire-format.md`.
//!
//! Pure: bytes in, decisions out. It proves the identity of neither end: TLS does that before.

use super::upgrade;
use crate::message::fingerprint;

/// The oldest protocol version that this build speaks: that of the previous release.
pub const VERSION_MIN: u16 = 2;
/// The newest protocol version that this build speaks. Each release raises both numbers, so that
/// its nodes run only beside the previous release and the next.
pub const VERSION_MAX: u16 = 3;
/// The longest name of a cluster, a system or a node, in bytes.
pub const LABEL_BYTES_MAX: usize = 255;

const MAGIC: [u8; 8] = *b"QUORATE\0";
const FIXED_BYTES: usize = 32;
/// The offset of the byte that is 1 in a refusal with code 8, if it refuses a credential.
const UNAUTHORIZED_AT: usize = 20;

/// One end's description of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The oldest version it speaks.
    pub version_min: u16,
    /// The newest version it speaks.
    pub version_max: u16,
    /// The fingerprint of its archive format, see `fingerprint::format`.
    pub format: u32,
    /// Its cluster.
    pub cluster: String,
    /// The label of the system to which the connecting end wants to talk.
    pub system: String,
    /// The node's name.
    pub node: String,
    /// Tells apart the processes that have run under the node's name.
    pub incarnation: u64,
}

impl Hello {
    /// Describes a node that runs this build.
    pub fn new(cluster: &str, system: &str, node: &str, incarnation: u64) -> Self {
        Self {
            version_min: VERSION_MIN,
            version_max: VERSION_MAX,
            format: fingerprint::format(),
            cluster: cluster.to_owned(),
            system: system.to_owned(),
            node: node.to_owned(),
            incarnation,
        }
    }

    /// Returns the body of a `Hello` or a `HelloAck`.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.with_code(0)
    }

    /// Reads the body of a `Hello` or a `HelloAck`.
    ///
    /// # Errors
    /// [`HelloError::Malformed`].
    pub fn from_bytes(body: &[u8]) -> Result<Self, HelloError> {
        parse(body).map(|(_, hello, _)| hello)
    }

    fn with_code(&self, code: u32) -> Vec<u8> {
        let mut body = Vec::with_capacity(FIXED_BYTES + 64);
        body.extend_from_slice(&MAGIC);
        body.extend_from_slice(&code.to_le_bytes());
        body.extend_from_slice(&self.format.to_le_bytes());
        body.extend_from_slice(&self.version_min.to_le_bytes());
        body.extend_from_slice(&self.version_max.to_le_bytes());
        body.extend_from_slice(&upgrade::features(code).to_le_bytes());
        body.extend_from_slice(&self.incarnation.to_le_bytes());
        for label in [&self.cluster, &self.system, &self.node] {
            push_label(&mut body, label);
        }
        body
    }
}

/// Appends a text behind its length. A text that is too long is cut off.
fn push_label(body: &mut Vec<u8>, label: &str) {
    let label = &label[..label.floor_char_boundary(LABEL_BYTES_MAX)];
    body.push(label.len() as u8);
    body.extend_from_slice(label.as_bytes());
}

/// Two nodes may not talk. No session was opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HelloError {
    /// The other end's hello could not be read.
    #[error(
        "the other end's hello could not be read; check that the address is that of a quorate \
         listener"
    )]
    Malformed,
    /// No protocol version is spoken by both.
    #[error(
        "no common protocol version: this node speaks {}..={}, the other {}..={}. Only \
         neighbouring releases of Quorate run side by side, so upgrade by one release at a time, \
         or stop all nodes before you start the new release",
        .ours.0,
        .ours.1,
        .theirs.0,
        .theirs.1
    )]
    Version {
        /// Oldest and newest here.
        ours: (u16, u16),
        /// Oldest and newest there.
        theirs: (u16, u16),
    },
    /// The archives of the two builds differ.
    #[error(
        "the archive formats differ ({ours:08x} here, {theirs:08x} there): some dependency of one \
         build sets rkyv's `unaligned`, `big_endian` or `pointer_width_*` feature; build both \
         alike"
    )]
    Format {
        /// The fingerprint here.
        ours: u32,
        /// The fingerprint there.
        theirs: u32,
    },
    /// The other end belongs to another cluster.
    #[error(
        "this node belongs to cluster `{ours}`, the other to `{theirs}`; check the address, or \
         give both the same cluster name"
    )]
    Cluster {
        /// The cluster here.
        ours: String,
        /// The cluster there.
        theirs: String,
    },
    /// The listener serves no system with this label.
    #[error("the listener serves no system `{system}`; serve it there or ask for another")]
    NoSuchSystem {
        /// The label.
        system: String,
    },
    /// The other end is this node itself.
    #[error(
        "the other end is this node itself (`{node}`); use local refs, or give the nodes \
         different names"
    )]
    SameNode {
        /// Its name.
        node: String,
    },
    /// The listener has as many sessions as it allows.
    #[error(
        "node `{node}` has as many sessions as its listener allows; raise `sessions_max` there"
    )]
    Full {
        /// The listener's node.
        node: String,
    },
    /// The check of one end does not allow the other to open this session.
    #[error("{reason}")]
    Denied {
        /// The reason, as the end that denied it gives it.
        reason: String,
    },
    /// The other end does not accept this end's credential, and no other node of its cluster would.
    #[error("{reason}")]
    Unauthorized {
        /// The reason, as the end that denied it gives it.
        reason: String,
    },
    /// The other end refused with a code that this version does not know.
    #[error("the other end refused with the unknown code {code}; it may run a newer version")]
    Other {
        /// The code.
        code: u32,
    },
}

/// Decides whether two nodes may talk. Returns the version to speak.
///
/// Does not check whether the wanted system is served and whether there is room for a session: only
/// the listener knows these.
///
/// # Errors
/// [`HelloError::Version`], [`HelloError::Cluster`], [`HelloError::Format`] or
/// [`HelloError::SameNode`], in this order.
pub fn judge(ours: &Hello, theirs: &Hello) -> Result<u16, HelloError> {
    let version = ours.version_max.min(theirs.version_max);
    if version < ours.version_min.max(theirs.version_min) {
        return Err(HelloError::Version {
            ours: (ours.version_min, ours.version_max),
            theirs: (theirs.version_min, theirs.version_max),
        });
    }
    if ours.cluster != theirs.cluster {
        return Err(HelloError::Cluster {
            ours: ours.cluster.clone(),
            theirs: theirs.cluster.clone(),
        });
    }
    if ours.format != theirs.format {
        return Err(HelloError::Format {
            ours: ours.format,
            theirs: theirs.format,
        });
    }
    if ours.node == theirs.node && ours.incarnation == theirs.incarnation {
        return Err(HelloError::SameNode {
            node: ours.node.clone(),
        });
    }
    Ok(version)
}

/// Returns the body of a `HelloAck` with the chosen version.
pub fn ack(ours: &Hello, version: u16) -> Vec<u8> {
    Hello {
        version_min: version,
        version_max: version,
        ..ours.clone()
    }
    .to_bytes()
}

/// Returns the body of a `HelloRefused`.
pub fn refusal(ours: &Hello, error: &HelloError) -> Vec<u8> {
    let code = match error {
        HelloError::Malformed => 1,
        HelloError::Version { .. } => 2,
        HelloError::Format { .. } => 3,
        HelloError::Cluster { .. } => 4,
        HelloError::NoSuchSystem { .. } => 5,
        HelloError::SameNode { .. } => 6,
        HelloError::Full { .. } => 7,
        HelloError::Denied { .. } | HelloError::Unauthorized { .. } => 8,
        HelloError::Other { code } => *code,
    };
    let mut body = ours.with_code(code);
    if let HelloError::Denied { reason } | HelloError::Unauthorized { reason } = error {
        body[UNAUTHORIZED_AT] = matches!(error, HelloError::Unauthorized { .. }).into();
        push_label(&mut body, reason);
    }
    body
}

/// Reads a `HelloAck` at the connecting end. Returns the other end and the version to speak.
///
/// # Errors
/// Those of [`judge`], and [`HelloError::Malformed`]. An acknowledgement is checked like a hello,
/// so that neither end relies on the other end's checks.
pub fn judge_ack(ours: &Hello, body: &[u8]) -> Result<(Hello, u16), HelloError> {
    let theirs = Hello::from_bytes(body)?;
    let version = judge(ours, &theirs)?;
    Ok((theirs, version))
}

/// Reads a `HelloRefused` at the connecting end. `ours` in the error is this end.
pub fn read_refusal(ours: &Hello, body: &[u8]) -> HelloError {
    let Ok((code, theirs, reason)) = parse(body) else {
        return HelloError::Malformed;
    };
    match code {
        1 => HelloError::Malformed,
        2 => HelloError::Version {
            ours: (ours.version_min, ours.version_max),
            theirs: (theirs.version_min, theirs.version_max),
        },
        3 => HelloError::Format {
            ours: ours.format,
            theirs: theirs.format,
        },
        4 => HelloError::Cluster {
            ours: ours.cluster.clone(),
            theirs: theirs.cluster,
        },
        5 => HelloError::NoSuchSystem {
            system: ours.system.clone(),
        },
        6 => HelloError::SameNode { node: theirs.node },
        7 => HelloError::Full { node: theirs.node },
        8 if body[UNAUTHORIZED_AT] == 1 => HelloError::Unauthorized { reason },
        8 => HelloError::Denied { reason },
        code => HelloError::Other { code },
    }
}

/// Reads the code, the hello, and the reason behind it. Only a refusal with code 8 has a reason.
fn parse(body: &[u8]) -> Result<(u32, Hello, String), HelloError> {
    let (fixed, mut labels) = body
        .split_first_chunk::<FIXED_BYTES>()
        .ok_or(HelloError::Malformed)?;
    if fixed[..8] != MAGIC {
        return Err(HelloError::Malformed);
    }
    let u16_at = |at: usize| u16::from_le_bytes([fixed[at], fixed[at + 1]]);
    let u32_at = |at: usize| u32::from(u16_at(at)) | u32::from(u16_at(at + 2)) << 16;
    let mut label = || -> Result<String, HelloError> {
        let (length, rest) = labels.split_first().ok_or(HelloError::Malformed)?;
        let (text, rest) = rest
            .split_at_checked(usize::from(*length))
            .ok_or(HelloError::Malformed)?;
        labels = rest;
        std::str::from_utf8(text)
            .map(str::to_owned)
            .map_err(|_| HelloError::Malformed)
    };
    let (cluster, system, node) = (label()?, label()?, label()?);
    let reason = label().unwrap_or_default();
    let (version_min, version_max) =
        upgrade::spoken_versions(u32_at(8), (u16_at(16), u16_at(18)), u32_at(20));
    let hello = Hello {
        version_min,
        version_max,
        format: u32_at(12),
        cluster,
        system,
        node,
        incarnation: u64::from(u32_at(24)) | u64::from(u32_at(28)) << 32,
    };
    Ok((u32_at(8), hello, reason))
}
