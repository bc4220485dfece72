//! Parses the usual texts of numbers, times, ids, addresses and bytes into their stored forms. This
//! is the inverse of `schema/display.rs`. Except for floats, a value that would need rounding is an
//! error.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};

use super::JsonError;
use super::tokens::{Token, Tokens};
use super::value::Parsed::{self, Bytes, Parts, Signed, Unsigned, Variant};
use crate::message::schema::layout::Layout;

const NANOS: i128 = 1_000_000_000;
const DAY: i128 = 86_400;
/// The range of the decimals of `rust_decimal`.
const MANTISSA_BITS_MAX: u32 = 96;
const SCALE_MAX: u32 = 28;

type Read = Result<Parsed<'static>, JsonError>;
type Parse = fn(&str) -> Option<Parsed<'static>>;

/// Reads a number, a boolean, a character or `()`.
pub(super) fn plain(layout: &Layout, json: Token<'_>) -> Read {
    const FLOAT: &str = r#"a number within the range of its type, or "NaN", "inf" or "-inf""#;
    let text = &*json.unquoted();
    let is_in_range = |is_finite| is_finite || matches!(text, "NaN" | "inf" | "-inf");
    let (bits, expected) = match &*layout.word {
        "()" => (json.is_null().then_some(0), "null"),
        "bool" => (boolean(text).map(u128::from), "true or false"),
        "char" => {
            let letter = json.string().and_then(|it| it.parse::<char>().ok());
            (letter.map(u128::from), "a string of one character")
        }
        "f32" => {
            let float = text.parse::<f32>().ok();
            let float = float.filter(|it| is_in_range(it.is_finite()));
            (float.map(|it| it.to_bits().into()), FLOAT)
        }
        "f64" => {
            let float = text.parse::<f64>().ok();
            let float = float.filter(|it| is_in_range(it.is_finite()));
            (float.map(|it| it.to_bits().into()), FLOAT)
        }
        word => return integer(text, word.starts_with('i'), layout.size),
    };
    bits.map(Unsigned)
        .ok_or_else(|| JsonError::must_be(expected))
}

/// Also reads the words that Python writes into a query.
fn boolean(text: &str) -> Option<bool> {
    match text {
        "true" | "True" => Some(true),
        "false" | "False" => Some(false),
        _ => None,
    }
}

fn integer(text: &str, is_signed: bool, size: usize) -> Read {
    let unused = 128 - 8 * size;
    let number = Scaled::whole(text).or_else(|| Scaled::parse(text)?.with_scale(0));
    let expected = |min, max| JsonError::must_be(format_args!("an integer from {min} to {max}"));
    if is_signed {
        let (min, max) = (i128::MIN >> unused, i128::MAX >> unused);
        let number = number.and_then(Scaled::signed);
        let number = number.filter(|it| (min..=max).contains(it)).map(Signed);
        number.ok_or_else(|| expected(min, max.cast_unsigned()))
    } else {
        let max = u128::MAX >> unused;
        let number = number.filter(|it| it.digits == 0 || !it.is_negative && it.digits <= max);
        let number = number.map(|it| Unsigned(it.digits));
        number.ok_or_else(|| expected(0, max))
    }
}

/// Reads base64 by RFC 4648: in either alphabet, with or without padding.
pub(super) fn bytes(json: Token<'_>) -> Read {
    let decode = |text: &str| {
        let digits = text.trim_end_matches('=');
        let standard = digits.replace('-', "+").replace('_', "/");
        BASE64_STANDARD_NO_PAD.decode(standard).ok().map(Bytes)
    };
    let bytes = json.string().and_then(|it| decode(&it));
    bytes.ok_or_else(|| JsonError::must_be("a string in base64"))
}

