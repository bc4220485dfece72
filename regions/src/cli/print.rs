//! Prints for people on a terminal, and for programs elsewhere.

use std::fmt::Display;
use std::io::Write;

use super::Exit;

const RED: &str = "\x1b[31m";
const GREEN: &str = "\x1b[32m";
const BOLD: &str = "\x1b[1m";
const RESET: &str = "\x1b[0m";
/// Clears the terminal, and goes to its top.
const CLEAR: &str = "\x1b[2J\x1b[H";

/// Writes lines and tables. A reader that has gone away, as `head` does, is no error.
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Printer<'a> {
    output: &'a mut (dyn Write + Send),
    is_terminal: bool,
    has_colours: bool,
    is_closed: bool,
    /// Whether the output takes only data, so that all text goes to the standard error.
    is_for_data: bool,
}

impl<'a> Printer<'a> {
    pub(super) fn new(output: &'a mut (dyn Write + Send), is_terminal: bool) -> Self {
        Self {
            output,
            is_terminal,
            has_colours: is_terminal && std::env::var_os("NO_COLOR").is_none(),
            is_closed: false,
            is_for_data: false,
        }
    }

    pub(super) fn text(&mut self, text: &str) {
        if self.is_for_data {
            let _ = std::io::stderr().write_all(text.as_bytes());
        } else {
            self.is_closed |= self.data(text.as_bytes()).is_err();
        }
    }

    pub(super) fn reserve_for_data(&mut self) {
        self.is_for_data = true;
    }

    pub(super) fn data(&mut self, bytes: &[u8]) -> std::io::Result<()> {
        self.output.write_all(bytes)?;
        self.output.flush()
    }

    pub(super) fn is_terminal(&self) -> bool {
        self.is_terminal
    }

    /// Returns whether the reader has gone away.
    pub(super) fn is_closed(&self) -> bool {
        self.is_closed
    }

    pub(super) fn line(&mut self, line: impl Display) {
        self.text(&format!("{line}\n"));
    }

    /// Prints a line that says that all is well.
    pub(super) fn good(&mut self, line: impl Display) {
        self.coloured(GREEN, &line);
    }

    /// Prints a line about a problem.
    pub(super) fn bad(&mut self, line: impl Display) {
        self.coloured(RED, &line);
    }

    /// Prints why the command has failed.
    pub(super) fn fail(&mut self, reason: impl Display) -> Exit {
        self.bad(reason);
        Exit::Problem
    }

    /// Shows that the command still works. Programs that read the output do not get this line.
    pub(super) fn progress(&mut self, line: impl Display) {
        if self.is_terminal {
            self.line(line);
        } else {
            let _ = writeln!(std::io::stderr(), "{line}");
        }
    }

    fn coloured(&mut self, colour: &str, line: &dyn Display) {
        if self.has_colours {
            self.line(format_args!("{colour}{line}{RESET}"));
        } else {
            self.line(line);
        }
    }

    pub(super) fn clear(&mut self) {
        if self.is_terminal {
            self.text(CLEAR);
        }
    }

    /// Prints a table: with aligned columns on a terminal, and else with a tab between two cells
    /// and without the head.
    pub(super) fn table<const N: usize>(&mut self, head: [&str; N], rows: &[[String; N]]) {
        if !self.is_terminal {
            for row in rows {
                self.line(row.join("\t"));
            }
            return;
        }
        let width = |column: usize| {
            let cells = rows.iter().map(|row| row[column].chars().count());
            cells
                .chain([head[column].chars().count()])
                .max()
                .unwrap_or(0)
        };
        let widths: [usize; N] = std::array::from_fn(width);
        let aligned = |cells: [&str; N]| {
            let cells = cells.iter().zip(widths);
            let cells = cells.map(|(cell, width)| format!("{cell:width$}"));
            cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
        };
        let head = aligned(head);
        if self.has_colours {
            self.line(format_args!("\n{BOLD}{head}{RESET}"));
        } else {
            self.line(format_args!("\n{head}"));
        }
        for row in rows {
            self.line(aligned(row.each_ref().map(String::as_str)));
        }
    }
}
