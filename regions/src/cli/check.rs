//! `quorate check`: what a valid file means.

use super::Exit;
use super::print::Printer;
use crate::config::{Config, SurvivalGoal};

pub(super) fn check(config: &Config, printer: &mut Printer<'_>) -> Exit {
    let name = &config.cluster.name;
    printer.good(format_args!("The file of cluster {name} has no mistake."));
    let rows: Vec<_> = config
        .regions
        .iter()
        .map(|(name, region)| {
            let losses = (region.voters - 1) / 2;
            [
                name.to_string(),
                region.voters.to_string(),
                losses.to_string(),
                if region.witness { "votes only" } else { "yes" }.to_owned(),
            ]
        })
        .collect();
    let head = ["REGION", "VOTERS", "MAY LOSE", "RUNS SINGLETONS"];
    printer.table(head, &rows);
    printer.line("");
    for goal in [SurvivalGoal::Region, SurvivalGoal::Node] {
        let loss = goal.as_str();
        match config.obstacle_to(goal) {
            None => printer.good(format_args!("Survives the loss of any one {loss}.")),
            Some((why, instead)) => printer.line(format_args!(
                "Does not survive the loss of any one {loss}: {why}. It would with {instead}."
            )),
        }
    }
    printer.line(format_args!(
        "After a loss, a singleton is away for at most {} s.",
        config.fail_over_max().as_secs_f64()
    ));
    Exit::Well
}
