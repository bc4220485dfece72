//! `quorate archive erase`: first stores an erasure, which makes all readers skip a key. Then
//! rewrites each object of the archive that contains the key (H8).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use quorate::durable::StoredState;
use tokio::time::{Instant, sleep};

use super::arguments::EraseArguments;
use super::catalog::{Catalog, list_bases, list_segments};
use super::erasures::Erasures;
use super::error::{ATTEMPTS_MAX, ArchiveError};
use super::objects::{ArchiveStore, ItemRange, MergedItems, REQUESTS_MAX};
use crate::backup::client::PROGRESS_EVERY;
use crate::backup::client::confined::confined_place;
use crate::backup::client::holders::Holders;
use crate::backup::client::selection::only;
use crate::backup::protocol::{BackupRequest, BasePage, BasePosition, NameKind};
use crate::config::Config;
use crate::id::Part;
use crate::journal::{ItemValue, JournalPage, JournalRequest, Tick};
use crate::os::wall_clock;
use crate::persistence::stored;
use crate::records::WallTime;
use crate::terminal::Printer;

/// The longest wait until the key's last saves have reached the archive.
const WRITE_WAIT: Duration = Duration::from_secs(5);

/// The erasure of one key from one archive.
struct KeyErasure<'a> {
    store: &'a Arc<ArchiveStore>,
    part: &'a Part,
    key: &'a str,
    /// The objects that are known to contain nothing that must be erased.
    clean: BTreeSet<String>,
    /// The number of objects that had to be rewritten.
    rewritten: usize,
}

/// Opens the archives that may have a name: first its own, and for a confined place also the common
/// archive, which has what the place saved before its confinement.
pub(crate) fn open_archives(config: &Config, name: &str) -> Result<Vec<Arc<ArchiveStore>>, String> {
    let place = confined_place(config, name);
    let mut stores = vec![ArchiveStore::open(config, place)?];
    if place.is_some() && config.archive().is_some() {
        stores.push(ArchiveStore::open(config, None).map_err(|why| of_common_archive(&why))?);
    }
    Ok(stores)
}

fn of_common_archive(why: &dyn Display) -> String {
    format!(
        "{why}\nThe common archive may have this place from before its confinement, so the command needs that archive too. Nothing was erased."
    )
}

/// Erases a key from the `stores` that [`open_archives`] has returned.
pub(crate) async fn erase(
    config: &Config,
    stores: &[Arc<ArchiveStore>],
    holders: Option<&Holders>,
    arguments: &EraseArguments,
    printer: &mut Printer<'_>,
) -> Result<(), ArchiveError> {
    let (own, key) = (&stores[0], &arguments.key);
    let mut archives = vec![(own, Catalog::load_all(own, WallTime(0)).await?)];
    if let Some(common) = stores.get(1) {
        let catalogs = Catalog::load_all(common, WallTime(0)).await;
        archives.push((common, catalogs.map_err(|why| of_common_archive(&why))?));
    }
    let part = part_of(arguments, archives.iter().flat_map(|it| &it.1))?;
    if confined_place(config, &part.name) != own.place.as_ref() {
        let name = &part.name;
        return Err(format!("{name} is confined; write that name with its place").into());
    }
    // An archive that has never had the place must not get even the signature of one of its keys.
    archives.retain(|(store, catalogs)| {
        let has_name = |it: &Catalog| it.coverage.names.contains_key(&part.name);
        Arc::ptr_eq(store, own) || catalogs.iter().any(has_name)
    });
    let present = match holders {
        Some(holders) => Some(check_forgotten(holders, &part, key).await?),
        None => None,
    };
    let (mut count, mut has_versions) = (0, false);
    for (store, catalogs) in &archives {
        let mut erasure = KeyErasure {
            store,
            part: &part,
            key,
            clean: BTreeSet::new(),
            rewritten: 0,
        };
        has_versions |= erasure
            .run(catalogs, present, printer)
            .await
            .map_err(|why| {
                format!("{why}\nSome objects may still have the key. Run this command again.")
            })?;
        count += erasure.rewritten;
    }
    let name = &part.name;
    if count == 0 {
        printer.line(format_args!(
            "warning: the archive has nothing of the key {key:?} of {name}; unless you have erased it before, check its spelling and its place"
        ));
    } else {
        printer.good(format_args!(
            "the key {key:?} of {name} is erased; {count} objects had it"
        ));
    }
    if has_versions {
        printer.line("warning: the bucket keeps versions, so the replaced and the deleted objects still have the key; delete their older versions, or let a rule of the bucket do that");
    }
    Ok(())
}

