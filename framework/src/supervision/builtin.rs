//! [`builtin_supervisor`]: implements the actor traits for the supervisors that this crate
//! provides, as `#[supervisor]` does for the supervisors of users.

/// Makes `$supervisor` a supervisor with the name `$name`, and makes the struct `$handle` the
/// handle that its refs deref to.
///
/// The handle must have a field `raw`. An optional second field receives the value that the
/// supervisor's spec returned when it built the children, such as their refs.
macro_rules! builtin_supervisor {
    (
        [$($generics:tt)*] $supervisor:ty, $name:literal, $handle:ty { raw $(, $children:ident)? }
    ) => {
        impl<$($generics)*> $crate::supervision::Supervisor for $supervisor {}

        #[diagnostic::do_not_recommend]
        impl<$($generics)*> $crate::actor::Actor for $supervisor {
            type Message = $crate::supervision::SupervisorMessage;
            type Envelope = $crate::supervision::SupervisorMessage;
            type Handle = $handle;
            type Absence = std::convert::Infallible;
            const POLICY: $crate::header::policy::Policy = $crate::header::policy::Policy::DEFAULT;
            const NAME: &'static str = $name;
            const WIRE: Option<$crate::actor::request::ActorWire<Self>> = None;

            fn is_async(message: &Self::Message) -> bool {
                match *message {}
            }

            fn handle_now(
                &mut self,
                message: Self::Message,
                _: &mut $crate::actor::context::Context<Self>,
            ) {
                match message {}
            }

            fn into_message(message: Self::Message) -> Self::Message {
                message
            }

            fn from_message(message: Self::Message) -> Self::Message {
                message
            }

            fn port(message: &mut Self::Message) -> &mut dyn $crate::actor::request::reply::Port {
                message.port()
            }
        }

        impl<$($generics)*> $crate::actor::ActorHandle<$supervisor> for $handle {
            fn from_raw(raw: $crate::actor::refs::raw_ref::RawRef<$supervisor>) -> Self {
                $(let $children = raw.children();)?
                Self { raw $(, $children)? }
            }

            fn raw(&self) -> &$crate::actor::refs::raw_ref::RawRef<$supervisor> {
                &self.raw
            }
        }

        impl<$($generics)*> Clone for $handle {
            fn clone(&self) -> Self {
                $(let $children = self.$children.clone();)?
                Self { raw: self.raw.clone() $(, $children)? }
            }
        }

        impl<$($generics)*> std::fmt::Debug for $handle {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                self.raw.fmt(f)
            }
        }

        impl<$($generics)*> std::fmt::Debug for $supervisor {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str($name)
            }
        }
    };
}

pub(super) use builtin_supervisor;
