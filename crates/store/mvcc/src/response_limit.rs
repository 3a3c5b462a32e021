//! Limits the memory that a response may take.
//!
//! The index knows each record's size, so the store detects an oversized response before it reads a
//! record. The limit never decides whether a request takes effect: members with different limits
//! must apply requests alike.

use crate::error::Failure;
use crate::response::KeyValue;

/// Whether a response is wanted, and how large it may still become.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResponseLimit {
    /// The response is wanted, and may take this many bytes more.
    Within(u64),
    /// Nobody waits for the response.
    Unwanted,
    /// The response was wanted, and has become too large.
    TooLarge,
}

impl ResponseLimit {
    pub(crate) const UNBOUNDED: ResponseLimit = ResponseLimit::Within(u64::MAX);

    pub(crate) fn is_wanted(self) -> bool {
        self.remaining().is_some()
    }

    /// The remaining bytes, if the response is wanted.
    pub(crate) fn remaining(self) -> Option<u64> {
        match self {
            ResponseLimit::Within(left) => Some(left),
            ResponseLimit::Unwanted | ResponseLimit::TooLarge => None,
        }
    }

    /// Charges `bytes` to the limit. If they exceed it, abandons the response and returns false.
    pub(crate) fn take(&mut self, bytes: u64) -> bool {
        let ResponseLimit::Within(left) = self else { return false };
        match left.checked_sub(bytes) {
            Some(rest) => *left = rest,
            None => *self = ResponseLimit::TooLarge,
        }
        self.is_wanted()
    }

    /// Returns the response, unless it exceeded the limit.
    pub(crate) fn complete<T>(self, response: T) -> Result<T, Failure> {
        if self == ResponseLimit::TooLarge { Err(Failure::TooLarge) } else { Ok(response) }
    }
}

/// The size of a key in a response, without its name and value.
pub(crate) const KEY_VALUE_BYTES: u64 = size_of::<KeyValue>() as u64;

/// The size of a key in a response.
#[must_use]
pub fn kv_bytes(kv: &KeyValue) -> u64 {
    KEY_VALUE_BYTES + (kv.key.len() + kv.value.len()) as u64
}
