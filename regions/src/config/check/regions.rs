//! Checks `[regions.NAME]`: each region, and the set of regions.

use std::collections::BTreeMap;

use super::super::checked::{RegionConfig, TlsConfig};
use super::super::host_port::is_host_name;
use super::super::nearest::nearest;
use super::super::problem::Problems;
use super::super::problem_kind::ProblemKind;
use super::super::read::{Field, Section, distinct};
use super::super::schema;
use super::discovery;
use super::tls::Tls;
use crate::id::{NodeName, RegionName};

/// Maximum number of voters. More voters make a region slower, not safer.
const VOTERS_MAX: i64 = 9;
const LOST_GROUP: &str = "\"0f3c5a7e9b1d2f4a6c8e0b2d4f6a8c1e\"";

/// The regions, as far as they could be read.
pub(super) struct Regions {
    /// For each region, whether it is a witness, and its settings if they are valid.
    read: BTreeMap<RegionName, (bool, Option<RegionConfig>)>,
}

impl Regions {
    /// Reads the name of a region that must exist.
    pub(super) fn find(&self, field: &Field, problems: &mut Problems) -> Option<RegionName> {
        let text = field.text("\"us-east\"", problems)?;
        if let Some((name, _)) = self.read.get_key_value(text) {
            return Some(name.clone());
        }
        let nearest = nearest(text, self.read.keys().map(RegionName::as_str)).map(str::to_owned);
        let known = self.read.keys().map(ToString::to_string).collect();
        field.report(
            ProblemKind::UnknownRegion {
                text: text.to_owned(),
                known,
                nearest,
            },
            problems,
        );
        None
    }

    /// Returns the regions that are not witnesses.
    pub(super) fn hosts(&self) -> impl Iterator<Item = &RegionName> {
        self.read
            .iter()
            .filter(|(_, (witness, _))| !witness)
            .map(|(name, _)| name)
    }

    fn names_lost_group(&self) -> bool {
        let mut valid = self.read.values().filter_map(|(_, region)| region.as_ref());
        valid.any(|region| region.lost_group.is_some())
    }

    pub(super) fn into_checked(self) -> BTreeMap<RegionName, RegionConfig> {
        self.read
            .into_iter()
            .filter_map(|(name, (_, region))| Some((name, region?)))
            .collect()
    }
}

pub(super) fn check(root: &mut Section, tls: &Tls, problems: &mut Problems) -> Regions {
    let mut regions = Regions {
        read: BTreeMap::new(),
    };
    let Some(field) = root.required("regions", "[regions.us-east]", problems) else {
        return regions;
    };
    let (origin, path) = (field.key_origin.clone(), field.path.clone());
    let Some(mut section) = field.section("[regions.us-east]", problems) else {
        return regions;
    };
    let fields = section.rest();
    let count = fields.len();
    let mut discoveries = Vec::new();
    for (key, field) in fields {
        let name = RegionName::new(&key);
        if name.is_err() {
            let kind = ProblemKind::BadName {
                text: key,
                rule: RegionName::RULE,
            };
            problems.report(&field.key_origin, &field.path, kind);
        }
        let (witness, region, discovery) = region(field, tls, problems);
        if let (Ok(name), Some(region), Some(field)) = (&name, &region, discovery) {
            discoveries.push((name.clone(), region.discovery.clone(), field));
        }
        if let Ok(name) = name {
            regions.read.insert(name, (witness, region));
        }
    }
    discovery::check_overlaps(&discoveries, problems);
    match count {
        0 => problems.report(
            &origin,
            &path,
            ProblemKind::Empty {
                example: "[regions.us-east]",
            },
        ),
        1 if regions.names_lost_group() => problems.report(
            &origin,
            &path,
            ProblemKind::NotYet {
                feature: "lost_group in a cluster of one region",
                instead: "epochs_after in [cluster], so that a new cluster replaces the lost one",
            },
        ),
        2 => problems.report(&origin, &path, ProblemKind::TwoRegions),
        _ if regions.read.len() == count && regions.hosts().next().is_none() => {
            problems.report(&origin, &path, ProblemKind::NoHost);
        }
        _ => {}
    }
    regions
}

