//! Takes numbers and strings from the front of some bytes.

#[derive(Clone, Debug)]
pub(crate) struct Reader<'a> {
    pub(crate) rest: &'a [u8],
    /// Whether a read has failed for lack of bytes. Otherwise a failure means that they are invalid.
    pub(crate) is_short: bool,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader { rest: bytes, is_short: false }
    }

    /// Fails for lack of bytes.
    pub(crate) fn short<T>(&mut self) -> Option<T> {
        self.is_short = true;
        None
    }

    pub(crate) fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        self.rest.split_off(..len).or_else(|| self.short())
    }

    pub(crate) fn byte(&mut self) -> Option<u8> {
        Some(self.take(1)?[0])
    }

    pub(crate) fn big_endian(&mut self, len: usize) -> Option<u64> {
        Some(self.take(len)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    pub(crate) fn little_endian(&mut self, len: usize) -> Option<u64> {
        Some(self.take(len)?.iter().rfold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    /// A number with seven bits in each byte, the lowest first.
    pub(crate) fn varint(&mut self) -> Option<u64> {
        let mut number = 0;
        for shift in (0..u64::BITS).step_by(7) {
            let byte = self.byte()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }

    /// The bytes before a delimiter, which is taken too.
    pub(crate) fn until(&mut self, delimiter: &[u8]) -> Option<&'a [u8]> {
        let found = match delimiter {
            [byte] => memchr::memchr(*byte, self.rest),
            _ => memchr::memmem::find(self.rest, delimiter),
        };
        let len = found.or_else(|| self.short())?;
        Some(&self.take(len + delimiter.len())?[..len])
    }

    pub(crate) fn c_string(&mut self) -> Option<&'a [u8]> {
        self.until(b"\0")
    }

    /// A line without its LF or CRLF.
    pub(crate) fn line(&mut self) -> Option<&'a [u8]> {
        let line = self.until(b"\n")?;
        Some(line.strip_suffix(b"\r").unwrap_or(line))
    }
}

/// A number in decimal digits.
pub(crate) fn decimal(digits: &[u8]) -> Option<usize> {
    str::from_utf8(digits).ok()?.trim().parse().ok()
}
