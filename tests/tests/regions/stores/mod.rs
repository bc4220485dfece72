//! One suite of tests that all stores pass. It uses each store through an actor in a cluster.
//!
//! - `contract`: the cases for every store. `lifetimes`: those for the stores of keyed actors.
//! - `autosaved`: the case for an actor whose state saves itself.
//! - `site`: the stores, and a cluster around each. `room`: the actor.
//!
//! The tests of PostgreSQL need a server, so `postgres::stores` defines them from the same lists.

pub(crate) mod autosaved;
pub(crate) mod contract;
pub(crate) mod lifetimes;
pub mod room;
pub(crate) mod site;

/// Defines the module `$module`, in which the macro `$test` makes a test of each case for `$store`.
macro_rules! suite {
    ($module:ident, $test:ident, $store:ident $(, $keyed:ident)?) => {
        mod $module {
            $test!($store, contract:
                a_state_outlives_its_actor_until_it_is_forgotten
                entries_outlive_their_actor_until_it_forgets_them
                a_key_a_value_and_a_save_have_bounds
                a_record_has_a_bound_only_in_the_stores_of_the_cluster
                a_repetition_gets_the_first_reply_also_from_a_later_instance
                many_idempotency_keys_outlive_a_crash_and_go_when_they_have_expired
                reminders_outlive_a_crash_and_are_never_early
                durable_messages_outlive_a_crash_and_count_once_in_their_order
            );
            $test!($store, autosaved: each_turn_outlives_a_crash_whole_or_not_at_all);
            $($test!($store, $keyed:
                expired_states_are_not_started_read_or_listed
                a_state_ends_at_its_lifetime_unless_its_actor_runs_and_idempotency_keys_stay
                a_restart_by_an_operator_does_not_end_the_lifetime_of_a_running_key
            );)?
        }
    };
}
pub(crate) use suite;

macro_rules! simulated {
    ($store:ident, $file:ident: $($case:ident)*) => {$(
        #[test]
        fn $case() {
            use super::site::{Site, Store};
            tests::simulate(async || super::$file::$case(&Site::start(Store::$store).await).await);
        }
    )*};
}

suite!(without_rows, simulated, WithoutRows);
suite!(memory, simulated, Memory);
suite!(file, simulated, File);
suite!(singleton, simulated, Singleton);
suite!(child, simulated, Child);
suite!(keyed, simulated, Keyed, lifetimes);
