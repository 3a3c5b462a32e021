//! A member's log for the properties: for each entry its term, and the new group, if it changes the
//! group.

use std::fmt;

use quorate_raft::{Log, LogIndex};
use quorate_spec::atomic::Group;

use crate::raft_configurations::{Groups, Roster};

/// An entry that changes the group has a payload of this many bytes plus the number of the new
/// group.
pub(super) const CHANGE_BYTES: u32 = 1;
/// Marks the entry that leaves a joint group.
const LEAVE_JOINT: u8 = 15;

/// Up to sixteen entries, the first in the lowest byte. The lower half of a byte is the term, the
/// upper half the new group. Unused bytes are zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Entries(u128);

impl Entries {
    /// The founding entry of the group.
    pub(crate) const FOUNDING: Entries = Entries(1);

    /// The entries of a log, after those that it has compacted.
    pub(crate) fn of(compacted: Entries, log: &Log) -> Entries {
        let last = log.last_index().0;
        assert!(last <= 16, "a log of {last} entries does not fit");
        let (mut entries, mut before) = (compacted, log.term(log.base()));
        for index in log.base().0 + 1..=last {
            let entry = log.meta(LogIndex(index)).expect("it is in the log");
            // An empty entry at the beginning of a term is the leader's own; any other empty one
            // leaves a joint group.
            let brings = match entry.size {
                0 if before == Some(entry.term) => LEAVE_JOINT,
                0 | CHANGE_BYTES => 0,
                size => (size - CHANGE_BYTES) as u8,
            };
            entries.0 |= u128::from(brings << 4 | entry.term.0 as u8) << (8 * (index - 1));
            before = Some(entry.term);
        }
        entries
    }

    pub(crate) fn len(self) -> usize {
        (u128::BITS - self.0.leading_zeros()).div_ceil(8) as usize
    }

    /// The length of the common prefix.
    pub(crate) fn common(self, other: Entries) -> usize {
        let same = ((self.0 ^ other.0).trailing_zeros() / 8) as usize;
        same.min(self.len()).min(other.len())
    }

    pub(crate) fn first(self, length: usize) -> Entries {
        let kept = if length >= 16 { u128::MAX } else { (1 << (8 * length)) - 1 };
        Entries(self.0 & kept)
    }

    fn entries(self) -> impl Iterator<Item = (u8, u8)> {
        (0..self.len()).map(move |at| (self.0 >> (8 * at)) as u8).map(|byte| (byte & 15, byte >> 4))
    }

    pub(crate) fn terms(self) -> impl Iterator<Item = u8> {
        self.entries().map(|(term, _)| term)
    }

    /// The term of the last entry; 0 if there is none.
    pub(crate) fn last_term(self) -> u8 {
        self.terms().last().unwrap_or(0)
    }

    /// The number of changes of the group after the first `length` entries.
    pub(crate) fn changes_after(self, length: usize) -> usize {
        self.entries().skip(length).filter(|(_, brings)| *brings != 0).count()
    }

    /// The group in force after all entries.
    pub(crate) fn group(self, groups: &Groups) -> Roster {
        let nobody = Roster::of(0);
        self.entries().enumerate().fold(nobody, |group, (at, (_, brings))| match brings {
            0 if at == 0 => groups.all[0],
            0 => group,
            LEAVE_JOINT => Roster { voters: Group::of(group.voters.voters), ..group },
            _ => groups.all[usize::from(brings)],
        })
    }
}

impl fmt::Display for Entries {
    /// The terms; a change of the group has an arrow: `[1 2 2→g1 2→]`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entry = |(term, brings)| match brings {
            0 => format!("{term}"),
            LEAVE_JOINT => format!("{term}→"),
            _ => format!("{term}→g{brings}"),
        };
        let entries: Vec<String> = self.entries().map(entry).collect();
        write!(f, "[{}]", entries.join(" "))
    }
}
