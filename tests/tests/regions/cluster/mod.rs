//! The cluster as a whole: its events, its groups, the distance between its regions, the errors
//! that a service passes on, and the cluster that users start in their tests.

pub(crate) mod config_file;
pub mod distance;
pub mod events;
pub mod groups;
mod http_answers;
pub mod test_cluster;

/// The compiler checks this against all conversions of the crates, also the private ones.
#[test]
fn a_program_may_convert_each_type_into_one_of_its_own() {
    struct Output<T>(T);

    impl<T> From<T> for Output<T> {
        fn from(value: T) -> Self {
            Self(value)
        }
    }

    assert_eq!(Output::<u8>::from(7).0, 7);
}
