//! [`SchemaFile`]: all types that the versions of a program have stored or sent, one in each line.
//!
//! ```text
//! state ACTOR TYPE
//! children SUPERVISOR TYPE
//! table ACTOR.TABLE TYPE
//! keys ACTOR.TABLE TYPE
//! effect NAME TYPE
//! workflow NAME.PART TYPE
//! index NAME.INDEX#VERSION TYPE
//! name NAME TYPE
//! instance ACTOR#COUNT TYPE
//! method ACTOR.METHOD ARGUMENTS REPLY
//! ```
//!
//! Each line has a kind, a name, and the schema text of a type. `state`, `table`, `keys` and
//! `index` describe a saved state, the values and the keys of a table, and the rows of an index.
//! `children` describes the arguments of a supervisor's children, `effect` the input of an effect,
//! and `workflow` a value that a workflow saves. `name` lists a name under which an actor's data is
//! stored. `instance` counts further instances of a generic actor that have equal state types.
//!
//! Empty lines, and lines that begin with `#`, have no meaning.

use std::fmt;

use super::Layout;
use crate::runtime::text::without_bom;

/// The contents of a schema file.
#[derive(Clone, Debug, Default)]
pub struct SchemaFile(pub(crate) Vec<SchemaLine>);

/// One version of a type.
#[derive(Clone, Debug)]
pub(crate) struct SchemaLine {
    /// The number of the line in the file, from 1.
    #[cfg_attr(not(feature = "test-util"), allow(dead_code))]
    pub(crate) number: usize,
    pub(crate) subject: Subject,
    /// The stored type. For a method these are its arguments, which reminders store.
    pub(crate) stored: Layout,
    pub(crate) reply: Option<Layout>,
}

/// The first two words of a line, such as `state ACTOR`. They say what the type is used for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Subject(String);

/// A line of a schema file is not valid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "line {line} of the schema file {problem}; restore it from version control, and after a merge \
     conflict keep the lines of both sides"
)]
pub struct SchemaFileError {
    line: usize,
    problem: String,
}

impl SchemaFile {
    /// Parses a schema file.
    ///
    /// # Errors
    /// The first line that is not valid.
    pub fn parse(text: &str) -> Result<Self, SchemaFileError> {
        let lines = (1..).zip(without_bom(text).lines().map(str::trim));
        let lines = lines.filter(|(_, text)| !text.is_empty() && !text.starts_with('#'));
        let parse = |(line, text)| {
            SchemaLine::parse(line, text).map_err(|problem| SchemaFileError { line, problem })
        };
        lines.map(parse).collect::<Result<_, _>>().map(Self)
    }

    pub(crate) fn lines_of(&self, subject: &Subject) -> impl Iterator<Item = &SchemaLine> {
        self.0.iter().filter(move |it| it.subject == *subject)
    }
}

impl SchemaLine {
    fn parse(number: usize, text: &str) -> Result<Self, String> {
        let words: Vec<_> = text.split_ascii_whitespace().collect();
        let (kind, name, stored, reply) = match words[..] {
            [
                kind @ ("state" | "children" | "table" | "keys" | "effect" | "index" | "name"
                | "instance" | "workflow"),
                name,
                stored,
            ] => (kind, name, stored, None),
            [kind @ "method", name, arguments, reply] => (kind, name, arguments, Some(reply)),
            _ => {
                return Err(
                    "is not a word such as `state`, `table` or `method` with a name and its types"
                        .into(),
                );
            }
        };
        let layout = |text| Layout::parse(text).map_err(|it| it.problem);
        Ok(Self {
            number,
            subject: Subject::new(kind, name),
            stored: layout(stored)?,
            reply: reply.map(layout).transpose()?,
        })
    }
}

impl Subject {
    pub(crate) fn state(actor: &str) -> Self {
        Self::new("state", actor)
    }

    pub(crate) fn children(supervisor: &str) -> Self {
        Self::new("children", supervisor)
    }

    pub(crate) fn table(actor: &str, table: &str) -> Self {
        Self::new("table", &format!("{actor}.{table}"))
    }

    /// Returns the subject of a table of the same actor. `self` must be the subject of a state.
    pub(crate) fn table_beside(&self, table: &str) -> Self {
        Self::table(self.words().1, table)
    }

    pub(crate) fn method(actor: &str, method: &str) -> Self {
        Self::new("method", &format!("{actor}.{method}"))
    }

    /// Returns the kind and the name.
    pub(crate) fn words(&self) -> (&str, &str) {
        self.0.split_once(' ').unwrap_or_default()
    }

    pub(crate) fn new(kind: &str, name: &str) -> Self {
        Self(format!(
            "{kind} {}",
            name.replace(char::is_whitespace, "%20")
        ))
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for SchemaLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.subject, self.stored)?;
        self.reply
            .iter()
            .try_for_each(|reply| write!(f, " {reply}"))
    }
}
