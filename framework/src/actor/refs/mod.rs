//! The addresses of actors.
//!
//! ```text
//! actor_ref    the typed address that programs hold
//! raw_ref      the address inside it: local, remote or redirected
//! recipient    one method of an actor, without the actor's type
//! redirect     refs that follow an actor which moves
//! held_casts   the casts that wait while such a ref has no target
//! cast_permit  the promise of a remote actor to wait for the casts of such a ref
//! unsent_casts the wait of a leaving node for all such casts
//! names        names that are unique in a system
//! ```

pub(crate) mod actor_ref;
pub(crate) mod cast_permit;
pub(crate) mod held_casts;
pub(crate) mod names;
pub(crate) mod raw_ref;
pub(crate) mod recipient;
pub(crate) mod redirect;
pub(crate) mod unsent_casts;
