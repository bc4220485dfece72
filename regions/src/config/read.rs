//! Reads typed values from the tree. A value that cannot be read is reported, and reading
//! continues.

use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

use super::duration;
use super::host_port::HostPort;
use super::nearest::nearest;
use super::problem::{Origin, Problems};
use super::problem_kind::ProblemKind;
use super::raw::{Entry, Raw, Table, Value};
use crate::id::NameError;

/// A table that is being read. Keys that are left at the end are unknown.
pub(super) struct Section {
    pub(super) path: String,
    pub(super) origin: Origin,
    table: Table,
}

impl Section {
    pub(super) fn root(raw: Raw) -> Self {
        let table = if let Value::Table(table) = raw.value {
            table
        } else {
            Table::new()
        };
        Self {
            path: String::new(),
            origin: raw.origin,
            table,
        }
    }

    /// Whether the key is there and has not been removed.
    pub(super) fn has(&self, key: &str) -> bool {
        self.table.contains_key(key)
    }

    /// Removes and returns an optional key.
    pub(super) fn optional(&mut self, key: &str) -> Option<Field> {
        let Entry {
            key: key_origin,
            raw,
        } = self.table.remove(key)?;
        Some(Field {
            path: join(&self.path, key),
            key_origin,
            raw,
        })
    }

    /// Removes and returns a required key. Reports it if it is missing.
    pub(super) fn required(
        &mut self,
        key: &str,
        example: &'static str,
        problems: &mut Problems,
    ) -> Option<Field> {
        let field = self.optional(key);
        if field.is_none() {
            problems.report(
                &self.origin,
                &join(&self.path, key),
                ProblemKind::Missing { example },
            );
        }
        field
    }

    /// Removes and returns a section. A missing section is read as an empty one.
    pub(super) fn section(&mut self, key: &str, problems: &mut Problems) -> Self {
        let empty = || Self {
            path: join(&self.path, key),
            origin: self.origin.clone(),
            table: Table::new(),
        };
        match self.table.remove(key) {
            None => empty(),
            Some(Entry {
                key: key_origin,
                raw,
            }) => {
                let field = Field {
                    path: join(&self.path, key),
                    key_origin,
                    raw,
                };
                field.section("a [section]", problems).unwrap_or_else(empty)
            }
        }
    }

    /// Removes and returns all remaining keys.
    pub(super) fn rest(&mut self) -> Vec<(String, Field)> {
        let path = &self.path;
        std::mem::take(&mut self.table)
            .into_iter()
            .map(
                |(
                    key,
                    Entry {
                        key: key_origin,
                        raw,
                    },
                )| {
                    let field = Field {
                        path: join(path, &key),
                        key_origin,
                        raw,
                    };
                    (key, field)
                },
            )
            .collect()
    }

    /// Reports the remaining keys as unknown.
    pub(super) fn finish(self, known: &'static [&'static str], problems: &mut Problems) {
        for (key, Entry { key: origin, .. }) in self.table {
            let nearest = nearest(&key, known.iter().copied());
            problems.report(
                &origin,
                &join(&self.path, &key),
                ProblemKind::UnknownKey { nearest, known },
            );
        }
    }
}

/// A key with its value.
#[derive(Clone)]
pub(super) struct Field {
    pub(super) path: String,
    pub(super) key_origin: Origin,
    raw: Raw,
}

impl Field {
    pub(super) fn report(&self, kind: ProblemKind, problems: &mut Problems) {
        problems.report(&self.raw.origin, &self.path, kind);
    }

    pub(super) fn text(&self, example: &'static str, problems: &mut Problems) -> Option<&str> {
        let (Value::Text(text) | Value::Variable(text)) = &self.raw.value else {
            return self.wrong_type("a string", example, problems);
        };
        if text.is_empty() {
            self.report(ProblemKind::Empty { example }, problems);
            return None;
        }
        Some(text)
    }

