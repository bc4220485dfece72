//! Reads the sections, and checks the rules between keys. Pure code: the host name is an argument.
//!
//! Every section is read to its end, even after a problem. If a check needs a value that could not
//! be read, the check is skipped.

mod databases;
mod node;
mod regions;
mod timings;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use self::databases::DatabaseCheck;
pub(crate) use self::node::is_public;
use self::regions::Regions;
use super::checked::Config;
use super::databases::{DatabaseSettings, StoreName, StoresConfig};
use super::problem::Problems;
use super::problem_kind::ProblemKind;
use super::raw::Raw;
use super::read::Section;
use super::schema::{
    AdminConfig, AdminKeys, ArchiveKeys, ClusterKeys, FormationKeys, NodeKeys, PostgresConfig,
    PostgresKeys, ROOT, SingletonConfig, SingletonKeys, TlsConfig, TlsKeys,
};
use super::values::places_by;
use super::words::{Failback, StoreKind};
use crate::id::{ResourceName, SingletonScope};

/// Checks the whole tree. Returns `None` if there was a problem.
pub(super) fn check(
    root: Raw,
    folder: &Path,
    host_name: &str,
    problems: &Problems,
) -> Option<Config> {
    let root = Section::root(root, folder, problems.clone());
    let mut cluster_keys = ClusterKeys::of(&root.section("cluster"));
    let node_keys = NodeKeys::of(&root.section("node"));
    cluster_keys.form.default = Some(!node::listens_publicly(&node_keys));
    let cluster = cluster_keys.read();
    let timings = timings::check(&root.section("timings"));
    let formation = FormationKeys::of(&root.section("formation")).read();
    let tls_field = root.get("tls", "a [section]");
    let has_tls = tls_field.is_some();
    let tls = tls_field.and_then(|field| tls(&field.section()?));
    let admin_field = root.get("admin", "an [admin] section");
    let has_access_file = cluster_keys.access_file.get().flatten().is_some();
    let admin = admin_field.and_then(|field| admin(&field.section()?, has_access_file));
    // `None` if `[tls]` is invalid, because it is then unknown whether `ca` is set.
    let has_ca = match &tls {
        None if has_tls => None,
        tls => Some(matches!(tls, Some(TlsConfig::Files { .. }))),
    };
    let may_form = cluster_keys.form.get() != Some(false);
    let regions = regions::check(&root, has_ca, may_form).unwrap_or_default();
    let written_data_dir = node::written_text(node_keys.data_dir.written.as_ref()).into();
    let node = node::check(node_keys, &regions, has_tls, host_name);
    let mut databases = DatabaseCheck::new(&root, &regions);
    let names = names(&root.section("singletons"), &regions, &mut databases);
    let archive = root.get("archive", "an [archive] section");
    let archive = archive.and_then(|field| ArchiveKeys::of(&field.section()?).read());
    databases.add_archives(&root, archive.as_ref());
    let stores = StoresConfig {
        postgres: postgres(&root, &names, &databases.settings),
        names: names.stores,
    };
    root.allow_only(ROOT);
    let config = Config {
        cluster: cluster?,
        node: node?,
        tls,
        admin,
        timings: timings?,
        formation: formation?,
        regions: regions.valid,
        singletons: names.sections,
        default_homes: names.default_homes,
        stores,
        databases: databases.settings,
        archive,
        folder: folder.to_owned(),
        written_data_dir,
    };
    if problems.is_empty()
        && let Some(goal) = config.cluster.survive
        && let Some((why, instead)) = config.obstacle_to(goal)
    {
        let goal = goal.as_str();
        let kind = ProblemKind::CannotSurvive { goal, why, instead };
        cluster_keys.survive.report(kind);
    }
    problems.is_empty().then_some(config)
}

