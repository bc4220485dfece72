//! Calls and casts between nodes with other types.

use quorate::durable::MemoryStore;
use quorate::prelude::*;

use super::{Server, counted, new, old, swapped, with_coupon};

fn mismatch<T>(method: &'static str) -> Result<T, CallError> {
    Err(CallError::SchemaMismatch {
        actor: "shop::Desk",
        method,
    })
}

#[tokio::test]
async fn an_old_caller_reaches_a_new_actor() {
    let server = Server::start(new::Desk::spec(), &MemoryStore::default()).await;
    let desk = server.caller::<old::Desk>().await;
    assert_eq!(desk.take(old::paid("tea")).await, Ok(old::paid("tea")));
    assert_eq!(
        desk.item_of(old::paid("a pound of tea")).await.unwrap(),
        "a pound of tea"
    );
    assert_eq!(desk.transfer(1, 2).await.unwrap(), "(1, 2, None)");
    assert_eq!(
        server.caller::<new::Desk>().await.orders().await,
        Ok(vec![new::paid("tea")])
    );
    assert!(server.system.take_refused_methods().is_empty());
}

#[tokio::test]
async fn an_old_actor_refuses_only_the_calls_that_use_new_parts() {
    let server = Server::start(old::Desk::spec(), &MemoryStore::default()).await;
    let desk = server.caller::<new::Desk>().await;
    let refunded = new::Order {
        status: Some(new::Status::Refunded(5)),
        ..new::paid("tea")
    };
    assert_eq!(desk.take(refunded).await, mismatch("take"));
    assert_eq!(desk.take(with_coupon("tea")).await, mismatch("take"));
    assert_eq!(
        desk.transfer(1, 2, Some("rent".to_owned())).await,
        mismatch("transfer")
    );
    assert_eq!(server.system.take_refused_methods().len(), 2);

    let visited = new::Order {
        visits: 3,
        ..new::paid("tea")
    };
    assert_eq!(desk.take(visited).await, Ok(new::paid("tea")));
    assert_eq!(desk.transfer(1, 2, None).await.unwrap(), "(1, 2)");
    assert_eq!(desk.orders().await, Ok(vec![new::paid("tea")]));
}

#[tokio::test]
async fn a_reply_with_a_new_part_fails_as_handled_and_names_the_field() {
    let server = Server::start(new::Desk::spec(), &MemoryStore::default()).await;
    server
        .caller::<new::Desk>()
        .await
        .take(with_coupon("tea"))
        .await
        .unwrap();
    let error = server
        .caller::<old::Desk>()
        .await
        .orders()
        .await
        .unwrap_err();
    assert!(error.may_have_been_handled());
    assert!(
        error.to_string().contains("`reply.coupon` is set"),
        "{error}"
    );
}

#[tokio::test]
async fn a_required_field_is_neither_invented_nor_dropped() {
    let server = Server::start(old::Desk::spec(), &MemoryStore::default()).await;
    let desk = server.caller::<counted::Desk>().await;
    assert_eq!(
        desk.item_of(counted::paid("tea")).await,
        mismatch("item_of")
    );
    assert_eq!(desk.orders().await, mismatch("orders"));
}

#[tokio::test]
async fn equal_shapes_hide_neither_other_numbers_nor_swapped_arguments() {
    let server = Server::start(old::Desk::spec(), &MemoryStore::default()).await;
    let desk = server.caller::<swapped::Desk>().await;
    assert_eq!(
        desk.take(swapped::paid("tea")).await,
        Ok(swapped::paid("tea"))
    );
    assert_eq!(
        server.caller::<old::Desk>().await.orders().await,
        Ok(vec![old::paid("tea")])
    );
    assert_eq!(desk.transfer(1, 2).await, mismatch("transfer"));
}

#[tokio::test]
async fn converted_casts_keep_their_order_behind_a_full_mailbox() {
    let server = Server::start(new::Desk::spec(), &MemoryStore::default()).await;
    let desk = server.caller::<old::Desk>().await;
    let orders: Vec<_> = (0..100).map(|it| old::paid(&it.to_string())).collect();
    for order in &orders {
        desk.take(order.clone()).cast().unwrap();
    }
    assert_eq!(desk.orders().timeout(tests::PATIENCE).await, Ok(orders));
}
