//! A durable message for a regional name goes to the region that its sender names.

use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::simulate;

static DESK: Name<Clerk> = Name::new("desk");
static PEOPLE: Name<Clerk> = Name::new("people");
static LOCAL_DESK: Name<Clerk> = Name::new("local-desk");

#[actor]
struct Clerk(#[autosaved] u32);

#[actor]
impl Clerk {
    pub async fn tell(
        &self,
        region: Option<String>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        let people = cx.keyed(PEOPLE);
        let ann = match region {
            Some(region) => people.at(&region).get("ann"),
            None => people.get("ann"),
        };
        cx.send(ann.hear()).await
    }

    pub async fn tell_desk(&self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.send(cx.singleton(LOCAL_DESK).hear()).await
    }

    pub fn hear(&mut self) {
        self.0 += 1;
    }
}

#[test]
fn a_global_sender_must_name_the_region() {
    simulate(async || {
        let site = TestCluster::start_with(
            &[("east", 1), ("south", 1), ("west", 1)],
            |it| {
                it.set("singletons.people.scope", "region")
                    .set("singletons.local-desk.scope", "region")
                    .set("singletons.desk.home", ["west"])
            },
            |node| {
                (node.keyed(PEOPLE, |_| Clerk::spec()))
                    .singleton(DESK, Clerk::spec())
                    .singleton(LOCAL_DESK, Clerk::spec())
            },
        );
        let site = site.await.expect("it starts");
        site.settle().await.expect("it settles");
        let node = site.node("west", 0);
        let (desk, people) = (node.singleton(DESK), node.keyed(PEOPLE));

        desk.tell(Some("east".to_owned())).await.unwrap().unwrap();
        people.get("bob").tell(None).await.unwrap().unwrap();
        for refused in [desk.tell(None).await, desk.tell_desk().await] {
            let refused = format!("{refused:?}");
            assert!(refused.contains("must name its region"), "{refused}");
        }
        for (region, expected) in [("east", 1), ("west", 1)] {
            let heard = async || people.at(region).saved::<u32>("ann").await == Ok(Some(expected));
            site.until(heard).await.expect(region);
        }
    });
}
