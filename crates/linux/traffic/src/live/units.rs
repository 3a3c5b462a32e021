//! Cuts a stream into the lines and messages that a protocol asks for, however it is split into writes.

/// Servers refuse a longer head of HTTP, and a statement names its table earlier.
pub(super) const MAX_KEPT_BYTES: usize = 64 << 10;

#[derive(Clone, Copy)]
pub(super) enum Unit {
    Line,
    /// Lines up to an empty one.
    Head,
    Bytes(usize),
    /// A header, from which `len` reads the length of the whole.
    Message {
        header_bytes: usize,
        len: fn(&[u8]) -> Option<usize>,
        max_kept_bytes: usize,
    },
    RestOfWrite,
}

/// The part of a unit that has come so far.
#[derive(Clone, Debug, Default)]
pub(super) struct PartialUnit {
    beginning: Vec<u8>,
    len: usize,
}

impl PartialUnit {
    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Takes bytes up to the unit's end, and says whether that is reached. Returns nothing if they
    /// cannot be such a unit.
    pub(super) fn fill(&mut self, unit: Unit, bytes: &mut &[u8]) -> Option<bool> {
        match unit {
            Unit::Line => self.fill_line(bytes),
            Unit::Head => Some(self.fill_line(bytes)? && self.ends_with_empty_line()),
            Unit::Bytes(len) => Some(self.fill_to(len, MAX_KEPT_BYTES, bytes)),
            Unit::Message { header_bytes, len, max_kept_bytes } => Some(
                self.fill_to(header_bytes, max_kept_bytes, bytes)
                    && self.fill_to(len(&self.beginning)?, max_kept_bytes, bytes),
            ),
            Unit::RestOfWrite => Some(self.fill_to(self.len + bytes.len(), MAX_KEPT_BYTES, bytes)),
        }
    }

    /// Returns the beginning of the unit, and goes on to the next one.
    pub(super) fn finish(&mut self) -> Vec<u8> {
        std::mem::take(self).beginning
    }

    fn fill_line(&mut self, bytes: &mut &[u8]) -> Option<bool> {
        let end = memchr::memchr(b'\n', bytes);
        self.fill_to(self.len + end.map_or(bytes.len(), |end| end + 1), MAX_KEPT_BYTES, bytes);
        (self.len <= MAX_KEPT_BYTES).then_some(end.is_some())
    }

    fn ends_with_empty_line(&self) -> bool {
        matches!(self.beginning.rsplit(|byte| *byte == b'\n').nth(1), Some(b"" | b"\r"))
    }

    fn fill_to(&mut self, len: usize, max_kept_bytes: usize, bytes: &mut &[u8]) -> bool {
        let (taken, rest) = bytes.split_at(len.saturating_sub(self.len).min(bytes.len()));
        let space = max_kept_bytes.saturating_sub(self.beginning.len());
        self.beginning.extend_from_slice(&taken[..space.min(taken.len())]);
        self.len += taken.len();
        *bytes = rest;
        self.len >= len
    }
}
