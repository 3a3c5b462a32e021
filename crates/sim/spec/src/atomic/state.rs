//! A state of the atomic specification: the durable state of each server, and the history of
//! commits.
//!
//! It fits in a few words, so that a search copies, compares and hashes it fast. An entry has no
//! data, only the term of its leader and the new group, if it changes the group.

use std::fmt;

/// The maximum number of servers that a state holds.
pub const MAX_SERVERS: usize = 5;
/// The last term that a state holds; the first is 1.
pub const LAST_TERM: u8 = 4;
/// The maximum number of entries that a log holds.
pub const MAX_LOG_ENTRIES: usize = 3;

const ENTRY_BITS: u32 = 5;
const ENTRY_MASK: u16 = (1 << ENTRY_BITS) - 1;

/// An entry of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    /// The term of the leader that appended it, from 1.
    pub term: u8,
    /// The group that is in force from here on; 0 for an entry that changes nothing.
    pub brings: u8,
}

/// Up to [`MAX_LOG_ENTRIES`] entries, the first in the lowest bits. Unused bits are zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Log(u16);

impl Log {
    /// The log as a number.
    pub(crate) fn bits(self) -> u16 {
        self.0
    }

    /// The inverse of [`bits`](Self::bits).
    pub(crate) fn from_bits(bits: u16) -> Log {
        Log(bits)
    }

    /// How many entries there are.
    #[must_use]
    pub fn len(self) -> usize {
        (u16::BITS - self.0.leading_zeros()).div_ceil(ENTRY_BITS) as usize
    }

    /// Whether the log has no entries.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// The entry at a position, from 0, which must exist.
    #[must_use]
    pub fn entry(self, at: usize) -> Entry {
        let bits = (self.0 >> (at as u32 * ENTRY_BITS) & ENTRY_MASK) as u8;
        Entry { term: bits & 7, brings: bits >> 3 }
    }

    /// The entries in their order.
    pub fn entries(self) -> impl Iterator<Item = Entry> {
        (0..self.len()).map(move |at| self.entry(at))
    }

    /// The term of the last entry; 0 if there is none.
    #[must_use]
    pub fn last_term(self) -> u8 {
        if self.is_empty() { 0 } else { self.entry(self.len() - 1).term }
    }

    /// The log with `entry` appended.
    #[must_use]
    pub fn and(self, entry: Entry) -> Log {
        assert!(self.len() < MAX_LOG_ENTRIES && entry.term > 0);
        let bits = u16::from(entry.brings << 3 | entry.term);
        Log(self.0 | bits << (self.len() as u32 * ENTRY_BITS))
    }

    /// The first `length` entries.
    #[must_use]
    pub fn first(self, length: usize) -> Log {
        Log(self.0 & ((1 << (length as u32 * ENTRY_BITS)) - 1))
    }

    /// The length of the common prefix.
    #[must_use]
    pub fn common(self, other: Log) -> usize {
        let same = ((self.0 ^ other.0).trailing_zeros() / ENTRY_BITS) as usize;
        same.min(self.len()).min(other.len())
    }

    /// Whether any two of these logs with an entry of the same index and term are equal up to it.
    pub(crate) fn match_each_other(logs: &[Log]) -> bool {
        logs.iter().enumerate().all(|(at, one)| {
            logs[at + 1..].iter().all(|other| {
                let rest = one.entries().zip(other.entries()).skip(one.common(*other));
                rest.into_iter().all(|(one, other)| one.term != other.term)
            })
        })
    }

    /// Whether the terms of its entries never decrease, and none is above its server's.
    pub(crate) fn is_monotonic(self, term: u8) -> bool {
        self.entries().map(|entry| entry.term).chain([term]).is_sorted()
    }

    /// The number of its uncommitted changes of the group.
    pub(crate) fn pending_changes(self, committed: Log) -> usize {
        let rest = self.entries().skip(self.common(committed));
        rest.filter(|entry| entry.brings != 0).count()
    }

    /// The group of its latest change, and the position of that entry; the first group and no
    /// position if there was no change.
    #[must_use]
    pub fn group(self) -> (u8, Option<usize>) {
        let changes = (0..self.len()).rev().map(|at| (self.entry(at).brings, Some(at)));
        changes.into_iter().find(|(brings, _)| *brings != 0).unwrap_or((0, None))
    }
}

