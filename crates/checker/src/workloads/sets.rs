//! Sets that need not be linearizable: Jepsen's `set`, which looks at the last read alone, and
//! `set-full`, which looks at all reads and lets them be stale. Maelstrom's `broadcast` and `g-set`
//! are `set-full` with a final read at every node.

use super::{Call, Checked, invalid, pass, unknown};
use crate::anomaly_class::AnomalyClass;
use crate::budget::Budget;
use crate::hash_table::Table;
use crate::verdict::Guarantee;

const NEVER_READ: &str = "nothing was observed: the set was never read";
const LAST_READ: &str = "the last read of the set";

/// The read that completed last has every acknowledged element, and only elements that were added.
pub(super) fn check_final(calls: &[Call<'_>], budget: &mut Budget<'_>) -> Checked {
    let last =
        reads(calls).max_by_key(|read| read.completed()).ok_or_else(|| unknown(NEVER_READ))?;
    let mut elements = Elements::of(calls);
    elements.read(last, true, budget)?;
    elements.check_none_lost(last, LAST_READ)?;
    match elements.missing_from(last).next() {
        None => Ok(()),
        Some((name, add)) => Err(unknown(format!(
            "the set has no final read: its last read, {last}, began before {add} had added {name}"
        ))),
    }
}

/// The read that began last has every element that was acknowledged or read before, and no read has
/// an element twice or one that was not added.
pub(super) fn check_full(calls: &[Call<'_>], budget: &mut Budget<'_>) -> Checked {
    check_all_reads(calls, false, |_| false, budget)
}

/// Like [`check_full`], but each final read has to be as complete as the last one. Maelstrom lets a
/// read repeat an element.
pub(super) fn check_eventual(calls: &[Call<'_>], budget: &mut Budget<'_>) -> Checked {
    check_all_reads(calls, true, |read| read.is_final_read(), budget)
}

fn check_all_reads(
    calls: &[Call<'_>],
    allows_duplicates: bool,
    is_final: fn(&Call<'_>) -> bool,
    budget: &mut Budget<'_>,
) -> Checked {
    let last = reads(calls).next_back().ok_or_else(|| unknown(NEVER_READ))?;
    let mut elements = Elements::of(calls);
    for read in reads(calls) {
        elements.read(read, allows_duplicates, budget)?;
        if is_final(read) {
            let name = format!("the final read of client {}", read.operation.client);
            elements.check_none_lost(read, &name)?;
        }
    }
    elements.check_none_lost(last, LAST_READ)?;
    match last.elements().next() {
        Some(_) => Ok(()),
        None => Err(unknown("the set was never read after an element had been added")),
    }
}

fn reads<'a>(calls: &'a [Call<'a>]) -> impl DoubleEndedIterator<Item = &'a Call<'a>> {
    calls.iter().filter(|call| call.got.is_some())
}

struct Element<'a> {
    name: &'a str,
    /// Its first add that did not fail, or else a failed one.
    add: &'a Call<'a>,
    /// The add or the read that was the first to confirm it.
    known_by: Option<&'a Call<'a>>,
    /// The latest read so far that has it.
    read_by: Option<&'a Call<'a>>,
}

impl<'a> Element<'a> {
    fn confirm(&mut self, by: &'a Call<'a>) {
        if self.known_by.is_none_or(|known| by.completed() < known.completed()) {
            self.known_by = Some(by);
        }
    }

    fn is_in(&self, read: &Call<'_>) -> bool {
        self.read_by.is_some_and(|latest| latest.operation.id == read.operation.id)
    }
}

/// All elements that somebody tried to add, in that order.
struct Elements<'a> {
    all: Vec<Element<'a>>,
    by_name: Table<&'a str, usize>,
}

impl<'a> Elements<'a> {
    fn of(calls: &'a [Call<'a>]) -> Self {
        let (mut all, mut by_name) = (Vec::new(), Table::default());
        for add in calls {
            let Some(name) = add.given else { continue };
            let at: usize = *by_name.entry(name).or_insert_with(|| {
                all.push(Element { name, add, known_by: None, read_by: None });
                all.len() - 1
            });
            if all[at].add.has_failed() {
                all[at].add = add;
            }
            if add.is_ok() {
                all[at].confirm(add);
            }
        }
        Self { all, by_name }
    }

    fn read(
        &mut self,
        read: &'a Call<'a>,
        allows_duplicates: bool,
        budget: &mut Budget<'_>,
    ) -> Checked {
        for name in read.elements() {
            pass(budget)?;
            let wrong = |class, how: &str, calls: &[&Call<'_>]| {
                let message = format!("{read} read the element {name}{how}");
                Err(invalid(Guarantee::NoUnexpectedElements, class, message, calls))
            };
            let Some(element) = self.by_name.get(name).map(|at| &mut self.all[*at]) else {
                return wrong(AnomalyClass::GarbageRead, ", which nobody added", &[read]);
            };
            let add = element.add;
            if add.has_failed() {
                return wrong(
                    AnomalyClass::AbortedRead,
                    &format!(", which {add} failed to add"),
                    &[read, add],
                );
            }
            if read.completed() < add.invoked() {
                return wrong(
                    AnomalyClass::FutureRead,
                    &format!(" before {add} began to add it"),
                    &[read, add],
                );
            }
            if element.is_in(read) && !allows_duplicates {
                return wrong(AnomalyClass::Duplicate, " twice", &[read]);
            }
            element.read_by = Some(read);
            element.confirm(read);
        }
        Ok(())
    }

    /// The confirmed elements that the last read lacks, each with the call that confirmed it.
    fn missing_from(&self, last: &Call<'_>) -> impl Iterator<Item = (&'a str, &'a Call<'a>)> {
        let missing = self.all.iter().filter(|element| !element.is_in(last));
        missing.filter_map(|element| Some((element.name, element.known_by?)))
    }

    fn check_none_lost(&self, last: &Call<'_>, role: &str) -> Checked {
        let mut lost =
            self.missing_from(last).filter(|(_, known)| known.completed() < last.invoked());
        let Some((name, known)) = lost.next() else { return Ok(()) };
        let verb = if known.given.is_some() { "added" } else { "read" };
        let message = format!(
            "{role}, {last}, lacks the element {name}, which {known} had {verb} before ({} of {} elements lost)",
            1 + lost.count(),
            self.all.len()
        );
        Err(invalid(Guarantee::NoLostElements, AnomalyClass::LostElement, message, &[last, known]))
    }
}
