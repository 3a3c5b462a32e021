//! The figures that Jepsen's `set-full` reports, and Maelstrom with it: how many elements became
//! stable, and how soon. They decide no verdict.

use std::cmp::Reverse;
use std::time::Duration;

use quorate_history::{History, WorkloadKind};

use super::{Call, name_after_function};
use crate::hash_table::Table;
use crate::operation_intervals::{NEVER, Operations};

/// What became of the elements of a set, or the messages of a broadcast. An element is *known* from
/// the moment at which its add was acknowledged or a read returned it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SetFigures {
    /// The elements that somebody began to add: the stable, the lost and the never-read ones.
    pub attempts: usize,
    /// The elements that the read which began last returned.
    pub stable: usize,
    /// The elements that this read lacks, though they were known before it began. The verdict also
    /// counts an element as lost if another final read lacks it; here that makes it only stale.
    pub lost: usize,
    /// The elements that are neither stable nor lost.
    pub never_read: usize,
    /// The stable elements whose latency is not zero.
    pub stale: usize,
    /// For each stable element, the time from the moment at which it was known to the invocation of
    /// the last read that lacks it, in whole milliseconds. Sorted.
    pub stable_latencies: Vec<Duration>,
}

impl SetFigures {
    /// The figures of a history of `broadcast`, `g-set` or `set-full`; `None` for any other.
    #[must_use]
    pub fn of(history: &History) -> Option<Self> {
        let name: for<'a> fn(&Call<'a>) -> &'a str = match history.header().own_rules()? {
            WorkloadKind::Broadcast | WorkloadKind::GSet => name_after_function,
            WorkloadKind::SetFull => |call| call.key,
            _ => return None,
        };
        let operations = Operations::of(history).0;
        let mut calls: Vec<_> = operations.iter().map(Call::of).collect::<Option<_>>()?;
        calls.sort_by_key(name);
        let mut figures = Self::default();
        calls.chunk_by(|one, other| name(one) == name(other)).for_each(|set| figures.add(set));
        figures.stable_latencies.sort_unstable();
        Some(figures)
    }

    /// A quantile of the stable latencies. Maelstrom reports those of 0, 50, 95, 99 and 100 percent.
    #[must_use]
    pub fn stable_latency(&self, percent: u8) -> Option<Duration> {
        let all = &self.stable_latencies;
        all.get(all.len() * usize::from(percent) / 100).or(all.last()).copied()
    }

    fn add(&mut self, calls: &[Call<'_>]) {
        let mut reads: Vec<_> = calls.iter().filter(|call| call.got.is_some()).collect();
        reads.sort_by_key(|read| Reverse((read.invoked(), read.operation.id)));
        for element in elements(calls, &reads) {
            self.attempts += 1;
            let last_absent = reads.get(element.latest_reads).map(|read| read.invoked());
            if element.is_stable {
                let delay = last_absent.map_or(0, |time| (time + 1).saturating_sub(element.known));
                let latency = Duration::from_millis(delay / 1_000_000);
                self.stable += 1;
                self.stale += usize::from(!latency.is_zero());
                self.stable_latencies.push(latency);
            } else if last_absent.is_some_and(|time| element.known < time) {
                self.lost += 1;
            } else {
                self.never_read += 1;
            }
        }
    }
}

struct Element {
    added: u64,
    known: u64,
    /// How many of the latest reads come after the last one that lacks the element.
    latest_reads: usize,
    is_stable: bool,
}

/// `reads` has the latest first.
fn elements(calls: &[Call<'_>], reads: &[&Call<'_>]) -> Vec<Element> {
    let (mut all, mut by_name) = (Vec::new(), Table::default());
    for add in calls {
        let Some(name) = add.given else { continue };
        let at = *by_name.entry(name).or_insert_with(|| {
            let added = add.invoked();
            all.push(Element { added, known: NEVER, latest_reads: 0, is_stable: false });
            all.len() - 1
        });
        if add.is_ok() {
            all[at].known = all[at].known.min(add.completed());
        }
    }
    for (position, read) in reads.iter().enumerate() {
        for at in read.elements().filter_map(|name| by_name.get(name)) {
            let element = &mut all[*at];
            element.known = element.known.min(read.completed());
            // A read that was complete before the add began does not count as lacking it.
            while element.latest_reads < position
                && reads[element.latest_reads].completed() < element.added
            {
                element.latest_reads += 1;
            }
            if element.latest_reads == position {
                (element.latest_reads, element.is_stable) = (position + 1, true);
            }
        }
    }
    all
}
