//! The keys of the workload.

use std::fmt;

use super::syntax::{Word, number};

/// One of the workload's keys, such as `k3`. From [`Key::ODD`] on, keys contain bytes 0 and 255.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(pub u32);

impl Key {
    /// The first binary key.
    pub const ODD: u32 = 2_000_000;
    /// A marker that is not a key of the store: see [`super::Action::Anything`].
    pub const ANY: Key = Key(u32::MAX);

    /// The key's bytes.
    #[must_use]
    pub fn bytes(self) -> bytes::Bytes {
        let Some(odd) = self.0.checked_sub(Key::ODD) else {
            return bytes::Bytes::from(self.to_string());
        };
        let more = (odd / 4) as usize;
        bytes::Bytes::from(match odd % 4 {
            0 => [&b"k"[..], &vec![u8::MAX; more]].concat(),
            1 => [&b"k\0"[..], &vec![0; more]].concat(),
            2 => [&b"\0"[..], &vec![b'k'; more]].concat(),
            _ => vec![u8::MAX; more + 1],
        })
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "k{}", self.0)
    }
}

impl Word for Key {
    fn parse(word: &str) -> Option<Key> {
        number(word.strip_prefix('k')?).map(Key)
    }
}
