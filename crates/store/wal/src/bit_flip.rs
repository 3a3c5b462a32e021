//! Finds the single bit that has flipped in bytes whose CRC-32C is known.
//!
//! The caller decides whether a guess is good enough. Data with several damaged bits passes for a
//! single flip with a probability of 2⁻³² for each bit of its length: one in 130,000 for the
//! longest data that is searched.

/// CRC-32C's polynomial, its lowest power in the highest bit.
const POLYNOMIAL: u32 = 0x82f6_3b78;
/// Longer data is not searched.
const MAX_SEARCH_BYTES: usize = 4 << 10;

/// Returns `bytes` with one bit flipped back, if that makes them match `checksum`.
#[must_use]
pub fn correct(bytes: &[u8], checksum: u32) -> Option<Vec<u8>> {
    let (byte, mask) = find(bytes.len(), crc32c::crc32c(bytes) ^ checksum)?;
    let mut right = bytes.to_vec();
    right[byte] ^= mask;
    Some(right)
}

/// Finds the bit whose flip makes this difference to the checksum of `len` bytes: its byte, and the
/// mask in it. No two bits make the same difference.
pub(crate) fn find(len: usize, difference: u32) -> Option<(usize, u8)> {
    if len > MAX_SEARCH_BYTES {
        return None;
    }
    // The checksum difference for the last bit, then for the one before it, and so on.
    let mut flip = POLYNOMIAL;
    for bit in (0..len * 8).rev() {
        if flip == difference {
            return Some((bit / 8, 1 << (bit % 8)));
        }
        flip = flip >> 1 ^ if flip & 1 == 1 { POLYNOMIAL } else { 0 };
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_single_flipped_bit_is_found_and_two_are_never_taken_for_one() {
        let bytes: Vec<u8> = (0..200_u32).map(|at| (at * at % 251) as u8).collect();
        let checksum = crc32c::crc32c(&bytes);
        assert_eq!(correct(&bytes, checksum), None, "nothing has flipped");
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(correct(&flipped, checksum).as_ref(), Some(&bytes), "bit {bit}");
            let other = (bit * 7 + 1) % (bytes.len() * 8);
            flipped[other / 8] ^= 1 << (other % 8);
            if other != bit {
                assert_eq!(correct(&flipped, checksum), None, "bits {bit} and {other}");
            }
        }
        assert_eq!(correct(&[0; MAX_SEARCH_BYTES + 1], 1), None);
    }
}
