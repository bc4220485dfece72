//! [`Figures`]: all measured values, by the labels of their rows and columns. Pure code.

use std::collections::BTreeMap;

/// The column in which `benches/measure` describes each of its runs.
const ORIGIN: &str = "Measured with";

/// A cell has several values if it was measured several times.
#[derive(Default)]
pub(crate) struct Figures(BTreeMap<[String; 2], Vec<String>>);

impl Figures {
    /// Adds each line of the form `| ROW | COLUMN | VALUE |`, and ignores all others.
    pub(crate) fn read(&mut self, output: &str) {
        let mut above = "";
        for line in output.lines() {
            if let [label, column, value] = cells(line)[..] {
                self.add(&whole_label(label, &mut above), column, value.to_owned());
            }
        }
    }

    pub(crate) fn add(&mut self, row: &str, column: &str, value: String) {
        let values = self.0.entry(key(row, column)).or_default();
        values.push(value);
        values.sort_by(|a, b| magnitude(a).total_cmp(&magnitude(b)));
    }

    /// Fails if the figures come from several commits or machines.
    pub(crate) fn check_origin(&self) -> Result<(), String> {
        for row in ["Commit", "Machine"] {
            let values = self.0.get(&key(row, ORIGIN));
            let values = values.ok_or(format!("no output has the row {row:?}"))?;
            if let Some(other) = values.iter().find(|it| **it != values[0]) {
                let first = &values[0];
                return Err(format!(
                    "some sections ran on {first}, and others on {other}"
                ));
            }
        }
        Ok(())
    }

    /// Returns the median of a cell. Of an even number of values, it is the higher middle one.
    pub(crate) fn median(&self, row: &str, column: &str) -> Option<&str> {
        let values = self.0.get(&key(row, column))?;
        Some(&values[values.len() / 2])
    }

    /// Returns the median of a cell with its range, or only the range of two values.
    pub(crate) fn with_range(&self, row: &str, column: &str) -> Option<String> {
        let median = self.median(row, column)?;
        Some(match &self.0[&key(row, column)][..] {
            [low, high] if low != high => range(low, high),
            [low, .., high] if low != high => format!("{median} ({})", range(low, high)),
            _ => median.to_owned(),
        })
    }
}

/// Returns the cells of a line of a table; none if the line is no such line.
pub(crate) fn cells(line: &str) -> Vec<&str> {
    let inner = line.strip_prefix('|').and_then(|it| it.strip_suffix('|'));
    inner.map_or(Vec::new(), |it| it.split('|').map(str::trim).collect())
}

/// Returns the label of a row in full. A label that begins with `…` continues the last one that did
/// not, which this function keeps in `above`.
pub(crate) fn whole_label<'a>(label: &'a str, above: &mut &'a str) -> String {
    if label.starts_with('…') {
        return format!("{above} {label}");
    }
    *above = label;
    label.to_owned()
}

/// Returns the number with which a value begins, in nanoseconds if it is a time.
pub(crate) fn magnitude(value: &str) -> f64 {
    let mut words = value.split(' ');
    let number = words.next().unwrap_or_default().replace(',', "");
    let unit = match words.next() {
        Some("µs") => 1e3,
        Some("ms") => 1e6,
        Some("s") => 1e9,
        _ => 1.0,
    };
    unit * number.parse().unwrap_or(0.0)
}

/// Orders the labels, so that a page may swap the rows and the columns of a table.
fn key(row: &str, column: &str) -> [String; 2] {
    [row.min(column), row.max(column)].map(str::to_owned)
}

fn range(low: &str, high: &str) -> String {
    match (low.split_once(' '), high.split_once(' ')) {
        (Some((number, unit)), Some((_, same))) if unit == same => format!("{number} to {high}"),
        _ => format!("{low} to {high}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_figures_give_their_median_and_their_range_across_units() {
        let mut figures = Figures::default();
        let mut after = |value: &str| {
            figures.read(&format!("other text\n| a | b | {value} |"));
            figures.with_range("a", "b").expect("it was read")
        };
        assert_eq!(after("990 ms"), "990 ms");
        assert_eq!(after("80 ms"), "80 to 990 ms");
        assert_eq!(after("1.2 s"), "990 ms (80 ms to 1.2 s)");
    }

    #[test]
    fn an_output_may_shorten_its_labels_as_a_page_does() {
        let mut figures = Figures::default();
        figures.read("| a | x | 1 |\n| … b | x | 2 |\n| … c | x | 3 |");
        assert_eq!(figures.median("a … c", "x"), Some("3"));
    }

    #[test]
    fn figures_of_two_commits_are_refused() {
        let mut figures = Figures::default();
        figures.read("| Commit | Measured with | abc |\n| Machine | Measured with | one |");
        figures.read("| Commit | Measured with | abc |");
        assert_eq!(figures.check_origin(), Ok(()));
        figures.read("| Commit | Measured with | def |");
        assert!(figures.check_origin().is_err_and(|it| it.contains("def")));
    }
}
