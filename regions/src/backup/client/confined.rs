//! Keeps the commands from taking the data of a confined place elsewhere (J2, J5). Pure code.

use super::selection::{bare, means};
use crate::config::Config;
use crate::id::PlaceName;

/// Returns the place of a name, if that is confined. A word for all places of a name has none.
pub(crate) fn confined_place<'a>(config: &'a Config, typed: &str) -> Option<&'a PlaceName> {
    let mut confined = config.confined().iter();
    let (_, found) = confined.find(|(name, _)| typed != bare(name) && means(typed, name))?;
    Some(&found.place)
}

/// Fails if a command with this file would read a chosen name outside of its regions. `option` is
/// the way to allow that.
pub(crate) fn check_is_within(
    config: &Config,
    is_chosen: impl Fn(&str) -> bool,
    option: &str,
) -> Result<(), String> {
    let (region, mut confined) = (config.node.region.as_str(), config.confined().iter());
    match confined.find(|(name, it)| is_chosen(name) && !it.confinement.allows(region)) {
        Some((name, it)) => Err(format!(
            "{name} is confined to {}, and this command has the file of a node in {region}; leave \
             it out with --skip {name} and take it there, or allow this with {option}",
            it.confinement
        )),
        None => Ok(()),
    }
}
