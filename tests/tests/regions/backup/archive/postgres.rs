//! Records and tables in PostgreSQL go back to a moment like those in the regions.

use tests::PATIENCE;

use super::super::cart::{add, items, lines, only_carts, write};
use super::super::world::World;
use super::{ArchiveFolder, mark};
use crate::postgres::server::Server;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_moment_has_the_records_and_tables_of_the_database() {
    let (archive, server) = (ArchiveFolder::new(), Server::new().await);
    let configure = |it| {
        archive
            .add_to(it)
            .set("singletons.carts.store", "postgres")
            .set("postgres.url_file", server.file("url"))
            .set("postgres.timeout", PATIENCE)
    };
    let world = World::start(&[("east", 1)], configure, only_carts).await;
    let (ann, bob) = (world.cart("ann"), world.cart("bob"));
    // These lines are in a base, and the others in segments.
    write(&ann, 20, 1_000).await;
    let work = async {
        write(&bob, 30, 1_000).await;
        let moment = mark().await;
        for cart in [&ann, &bob] {
            add(cart, 1).await;
            write(cart, 40, 1_000).await;
        }
        moment
    };
    let moment = world.archiving(work).await;
    let restore = format!("restore --at {moment} --all --replace --prune --undo a.jsonl");
    world.prints(&restore, "restored 2 actors").await;
    for (cart, count) in [(&ann, 20), (&bob, 30)] {
        assert_eq!(items(cart).await, [0; 0]);
        assert_eq!(lines(cart).await.len(), count);
    }
}