    pub(super) fn name<N>(&self, example: &'static str, problems: &mut Problems) -> Option<N>
    where
        N: FromStr<Err = NameError>,
    {
        let text = self.text(example, problems)?;
        match text.parse() {
            Ok(name) => Some(name),
            Err(NameError { rule }) => {
                self.report(
                    ProblemKind::BadName {
                        text: text.to_owned(),
                        rule,
                    },
                    problems,
                );
                None
            }
        }
    }

    pub(super) fn duration(
        &self,
        example: &'static str,
        range: RangeInclusive<Duration>,
        problems: &mut Problems,
    ) -> Option<Duration> {
        let text = self.text(example, problems)?;
        let Some(found) = duration::parse(text) else {
            self.report(
                ProblemKind::BadDuration {
                    text: text.to_owned(),
                    example,
                },
                problems,
            );
            return None;
        };
        if !range.contains(&found) {
            let kind = ProblemKind::DurationOutOfRange {
                found,
                min: *range.start(),
                max: *range.end(),
            };
            self.report(kind, problems);
            return None;
        }
        Some(found)
    }

    pub(super) fn integer(
        &self,
        example: &'static str,
        range: RangeInclusive<i64>,
        problems: &mut Problems,
    ) -> Option<i64> {
        let found = match &self.raw.value {
            Value::Integer(found) => Some(*found),
            Value::Variable(text) => text.trim().parse().ok(),
            _ => None,
        };
        let Some(found) = found else {
            return self.wrong_type("an integer", example, problems);
        };
        if !range.contains(&found) {
            self.report(
                ProblemKind::OutOfRange {
                    found,
                    min: *range.start(),
                    max: *range.end(),
                },
                problems,
            );
            return None;
        }
        Some(found)
    }

    pub(super) fn boolean(&self, example: &'static str, problems: &mut Problems) -> Option<bool> {
        match &self.raw.value {
            Value::Bool(truth) => Some(*truth),
            Value::Variable(text) if text == "true" => Some(true),
            Value::Variable(text) if text == "false" => Some(false),
            _ => self.wrong_type("a boolean", example, problems),
        }
    }

    /// Reads one of the given words.
    pub(super) fn word<T: Copy>(
        &self,
        words: &[(&'static str, T)],
        problems: &mut Problems,
    ) -> Option<T> {
        let text = self.text(words.first().map_or("", |(word, _)| word), problems)?;
        let found = words
            .iter()
            .find(|(word, _)| *word == text)
            .map(|(_, value)| *value);
        if found.is_none() {
            let words = words.iter().map(|(word, _)| *word).collect();
            self.report(
                ProblemKind::UnknownWord {
                    text: text.to_owned(),
                    words,
                },
                problems,
            );
        }
        found
    }

    pub(super) fn is_list(&self) -> bool {
        matches!(self.raw.value, Value::List(_))
    }

    /// Reads the entries of a list, or the comma-separated entries of a variable.
    pub(super) fn list(&self, example: &'static str, problems: &mut Problems) -> Option<Vec<Self>> {
        let items: Vec<Raw> = match &self.raw.value {
            Value::List(items) => items.clone(),
            Value::Variable(text) => {
                let parts = text
                    .split(',')
                    .map(str::trim)
                    .filter(|part| !part.is_empty());
                let item = |part: &str| Raw {
                    origin: self.raw.origin.clone(),
                    value: Value::Variable(part.to_owned()),
                };
                parts.map(item).collect()
            }
            _ => return self.wrong_type("a list", example, problems),
        };
        let field = |(index, raw): (usize, Raw)| Self {
            path: format!("{}[{index}]", self.path),
            key_origin: raw.origin.clone(),
            raw,
        };
        Some(items.into_iter().enumerate().map(field).collect())
    }

    pub(super) fn section(self, example: &'static str, problems: &mut Problems) -> Option<Section> {
        match self.raw.value {
            Value::Table(table) => Some(Section {
                path: self.path,
                origin: self.key_origin,
                table,
            }),
            _ => self.wrong_type("a table", example, problems),
        }
    }

    pub(super) fn socket_addr(
        &self,
        example: &'static str,
        problems: &mut Problems,
    ) -> Option<SocketAddr> {
        let expected = "an IP address and a port other than 0";
        self.address(1, expected, example, problems)
    }

    /// Reads an address to listen on, where port 0 stands for a free port.
    pub(super) fn listen_addr(
        &self,
        example: &'static str,
        problems: &mut Problems,
    ) -> Option<SocketAddr> {
        self.address(0, "an IP address and a port", example, problems)
    }

    fn address(
        &self,
        port_min: u16,
        expected: &'static str,
        example: &'static str,
        problems: &mut Problems,
    ) -> Option<SocketAddr> {
        let text = self.text(example, problems)?;
        let addr = text.parse::<SocketAddr>().ok();
        let addr = addr.filter(|addr| addr.port() >= port_min);
        if addr.is_none() {
            self.report(
                ProblemKind::BadAddress {
                    text: text.to_owned(),
                    expected,
                    example,
                },
                problems,
            );
        }
        addr
    }

    pub(super) fn host_port(
        &self,
        example: &'static str,
        problems: &mut Problems,
    ) -> Option<HostPort> {
        let text = self.text(example, problems)?;
        let parsed = HostPort::parse(text);
        if parsed.is_none() {
            let expected = "a host and a port other than 0";
            self.report(
                ProblemKind::BadAddress {
                    text: text.to_owned(),
                    expected,
                    example,
                },
                problems,
            );
        }
        parsed
    }

    fn wrong_type<T>(
        &self,
        expected: &'static str,
        example: &'static str,
        problems: &mut Problems,
    ) -> Option<T> {
        self.report(
            ProblemKind::WrongType {
                found: self.raw.value.type_name(),
                expected,
                example,
            },
            problems,
        );
        None
    }
}

/// Reports entries that are in the list twice, and returns each entry once.
pub(super) fn distinct<T: PartialEq + ToString>(
    items: Vec<(T, Field)>,
    problems: &mut Problems,
) -> Vec<T> {
    let mut kept: Vec<T> = Vec::new();
    for (item, field) in items {
        if kept.contains(&item) {
            field.report(
                ProblemKind::Repeated {
                    text: item.to_string(),
                },
                problems,
            );
        } else {
            kept.push(item);
        }
    }
    kept
}

fn join(path: &str, key: &str) -> String {
    if path.is_empty() {
        key.to_owned()
    } else {
        format!("{path}.{key}")
    }
}