/// Reads a value of the type that has the name `word` in a schema. Returns `None` if that type has
/// no special text, and then leaves the value in `json`.
pub(super) fn stored_form(word: &str, json: &mut Tokens<'_>) -> Option<Read> {
    let (parse, expected): (Parse, _) = match word {
        "ipv4" => (|it| it.parse().ok().map(ipv4), "an IPv4 address"),
        "ipv6" => (|it| it.parse().ok().map(ipv6), "an IPv6 address"),
        "ip" => (ip, "an IP address"),
        "socket" => (socket, r#"an address such as "10.0.0.1:80""#),
        "uuid" => (uuid, "a UUID"),
        "decimal" => (decimal, r#"a decimal such as "12.50", of up to 28 digits"#),
        "duration" => (duration, r#"a duration in seconds, such as "1.5s""#),
        "signed_duration" => (signed_duration, r#"a duration in seconds, such as "-1.5s""#),
        "date" => (date, r#"a date such as "2026-12-24""#),
        "time_of_day" => (time_of_day, r#"a time such as "19:00:00""#),
        "local_timestamp" => (
            |it| timestamp(it, 0).map(Parts),
            r#"a time without an offset, such as "2026-12-24T19:00:00""#,
        ),
        "timestamp" => (
            |it| with_offset(it).map(|(parts, _)| Parts(parts)),
            r#"a time with an offset, such as "2026-12-24T18:00:00Z"; in a URL, write `+` as `%2B`"#,
        ),
        "offset_timestamp" => (
            offset_timestamp,
            r#"a time with an offset, such as "2026-12-24T19:00:00+01:00"; in a URL, write `+` as `%2B`"#,
        ),
        _ => return None,
    };
    Some(parse(&json.value().unquoted()).ok_or_else(|| JsonError::must_be(expected)))
}

/// The number `digits / 10^scale`, with its sign.
#[derive(Clone, Copy)]
struct Scaled {
    is_negative: bool,
    digits: u128,
    scale: u32,
}

impl Scaled {
    /// Reads the usual form of an integer, which has only digits.
    fn whole(text: &str) -> Option<Self> {
        let digits = text.parse::<u64>().ok().filter(|_| !text.starts_with('+'));
        Some(Self {
            is_negative: false,
            digits: digits?.into(),
            scale: 0,
        })
    }

    /// Reads a number in any form of JSON, such as `-1.50` or `1e3`.
    fn parse(text: &str) -> Option<Self> {
        let unsigned = text.strip_prefix('-');
        let is_negative = unsigned.is_some();
        let text = unsigned.unwrap_or(text);
        let (text, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let mut all = whole.chars().chain(fraction.chars());
        let digits = all.try_fold(0_u128, |number, digit| {
            (number.checked_mul(10)?).checked_add(digit.to_digit(10)?.into())
        });
        let digits = digits.filter(|_| !whole.is_empty())?;
        let scale = i64::try_from(fraction.len()).ok()?;
        let scale = scale.checked_sub(exponent.parse().ok()?)?;
        let factor = 10_u128.checked_pow(scale.min(0).unsigned_abs().try_into().ok()?)?;
        Some(Self {
            is_negative,
            digits: digits.checked_mul(factor)?,
            scale: scale.max(0).try_into().ok()?,
        })
    }

    /// Returns the same number with `scale` places after the point, or `None` if that would lose a
    /// digit or overflow.
    fn with_scale(self, scale: u32) -> Option<Self> {
        let factor = 10_u128.checked_pow(self.scale.abs_diff(scale))?;
        let digits = if scale >= self.scale {
            self.digits.checked_mul(factor)?
        } else {
            (self.digits.is_multiple_of(factor)).then(|| self.digits / factor)?
        };
        Some(Self {
            digits,
            scale,
            ..self
        })
    }

    fn signed(self) -> Option<i128> {
        if self.is_negative {
            0_i128.checked_sub_unsigned(self.digits)
        } else {
            self.digits.try_into().ok()
        }
    }
}

fn ipv4(address: Ipv4Addr) -> Parsed<'static> {
    Bytes(address.octets().into())
}

fn ipv6(address: Ipv6Addr) -> Parsed<'static> {
    Bytes(address.octets().into())
}

fn ip(text: &str) -> Option<Parsed<'static>> {
    Some(match text.parse().ok()? {
        IpAddr::V4(address) => Variant(0, vec![ipv4(address)]),
        IpAddr::V6(address) => Variant(1, vec![ipv6(address)]),
    })
}

fn socket(text: &str) -> Option<Parsed<'static>> {
    let address: SocketAddr = text.parse().ok()?;
    let port = Unsigned(address.port().into());
    Some(match address {
        SocketAddr::V4(it) => Variant(0, vec![Parts(vec![ipv4(*it.ip()), port])]),
        SocketAddr::V6(it) => {
            let (flow, scope) = (Unsigned(0), Unsigned(it.scope_id().into()));
            Variant(1, vec![Parts(vec![ipv6(*it.ip()), port, flow, scope])])
        }
    })
}

fn uuid(text: &str) -> Option<Parsed<'static>> {
    let digits = text.replace('-', "");
    let is_uuid = digits.len() == 32 && digits.bytes().all(|it| it.is_ascii_hexdigit());
    let bits = u128::from_str_radix(&digits, 16).ok().filter(|_| is_uuid)?;
    Some(Bytes(bits.to_be_bytes().into()))
}

fn decimal(text: &str) -> Option<Parsed<'static>> {
    let fits = |it: &Scaled| it.digits >> MANTISSA_BITS_MAX == 0 && it.scale <= SCALE_MAX;
    let number = Scaled::parse(text).filter(fits)?;
    let (mantissa, scale) = (number.signed()?, number.scale.into());
    Some(Parts(vec![Signed(mantissa), Unsigned(scale)]))
}

/// Returns the nanoseconds in a number of seconds.
fn nanos(seconds: &str) -> Option<i128> {
    Scaled::parse(seconds)?.with_scale(9)?.signed()
}

fn duration(text: &str) -> Option<Parsed<'static>> {
    let nanos = nanos(text.strip_suffix('s')?).filter(|it| *it >= 0)?;
    let seconds = u64::try_from(nanos / NANOS).ok()?.into();
    Some(Parts(vec![Unsigned(seconds), Signed(nanos % NANOS)]))
}

