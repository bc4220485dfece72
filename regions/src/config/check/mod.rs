//! Turns the tree into the checked configuration. Pure code: the host name is an argument.
//!
//! Every section is read to its end, even after a problem. If a check needs a value that could not
//! be read, the check is skipped.

mod admin;
mod discovery;
mod node;
mod regions;
mod singletons;
mod timings;
mod tls;

use std::time::Duration;

use crate::id::Epoch;

use super::checked::{ClusterConfig, Config, FormationConfig};
use super::problem::Problems;
use super::problem_kind::ProblemKind;
use super::raw::Raw;
use super::read::{Field, Section};
use super::schema;
use super::survival;
use super::words::SurvivalGoal;
use tls::Tls;

/// Maximum of every duration in the file.
const DURATION_MAX: Duration = Duration::from_hours(24);

/// Checks the whole tree. Returns `None` if there was a problem.
pub(super) fn check(root: Raw, host_name: &str, problems: &mut Problems) -> Option<Config> {
    let mut root = Section::root(root);
    let (cluster, survive) = cluster(&mut root, problems);
    let timings = timings::check(root.section("timings", problems), problems);
    let formation = formation(&mut root, problems);
    let tls = tls::check(&mut root, problems);
    let admin = admin::check(&mut root, problems);
    let regions = regions::check(&mut root, &tls, problems);
    let node = node::check(
        root.section("node", problems),
        &regions,
        !matches!(tls, Tls::Absent),
        host_name,
        problems,
    );
    let singletons = singletons::check(root.section("singletons", problems), &regions, problems);
    root.finish(schema::ROOT, problems);
    if !problems.is_empty() {
        return None;
    }
    let regions = regions.into_checked();
    let cluster = cluster?;
    if let (Some(field), Some(goal)) = (survive, cluster.survive)
        && let Some((why, instead)) = survival::obstacle(goal, &regions, &singletons)
    {
        let goal = goal.as_str();
        field.report(ProblemKind::CannotSurvive { goal, why, instead }, problems);
        return None;
    }
    Some(Config {
        cluster,
        node: node?,
        tls: match tls {
            Tls::Absent => None,
            Tls::Invalid => return None,
            Tls::Valid(tls) => Some(tls),
        },
        admin,
        timings: timings?,
        formation: formation?,
        regions,
        singletons,
    })
}

/// Returns the settings, and the key `survive` for a check that needs the other sections.
fn cluster(root: &mut Section, problems: &mut Problems) -> (Option<ClusterConfig>, Option<Field>) {
    let mut section = root.section("cluster", problems);
    let name = section.required("name", "name = \"shop\" in [cluster]", problems);
    let (form, epochs_after) = (section.optional("form"), section.optional("epochs_after"));
    let survive = section.optional("survive");
    section.finish(schema::CLUSTER, problems);
    let form = form.map_or(Some(true), |field| field.boolean("false", problems));
    if let Some(field) = epochs_after.as_ref().filter(|_| form == Some(false)) {
        let with = "cluster.form = false";
        field.report(ProblemKind::Excluded { with }, problems);
    }
    let epochs_after =
        epochs_after.map(|field| field.integer("1099511627776", 0..=i64::MAX, problems));
    let name = name.and_then(|name| name.name("\"shop\"", problems));
    let goals = [
        ("region", SurvivalGoal::Region),
        ("node", SurvivalGoal::Node),
    ];
    let goal = survive.as_ref().map(|field| field.word(&goals, problems));
    let checked = || {
        Some(ClusterConfig {
            name: name?,
            form: form?,
            epochs_after: match epochs_after {
                None => None,
                Some(epoch) => Some(Epoch(epoch?.unsigned_abs())),
            },
            survive: match goal {
                None => None,
                Some(goal) => Some(goal?),
            },
        })
    };
    (checked(), survive)
}

fn formation(root: &mut Section, problems: &mut Problems) -> Option<FormationConfig> {
    let mut section = root.section("formation", problems);
    let margin = section.optional("stable_margin");
    let replace_after = section.optional("replace_after");
    section.finish(schema::FORMATION, problems);
    let default = FormationConfig::default();
    let mut read = |field: Option<Field>, example, min, default| match field {
        None => Some(default),
        Some(field) => field.duration(example, min..=DURATION_MAX, problems),
    };
    let margin = read(
        margin,
        "\"5s\"",
        Duration::from_millis(100),
        default.stable_margin,
    );
    let replace_after = read(
        replace_after,
        "\"10m\"",
        Duration::from_secs(5),
        default.replace_after,
    );
    Some(FormationConfig {
        stable_margin: margin?,
        replace_after: replace_after?,
    })
}
