//! Large values, and their short form in a history.
//!
//! A history has `3.0.17+4096` for the value with that prefix and 4,096 more bytes derived from it.
//! Short forms compare and sort as the values do. A value that differs in any byte is recorded in
//! full, so the short form hides nothing from the checker.

use bytes::Bytes;
use quorate_history::Data;

/// No client pads a value with more bytes.
pub(crate) const MAX_PADDING_BYTES: usize = 65_536;
/// The padding repeats after this many bytes, since copying is far quicker than drawing. It is a
/// prime, so no two blocks of 512 bytes in a value are equal.
const PERIOD_BYTES: usize = 131;

/// The short form of a value. `name` is unique, and consists of digits and dots.
pub(crate) fn short_form(name: &str, padding_bytes: usize) -> Data {
    if padding_bytes == 0 { name.into() } else { format!("{name}+{padding_bytes}").into() }
}

/// The value that a short form stands for.
pub(crate) fn expand(short: &[u8]) -> Bytes {
    let mut value = short.to_vec();
    if let Some(length) = padding_bytes(short) {
        value.push(b':');
        let mut state = short.iter().fold(0_u32, |sum, &byte| sum.rotate_left(5) ^ u32::from(byte));
        let period: [u8; PERIOD_BYTES] = std::array::from_fn(|_| {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (state >> 24) as u8
        });
        value.extend_from_slice(&period.repeat(length.div_ceil(PERIOD_BYTES)));
        value.truncate(short.len() + length.max(1));
    }
    value.into()
}

/// The inverse of [`expand`]. A value with wrong or missing padding stays distinguishable.
pub(crate) fn abbreviate(value: &[u8]) -> Data {
    let short = value.split(|&byte| byte == b':').next().unwrap_or_default();
    if expand(short) == value {
        short.into()
    } else if short == value {
        [value, b" without its padding"].concat().into()
    } else {
        value.into()
    }
}

fn padding_bytes(short: &[u8]) -> Option<usize> {
    let (_, length) = str::from_utf8(short).ok()?.split_once('+')?;
    length.parse().ok().filter(|length| *length <= MAX_PADDING_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_abbreviated_only_if_every_byte_is_right() {
        let short = short_form("3.0.17", 500);
        let value = expand(&short);
        assert_eq!(value.len(), short.len() + 500);
        assert_eq!(abbreviate(&value), short);
        for at in 0..value.len() {
            let mut damaged = value.to_vec();
            damaged[at] ^= 1;
            assert_ne!(abbreviate(&damaged), short, "a bit of byte {at}");
            assert_ne!(abbreviate(&value[..at]), short, "cut at {at}");
        }
    }

    #[test]
    fn no_sector_of_a_value_can_stand_in_for_another() {
        let value = expand(&short_form("3.0.17", MAX_PADDING_BYTES));
        let sectors = std::collections::BTreeSet::from_iter(value.chunks(512));
        assert_eq!(sectors.len(), value.len().div_ceil(512));
    }

    #[test]
    fn short_forms_sort_as_their_values() {
        let names = [("1.0.1", 40), ("1.0.17", 0), ("1.0.170", 9), ("1.0.2", 0), ("1.0.20", 400)];
        let shorts = names.map(|(name, padding)| short_form(name, padding));
        for (one, other) in shorts.iter().flat_map(|one| shorts.iter().map(move |it| (one, it))) {
            assert_eq!(one.cmp(other), expand(one).cmp(&expand(other)), "{one} {other}");
        }
    }
}
