//! Formats times, ids, addresses and bytes as their usual texts, from their stored forms.
//!
//! This does not use crates such as chrono or uuid, because a tool must be able to show a state
//! without the crates that define its types.

use std::net::{Ipv4Addr, Ipv6Addr};

use super::input::Input;
use super::plan::Mismatch;

const NANOS: i128 = 1_000_000_000;
const DAY: i128 = 86_400;

/// Returns the text of the value at `at`, whose type has the name `word` in a schema. Returns
/// `None` if that type has no special text.
pub(super) fn text_of(word: &str, input: Input<'_>, at: usize) -> Result<Option<String>, Mismatch> {
    let signed = |offset, size| input.signed(at + offset, size);
    let unsigned = |offset, size| input.unsigned(at + offset, size).map(u128::cast_signed);
    let octets = |offset, count| {
        let bytes = input.bytes(at + offset, count)?.iter();
        Ok(bytes.fold(0, |number, byte| number << 8 | u128::from(*byte)))
    };
    let ipv4 = |offset| octets(offset, 4).map(|it| Ipv4Addr::from_bits(it as u32));
    let ipv6 = |offset| octets(offset, 16).map(Ipv6Addr::from_bits);
    let seconds = |nanos: i128| format!("{}s", without_zeros(&decimal(nanos, 9)));
    Ok(Some(match word {
        "ipv4" => ipv4(0)?.to_string(),
        "ipv6" => ipv6(0)?.to_string(),
        "ip" if input.tag(at)? == 0 => ipv4(1)?.to_string(),
        "ip" => ipv6(1)?.to_string(),
        "socket" if input.tag(at)? == 0 => format!("{}:{}", ipv4(2)?, unsigned(6, 2)?),
        "socket" => format!("[{}]:{}", ipv6(4)?, unsigned(20, 2)?),
        "uuid" => {
            let digits = format!("{:032x}", octets(0, 16)?);
            [0..8, 8..12, 12..16, 16..20, 20..32]
                .map(|it| &digits[it])
                .join("-")
        }
        "decimal" => decimal(signed(0, 16)?, input.tag(at + 16)?.into()),
        "duration" => seconds(unsigned(0, 8)? * NANOS + unsigned(8, 4)?),
        "signed_duration" => seconds(signed(0, 8)? * NANOS + signed(8, 4)?),
        "date" => date(signed(0, 4)?),
        "time_of_day" => time(unsigned(0, 4)?, unsigned(4, 4)?),
        "local_timestamp" => date_and_time(signed(0, 8)?, unsigned(8, 4)?),
        "timestamp" => date_and_time(signed(0, 8)?, unsigned(8, 4)?) + "Z",
        "offset_timestamp" => {
            let east = signed(12, 4)?;
            let (sign, offset) = (if east < 0 { '-' } else { '+' }, time(east.abs(), 0));
            let local = date_and_time(signed(0, 8)? + east, unsigned(8, 4)?);
            format!(
                "{local}{sign}{}",
                offset.strip_suffix(":00").unwrap_or(&offset)
            )
        }
        _ => return Ok(None),
    }))
}

fn decimal(mantissa: i128, scale: usize) -> String {
    let mut digits = format!("{:0width$}", mantissa.unsigned_abs(), width = scale + 1);
    if scale > 0 {
        digits.insert(digits.len() - scale, '.');
    }
    format!("{}{digits}", if mantissa < 0 { "-" } else { "" })
}

/// Removes the trailing zeros of a fraction, and the point if no digit remains after it.
fn without_zeros(text: &str) -> &str {
    text.trim_end_matches('0').trim_end_matches('.')
}

fn date_and_time(seconds: i128, nanos: i128) -> String {
    format!(
        "{}T{}",
        date(seconds.div_euclid(DAY)),
        time(seconds.rem_euclid(DAY), nanos)
    )
}

/// Formats a time of day. In a leap second, `nanos` is a billion or more, and the second is shown
/// as 60.
fn time(seconds: i128, nanos: i128) -> String {
    let (hour, minute, second) = (
        seconds / 3600,
        seconds / 60 % 60,
        seconds % 60 + nanos / NANOS,
    );
    without_zeros(&format!(
        "{hour:02}:{minute:02}:{second:02}.{:09}",
        nanos % NANOS
    ))
    .to_owned()
}

/// Returns the date that is `days` days after 1970-01-01, by Howard Hinnant's `civil_from_days`. In
/// that algorithm, a year begins in March, and an era has 400 years.
fn date(days: i128) -> String {
    let (era, day) = (
        (days + 719_468).div_euclid(146_097),
        (days + 719_468).rem_euclid(146_097),
    );
    let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    let (day, month) = (day - (153 * month + 2) / 5 + 1, (month + 2) % 12 + 1);
    // ISO 8601 requires a sign for a year outside of 0 to 9999.
    match 400 * era + year + i128::from(month <= 2) {
        year @ 0..=9999 => format!("{year:04}-{month:02}-{day:02}"),
        year => format!("{year:+05}-{month:02}-{day:02}"),
    }
}
