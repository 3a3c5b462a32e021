//! Numbers of variable length (LEB128): seven bits a byte, the lowest first.

use bytes::{Buf, Bytes};

pub(crate) fn put_varint(mut number: u64, bytes: &mut Vec<u8>) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

/// Returns `None` if the varint is truncated or too long.
pub(crate) fn get_varint(bytes: &mut Bytes) -> Option<u64> {
    let mut number = 0_u64;
    for shift in (0..64).step_by(7) {
        let byte = bytes.try_get_u8().ok()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_round_trip() {
        for number in [0, 1, 127, 128, 300, 1 << 35, u64::MAX - 1, u64::MAX] {
            let mut bytes = Vec::new();
            put_varint(number, &mut bytes);
            let mut bytes = Bytes::from(bytes);
            assert_eq!(get_varint(&mut bytes), Some(number));
            assert!(bytes.is_empty());
        }
        assert_eq!(get_varint(&mut Bytes::from_static(&[0x80])), None);
    }
}