/// Returns the shard of the key.
fn part_of<'a>(
    arguments: &EraseArguments,
    catalogs: impl Iterator<Item = &'a Catalog>,
) -> Result<Part, String> {
    let names = catalogs.flat_map(|it| &it.coverage.names);
    let kinds: BTreeMap<_, _> = names.map(|(name, it)| (name.clone(), it.0)).collect();
    let name = only(
        &arguments.name,
        &kinds.keys().cloned().collect(),
        "the archive",
    )?;
    if kinds[&name] == NameKind::Singleton {
        return Err(format!(
            "{name} is a singleton, and only keys and children can be erased"
        ));
    }
    Ok(Part {
        shard: kinds[&name].shard_of(&arguments.key),
        name,
    })
}

/// Fails if the cluster still has data of the key, because the next base would archive it again.
/// Otherwise returns a tick that has ended, and that is at least the tick of every earlier save of
/// the key.
async fn check_forgotten(holders: &Holders, part: &Part, key: &str) -> Result<Tick, String> {
    let (survey, _) = holders.full_survey().await?;
    let request = BackupRequest::Journal(JournalRequest {
        names: BTreeSet::new(),
        from: None,
        after: None,
    });
    let mut asked = Vec::new();
    for (node, _) in survey.answers() {
        asked.push(node.ask::<JournalPage>(&request));
    }
    let tick = join_all(asked)
        .await
        .into_iter()
        .flatten()
        .map(|it| it.from)
        .max();
    if survey.kind(&part.name).is_some() {
        // Look the key up with the request that reads a page of a base (a full copy). An ordinary
        // load of the key would be recorded in the node's journal, and so put the key into the
        // archive again.
        let position = BasePosition {
            key: key.to_owned(),
            ..BasePosition::default()
        };
        let request = BackupRequest::Base(part.clone(), position);
        let page: BasePage = holders.ask(part, &request).await?;
        let has_data = |it: StoredState| it.has_own_data() || it.has_entries();
        if let Some((id, ItemValue::Loaded(actor))) = page.items.into_iter().next()
            && id.key == key
            && (actor.arguments.is_some() || actor.state.map(stored).is_some_and(has_data))
        {
            return Err(format!(
                "the cluster still has data of the key {key:?}, which would be archived again; delete it with `quorate forget`, and wait until its own messages have left. Nothing was erased."
            ));
        }
    }
    Ok(tick.unwrap_or(0))
}

/// Waits a little until `quorate archive run` has written the key's last saves, so that they can be
/// erased. If that command writes them later, its next merge leaves them out.
async fn until_written(
    store: &Arc<ArchiveStore>,
    history: &str,
    tick: Tick,
) -> Result<(), ArchiveError> {
    let (since, deadline) = (
        WallTime::from(wall_clock::now()),
        Instant::now() + WRITE_WAIT,
    );
    while Instant::now() < deadline {
        sleep(WRITE_WAIT / 10).await;
        let newest = Catalog::load(store, history.to_owned(), since).await?;
        if newest.coverage.followed().last() > Some(tick + 1_000) {
            break;
        }
    }
    Ok(())
}

