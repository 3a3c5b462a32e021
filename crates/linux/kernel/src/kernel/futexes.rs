//! Futexes: threads wait for a word of memory to change.

use std::collections::BTreeMap;

use nix::libc;

use super::ids::ThreadId;

pub(crate) const ANY_BITS: u32 = u32::MAX;

/// The bit set of each thread whose last wait no `FUTEX_WAKE` has ended.
#[derive(Clone, Debug, Default)]
pub(crate) struct Futexes(BTreeMap<ThreadId, u32>);

impl Futexes {
    pub(crate) fn wait(&mut self, thread: ThreadId, bits: u32) {
        self.0.insert(thread, bits);
    }

    pub(crate) fn is_woken(&self, thread: ThreadId) -> bool {
        !self.0.contains_key(&thread)
    }

    pub(super) fn forget(&mut self, thread: ThreadId) {
        self.0.remove(&thread);
    }

    /// Of the threads that wait for a word, chooses up to `limit` with one of the bits.
    pub(super) fn wake(&mut self, waiters: &[ThreadId], limit: u32, bits: u32) -> Vec<ThreadId> {
        let matches = |thread: &ThreadId| self.0.get(thread).is_some_and(|own| own & bits != 0);
        let woken = waiters.iter().copied().filter(matches).take(limit.max(1) as usize);
        let woken = Vec::from_iter(woken);
        woken.iter().for_each(|thread| self.forget(*thread));
        woken
    }
}

/// The word after the change that `FUTEX_WAKE_OP` encodes in its last argument.
pub(crate) fn changed_word(old: u32, encoded: u32) -> u32 {
    let argument = (encoded as i32) << 8 >> 20;
    let argument = if encoded >> 31 == 1 { 1 << (argument & 31) } else { argument as u32 };
    match (encoded >> 28 & 7) as i32 {
        libc::FUTEX_OP_SET => argument,
        libc::FUTEX_OP_ADD => old.wrapping_add(argument),
        libc::FUTEX_OP_OR => old | argument,
        libc::FUTEX_OP_ANDN => old & !argument,
        _ => old ^ argument,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_waiters_with_a_matching_bit_are_woken() {
        let (mut futexes, threads) = (Futexes::default(), [1, 2, 3, 4].map(ThreadId));
        for (thread, bits) in threads.into_iter().zip([0b01, 0b10, 0b11, 0b10]) {
            futexes.wait(thread, bits);
        }
        assert_eq!(futexes.wake(&threads, 2, 0b10), threads[1..3]);
        assert_eq!(threads.map(|thread| futexes.is_woken(thread)), [false, true, true, false]);
    }

    #[test]
    fn an_operation_takes_a_signed_or_a_shifted_argument() {
        let encode = |operation: i32, argument: u32| (operation as u32) << 28 | argument << 12;
        assert_eq!(changed_word(5, encode(libc::FUTEX_OP_ADD, 0xfff)), 4);
        assert_eq!(changed_word(1, encode(libc::FUTEX_OP_OR | 8, 4)), 17);
    }
}
