//! The signatures that the ends of a session tell each other (rules W56 and W57).
//!
//! An end announces the method signatures of an actor type when it creates its first ref to that
//! type. The receiver compares them with its own signatures once. So a message needs no schema of
//! its own, and costs nothing extra if the types are equal.

use std::any::TypeId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::open_session::OpenSession;
use crate::actor::request::Interface;
use crate::message::schema::{CallConversion, CallConversions, Mismatch, OwnMethod};
use crate::message::{Archive, Body, Message, decode_reply, shape};
use crate::remote::wire::frame::{Frame, RequestHead};
use crate::runtime::lock::Mutex;

/// The id of an [`Announcement`].
pub(super) const ID: u64 = shape::message_id("quorate", "schemas");

/// Once a session has sent this many bytes of signatures, it sends only the short, *opaque* form of
/// each further signature, which has hashes in place of the types. The peer can compare such a
/// signature, but cannot convert from it.
const SENT_BYTES_MAX: usize = 4 << 20;
/// The most bytes of announcements that a session takes.
const RECEIVED_BYTES_MAX: usize = 8 << 20;
/// The most bytes of changed signatures that a session parses. Parsed, they take far more memory.
const PARSED_BYTES_MAX: usize = 1 << 20;

#[quorate::message]
struct Announcement {
    /// The wire name of the actor.
    actor: String,
    /// The id, the shape and the signature of each method.
    methods: Vec<(u64, u64, String)>,
}

/// The types that this end has announced, and the bytes of their signatures.
#[derive(Default)]
pub(super) struct Announced(Mutex<(BTreeSet<TypeId>, usize)>);

impl Announced {
    /// Sends the signatures of an actor's methods, unless they were sent.
    pub(super) fn announce(&self, session: &OpenSession, interface: &Interface) {
        let announced = || self.0.lock();
        if announced().0.contains(&interface.id) || !session.is_open() {
            return;
        }
        let methods = (interface.methods)().into_iter().map(|method| {
            let (text, bytes) = (method.text(), &mut announced().1);
            *bytes += text.len();
            let text = if *bytes <= SENT_BYTES_MAX {
                text
            } else {
                method.opaque_text()
            };
            (method.id, method.shape, text)
        });
        let announcement = Announcement {
            actor: interface.name.to_owned(),
            methods: methods.collect(),
        };
        let archive = Archive::of(&announcement).as_bytes().to_vec();
        let head = RequestHead {
            target: 0,
            id: ID,
            shape: Announcement::SHAPE,
            request: 0,
            singleton: 0,
            epoch: 0,
            timeout: None,
            has_short_wait: false,
            trace: None,
        };
        session.outgoing().credits.spend(0, archive.len());
        session.send_frame(&Frame::Request {
            head,
            archive: archive.into(),
        });
        // The type is marked after the send, so that no message of another thread overtakes the
        // announcement. Two threads may both announce a type, which does no harm.
        announced().0.insert(interface.id);
    }
}

/// The signatures that the peer has announced, by the wire names of their actors.
#[derive(Default)]
pub(super) struct PeerSchemas {
    actors: BTreeMap<String, Signatures>,
    bytes: usize,
    parsed_bytes: usize,
    /// The conversions for each of this node's types of actors that the peer has called.
    compared: Vec<(&'static Interface, Option<Arc<CallConversions>>)>,
}

/// The signatures for each message id and shape (the hash of the types' structure). The instances
/// of a generic actor may have several signatures for the same pair.
type Signatures = BTreeMap<(u64, u64), BTreeSet<String>>;

impl PeerSchemas {
    /// Takes an announcement. The error says which rule the peer has broken.
    pub(super) fn insert(&mut self, head: &RequestHead, body: &Body) -> Result<(), &'static str> {
        self.bytes += body.as_bytes().len() + 64;
        if self.bytes > RECEIVED_BYTES_MAX {
            return Err("more than 8 MiB of schemas");
        }
        let announcement = decode_reply(body)
            .ok()
            .filter(|_| head.shape == Announcement::SHAPE);
        let Announcement { actor, methods } = announcement.ok_or("schemas that are not valid")?;
        self.compared.retain(|(own, _)| own.name != actor);
        let signatures = self.actors.entry(actor).or_default();
        for (id, shape, text) in methods {
            signatures.entry((id, shape)).or_default().insert(text);
        }
        Ok(())
    }

    /// Returns the conversions for an actor. `None` if none of its methods needs one.
    #[inline]
    pub(super) fn conversions(&mut self, own: &'static Interface) -> Option<Arc<CallConversions>> {
        match self.compared.iter().find(|(it, _)| std::ptr::eq(*it, own)) {
            Some((_, conversions)) => conversions.clone(),
            None => self.compare(own),
        }
    }

    #[cold]
    fn compare(&mut self, own: &'static Interface) -> Option<Arc<CallConversions>> {
        let mut conversions = CallConversions::new();
        if let Some(signatures) = self.actors.get(own.name) {
            for method in (own.methods)() {
                for (key, texts) in signatures.range((method.id, 0)..=(method.id, u64::MAX)) {
                    conversions.extend(
                        conversion(&method, texts, &mut self.parsed_bytes).map(|it| (*key, it)),
                    );
                }
            }
        }
        let conversions = (!conversions.is_empty()).then(|| Arc::new(conversions));
        self.compared.push((own, conversions.clone()));
        conversions
    }
}

/// Returns the conversion from the peer's signature to this program's method. Returns `None` if one
/// of the peer's signatures has the same encoding, so that no conversion is needed.
fn conversion(
    own: &OwnMethod,
    texts: &BTreeSet<String>,
    parsed_bytes: &mut usize,
) -> Option<Result<Arc<CallConversion>, Mismatch>> {
    if texts.contains(&own.text()) || texts.contains(&own.opaque_text()) {
        return None;
    }
    *parsed_bytes += texts.iter().map(String::len).sum::<usize>();
    if *parsed_bytes > PARSED_BYTES_MAX {
        return Some(Err(Mismatch::new(
            "exceeds the 1 MiB of changed schemas that a session converts",
        )));
    }
    let mut last = None;
    for text in texts {
        last = Some(own.conversion_for(text).transpose()?.map(Arc::new));
    }
    if texts.len() > 1 {
        return Some(Err(Mismatch::new(
            "has several types with this shape in the sender's program",
        )));
    }
    last
}
