//! Digests for the trace hash, and for other code that needs the same number on every machine.

use std::fmt::{self, Write as _};
use std::hash::Hasher;

use crate::trace::TraceHash;

/// Feeds `#[derive(Hash)]` into the engine's hash, which is the same on every machine and in every
/// process (the standard library's hasher is not promised to be).
pub struct DigestHasher(TraceHash);

impl DigestHasher {
    /// The digest of nothing.
    pub fn new() -> DigestHasher {
        DigestHasher(TraceHash::EMPTY)
    }
}

impl Default for DigestHasher {
    fn default() -> DigestHasher {
        DigestHasher::new()
    }
}

impl Hasher for DigestHasher {
    fn finish(&self) -> u64 {
        self.0.value()
    }

    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks::<8>();
        for word in words {
            self.0.mix(u64::from_le_bytes(*word));
        }
        self.0.mix(rest.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)));
    }

    fn write_u8(&mut self, number: u8) {
        self.0.mix(u64::from(number));
    }

    fn write_u32(&mut self, number: u32) {
        self.0.mix(u64::from(number));
    }

    fn write_u64(&mut self, number: u64) {
        self.0.mix(number);
    }

    fn write_usize(&mut self, number: usize) {
        self.0.mix(number as u64);
    }

    fn write_isize(&mut self, number: isize) {
        self.0.mix(number as u64);
    }
}

/// The digest of a value's `{:?}`, without allocating a string.
pub(crate) fn digest_of_text(value: &impl fmt::Debug) -> u64 {
    struct Text(DigestHasher);
    impl fmt::Write for Text {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            self.0.write(text.as_bytes());
            Ok(())
        }
    }
    let mut text = Text(DigestHasher::new());
    write!(text, "{value:?}").expect("a digest takes everything");
    text.0.finish()
}
