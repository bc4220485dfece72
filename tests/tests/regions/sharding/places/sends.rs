//! A durable message for a regional name goes to the region that its sender names.

use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::log_capture::LogCapture;
use tests::simulate;
use tracing::Level;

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
fn a_global_sender_names_the_region_or_is_warned_once() {
    simulate(async || {
        let (log, _guard) = LogCapture::install(Level::WARN);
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
        let warnings = || {
            let lines = log.take().into_iter();
            lines
                .filter(|it| it.contains("without naming a region"))
                .count()
        };

        desk.tell(Some("east".to_owned())).await.unwrap().unwrap();
        people.get("bob").tell(None).await.unwrap().unwrap();
        assert_eq!(warnings(), 0);
        for _ in 0..2 {
            desk.tell(None).await.unwrap().unwrap();
        }
        assert_eq!(warnings(), 1);
        desk.tell_desk().await.unwrap().unwrap();
        assert_eq!(warnings(), 1);
        for (region, expected) in [("east", 1), ("west", 3)] {
            let heard = async || people.at(region).saved::<u32>("ann").await == Ok(Some(expected));
            site.until(heard).await.expect(region);
        }
    });
}