fn tls(section: &Section) -> Option<TlsConfig> {
    let written = |key| section.get(key, "");
    let has_files = ["ca", "cert", "key"]
        .into_iter()
        .any(|key| written(key).is_some());
    if has_files && let Some(secret_file) = written("secret_file").or(written("credential_file")) {
        let with = "tls.ca, tls.cert and tls.key";
        return secret_file.refuse(ProblemKind::Excluded { with });
    }
    let keys = TlsKeys::of(section);
    if !has_files {
        let credential = keys.credential_file.get()?;
        let secret_file = credential.or_else(|| keys.secret_file.get())?;
        return Some(TlsConfig::Secret { secret_file });
    }
    let (ca, cert, key) = (keys.ca.get(), keys.cert.get(), keys.key.get());
    Some(TlsConfig::Files {
        ca: ca?,
        cert: cert?,
        key: key?,
    })
}

fn admin(section: &Section, has_access_file: bool) -> Option<AdminConfig> {
    let mut keys = AdminKeys::of(section);
    let (listen, write) = (keys.listen.get(), keys.write.get());
    let is_open = listen.is_some_and(is_public) && !has_access_file;
    if is_open || write == Some(true) {
        // Without a token, any machine could use a public address. And if `write` is set, even a
        // web page in the operator's browser could send requests that change the cluster.
        keys.token_file.require();
    }
    if keys.cert.written.is_some() || keys.key.written.is_some() {
        keys.cert.require();
        keys.key.require();
    }
    let admin = keys.read()?;
    if admin.write && admin.is_unencrypted() {
        keys.write.report(ProblemKind::Conflict {
            why: "an operator's token would cross the network unencrypted".to_owned(),
            instead: "also `cert` and `key`, or `behind_tls_proxy = true` if a proxy encrypts"
                .to_owned(),
        });
    }
    Some(admin)
}

/// All sections `[singletons.NAME]`.
#[derive(Default)]
struct Names {
    sections: BTreeMap<ResourceName, SingletonConfig>,
    default_homes: BTreeSet<ResourceName>,
    stores: BTreeMap<ResourceName, StoreKind>,
}

fn names(section: &Section, regions: &Regions, databases: &mut DatabaseCheck) -> Names {
    let mut names = Names::default();
    for (name, section) in section.named::<ResourceName>("[singletons.billing]") {
        let Some(section) = section else { continue };
        let mut keys = SingletonKeys::of(&section);
        keys.home.default = Some(regions.hosts.clone());
        keys.home.read_by(|field| regions.home(field));
        if keys.failback.get() == Some(Failback::Manual) {
            let without = "failback = \"auto\"";
            let unused = ProblemKind::Unused { without };
            keys.failback_after.read_by(|field| field.refuse(unused));
        }
        let store = keys.store.get().flatten();
        names.stores.extend(name.clone().zip(store));
        let default_home = name.clone().filter(|_| keys.home.written.is_none());
        names.default_homes.extend(default_home);
        check_places(&keys, regions);
        name.as_ref().and_then(|it| databases.add_name(it, &keys));
        names.sections.extend(name.zip(keys.read()));
    }
    names
}

fn check_places(keys: &SingletonKeys, regions: &Regions) {
    if keys.places.written.is_none() {
        let without = "places";
        keys.unplaced.report(ProblemKind::Unused { without });
        return;
    }
    if keys.scope.get() == Some(SingletonScope::Regional) {
        let with = "scope = \"region\", which makes each region a place";
        keys.places.report(ProblemKind::Excluded { with });
    } else if keys.unplaced.get() == Some(false) {
        let without = "unplaced = true";
        keys.home.report(ProblemKind::Unused { without });
    }
    keys.places
        .read_by(|field| places_by(field, |list| regions.home(list)));
}

/// Returns the section `[postgres]`, and reports its missing keys if a name needs it.
fn postgres(root: &Section, names: &Names, databases: &DatabaseSettings) -> Option<PostgresConfig> {
    let is_needed = names
        .stores
        .values()
        .any(|kind| *kind == StoreKind::Postgres);
    if is_needed && root.get("postgres", "").is_none() {
        return PostgresKeys::of(&root.section("postgres")).read();
    }
    let section = databases.sections.get(&StoreName::Postgres);
    section.map(|it| it.connection.clone())
}
