//! Values of any size, in forms that stay short in reports.

use std::fmt;

use proptest::prelude::*;

/// Stands for bytes that do not compress. Use it in the operations of a model of your own.
///
/// `any::<Blob>()` draws from nothing to a megabyte, mostly by order of magnitude, so that some values
/// cross a sector, a page or an engine's buffer. It shrinks to shorter ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Blob {
    len: usize,
    seed: u16,
}

/// What a model keeps of a value: its length and a checksum.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Digest {
    len: usize,
    hash: u32,
}

impl Blob {
    /// The same bytes each time.
    #[must_use]
    pub fn bytes(self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.len + 8);
        // A generator of a library takes ten times as long in a test that is not optimised.
        let mut state = (u64::from(self.seed) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        while bytes.len() < self.len {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            bytes.extend_from_slice(&state.to_le_bytes());
        }
        bytes.truncate(self.len);
        bytes
    }

    pub(super) fn of_len(len: impl Strategy<Value = usize>) -> impl Strategy<Value = Blob> {
        (len, any::<u16>().no_shrink()).prop_map(|(len, seed)| Blob { len, seed })
    }

    /// Any blob, but often one that is as long as a `stored` value. It then fits just where that was.
    pub(super) fn beside(stored: Option<Digest>) -> BoxedStrategy<Blob> {
        match stored {
            Some(Digest { len, .. }) => {
                prop_oneof![2 => any::<Blob>(), 1 => Blob::of_len(Just(len))].boxed()
            }
            None => any::<Blob>(),
        }
    }

    /// Other bytes of the same length.
    pub(super) fn variant(self, number: u16) -> Blob {
        Blob { seed: self.seed.wrapping_add(number), ..self }
    }
}

impl Arbitrary for Blob {
    type Parameters = ();
    type Strategy = BoxedStrategy<Blob>;

    fn arbitrary_with((): ()) -> BoxedStrategy<Blob> {
        let of_order = |bits: std::ops::Range<u32>| bits.prop_flat_map(|it| 1_usize << it..2 << it);
        let len = prop_oneof![
            1 => Just(0),
            6 => 1..128_usize,
            8 => of_order(7..15),
            2 => of_order(15..20),
        ];
        Blob::of_len(len).boxed()
    }
}

impl fmt::Debug for Blob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Digest::of(&self.bytes()).fmt(f)
    }
}

impl Digest {
    /// That of these bytes.
    #[must_use]
    pub fn of(bytes: &[u8]) -> Digest {
        // Saved cases show it, and the standard library's hash may change with the compiler.
        Digest { len: bytes.len(), hash: crc32c::crc32c(bytes) }
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes #{:04x}", self.len, self.hash as u16)
    }
}
