//! The reader functions that the rows of `schema` name. Each converts one field to a Rust value, or
//! reports a problem and returns `None`.

use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use super::duration::parse;
use super::problem_kind::ProblemKind;
use super::raw::Value;
use super::read::Field;
use super::schema::PlaceRegions;
use super::words::{Failback, Overrun, StoreKind, SurvivalGoal};
use crate::id::{
    Epoch, HostPort, NameError, NodeName, RaftGroupId, RegionName, SingletonScope, is_host_name,
};

pub(super) fn boolean(field: &Field) -> Option<bool> {
    let found = match &field.raw.value {
        Value::Bool(truth) => Some(*truth),
        Value::Variable(text) => text.parse().ok(),
        _ => None,
    };
    found.or_else(|| field.wrong_or_quoted::<bool, _>("a boolean"))
}

pub(super) fn integer<T: TryFrom<i64>>(field: &Field, range: RangeInclusive<i64>) -> Option<T> {
    let found = match &field.raw.value {
        Value::Integer(found) => Some(*found),
        Value::Variable(text) => text.trim().parse().ok(),
        _ => None,
    };
    let found = found.or_else(|| field.wrong_or_quoted::<i64, _>("an integer"))?;
    let valid = T::try_from(found).ok().filter(|_| range.contains(&found));
    let (min, max) = range.into_inner();
    valid.or_else(|| field.refuse(ProblemKind::OutOfRange { found, min, max }))
}

pub(super) fn count(field: &Field, range: RangeInclusive<i64>) -> Option<u32> {
    integer(field, range)
}

pub(super) fn voters(field: &Field, range: RangeInclusive<i64>) -> Option<u8> {
    let voters: u8 = integer(field, range)?;
    if voters.is_multiple_of(2) {
        return field.refuse(ProblemKind::EvenVoters { voters });
    }
    Some(voters)
}

pub(super) fn epoch(field: &Field) -> Option<Epoch> {
    integer(field, 0..=i64::MAX).map(Epoch)
}

pub(super) fn duration(field: &Field, range: RangeInclusive<&str>) -> Option<Duration> {
    let bound = |text| parse(text).expect("the bounds in the schema are durations");
    let (min, max) = (bound(range.start()), bound(range.end()));
    let (text, example) = (field.text()?.to_owned(), field.example);
    match parse(&text) {
        Some(found) if (min..=max).contains(&found) => Some(found),
        Some(found) => field.refuse(ProblemKind::DurationOutOfRange { found, min, max }),
        None => field.refuse(ProblemKind::BadDuration { text, example }),
    }
}

pub(super) fn text(field: &Field) -> Option<String> {
    field.text().map(str::to_owned)
}

pub(super) fn path(field: &Field) -> Option<PathBuf> {
    Some(field.folder.join(field.text()?))
}

pub(super) fn name<N: FromStr<Err = NameError>>(field: &Field) -> Option<N> {
    let text = field.text()?.to_owned();
    match text.parse() {
        Ok(name) => Some(name),
        Err(NameError { rule }) => field.refuse(ProblemKind::BadName { text, rule }),
    }
}

pub(super) fn group(field: &Field) -> Option<RaftGroupId> {
    name(field)
}

pub(super) fn names<N>(field: &Field) -> Option<Vec<N>>
where
    N: FromStr<Err = NameError> + PartialEq + ToString,
{
    Some(distinct(&field.list()?, name))
}

/// Reads names of singletons, among which `*` stands for all.
pub(super) fn name_patterns(field: &Field) -> Option<Vec<String>> {
    Some(distinct(&field.list()?, |item| match item.text()? {
        "*" => Some("*".to_owned()),
        _ => name::<crate::id::ResourceName>(item).map(|it| it.to_string()),
    }))
}

pub(super) fn node_names(field: &Field) -> Option<Vec<NodeName>> {
    names(field)
}

pub(super) fn places(field: &Field) -> Option<PlaceRegions> {
    places_by(field, names)
}

