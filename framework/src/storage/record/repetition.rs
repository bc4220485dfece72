//! Tells the repetition of a call from another call with the same idempotency key (rule E8).
//!
//! The *receipt* of a call has a hash of its arguments and perhaps its reply, both in the types of
//! the program that handled the call. A repetition may come from a second version of the program,
//! and reach a third. So a record also keeps each method signature that its receipts use. The
//! repeated arguments are converted to the saved signature, and the saved reply to the caller's.

use std::sync::Arc;

use super::key_receipts::KeyReceipt;
use crate::message::form::Form;
use crate::message::schema::{CallConversion, Conversion, Layout, OwnMethod, Signature};
use crate::message::{Body, shape};
use crate::storage::stored::{StoredData, prefixed};
use crate::storage::upgrade::earlier_text;
use crate::storage::{SaveError, StoredState};

/// A call with an idempotency key, as its caller has sent it.
pub(crate) struct ReceivedCall {
    pub(crate) key: String,
    pub(crate) digest: u64,
    pub(crate) arguments: Body,
    pub(crate) supplied: SuppliedArguments,
    pub(crate) method: OwnMethod,
    /// Set if the caller has other types than this program.
    pub(crate) conversion: Option<Arc<CallConversion>>,
}

/// The arguments that a server has added to its client's request. They may differ in a repetition,
/// so they are not compared.
#[quorate::message]
#[derive(Clone, Debug, Default)]
pub struct SuppliedArguments {
    /// The indexes of those arguments.
    pub indexes: Vec<u32>,
    /// The text that is compared in their place, such as the parameters of the request's path.
    pub origin: String,
}

/// The answer to an attempt. All variants but `Reply` correspond to variants of `CallError`.
#[quorate::message]
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum AttemptAnswer {
    /// The archive of the reply. Any refs in it are encoded as in a saved state.
    Reply(Vec<u8>),
    AlreadyHandled,
    KeyReused,
    TooOld,
    TooManyKeys,
    NoStore,
    NotSaved(SaveError),
}

/// The signature of all receipts of one method and one stored shape.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SavedSignature {
    /// The time at which the last of these receipts expires.
    pub(super) expires: u64,
    pub(super) shape: u64,
    pub(super) method: String,
    pub(super) text: String,
}

/// Returns the hash of a method's name and of its archived arguments.
pub(crate) fn digest(method: &str, arguments: &[u8]) -> u64 {
    let add = |hash, byte: &u8| shape::number(hash, u64::from(*byte));
    arguments.iter().fold(shape::start(method), add)
}

impl ReceivedCall {
    /// Returns the digest that the caller would have sent if it had the types of this program.
    pub(crate) fn own_digest(&self) -> u64 {
        let conversion = self.conversion.as_ref().map(|it| &it.arguments);
        let partial = || self.partial_digest(conversion, &self.method.arguments.layout);
        (!self.supplied.indexes.is_empty())
            .then(partial)
            .flatten()
            .or_else(|| self.digest_after(conversion?))
            .unwrap_or(self.digest)
    }

