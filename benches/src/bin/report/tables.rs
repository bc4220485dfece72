//! Fills the measured tables of a page. Pure code.
//!
//! The page chooses the figures by the labels of its rows and columns, and all other cells are
//! replaced.

use crate::figures::{Figures, cells, whole_label};

/// The line before a table whose cells have medians with their ranges.
const WITH_RANGES: &str = "<!-- measured -->";
/// The line before a table whose cells have only the medians.
const MEDIANS: &str = "<!-- measured: medians -->";

/// Returns the page with the new figures. Fails if a row or a column has none at all.
pub(crate) fn fill(page: &str, figures: &Figures) -> Result<String, String> {
    let (mut lines, mut filled) = (page.lines().peekable(), String::new());
    while let Some(line) = lines.next() {
        filled.extend([line, "\n"]);
        let figure = |row: &str, column: &str| match line {
            MEDIANS => figures.median(row, column).map(str::to_owned),
            _ => figures.with_range(row, column),
        };
        if [WITH_RANGES, MEDIANS].contains(&line) {
            filled.extend(lines.next_if_eq(&"").map(|_| "\n"));
            let table = std::iter::from_fn(|| lines.next_if(|it| it.starts_with('|')));
            filled += &fill_table(&table.collect::<Vec<_>>(), &figure)?;
        }
    }
    Ok(filled)
}

fn fill_table(
    lines: &[&str],
    figure: &dyn Fn(&str, &str) -> Option<String>,
) -> Result<String, String> {
    let [head, rule, rows @ ..] = lines else {
        return Err("a mark is not followed by a table".to_owned());
    };
    let columns = cells(head).split_off(1);
    let (mut filled, mut unused, mut above) = (format!("{head}\n{rule}\n"), columns.clone(), "");
    for line in rows {
        let label = *cells(line).first().ok_or(format!("{line:?} is no row"))?;
        let row = whole_label(label, &mut above);
        if columns.iter().all(|it| figure(&row, it).is_none()) {
            return Err(format!("no figure was measured for the row {row:?}"));
        }
        unused.retain(|it| figure(&row, it).is_none());
        let cell = |column| figure(&row, column).map_or(" |".to_owned(), |it| format!(" {it} |"));
        filled.extend(["| ", label, " |"]);
        filled.extend(columns.iter().copied().map(cell));
        filled.push('\n');
    }
    match unused.first() {
        Some(column) => Err(format!("no figure was measured for the column {column:?}")),
        None => Ok(filled),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(mark: &str, head: &str, rows: &str) -> Result<String, String> {
        let mut figures = Figures::default();
        figures.read("| A | X | 1 |\n| A | X | 2 |\n| A | X | 3 |\n| Y | A … B | 4 |");
        let before = format!("Text\n\n{mark}\n\n{head}\n| --- | --- | --- |\n");
        let page = fill(&format!("{before}{rows}\n| A | X |\n"), &figures)?;
        Ok(page.replace(&before, ""))
    }

    #[test]
    fn only_the_cells_of_marked_tables_are_replaced() {
        let old = "| A | old | old |\n| … B |\n";
        let new = |it| Ok(format!("| A | {it} | |\n| … B | | 4 |\n\n| A | X |\n"));
        assert_eq!(filled(WITH_RANGES, "| | X | Y |", old), new("2 (1 to 3)"));
        assert_eq!(filled(MEDIANS, "| | X | Y |", old), new("2"));
    }

    #[test]
    fn a_row_or_a_column_that_nobody_has_measured_is_named() {
        let error = |head, rows| filled(MEDIANS, head, rows).unwrap_err();
        assert!(error("| | X |", "| A |\n| C | 5 |\n").contains("the row \"C\""));
        assert!(error("| | X | Z |", "| A |\n").contains("the column \"Z\""));
    }
}
