//! Computes figures from samples, and prints them as rows. Failed calls are named, but not timed.

use super::protocol::Sample;

/// Returns the value below which this share of the values lies; NaN if there are none.
pub(super) fn quantile(values: impl Iterator<Item = f64>, percent: usize) -> f64 {
    let mut values: Vec<_> = values.collect();
    values.sort_by(f64::total_cmp);
    let index = (values.len() * percent).div_ceil(100).saturating_sub(1);
    values.get(index).copied().unwrap_or(f64::NAN)
}

/// Returns a quantile of the times of the answered calls.
pub(super) fn time_ms(samples: &[Sample], percent: usize) -> f64 {
    quantile(
        answered(samples).map(|it| ms(it.end_ns - it.start_ns)),
        percent,
    )
}

/// Returns the longest time without an answer, from the first answer to the end of the last call.
pub(super) fn longest_gap_ms(samples: &[Sample]) -> f64 {
    let mut ends: Vec<_> = answered(samples).map(|it| it.end_ns).collect();
    ends.extend(samples.iter().map(|it| it.end_ns).max());
    ends.sort_unstable();
    quantile(ends.windows(2).map(|it| ms(it[1] - it[0])), 100)
}

/// Returns the end of a row: the number of failed calls and the first error, if there is one.
pub(super) fn failures(samples: &[Sample]) -> String {
    let mut errors = samples.iter().filter_map(|it| it.reply.as_ref().err());
    errors.next().map_or_else(String::new, |first| {
        format!(
            "  FAILED {} of {}: {first}",
            errors.count() + 1,
            samples.len()
        )
    })
}

pub(super) fn print_times(name: &str, samples: &[Sample], limit_ms: f64) {
    let [median, p99] = [50, 99].map(|it| time_ms(samples, it));
    let (count, failed) = (samples.len(), failures(samples));
    println!(
        "{name:<52} median {median:>7.1} ms  p99 {p99:>7.1}  limit {limit_ms:>3.0}  n {count}{failed}"
    );
}

/// Prints the rate of callers that each wait for their reply, which takes at least `limit_ms`.
pub(super) fn print_rate(name: &str, samples: &[Sample], callers: usize, limit_ms: f64) {
    let start = samples.iter().map(|it| it.start_ns).min().unwrap_or(0);
    let end = samples.iter().map(|it| it.end_ns).max().unwrap_or(0);
    let rate = answered(samples).count() as f64 * 1e3 / ms(end - start);
    let (name, limit) = (
        format!("{name}, {callers} callers"),
        callers as f64 * 1e3 / limit_ms,
    );
    println!("{name:<52} {rate:.0} a second, limit {limit:.0}");
    print_times("  each of them", samples, limit_ms);
}

fn answered(samples: &[Sample]) -> impl Iterator<Item = &Sample> {
    samples.iter().filter(|it| it.reply.is_ok())
}

pub(super) fn ms(nanos: u64) -> f64 {
    nanos as f64 / 1e6
}