/// Returns whether the region is a witness, its settings if they are valid, and the key
/// `discovery`.
fn region(
    field: Field,
    tls: &Tls,
    problems: &mut Problems,
) -> (bool, Option<RegionConfig>, Option<Field>) {
    let Some(mut section) = field.section("[regions.us-east]", problems) else {
        return (false, None, None);
    };
    let voters = section.required("voters", "voters = 3", problems);
    let witness = section.optional("witness");
    let initial_voters = section.optional("initial_voters");
    let lost_group = section.optional("lost_group");
    let tls_names = match tls {
        Tls::Valid(TlsConfig::Files { .. }) => section.required(
            "tls_names",
            "tls_names = [\"*.us-east.internal\"]",
            problems,
        ),
        _ => section.optional("tls_names"),
    };
    let discovery = section.required("discovery", discovery::EXAMPLE, problems);
    section.finish(schema::REGION, problems);

    let voters = voters.and_then(|field| self::voters(&field, problems));
    let witness = witness.map_or(Some(false), |field| field.boolean("true", problems));
    let initial_voters = match initial_voters {
        None => Some(None),
        Some(field) => self::initial_voters(&field, voters, problems).map(Some),
    };
    let lost_group = match lost_group {
        None => Some(None),
        Some(field) => field.name(LOST_GROUP, problems).map(Some),
    };
    let tls_names = match (tls_names, tls) {
        (Some(field), Tls::Absent | Tls::Valid(TlsConfig::Secret { .. })) => {
            let without = "tls.ca";
            field.report(ProblemKind::Unused { without }, problems);
            None
        }
        (Some(field), _) => self::tls_names(&field, problems),
        (None, Tls::Valid(TlsConfig::Files { .. })) => None,
        (None, _) => Some(Vec::new()),
    };
    let methods = discovery
        .clone()
        .and_then(|field| discovery::check(field, problems));
    let checked = (|| {
        Some(RegionConfig {
            voters: voters?,
            witness: witness?,
            initial_voters: initial_voters?,
            lost_group: lost_group?,
            tls_names: tls_names?,
            discovery: methods?,
        })
    })();
    (witness.unwrap_or(false), checked, discovery)
}

fn voters(field: &Field, problems: &mut Problems) -> Option<u8> {
    let voters = u8::try_from(field.integer("3", 1..=VOTERS_MAX, problems)?).ok()?;
    if voters.is_multiple_of(2) {
        field.report(ProblemKind::EvenVoters { voters }, problems);
        return None;
    }
    Some(voters)
}

fn initial_voters(
    field: &Field,
    voters: Option<u8>,
    problems: &mut Problems,
) -> Option<Vec<NodeName>> {
    let items = field.list("[\"us-east-1\", \"us-east-2\", \"us-east-3\"]", problems)?;
    let named = items.len();
    let names: Vec<(NodeName, Field)> = items
        .into_iter()
        .filter_map(|item| Some((item.name("\"us-east-1\"", problems)?, item)))
        .collect();
    let names = distinct(names, problems);
    if let Some(voters) = voters.filter(|voters| usize::from(*voters) != named) {
        field.report(ProblemKind::InitialVoters { named, voters }, problems);
    }
    Some(names)
}

fn tls_names(field: &Field, problems: &mut Problems) -> Option<Vec<String>> {
    let example = "\"*.us-east.internal\"";
    let mut names = Vec::new();
    for item in field.list("[\"*.us-east.internal\"]", problems)? {
        let Some(text) = item.text(example, problems) else {
            continue;
        };
        let name = text.to_ascii_lowercase();
        if is_host_name(name.strip_prefix("*.").unwrap_or(&name)) {
            names.push((name, item));
        } else {
            let kind = ProblemKind::BadAddress {
                text: text.to_owned(),
                expected: "a DNS name",
                example,
            };
            item.report(kind, problems);
        }
    }
    if names.is_empty() {
        field.report(ProblemKind::Empty { example }, problems);
    }
    Some(distinct(names, problems))
}
