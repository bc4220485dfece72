//! Lets the compiler find out whether the reply of a method can say [`NotFound`].

use std::marker::PhantomData;

use super::values::{HasReply, encode_reply_of};
use crate::durable::creation::{NotFound, NotFoundReply};

/// Finds the reply `R` by which the method `M` says "not found". [`LacksNotFound`] gives `None` if
/// there is none.
#[derive(Debug)]
pub struct NotFoundProbe<M, R>(PhantomData<(M, R)>);

impl<M, T, E> NotFoundProbe<M, Result<T, E>>
where
    M: HasReply<Reply = Result<T, E>>,
    E: From<NotFound>,
{
    /// Writes an `Err`.
    pub const REPLY: Option<NotFoundReply> =
        Some(|buf| encode_reply_of::<M>(&Err(NotFound.into()), buf));
}

/// See [`NotFoundProbe`].
pub trait LacksNotFound {
    /// See [`NotFoundProbe`].
    const REPLY: Option<NotFoundReply> = None;
}

impl<M, R> LacksNotFound for NotFoundProbe<M, R> {}
