//! Lets the schema files of 0.1.2 pass the check, although they lack three kinds of lines. The next
//! release deletes nothing here, because a file keeps its form until its next update.

use super::SchemaLine;

/// Returns whether 0.1.2 has written no lines of this kind.
pub(super) fn is_new_kind(line: &SchemaLine) -> bool {
    matches!(line.subject.words().0, "keys" | "name" | "instance")
}

/// Returns whether these lines may be those of a file of 0.1.2.
pub(super) fn is_of_an_old_file(lines: &[SchemaLine]) -> bool {
    !lines.is_empty() && !lines.iter().any(is_new_kind)
}