    /// Returns the answer to this call, whose idempotency key already has the receipt `first`.
    pub(crate) fn answer(&self, first: &KeyReceipt, saved: &[SavedSignature]) -> AttemptAnswer {
        let own = self.method.signature();
        let caller = self.conversion.as_ref().map_or(&own, |it| &it.caller);
        let reply = first.reply.as_ref().and_then(StoredState::data);
        let fits_reply = |it: &Signature| {
            reply.is_none_or(|reply| reply.shape == StoredState::shape_for(it.shape()))
        };

        let saved = saved
            .iter()
            .filter(|it| it.method == self.method.name)
            .map(|it| &*it.text);
        let texts = reply.and_then(StoredData::schema).into_iter().chain(saved);
        // Earlier releases saved no signatures, so this program's and the caller's are tried too.
        let known = texts
            .filter_map(|it| Signature::parse(it).ok())
            .chain([own.clone(), caller.clone()])
            .chain(earlier_text(&self.method.text()).and_then(|it| Signature::parse(&it).ok()));
        let mut known = known.filter(fits_reply);
        // A deploy may have added or removed supplied arguments, so either digest may match.
        let sent = (caller.arguments.clone()).with_ignorable(&self.supplied.indexes);
        let is_repeated = |first_types: &Signature| {
            let conversion = Conversion::between(&sent, &first_types.arguments);
            conversion.is_ok_and(|it| {
                self.digest_after(&it) == Some(first.digest)
                    || self.partial_digest(Some(&it), &first_types.arguments) == Some(first.digest)
            })
        };
        let without_reply = |is_repeated| {
            if is_repeated {
                AttemptAnswer::AlreadyHandled
            } else {
                AttemptAnswer::KeyReused
            }
        };
        let Some(reply) = reply else {
            return without_reply(known.any(|it| is_repeated(&it)));
        };
        match known.next() {
            None => without_reply(self.digest == first.digest),
            Some(first_types) if is_repeated(&first_types) => {
                Conversion::between(&first_types.reply, &caller.reply)
                    .and_then(|it| it.apply(&reply.body()))
                    .map_or(AttemptAnswer::AlreadyHandled, |it| {
                        AttemptAnswer::Reply(it.as_bytes().to_vec())
                    })
            }
            Some(_) => AttemptAnswer::KeyReused,
        }
    }

    fn digest_after(&self, conversion: &Conversion) -> Option<u64> {
        if conversion.is_identity() {
            return Some(self.digest);
        }
        let arguments = conversion.apply_in(Form::Saved, &self.arguments).ok()?;
        Some(digest(self.method.name, arguments.as_bytes()))
    }

    /// Returns the digest without the supplied arguments. The conversion leads to the types of
    /// `layout`.
    fn partial_digest(&self, conversion: Option<&Conversion>, layout: &Layout) -> Option<u64> {
        let SuppliedArguments { indexes, origin } = &self.supplied;
        let arguments = match conversion.filter(|it| !it.is_identity()) {
            Some(conversion) => conversion.apply_in(Form::Saved, &self.arguments).ok()?,
            None => self.arguments.clone(),
        };
        let json = layout.json_without(arguments.as_bytes(), indexes).ok()?;
        Some(digest(
            self.method.name,
            format!("{origin}\n{json}").as_bytes(),
        ))
    }
}

/// Returns a saved reply as JSON, if its signature is known.
pub(super) fn reply_as_json(reply: &StoredState, saved: &[SavedSignature]) -> Option<String> {
    let data = reply.data()?;
    let listed = || Some(&*saved.iter().find(|it| it.shape == data.shape)?.text);
    let signature = Signature::parse(data.schema().or_else(listed)?).ok()?;
    signature.reply.json(data.body().as_bytes()).ok()
}

/// Saves the signature of a new receipt. A saved signature may have the same shape but a different
/// encoding, such as after variants were renumbered. In that case the new signature is stored as a
/// prefix of the reply instead.
pub(super) fn save_signature(
    saved: &mut Vec<SavedSignature>,
    receipt: &mut KeyReceipt,
    own: &OwnMethod,
) {
    let (shape, expires) = (StoredState::shape_for(own.shape), receipt.expires);
    let looks_prefixed = receipt
        .reply
        .as_ref()
        .and_then(|it| it.data()?.schema())
        .is_some();
    let mut is_listed = true;
    match saved
        .iter_mut()
        .find(|it| it.method == own.name && it.shape == shape)
    {
        Some(same) if matches!(own.conversion_for(&same.text), Ok(None)) => {
            // Prefers this program's text of the signature, because it may mark more fields as
            // ignorable, which lets a later version of the program remove those fields.
            (same.expires, same.text) = (same.expires.max(expires), own.text());
        }
        Some(_) => is_listed = false,
        None => saved.push(SavedSignature {
            expires,
            shape,
            method: own.name.to_owned(),
            text: own.text(),
        }),
    }
    if let Some(reply) = receipt
        .reply
        .as_mut()
        .filter(|_| looks_prefixed || !is_listed)
    {
        reply.bytes = prefixed(&own.text(), &reply.bytes);
    }
}