impl fmt::Display for Log {
    /// The terms of its entries, a change with its group after an arrow: `[1 2→g1]`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[")?;
        for (at, entry) in self.entries().enumerate() {
            let space = if at > 0 { " " } else { "" };
            write!(f, "{space}{}", entry.term)?;
            if entry.brings != 0 {
                write!(f, "→g{}", entry.brings)?;
            }
        }
        f.write_str("]")
    }
}

/// A server. Everything except `leads` is durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Server {
    /// Its log.
    pub log: Log,
    /// Its term; 0 before any election.
    pub term: u8,
    /// Whether it has voted in `term`.
    pub voted: bool,
    /// Whether it leads in `term`.
    pub leads: bool,
    /// The group in force: [`Log::group`], unless a mistake keeps another one.
    pub group: u8,
}

/// All servers, and the history that no server may contradict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    /// By number. Those beyond the model's number of servers never change.
    pub servers: [Server; MAX_SERVERS],
    /// All entries that were ever committed.
    pub committed: Log,
    /// For each of these entries the term of the leader that committed it.
    pub committed_in: [u8; MAX_LOG_ENTRIES],
    /// A bit for each term that has had a leader.
    pub had_leader: u8,
    /// A term had a second leader.
    pub second_leader: bool,
    /// Two different entries were committed at one index.
    pub contradiction: bool,
}

/// A [`State`] in 24 bytes, for a search that stores many.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Packed([u32; MAX_SERVERS + 1]);

/// Where the fields of a packed server begin, from the log in the lowest bits on.
mod bits {
    pub(super) const TERM: u32 = 16;
    pub(super) const VOTED: u32 = 19;
    pub(super) const LEADS: u32 = 20;
    pub(super) const GROUP: u32 = 21;
    /// In the last word, after the committed log.
    pub(super) const COMMITTED_IN: u32 = 16;
    pub(super) const HAD_LEADER: u32 = 25;
    pub(super) const SECOND_LEADER: u32 = 29;
    pub(super) const CONTRADICTION: u32 = 30;
}

impl Server {
    fn pack(self) -> u32 {
        u32::from(self.log.0)
            | u32::from(self.term) << bits::TERM
            | u32::from(self.voted) << bits::VOTED
            | u32::from(self.leads) << bits::LEADS
            | u32::from(self.group) << bits::GROUP
    }

    fn unpack(packed: u32) -> Server {
        Server {
            log: Log(packed as u16),
            term: (packed >> bits::TERM & 7) as u8,
            voted: packed >> bits::VOTED & 1 == 1,
            leads: packed >> bits::LEADS & 1 == 1,
            group: (packed >> bits::GROUP) as u8,
        }
    }
}

impl State {
    /// The state in 24 bytes.
    #[must_use]
    pub fn pack(&self) -> Packed {
        let mut common = u32::from(self.committed.0)
            | u32::from(self.had_leader) << bits::HAD_LEADER
            | u32::from(self.second_leader) << bits::SECOND_LEADER
            | u32::from(self.contradiction) << bits::CONTRADICTION;
        for (at, term) in self.committed_in.iter().enumerate() {
            common |= u32::from(*term) << (bits::COMMITTED_IN + 3 * at as u32);
        }
        let mut packed = [common; MAX_SERVERS + 1];
        for (packed, server) in packed.iter_mut().zip(self.servers) {
            *packed = server.pack();
        }
        Packed(packed)
    }
}

impl Packed {
    /// The state that was packed.
    #[must_use]
    pub fn unpack(self) -> State {
        let [servers @ .., common] = self.0;
        let committed_in = |at: u32| (common >> (bits::COMMITTED_IN + 3 * at) & 7) as u8;
        State {
            servers: servers.map(Server::unpack),
            committed: Log(common as u16),
            committed_in: [committed_in(0), committed_in(1), committed_in(2)],
            had_leader: (common >> bits::HAD_LEADER & 15) as u8,
            second_leader: common >> bits::SECOND_LEADER & 1 == 1,
            contradiction: common >> bits::CONTRADICTION & 1 == 1,
        }
    }
}
