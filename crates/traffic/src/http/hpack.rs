//! Decompresses the headers of HTTP/2 (RFC 7541).
//!
//! The tables and the Huffman code are those of `httlib`. Its decoder indexes past the end of a
//! truncated block, so the fields are read here. `h2` keeps its decoder private, and brings tokio.

use httlib_hpack::table::Table;
use httlib_huffman::DecoderSpeed;

use super::headers::Headers;
use crate::reader::Reader;

/// One byte can repeat a large field, so a block's size does not bound that of its headers.
const MAX_HEADER_BYTES: usize = 256 << 10;

pub(super) fn decode(table: &mut Table<'_>, block: &[u8]) -> Option<Headers> {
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
            0x20.. => {
                table.update_max_dynamic_size(integer(reader, 5)?);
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