impl KeyErasure<'_> {
    /// Hides the key, and then removes it from all histories. `present` is the cluster's tick, if
    /// the cluster runs. Returns whether the store keeps versions of its objects.
    async fn run(
        &mut self,
        catalogs: &[Catalog],
        present: Option<Tick>,
        printer: &mut Printer<'_>,
    ) -> Result<bool, ArchiveError> {
        let ends = catalogs
            .iter()
            .filter_map(|it| it.coverage.followed().last());
        let tick = ends.chain(present).max().unwrap_or(0);
        let has_versions = Erasures::add(self.store, &self.part.name, self.key, tick).await?;
        if let Some(catalog) = catalogs.last().filter(|_| present.is_some()) {
            until_written(self.store, &catalog.history, tick).await?;
        }
        for catalog in catalogs {
            self.clean_history(catalog, printer).await?;
        }
        Ok(has_versions)
    }

    /// Rewrites the objects of a history that contain the key. Repeats until a fresh listing shows
    /// none, because a concurrent merge may have copied the key into a new object.
    async fn clean_history(
        &mut self,
        catalog: &Catalog,
        printer: &mut Printer<'_>,
    ) -> Result<(), ArchiveError> {
        let others = catalog.coverage.bases.iter().filter(|it| it.0 != self.part);
        self.clean
            .extend(others.flat_map(|it| it.1).map(|it| catalog.base_name(*it)));
        let mut attempts = 1;
        loop {
            let mut objects = list_bases(self.store, &catalog.history).await?;
            let segments = list_segments(self.store, &catalog.history).await?;
            objects.extend(segments.into_keys().map(|it| (it, 0)));
            objects.retain(|name, _| !self.clean.contains(name));
            match self.clean_objects(objects, printer).await {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(error) if error.may_pass() && attempts < 2 * ATTEMPTS_MAX => attempts += 1,
                Err(error) => return Err(error),
            }
        }
    }

    /// Rewrites those of these objects that contain the key. They are not marked as clean yet,
    /// because a concurrent erasure of another key may replace them with its own copy, which still
    /// contains this key. Returns whether all objects were there and clean.
    async fn clean_objects(
        &mut self,
        objects: BTreeMap<String, Tick>,
        printer: &mut Printer<'_>,
    ) -> Result<bool, ArchiveError> {
        let (erasures, range) = (
            Erasures::load(self.store).await?,
            ItemRange::of_actor(self.part, self.key),
        );
        let (all, mut shown, mut unclean) = (objects.len(), Instant::now(), Vec::new());
        let mut searches = Vec::new();
        for object in objects {
            searches.push(search(self.store, object, &range, &erasures));
        }
        let mut searches = stream::iter(searches).buffered(REQUESTS_MAX);
        let mut are_all_there = true;
        while let Some(found) = searches.next().await {
            match found {
                Ok((object, true)) => unclean.push(object),
                Ok(((name, _), false)) => drop(self.clean.insert(name)),
                // A merge has deleted its input, so the next listing has its output.
                Err(ArchiveError::Missing(name)) => {
                    are_all_there = false;
                    self.clean.insert(name);
                }
                Err(error) => return Err(error),
            }
        }
        for (done, (name, base_tick)) in unclean.iter().enumerate() {
            if shown.elapsed() >= PROGRESS_EVERY {
                printer.progress(format_args!(
                    "{} of {all} objects have the key, and {done} are rewritten",
                    unclean.len()
                ));
                shown = Instant::now();
            }
            erasures.rewrite(name, *base_tick).await?;
            self.rewritten += 1;
        }
        Ok(are_all_there && unclean.is_empty())
    }
}

/// Returns the object, and whether it has an item in this range that must be erased.
async fn search(
    store: &Arc<ArchiveStore>,
    object: (String, Tick),
    range: &ItemRange,
    erasures: &Erasures,
) -> Result<((String, Tick), bool), ArchiveError> {
    let mut items = MergedItems::default();
    // The range need not cover effects: an object with an effect or a row of an actor also has a
    // record of that actor.
    items.add(store, vec![object.0.clone()], range).await?;
    while let Some(item) = items.next().await? {
        if erasures.hide(&item, object.1) {
            return Ok((object, true));
        }
    }
    Ok((object, false))
}
