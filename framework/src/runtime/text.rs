//! Text as people's editors save it.

/// Returns a text without the byte order mark that some editors put at its start.
pub fn without_bom(text: &str) -> &str {
    text.trim_start_matches('\u{feff}')
}
