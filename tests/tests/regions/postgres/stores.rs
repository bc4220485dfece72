//! The suite that all stores pass, for the records of keyed actors in the database.

macro_rules! with_server {
    ($store:ident, $file:ident: $($case:ident)*) => {$(
        #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        #[ignore = "needs PostgreSQL: .ci/run postgres"]
        async fn $case() {
            use crate::stores::site::{Site, Store};
            crate::stores::$file::$case(&Site::start(Store::$store).await).await;
        }
    )*};
}

crate::stores::suite!(keyed, with_server, Postgres, lifetimes);
