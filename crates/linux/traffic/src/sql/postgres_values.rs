//! Shows the parameters and columns of PostgreSQL, which are text or in the binary form of a type.

use super::statements::{NULL, literal};
use crate::reader::Reader;
use crate::text;

// The OIDs of the catalog `pg_type`.
const BOOL: u64 = 16;
const INT8: u64 = 20;
const INT2: u64 = 21;
const INT4: u64 = 23;
const OID: u64 = 26;
const FLOAT4: u64 = 700;
const FLOAT8: u64 = 701;
const DATE: u64 = 1082;
const TIMESTAMP: u64 = 1114;
const TIMESTAMPTZ: u64 = 1184;
const NUMERIC: u64 = 1700;
const UUID: u64 = 2950;
const JSONB: u64 = 3802;
/// Arrays of `bool`, the integers, `text`, `varchar`, the floats and `uuid`.
const ARRAYS: &[u64] = &[1000, 1005, 1007, 1016, 1009, 1015, 1021, 1022, 2951];

const BINARY_FORMAT: u64 = 1;
const SECONDS_PER_DAY: i64 = 86_400;
/// The calendar repeats after 400 years.
const DAYS_PER_CYCLE: i64 = 146_097;

/// A count, and that many numbers of `width` bytes.
pub(super) fn numbers(body: &mut Reader<'_>, width: usize) -> Option<Vec<u64>> {
    (0..body.big_endian(2)?).map(|_| body.big_endian(width)).collect()
}

/// A count, and that many values. A single format holds for all of them.
pub(super) fn values(body: &mut Reader<'_>, types: &[u64], formats: &[u64]) -> Option<Vec<String>> {
    let values = (0..body.big_endian(2)? as usize).map(|index| {
        let is_binary = formats.get(index).or(formats.first()) == Some(&BINARY_FORMAT);
        value(body, types.get(index).copied().filter(|_| is_binary))
    });
    values.collect()
}

fn value(body: &mut Reader<'_>, binary_type: Option<u64>) -> Option<String> {
    let Ok(len) = usize::try_from(body.big_endian(4)? as i32) else { return Some(NULL.to_owned()) };
    let bytes = body.take(len)?;
    let decoded = binary_type.and_then(|oid| binary(oid, &mut Reader::new(bytes)));
    Some(decoded.unwrap_or_else(|| literal(bytes)))
}

fn binary(oid: u64, value: &mut Reader<'_>) -> Option<String> {
    Some(match oid {
        BOOL => (value.byte()? != 0).to_string(),
        INT2 => (value.big_endian(2)? as i16).to_string(),
        INT4 => (value.big_endian(4)? as i32).to_string(),
        INT8 => (value.big_endian(8)? as i64).to_string(),
        OID => value.big_endian(4)?.to_string(),
        FLOAT4 => format!("{:?}", f32::from_bits(value.big_endian(4)? as u32)),
        FLOAT8 => format!("{:?}", f64::from_bits(value.big_endian(8)?)),
        DATE => format!("'{}'", date((value.big_endian(4)? as i32).into())),
        TIMESTAMP | TIMESTAMPTZ => timestamp(value.big_endian(8)? as i64),
        NUMERIC => numeric(value)?,
        UUID => {
            let groups = [4, 2, 2, 2, 6].into_iter().map(|len| value.take(len).map(text::hex));
            format!("'{}'", groups.collect::<Option<Vec<_>>>()?.join("-"))
        }
        // A version precedes the text.
        JSONB => literal(value.rest.get(1..)?),
        _ if ARRAYS.contains(&oid) => array(value)?,
        _ => return None,
    })
}

fn array(body: &mut Reader<'_>) -> Option<String> {
    let dimensions = body.big_endian(4)?;
    let _has_nulls = body.take(4)?;
    let element_type = body.big_endian(4).filter(|oid| !ARRAYS.contains(oid))?;
    let _bounds = body.take((8 * dimensions) as usize)?;
    let elements = std::iter::from_fn(|| value(body, Some(element_type)));
    Some(format!("[{}]", text::joined(elements, ", ")))
}

/// Its digits are in base 10,000, and the weight is the exponent of the first.
fn numeric(value: &mut Reader<'_>) -> Option<String> {
    let count = value.big_endian(2)?;
    let weight = i64::from(value.big_endian(2)? as i16);
    let sign = match value.big_endian(2)? {
        0 => "",
        0x4000 => "-",
        _ => return None,
    };
    let scale = value.big_endian(2)? as usize;
    let digits: Vec<u64> = (0..count).map(|_| value.big_endian(2)).collect::<Option<_>>()?;
    let digit =
        |index: i64| usize::try_from(index).ok().and_then(|it| digits.get(it)).unwrap_or(&0);
    let padded = |index| format!("{:04}", digit(index));
    let whole = format!("{}{}", digit(weight.min(0)), text::joined((1..=weight).map(padded), ""));
    let fraction = text::joined((weight + 1..).take(scale.div_ceil(4)).map(padded), "");
    let point = if scale > 0 { "." } else { "" };
    Some(format!("{sign}{whole}{point}{fraction:.scale$}"))
}

fn timestamp(micros_since_2000: i64) -> String {
    let seconds = micros_since_2000.div_euclid(1_000_000);
    let date = date(seconds.div_euclid(SECONDS_PER_DAY));
    let time = seconds.rem_euclid(SECONDS_PER_DAY);
    let millis = micros_since_2000.rem_euclid(1_000_000) / 1000;
    format!("'{date} {:02}:{:02}:{:02}.{millis:03}'", time / 3600, time / 60 % 60, time % 60)
}

fn date(days_since_2000: i64) -> String {
    let leap_days = |year: i64| i64::from(year % 4 == 0 && (year % 100 != 0 || year % 400 == 0));
    let mut year = 2000 + 400 * days_since_2000.div_euclid(DAYS_PER_CYCLE);
    let mut day = days_since_2000.rem_euclid(DAYS_PER_CYCLE);
    while day >= 365 + leap_days(year) {
        day -= 365 + leap_days(year);
        year += 1;
    }
    let month_lengths = [31, 28 + leap_days(year), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let mut month = 0;
    while day >= month_lengths[month] {
        day -= month_lengths[month];
        month += 1;
    }
    format!("{year}-{:02}-{:02}", month + 1, day + 1)
}
