//! Shows the parameters and the rows of MySQL, in its text and its binary protocol.

use std::collections::BTreeSet;

use super::statements::{NULL, literal};
use crate::reader::Reader;
use crate::secrets::{HIDDEN, is_secret_name};

// The types that are not sent as strings.
const TINY: u8 = 1;
const SHORT: u8 = 2;
const LONG: u8 = 3;
const FLOAT: u8 = 4;
const DOUBLE: u8 = 5;
const TIMESTAMP: u8 = 7;
const LONGLONG: u8 = 8;
const INT24: u8 = 9;
const DATE: u8 = 10;
const TIME: u8 = 11;
const DATETIME: u8 = 12;
const YEAR: u8 = 13;

const UNSIGNED_COLUMN: u8 = 0x20;
const UNSIGNED_PARAMETER: u8 = 0x80;
const NULL_IN_TEXT: u8 = 0xfb;
/// The bitmap of a row's nulls begins with this many unused bits.
const RESERVED_BITS: usize = 2;

/// A column or a parameter.
pub(super) struct Column {
    kind: u8,
    is_unsigned: bool,
    is_secret: bool,
}

impl Column {
    pub(super) fn of_definition(packet: &[u8]) -> Option<Column> {
        // The name follows the catalog, the schema and two names of the table.
        let mut reader = Reader::new(packet);
        let name = std::iter::from_fn(|| string(&mut reader)).nth(4)?;
        // MariaDB may add fields in the middle, so the type is found from the end.
        let [kind, flags, _, _decimals, _, _] = *packet.last_chunk()?;
        let is_unsigned = flags & UNSIGNED_COLUMN != 0;
        Some(Column { kind, is_unsigned, is_secret: is_secret_name(name) })
    }

    fn unless_secret(&self, value: String) -> String {
        if self.is_secret { HIDDEN.to_owned() } else { value }
    }
}

/// A length-encoded integer.
pub(crate) fn length(reader: &mut Reader<'_>) -> Option<u64> {
    match reader.byte()? {
        0xfc => reader.little_endian(2),
        0xfd => reader.little_endian(3),
        0xfe => reader.little_endian(8),
        small => Some(small.into()),
    }
}

fn string<'a>(reader: &mut Reader<'a>) -> Option<&'a [u8]> {
    length(reader).and_then(|len| reader.take(len as usize))
}

pub(super) fn text_row(row: &[u8], columns: &[Column]) -> Option<Vec<String>> {
    let reader = &mut Reader::new(row);
    let value = |column: &Column| match reader.rest {
        [NULL_IN_TEXT, ..] => reader.byte().map(|_| NULL.to_owned()),
        _ => Some(column.unless_secret(literal(string(reader)?))),
    };
    columns.iter().map(value).collect()
}

pub(super) fn binary_row(row: &[u8], columns: &[Column]) -> Option<Vec<String>> {
    let reader = &mut Reader::new(row.get(1..)?);
    let nulls = reader.take((RESERVED_BITS + columns.len()).div_ceil(8))?;
    let values = (RESERVED_BITS..).zip(columns).map(|(bit, column)| match is_set(nulls, bit) {
        true => Some(NULL.to_owned()),
        false => Some(column.unless_secret(binary(reader, column)?)),
    });
    values.collect()
}

/// Replaces `types` if the client sends new ones. Those in `long_data` have no value here.
pub(super) fn parameters(
    body: &mut Reader<'_>,
    count: usize,
    have_names: bool,
    types: &mut Vec<Column>,
    long_data: &BTreeSet<usize>,
) -> Option<Vec<String>> {
    let nulls = body.take(count.div_ceil(8))?;
    if count > 0 && body.byte()? == 1 {
        *types = (0..count).map(|_| parameter_type(body, have_names)).collect::<Option<_>>()?;
    }
    let values = types.get(..count)?.iter().enumerate().map(|(index, column)| match index {
        _ if long_data.contains(&index) => Some("…".to_owned()),
        _ if is_set(nulls, index) => Some(NULL.to_owned()),
        _ => binary(body, column),
    });
    values.collect()
}

fn parameter_type(body: &mut Reader<'_>, has_name: bool) -> Option<Column> {
    let kind = body.byte()?;
    let is_unsigned = body.byte()? & UNSIGNED_PARAMETER != 0;
    if has_name {
        string(body)?;
    }
    Some(Column { kind, is_unsigned, is_secret: false })
}

fn is_set(bitmap: &[u8], bit: usize) -> bool {
    bitmap[bit / 8] & (1 << (bit % 8)) != 0
}

fn binary(reader: &mut Reader<'_>, column: &Column) -> Option<String> {
    match column.kind {
        TINY => integer(reader, 1, column),
        SHORT | YEAR => integer(reader, 2, column),
        LONG | INT24 => integer(reader, 4, column),
        LONGLONG => integer(reader, 8, column),
        FLOAT => Some(format!("{:?}", f32::from_bits(reader.little_endian(4)? as u32))),
        DOUBLE => Some(format!("{:?}", f64::from_bits(reader.little_endian(8)?))),
        DATE | DATETIME | TIMESTAMP => string(reader).map(date_time),
        TIME => string(reader).map(time),
        _ => string(reader).map(literal),
    }
}

fn integer(reader: &mut Reader<'_>, width: usize, column: &Column) -> Option<String> {
    let bits = reader.little_endian(width)?;
    let unused = 64 - 8 * width;
    let signed = (bits << unused) as i64 >> unused;
    Some(if column.is_unsigned { bits.to_string() } else { signed.to_string() })
}

/// Fields at the end are left out if they are zero.
fn fields<const N: usize>(bytes: &[u8], widths: [usize; N]) -> [u64; N] {
    let mut reader = Reader::new(bytes);
    widths.map(|width| reader.little_endian(width).unwrap_or(0))
}

fn date_time(bytes: &[u8]) -> String {
    let [year, month, day, hour, minute, second] = fields(bytes, [2, 1, 1, 1, 1, 1]);
    format!("'{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}'")
}

fn time(bytes: &[u8]) -> String {
    let [negative, days, hours, minutes, seconds] = fields(bytes, [1, 4, 1, 1, 1]);
    let sign = if negative == 0 { "" } else { "-" };
    format!("'{sign}{:02}:{minutes:02}:{seconds:02}'", 24 * days + hours)
}
