//! The OpenAPI document, and the mistakes that a gateway refuses before it serves a request.

use quorate_regions::gateway::{Gateway, Routes};
use quorate_regions::prelude::*;
use serde_json::json;
use tests::simulate;

use super::one_node;
use super::program::{User, WALLETS, gateway, own_wallet};

#[message]
struct Page<T>(Vec<T>);

#[message]
struct Problem(u8);

#[test]
fn the_document_has_the_names_and_comments_of_the_code_and_nothing_private() {
    let document = gateway().openapi("bank", "1").unwrap();
    let (pay, schemas) = (
        &document["paths"]["/wallet/pay"]["post"],
        &document["components"]["schemas"],
    );
    assert_eq!(
        (&pay["operationId"], &pay["description"]),
        (&json!("wallet_pay"), &json!("Takes a payment."))
    );
    assert_eq!(pay["parameters"][0]["name"], "Idempotency-Key");
    let arguments = &pay["requestBody"]["content"]["application/json"]["schema"];
    assert_eq!(
        arguments["properties"],
        json!({ "cents": { "type": "integer", "format": "int64", "minimum": 0 } })
    );
    assert!(
        pay["responses"]["409"]
            .to_string()
            .contains("schemas/Declined")
    );
    let receipt = json!({
        "description": "The proof of a payment.",
        "type": "object",
        "properties": {
            "total": { "type": "integer", "format": "int64", "minimum": 0, "description": "The sum of all payments." },
            "payer": { "type": "string" },
        },
        "required": ["total", "payer"],
        "additionalProperties": true,
    });
    assert_eq!(schemas["Receipt"], receipt);
    let signal = &document["paths"]["/loans/{id}/signal/approval"]["post"];
    assert_eq!(signal["operationId"], "loans_signal_approval");
}

#[test]
fn generic_types_and_the_paths_of_resources_get_names_of_their_own() {
    let gateway = Gateway::<()>::new()
        .read("/pages", async |_, _: User| {
            Ok(Page(vec![Some(String::new())]))
        })
        .read("/pages/{id}", async |_, _: User| Ok(Page(vec![Problem(1)])))
        .write("/pages/{id}", async |_, _: User, (): ()| Ok(()));
    let document = gateway.openapi("pages", "1").unwrap();
    let names = document["components"]["schemas"].as_object().unwrap();
    let own_problem = format!("Problem_{:016x}", <Problem as Message>::SHAPE);
    for name in [
        "Page_Option_String",
        "Page_Problem",
        "Problem",
        &own_problem,
    ] {
        assert!(names.contains_key(name), "{name}: {names:?}");
    }
    let id = |path, verb| &document["paths"][path][verb]["operationId"];
    assert_eq!(id("/pages", "get"), "get_pages");
    assert_eq!(id("/pages/{id}", "get"), "get_pages_by_id");
    assert_eq!(id("/pages/{id}", "post"), "post_pages_by_id");
}

#[test]
fn each_number_has_a_format_and_a_field_that_an_older_server_lacks_is_not_required() {
    #[message]
    struct Größe {
        small: u16,
        count: u32,
        share: f64,
        #[ignorable]
        cents: i64,
    }

    let gateway = Gateway::<()>::new().write("/a", async |_, _: User, it: Größe| Ok(it));
    let document = gateway.openapi("a", "1").unwrap();
    let size = &document["components"]["schemas"]["Gr_f6_dfe"];
    let formats = ["small", "count", "share", "cents"].map(|it| &size["properties"][it]["format"]);
    assert_eq!(formats, ["int32", "int64", "double", "int64"]);
    assert_eq!(size["required"], json!(["small", "count", "share"]));
}

#[test]
fn a_route_that_would_be_unsafe_or_cannot_work_is_refused_with_its_remedy() {
    let at = |prefix| Routes::keyed(WALLETS, prefix, own_wallet);
    let (pay, new) = (|| at("/w").post(|it| it.pay), Gateway::<()>::new);
    for (gateway, words) in [
        (
            new().routes(at("/w").get(|it| it.pay)),
            "/w/pay cannot be served: a GET must change nothing",
        ),
        (
            new().routes(at("/w").post(|it| it.swap)),
            "`other` has a ref",
        ),
        (
            new().routes(at("/w").post(|it| it.refund)),
            "`receipt` has a private field",
        ),
        (
            new().routes(at("/w").post(|it| it.count)),
            "list the method by `stream` or `events`",
        ),
        (
            new().routes(
                at("/w")
                    .post(|it| it.swap)
                    .set("other", |_| -> ActorRef<super::program::Wallet> {
                        unreachable!()
                    }),
            ),
            "its reply has a ref",
        ),
        (
            new().routes(pay().set("payor", |_| String::new())),
            "did you mean `payer`?",
        ),
        (
            new().routes(pay().set("cents", |_| 1_u32)),
            "as `u32`, and the method takes `u64`",
        ),
        (
            new().routes(pay().post_once(|it| it.pay)),
            "know both it and /w/pay as `w_pay`",
        ),
        (
            new()
                .routes(pay())
                .write("/w/pay", async |_, _: User, (): ()| Ok(())),
            "/w/pay takes the same requests",
        ),
        (
            new().routes(pay().allow_missing_key()),
            "`allow_missing_key` follows `post_once`",
        ),
        (
            new().routes(at("/w/:id").get(|it| it.total)),
            "its path must be like",
        ),
        (
            new().routes(at("w").get(|it| it.total)),
            "its path must be like",
        ),
        (
            new().write("/a", async |_, _: User, _: Option<Option<u8>>| Ok(())),
            "an option within an option",
        ),
    ] {
        let refusal = gateway.openapi("bank", "1").expect_err(words).to_string();
        assert!(refusal.contains(words), "{refusal}");
    }
}

#[message]
struct Profile {
    pub name: String,
    password_hash: String,
}

#[message]
struct MarkedProfile {
    pub name: String,
    #[message(private)]
    password_hash: String,
}

#[test]
fn a_field_that_is_less_visible_than_others_needs_a_decision() {
    let unmarked = async |_, _: User, (): ()| Ok(Vec::<Profile>::new());
    let document = Gateway::<()>::new().write("/a", unmarked).openapi("a", "1");
    let refusal = document.expect_err("it is refused").to_string();
    assert!(
        refusal.contains("`password_hash` of `Profile`"),
        "{refusal}"
    );

    let marked = async |_, _: User, (): ()| Ok(Vec::<MarkedProfile>::new());
    let document = Gateway::<()>::new().write("/a", marked).openapi("a", "1");
    let document = document.expect("it is accepted").to_string();
    assert!(document.contains("MarkedProfile") && !document.contains("password_hash"));
}

#[test]
fn a_name_that_the_node_has_not_registered_is_refused() {
    simulate(async || {
        let (cluster, _) = one_node().await;
        let routes = Routes::keyed(
            Name::<super::program::Wallet>::new("purses"),
            "/p",
            own_wallet,
        );
        let gateway = Gateway::<()>::new().routes(routes.get(|it| it.total));
        let refusal = gateway
            .router(&cluster.node("east", 0).cluster())
            .unwrap_err();
        assert!(
            refusal.to_string().contains("no keyed actors \"purses\""),
            "{refusal}"
        );
    });
}
