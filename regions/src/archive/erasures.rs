//! [`Erasures`]: the keys whose history is erased up to some tick (H8).
//!
//! An erasure is an empty object with the name `erased/TICK-ACTOR-PROOF`, so one listing reads all
//! erasures. `ACTOR` is a signature of the actor's name and key. `PROOF` is a signature of the text
//! before it.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::coverage::Coverage;
use super::error::ArchiveError;
use super::objects::{ArchiveStore, ItemRange, MergedItems, ObjectWriter, StoredObject};
use crate::backup::client::selection::receiver_name;
use crate::journal::{ArchiveItem, Tick};

const FOLDER: &str = "erased";

pub(super) struct Erasures {
    store: Arc<ArchiveStore>,
    /// The object names of the erasures, with their ticks.
    pub(super) names: BTreeMap<String, Tick>,
    /// For each actor's signature, the tick up to which that actor is erased.
    ticks: BTreeMap<String, Tick>,
}

impl Erasures {
    pub(super) async fn load(store: &Arc<ArchiveStore>) -> Result<Self, ArchiveError> {
        let (mut names, mut ticks) = (BTreeMap::new(), BTreeMap::new());
        let mut listed = store.list(FOLDER).await?;
        // A folder may have the hidden files of other programs.
        listed.retain(|it| !it.contains("/."));
        for name in listed {
            let Some((tick, actor)) = parse(store, &name) else {
                return Err(ArchiveError::UnknownKey(name));
            };
            let last = ticks.entry(actor.to_owned()).or_default();
            *last = tick.max(*last);
            names.insert(name, tick);
        }
        let store = Arc::clone(store);
        Ok(Self {
            store,
            names,
            ticks,
        })
    }

    /// Stores an erasure. Returns whether the store keeps versions of its objects.
    pub(super) async fn add(
        store: &ArchiveStore,
        name: &str,
        key: &str,
        tick: Tick,
    ) -> Result<bool, ArchiveError> {
        let signer = &store.keys.all()[0];
        let actor = hex::encode(signer.sign(&[&receiver_name("", name), key]));
        let text = format!("{FOLDER}/{tick:013}-{actor}");
        let name = format!("{text}-{}", hex::encode(signer.sign(&[&text])));
        Ok(store.put(&name, Vec::new()).await?.is_some())
    }

    /// Returns whether an item must be left out. `base_tick` is the first tick of the base that
    /// the item is from, if any.
    pub(super) fn hide(&self, (id, _): &ArchiveItem, base_tick: Tick) -> bool {
        if self.ticks.is_empty() {
            return false;
        }
        let tick = if id.tick == 0 { base_tick } else { id.tick };
        let erased = self.of_receiver(&receiver_name("", &id.part.name), &id.key);
        erased.is_some_and(|erased| tick <= erased)
    }

    /// Replaces an object by a copy without the erased items.
    pub(super) async fn rewrite(&self, name: &str, base_tick: Tick) -> Result<(), ArchiveError> {
        let mut object = StoredObject::open(Arc::clone(&self.store), name.to_owned()).await?;
        let summary: Coverage = object.summary().await?;
        self.copy(vec![name.to_owned()], name, &summary, base_tick)
            .await
    }

    /// Merges the objects `from` into the new object `to`, leaving out the erased items.
    pub(super) async fn copy(
        &self,
        from: Vec<String>,
        to: &str,
        summary: &Coverage,
        base_tick: Tick,
    ) -> Result<(), ArchiveError> {
        let (mut items, mut writer) = (MergedItems::default(), ObjectWriter::new(&self.store, to));
        items.add(&self.store, from, &ItemRange::default()).await?;
        while let Some(item) = items.next().await? {
            if !self.hide(&item, base_tick) {
                writer.add(&item).await?;
            }
        }
        writer.finish(summary).await
    }

    /// Returns the tick up to which the receiver of a message is erased.
    pub(super) fn of_receiver(&self, name: &str, key: &str) -> Option<Tick> {
        // Strip the name of the cluster, which is not part of the signature.
        let name = &name[name.find('/').filter(|_| !self.ticks.is_empty())?..];
        let actors = self
            .store
            .keys
            .all()
            .iter()
            .map(|it| hex::encode(it.sign(&[name, key])));
        actors.filter_map(|it| self.ticks.get(&it).copied()).max()
    }
}

fn parse<'a>(store: &ArchiveStore, name: &'a str) -> Option<(Tick, &'a str)> {
    let (text, proof) = name.rsplit_once('-')?;
    (store.keys.all().iter()).find(|it| hex::encode(it.sign(&[text])) == proof)?;
    let (tick, actor) = text.rsplit('/').next()?.split_once('-')?;
    Some((tick.parse().ok()?, actor))
}
