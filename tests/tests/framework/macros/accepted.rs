//! Unusual declarations that compile and work, beside the checks for wrong ones.

use quorate::durable::MemoryStore;
use quorate::prelude::*;
use quorate::testing;

macro_rules! keeper {
    ($name:ident, $state:ty $(, $old:ty)*) => {
        #[actor]
        struct $name(#[autosaved($(from = $old),*)] $state);

        #[actor]
        impl $name {
            pub fn swap(&mut self, state: $state) -> $state {
                std::mem::replace(&mut self.0, state)
            }
        }
    };
}

keeper!(Old, Vec<u8>);
keeper!(Later, Option<Vec<u8>>, Vec<u8>);

#[test]
fn an_old_type_of_saved_state_may_be_generic_and_come_from_macro_rules() {
    testing::run(async {
        let (system, store) = (System::new("test"), MemoryStore::default());
        let old = system
            .spawn(Old::spec().store(store.clone()))
            .await
            .unwrap();
        old.swap(vec![7]).await.unwrap();
        let new = system.spawn(Later::spec().store(store)).await.unwrap();
        assert_eq!(new.swap(None).await, Ok(Some(vec![7])));
    });
}

#[actor]
#[derive(Default)]
struct Leaf {
    links: Vec<(ActorRef<Leaf>, ActorRef<Branch>)>,
}

#[actor(local)]
impl Leaf {
    pub fn links(&self) -> usize {
        self.count()
    }

    fn count(&self) -> usize {
        self.links.len()
    }
}

impl LeafHandle {
    async fn count(&self) -> usize {
        self.links().await.unwrap() + 1
    }
}

#[supervisor]
struct Branch {
    #[child(default)]
    leaf: Leaf,
    #[child]
    branches: DynamicSupervisor<Branch>,
}

#[test]
fn types_may_be_recursive_and_a_handle_may_reuse_the_name_of_a_private_method() {
    testing::run(async {
        let trunk = System::new("test").spawn(Branch::spec()).await.unwrap();
        let branch = trunk.branches.start(Branch::spec()).await.unwrap();
        assert_eq!(branch.leaf.count().await, 1);
    });
}