fn signed_duration(text: &str) -> Option<Parsed<'static>> {
    let nanos = nanos(text.strip_suffix('s')?)?;
    let seconds = i64::try_from(nanos / NANOS).ok()?.into();
    Some(Parts(vec![Signed(seconds), Signed(nanos % NANOS)]))
}

fn date(text: &str) -> Option<Parsed<'static>> {
    Some(Signed(i32::try_from(days(text)?).ok()?.into()))
}

fn time_of_day(text: &str) -> Option<Parsed<'static>> {
    let (seconds, nanos) = clock(text).filter(|it| it.0 < DAY)?;
    Some(Parts(vec![Signed(seconds), Signed(nanos)]))
}

/// Parses a local time whose offset is `east` seconds east of UTC. Returns its seconds and
/// nanoseconds since 1970 in UTC.
fn timestamp(text: &str, east: i128) -> Option<Vec<Parsed<'static>>> {
    let (date, time) = text.split_once(['T', 't', ' '])?;
    let (seconds, nanos) = clock(time).filter(|it| it.0 < DAY)?;
    let seconds = i64::try_from(days(date)? * DAY + seconds - east).ok()?;
    Some(vec![Signed(seconds.into()), Signed(nanos)])
}

/// Reads a time by RFC 3339. Returns its [`timestamp`] and its offset.
fn with_offset(text: &str) -> Option<(Vec<Parsed<'static>>, i128)> {
    let (local, offset) = text.split_at(text.rfind(['Z', 'z', '+', '-'])?);
    let east = match offset.split_at(1) {
        ("Z" | "z", "") => 0,
        ("+", offset) => offset_seconds(offset)?,
        ("-", offset) => -offset_seconds(offset)?,
        _ => return None,
    };
    Some((timestamp(local, east)?, east))
}

/// Reads `HH:MM`, and also `HHMM` and `HH`, which ISO 8601 allows.
fn offset_seconds(text: &str) -> Option<i128> {
    if text.contains(':') {
        return clock(text).filter(|it| it.1 == 0).map(|it| it.0);
    }
    let (hours, minutes) = text.split_at_checked(2)?;
    let minutes = if minutes.is_empty() { "00" } else { minutes };
    Some(two_digits(hours, 25)? * 3600 + two_digits(minutes, 59)? * 60)
}

fn offset_timestamp(text: &str) -> Option<Parsed<'static>> {
    let (mut parts, east) = with_offset(text)?;
    parts.push(Signed(east));
    Some(Parts(parts))
}

/// Returns the seconds and the nanoseconds of `HH:MM`, `HH:MM:SS` or `HH:MM:SS.fraction`. In a leap
/// second, the nanoseconds are a billion or more. Hours up to 25 are accepted, because this also
/// parses offsets from UTC, which may be that large.
fn clock(text: &str) -> Option<(i128, i128)> {
    let (text, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let (hour, rest) = text.split_once(':')?;
    let (minute, second) = rest.split_once(':').unwrap_or((rest, "00"));
    let hour = two_digits(hour, 25)?;
    let (minute, second) = (two_digits(minute, 59)?, two_digits(second, 60)?);
    let nanos = nanos(&format!("0.{fraction}")).filter(|_| is_digits(fraction))?;
    let seconds = hour * 3600 + minute * 60 + second.min(59);
    Some((seconds, second / 60 * NANOS + nanos))
}

/// Returns the days from 1970-01-01 to a date, by Howard Hinnant's `days_from_civil`.
fn days(text: &str) -> Option<i128> {
    let (rest, day) = text.rsplit_once('-')?;
    let (year, month) = rest.rsplit_once('-')?;
    let has_century = year.trim_start_matches(['+', '-']).len() >= 4;
    let year = i128::from(year.parse::<i64>().ok().filter(|_| has_century)?);
    let month = two_digits(month, 12).filter(|it| *it > 0)?;
    let length = match month {
        2 => 28 + i128::from(year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    };
    let day = two_digits(day, length).filter(|it| *it > 0)?;
    let year = year - i128::from(month <= 2);
    let (era, year) = (year.div_euclid(400), year.rem_euclid(400));
    let day = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    Some(146_097 * era + 365 * year + year / 4 - year / 100 + day - 719_468)
}

fn two_digits(text: &str, max: i128) -> Option<i128> {
    let number = text.parse().ok().filter(|it| *it <= max);
    number.filter(|_| text.len() == 2 && is_digits(text))
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit())
}
