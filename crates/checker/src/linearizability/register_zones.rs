//! Linearizability of one register whose values are written once each, in O(n log n): by zones
//! (Gibbons and Korach, 'Testing shared memories', 1997).
//!
//! A write and the reads of its value have to be adjacent in the order, so the values themselves
//! are ordered. Two values conflict if each has an operation that completes before an operation of
//! the other is invoked. If no two values conflict, all of them have an order.

use std::collections::BTreeSet;

use crate::anomaly_class::AnomalyClass;
use crate::linearization_search::{Entry, State};
use crate::operation_intervals::NEVER;

/// A write or a read of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    Write(State),
    Read(State),
}

/// Why no order explains all answers. Operations are indexes into the entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Contradiction {
    /// A value was read before any operation had begun to write it.
    GarbageRead { read: usize },
    /// Each of two values has to precede the other. In each pair, the first operation completed
    /// before the second was invoked. `None` stands for the write of the initial value, which
    /// precedes everything.
    ZoneConflict([(Option<usize>, usize); 2]),
}

impl Contradiction {
    pub(crate) const fn class(self) -> AnomalyClass {
        match self {
            Self::GarbageRead { .. } => AnomalyClass::GarbageRead,
            Self::ZoneConflict(_) => AnomalyClass::NoOrder,
        }
    }

    /// The message, and the distinct operations that it names. `words` describes one operation.
    pub(crate) fn explain(self, words: impl Fn(usize) -> String) -> (String, Vec<usize>) {
        let (message, mut operations) = match self {
            Self::GarbageRead { read } => {
                (format!("{}, which nobody had begun to write", words(read)), vec![read])
            }
            // The initial value came first, so that one order is enough.
            Self::ZoneConflict(
                [(None, _), (Some(before), after)] | [(Some(before), after), (None, _)],
            ) => (format!("{} after {}", words(after), words(before)), vec![after, before]),
            Self::ZoneConflict([(one, other_after), (other, one_after)]) => {
                let [one, other] = [one, other].map(|at| at.expect("one value is initial at most"));
                let message = format!(
                    "{} after {}, and {} after {}: neither value can have come first",
                    words(one_after),
                    words(other),
                    words(other_after),
                    words(one),
                );
                (message, vec![one_after, other, other_after, one])
            }
        };
        let mut seen = BTreeSet::new();
        operations.retain(|at| seen.insert(*at));
        (message, operations)
    }
}

/// Judges a register that begins with the value `initial`. `None` if a value is written twice,
/// which this cannot judge.
pub(crate) fn judge<C>(
    entries: &[Entry<C>],
    access: impl Fn(&C) -> Option<Access>,
    initial: State,
) -> Option<Result<(), Contradiction>> {
    // Indexed by interned value.
    let mut zones = vec![None; initial as usize + 1];
    zones[initial as usize] = Some(Zone::default());
    let all = || entries.iter().enumerate().map(|(at, entry)| (at, entry, access(&entry.call)));
    for (at, entry, access) in all() {
        let Access::Write(value) = access? else { continue };
        if zones.len() <= value as usize {
            zones.resize(value as usize + 1, None);
        }
        if zones[value as usize].replace(Zone::written(at, entry)).is_some() {
            return None;
        }
    }
    for (at, entry, access) in all() {
        let Some(Access::Read(value)) = access else { continue };
        match zones.get_mut(value as usize) {
            Some(Some(zone)) if zone.written_from <= from_one(entry.completed) => {
                zone.add(at, entry.invoked, entry.completed);
            }
            _ => return Some(Err(Contradiction::GarbageRead { read: at })),
        }
    }
    // A write of unknown outcome whose value was never read is taken not to have happened.
    let zones = zones.into_iter().flatten().filter(|zone| zone.ends != NEVER).collect();
    Some(in_order(zones))
}

/// When the operations of one value begin and end. Times count from 1, so that the initial value is
/// there before all of them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Zone {
    /// The invocation time of the write.
    written_from: u64,
    /// The earliest completion; `first` is that operation.
    ends: u64,
    first: Option<usize>,
    /// The latest invocation; `last` is that operation.
    begins: u64,
    last: usize,
}

/// Leaves [`NEVER`] as it is.
const fn from_one(time: u64) -> u64 {
    time.saturating_add(1)
}

impl Zone {
    /// A zone without operations.
    pub(crate) const NONE: Self =
        Self { written_from: 0, ends: NEVER, first: None, begins: 0, last: 0 };