/// Reads a table that maps places to lists of regions. The closure `regions` reads each list.
pub(super) fn places_by(
    field: &Field,
    regions: impl Fn(&Field) -> Option<Vec<RegionName>>,
) -> Option<PlaceRegions> {
    let example = r#"{ eu = ["eu-central", "us-east"] }"#;
    let table = field.with_example(example).section()?;
    let places: Vec<_> = table.named_fields(r#"["eu-central", "us-east"]"#).collect();
    if places.is_empty() {
        return field.refuse(ProblemKind::Empty { example });
    }
    let valid = |(name, list): (Option<_>, Field)| name.zip(regions(&list));
    Some(places.into_iter().filter_map(valid).collect())
}

/// Reads one of the given words.
pub(super) fn word<T: Copy>(field: &Field, words: &[(&'static str, T)]) -> Option<T> {
    let example = words.first().map_or("", |(word, _)| word);
    let text = field.with_example(example).text()?.to_owned();
    if let Some((_, value)) = words.iter().find(|(word, _)| *word == text) {
        return Some(*value);
    }
    let words = words.iter().map(|(word, _)| *word).collect();
    field.refuse(ProblemKind::UnknownWord { text, words })
}

pub(super) fn goal(field: &Field) -> Option<SurvivalGoal> {
    let goals = [SurvivalGoal::Region, SurvivalGoal::Node];
    word(field, &goals.map(|goal| (goal.as_str(), goal)))
}

pub(super) fn scope(field: &Field) -> Option<SingletonScope> {
    use SingletonScope::{Global, Regional};
    word(field, &[("global", Global), ("region", Regional)])
}

pub(super) fn store(field: &Field) -> Option<StoreKind> {
    word(field, &StoreKind::ALL.map(|kind| (kind.as_str(), kind)))
}

pub(super) fn overrun(field: &Field) -> Option<Overrun> {
    use Overrun::{AbortProcess, Alarm};
    word(field, &[("abort-process", AbortProcess), ("alarm", Alarm)])
}

pub(super) fn failback(field: &Field) -> Option<Failback> {
    use Failback::{Auto, Manual};
    word(field, &[("manual", Manual), ("auto", Auto)])
}

/// Reads an address to listen on, where port 0 stands for a free port.
pub(super) fn listener(field: &Field) -> Option<SocketAddr> {
    address(field, "an IP address and a port", |text| text.parse().ok())
}

pub(super) fn socket_addrs(field: &Field) -> Option<Vec<SocketAddr>> {
    let parse = |text: &str| text.parse::<SocketAddr>().ok().filter(|it| it.port() != 0);
    let read = |item: &Field| address(item, "an IP address and a port other than 0", parse);
    Some(distinct(&field.list()?, read))
}

pub(super) fn host_port(field: &Field) -> Option<HostPort> {
    address(field, "a host and a port other than 0", HostPort::parse)
}

pub(super) fn host_ports(field: &Field) -> Option<Vec<HostPort>> {
    Some(distinct(&field.non_empty_list()?, host_port))
}

pub(super) fn dns_name(field: &Field) -> Option<String> {
    address(field, "a DNS name", |text| {
        let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
        is_host_name(&name).then_some(name)
    })
}

/// Reads DNS names whose first label may be `*`.
pub(super) fn dns_patterns(field: &Field) -> Option<Vec<String>> {
    let parse = |text: &str| {
        is_host_name(text.strip_prefix("*.").unwrap_or(text)).then(|| text.to_ascii_lowercase())
    };
    let patterns = distinct(&field.list()?, |item| address(item, "a DNS name", parse));
    if patterns.is_empty() {
        let example = field.entry_example();
        field.report(ProblemKind::Empty { example });
    }
    Some(patterns)
}

fn address<T>(field: &Field, expected: &'static str, parse: fn(&str) -> Option<T>) -> Option<T> {
    let text = field.text()?;
    parse(text).or_else(|| {
        field.refuse(ProblemKind::BadAddress {
            text: text.to_owned(),
            expected,
            example: field.example,
        })
    })
}

/// Returns each valid entry of a list once, and reports those that are in the list twice.
pub(super) fn distinct<T: PartialEq + ToString>(
    items: &[Field],
    read: impl Fn(&Field) -> Option<T>,
) -> Vec<T> {
    let values: Vec<_> = items.iter().map(read).collect();
    let mut kept = Vec::new();
    for (item, value) in items.iter().zip(values) {
        match value {
            Some(value) if kept.contains(&value) => {
                let text = T::to_string(&value);
                item.report(ProblemKind::Repeated { text });
            }
            value => kept.extend(value),
        }
    }
    kept
}
