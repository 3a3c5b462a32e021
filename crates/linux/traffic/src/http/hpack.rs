//! Decodes and encodes the headers of HTTP/2 (RFC 7541).
//!
//! The tables and the Huffman code are those of `httlib`. Its decoder indexes past the end of a
//! truncated block, so the fields are read here. `h2` keeps its decoder private, and brings tokio.

use httlib_hpack::table::Table;
use httlib_huffman::DecoderSpeed;

use super::headers::Headers;
use crate::reader::Reader;

/// One byte can repeat a large field, so a block's size does not bound that of its headers.
pub(crate) const MAX_HEADER_BYTES: usize = 256 << 10;
pub(crate) const INITIAL_TABLE_BYTES: u32 = 4096;
/// A peer must not choose how much is kept. Browsers ask for 64 KiB, and few others for as much.
const MAX_TABLE_BYTES: u32 = 1 << 20;
const SIZE_UPDATE: u8 = 0x20;
const LITERAL_WITHOUT_INDEXING: u8 = 0;

/// The fields to which the headers of one direction can refer.
#[derive(Debug, Default)]
pub(crate) struct HeaderTable(Table<'static>);

impl Clone for HeaderTable {
    fn clone(&self) -> HeaderTable {
        let mut copy = Table::with_dynamic_size(self.0.max_dynamic_size());
        let oldest_first = (1..=self.0.len() as u32).rev().take(self.0.dynamic_len());
        for (name, value) in oldest_first.filter_map(|index| self.0.get(index)) {
            copy.insert(name.to_vec(), value.to_vec());
        }
        HeaderTable(copy)
    }
}

pub(super) fn decode(HeaderTable(table): &mut HeaderTable, block: &[u8]) -> Option<Headers> {
    let reader = &mut Reader::new(block);
    let mut headers = Headers::default();
    let mut allowed_bytes = MAX_HEADER_BYTES;
    while let Some(first) = reader.rest.first() {
        let (name, value) = match first {
            0x80.. => {
                let (name, value) = table.get(integer(reader, 7)?)?;
                (name.to_vec(), value.to_vec())
            }
            0x40.. => {
                let (name, value) = literal(reader, table, 6)?;
                table.insert(name.clone(), value.clone());
                (name, value)
            }
            SIZE_UPDATE.. => {
                table.update_max_dynamic_size(integer(reader, 5)?.min(MAX_TABLE_BYTES));
                continue;
            }
            _ => literal(reader, table, 4)?,
        };
        allowed_bytes = allowed_bytes.checked_sub(name.len() + value.len())?;
        headers.0.push((name, value));
    }
    Some(headers)
}

fn literal(reader: &mut Reader<'_>, table: &Table<'_>, bits: u8) -> Option<(Vec<u8>, Vec<u8>)> {
    let name = match integer(reader, bits)? {
        0 => string(reader)?,
        index => table.get(index)?.0.to_vec(),
    };
    Some((name, string(reader)?))
}

/// A number that begins in the lowest `bits` of a byte.
fn integer(reader: &mut Reader<'_>, bits: u8) -> Option<u32> {
    let mask = (1 << bits) - 1;
    let prefix = u32::from(reader.byte()?) & mask;
    if prefix < mask { Some(prefix) } else { prefix.checked_add(reader.varint()?.try_into().ok()?) }
}

fn string(reader: &mut Reader<'_>) -> Option<Vec<u8>> {
    let is_plain = *reader.rest.first()? < 0x80;
    let len = integer(reader, 7)?;
    let bytes = reader.take(len as usize)?;
    if is_plain {
        return Some(bytes.to_vec());
    }
    let mut plain = Vec::new();
    httlib_huffman::decode(bytes, &mut plain, DecoderSpeed::FourBits).ok()?;
    Some(plain)
}

/// A block that neither uses a table nor adds to it. It first sets the table's size, if one is given.
pub(crate) fn encode_literals<T: AsRef<[u8]>>(
    table_bytes: Option<u32>,
    fields: &[(T, T)],
) -> Vec<u8> {
    let mut block = Vec::new();
    if let Some(bytes) = table_bytes {
        push_integer(&mut block, SIZE_UPDATE, 5, bytes as usize);
    }
    for (name, value) in fields {
        block.push(LITERAL_WITHOUT_INDEXING);
        for string in [name.as_ref(), value.as_ref()] {
            push_integer(&mut block, 0, 7, string.len());
            block.extend_from_slice(string);
        }
    }
    block
}

fn push_integer(block: &mut Vec<u8>, high_bits: u8, bits: u8, number: usize) {
    let mask = (1 << bits) - 1;
    block.push(high_bits | number.min(mask) as u8);
    let Some(mut rest) = number.checked_sub(mask) else { return };
    while rest >= 0x80 {
        block.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    block.push(rest as u8);
}