    const fn written<C>(at: usize, entry: &Entry<C>) -> Zone {
        let mut zone = Self { written_from: from_one(entry.invoked), ..Self::NONE };
        zone.add(at, entry.invoked, entry.completed);
        zone
    }

    /// Adds a write or a read of the value.
    pub(crate) const fn add(&mut self, at: usize, invoked: u64, completed: u64) {
        let (invoked, completed) = (from_one(invoked), from_one(completed));
        if completed < self.ends {
            (self.ends, self.first) = (completed, Some(at));
        }
        if invoked > self.begins {
            (self.begins, self.last) = (invoked, at);
        }
    }

    /// Whether real time forbids both orders of the two zones.
    const fn contradicts(&self, other: &Zone) -> bool {
        self.ends < other.begins && other.ends < self.begins
    }
}

/// Checks that the zones can be ordered without interleaving their operations.
pub(crate) fn in_order(zones: Vec<Zone>) -> Result<(), Contradiction> {
    let zone_conflict = |one: &Zone, other: &Zone| {
        Err(Contradiction::ZoneConflict([(one.first, other.last), (other.first, one.last)]))
    };
    // In a forward zone, the register has to hold the value from the first completion to the last
    // invocation.
    let (mut forward, backward): (Vec<Zone>, Vec<Zone>) =
        zones.into_iter().partition(|zone| zone.ends < zone.begins);
    forward.sort_unstable_by_key(|zone| zone.ends);
    if let Some(pair) = forward.windows(2).find(|pair| pair[0].contradicts(&pair[1])) {
        return zone_conflict(&pair[0], &pair[1]);
    }
    // The forward zones are disjoint. Each backward zone needs a moment outside of them.
    for zone in backward {
        let before = forward.partition_point(|forward| forward.ends < zone.begins);
        if let Some(around) = before.checked_sub(1).map(|at| &forward[at])
            && around.contradicts(&zone)
        {
            return zone_conflict(around, &zone);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use quorate_history::OperationId;

    use super::*;

    fn entry(id: u64, invoked: u64, completed: u64, call: Access) -> Entry<Access> {
        Entry { id: OperationId(id), invoked, completed, call }
    }

    fn verdict(entries: &[Entry<Access>]) -> Option<Result<(), Contradiction>> {
        judge(entries, |access| Some(*access), 0)
    }

    use Access::{Read, Write};

    #[test]
    fn a_stale_read_puts_each_value_before_the_other() {
        let mut entries = vec![
            entry(0, 1, 2, Write(1)),
            entry(1, 3, 4, Write(2)),
            entry(2, 5, 6, Read(2)),
            entry(3, 7, 8, Read(1)),
        ];
        assert_eq!(
            verdict(&entries),
            Some(Err(Contradiction::ZoneConflict([(Some(0), 2), (Some(1), 3)])))
        );
        entries[3].invoked = 4;
        assert_eq!(verdict(&entries), Some(Ok(())), "it may have taken effect before");
        entries[3].call = Read(0);
        assert_eq!(
            verdict(&entries),
            Some(Err(Contradiction::ZoneConflict([(None, 0), (Some(0), 3)])))
        );
    }

    #[test]
    fn a_value_from_nowhere_is_refuted_and_one_written_twice_is_not_judged() {
        let early = [entry(0, 1, 2, Read(1)), entry(1, 3, 4, Write(1))];
        assert_eq!(verdict(&early), Some(Err(Contradiction::GarbageRead { read: 0 })));
        let never = [entry(0, 1, 2, Read(9))];
        assert_eq!(verdict(&never), Some(Err(Contradiction::GarbageRead { read: 0 })));
        let twice = [entry(0, 1, 2, Write(1)), entry(1, 3, 4, Write(1))];
        assert_eq!(verdict(&twice), None);
        assert_eq!(verdict(&[entry(0, 1, 2, Write(0))]), None, "it is there from the beginning");
    }

    #[test]
    fn a_write_of_unknown_outcome_happened_if_it_was_read() {
        let unknown = entry(0, 1, NEVER, Write(1));
        let seen = [unknown.clone(), entry(1, 3, 4, Read(1)), entry(2, 5, 6, Read(0))];
        assert!(matches!(verdict(&seen), Some(Err(Contradiction::ZoneConflict(_)))));
        let unseen = [unknown, entry(1, 3, 4, Read(0)), entry(2, 5, 6, Read(0))];
        assert_eq!(verdict(&unseen), Some(Ok(())));
    }
}
