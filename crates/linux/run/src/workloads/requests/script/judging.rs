//! Ends the trials and the check.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_engine::WorldTime;

use super::{Errand, FIRST_RETRY, Scope, Script, ScriptStep, Stop};
use crate::workloads::requests::check::Check;
use crate::workloads::requests::ledger::State;
use crate::workloads::requests::mismatch::Wording;
use crate::workloads::requests::placeholders::{NEW, UNIQUE, UUID};
use crate::workloads::requests::snapshot::{Page, Snapshot, length_of};

/// A list of the oldest entries is as full after a write as one whose worker is stuck. Only a usual
/// size of pages tells them apart.
const PAGE_SIZES: [usize; 14] = [10, 12, 15, 20, 24, 25, 30, 40, 50, 60, 100, 200, 250, 300];
const MIN_PAGE_SIZE: usize = 5;
/// An error quotes the answers of so many reads.
const MAX_QUOTED_READS: usize = 3;

impl Script {
    /// Fails for a write or a change of which the reads show nothing, since no run could judge it.
    pub(super) fn conclude(&mut self) -> Result<(), Stop> {
        let pages = std::mem::take(&mut self.lanes[0].pages);
        Arc::make_mut(&mut self.lessons).conclude(&self.requests, &self.items, &pages);
        let mut useful = BTreeSet::new();
        for write in 0..self.requests.write.len() {
            let reads = self.lessons.reads_between(write, [State::Absent, State::Written]);
            if reads.is_empty() {
                self.unused.writes.insert(write);
                if !self.requests.write[write].is_recorded || self.writes().next().is_none() {
                    return Err(self.invisible(&Errand::Write(write), &pages));
                }
                continue;
            }
            useful.extend(reads);
            for change in self.requests.changes_of(write) {
                let reads =
                    self.lessons.reads_between(write, [State::Written, State::Changed(change)]);
                if reads.is_empty() && !self.requests.change(change).is_recorded {
                    return Err(self.invisible(&Errand::Change { item: 0, change }, &pages));
                }
                self.unused.changes.extend(reads.is_empty().then_some(change));
                useful.extend(reads);
            }
        }
        self.unused.reads =
            (0..self.requests.read.len()).filter(|it| !useful.contains(it)).collect();
        Ok(())
    }

    fn invisible(&self, errand: &Errand, pages: &[Page]) -> Stop {
        let has_word =
            self.request_of(errand).placeholders().any(|it| [UNIQUE, UUID, NEW].contains(&it));
        let remedy = match has_word {
            true => "add a read that shows each write, or raise `settle` if that takes longer",
            false => "put {unique} into one of its texts, and add a read that shows that",
        };
        let mut what =
            "leaves nothing of its own that the reads show, so no run could judge it".to_owned();
        let answer = self.items.iter().rev().find_map(|item| match (errand, &item.change) {
            (Errand::Write(write), _) if item.write == *write && item.is_confirmed() => {
                Some(&item.attempt)
            }
            (Errand::Change { change, .. }, Some((own, attempt))) if own == change => Some(attempt),
            _ => None,
        });
        what.extend(answer.map(|it| format!("\n  It got {}", it.answer)));
        for (read, request) in self.requests.read.iter().enumerate().take(MAX_QUOTED_READS) {
            let page = pages.iter().find(|it| it.read == read);
            what.extend(page.map(|it| format!("\n  {} got {}", request.name(), it.summary)));
        }
        self.mistake(errand, &what, remedy)
    }

    /// For each write that is sent, a clause with the reads that show it.
    pub(crate) fn what_is_compared(&self) -> BTreeSet<String> {
        let clause = |write: usize| {
            let reads = self.lessons.reads_between(write, [State::Absent, State::Written]);
            let reads = Vec::from_iter(reads.iter().map(|it| self.requests.read[*it].name()));
            format!("{} shows in {}", self.requests.write[write].name(), reads.join(" and "))
        };
        self.writes().map(clause).collect()
    }

    /// The user's reads that show no write, and the recorded writes and changes that no read shows.
    pub(crate) fn what_is_left_out(&self) -> BTreeSet<String> {
        let reads = self.unused.reads.iter().map(|it| &self.requests.read[*it]);
        let writes = self.unused.writes.iter().map(|it| &self.requests.write[*it]);
        let changes = self.unused.changes.iter().map(|it| self.requests.change(*it));
        let all = reads.filter(|it| !it.is_recorded).chain(writes).chain(changes);
        all.map(|it| it.name()).collect()
    }

    pub(super) fn note_lengths(&mut self) {
        let lengths = (0..self.requests.read.len()).map(|it| length_of(&self.lanes[0].pages, it));
        self.lengths = (lengths.collect(), self.items.len());
    }

    /// Background work may still be under way, so only a mismatch that stays is a violation.
    pub(super) fn judge(&mut self, now: WorldTime) -> Result<(), Stop> {
        let pages = std::mem::take(&mut self.lanes[0].pages);
        let seen = Snapshot::of(&pages);
        let mismatches = Check::new(&self.requests, &self.lessons, &self.items, &seen).mismatches();
        if mismatches.is_empty() {
            return Ok(());
        }
        if let Some(pause) = self.next_pause(now) {
            // A page may hide its entries from a session that is lost, and not refuse it.
            let login = if pause == FIRST_RETRY * 4 { self.steps_of_login() } else { Vec::new() };
            let steps = [ScriptStep::Wait(pause)].into_iter().chain(login);
            self.do_first(0, steps.chain([ScriptStep::Look(Scope::All), ScriptStep::Judge]));
            return Ok(());
        }
        let full =
            Vec::from_iter((0..self.requests.read.len()).filter(|it| self.is_full(*it, &seen)));
        match (mismatches.iter().find(|it| !it.is_only_missing_from(&full)), full.first()) {
            (None, Some(&read)) => Err(self.mistake(
                &Errand::List { read, link: None },
                &format!(
                    "shows only {} entries, so it cannot show each write",
                    self.lengths.0[read]
                ),
                "raise its limit to 1000, or put {page} or {offset} into its query",
            )),
            (first, _) => {
                let wording = Wording { requests: &self.requests, items: &self.items };
                Err(Stop::Violation(
                    wording.verdict(first.unwrap_or(&mismatches[0]), mismatches.len() - 1),
                ))
            }
        }
    }

    /// Whether a list is only one page: the last writes have not made it longer.
    fn is_full(&self, read: usize, seen: &Snapshot<'_>) -> bool {
        let (lengths, first_of_last) = &self.lengths;
        let length = lengths[read];
        let shows_last =
            self.items.iter().enumerate().skip(*first_of_last).any(|(number, item)| {
                let counts = self.lessons.footprints[item.write].observe(
                    Some(number),
                    item.id.as_deref(),
                    seen,
                );
                counts.keys().any(|it| it.place.read == read)
            });
        let query = self.requests.read[read].url.split_once('?').map_or("", |(_, query)| query);
        let is_named = query.split(['=', '&']).any(|it| it == length.to_string());
        length >= MIN_PAGE_SIZE
            && length == length_of(seen.pages, read)
            && (shows_last || is_named || PAGE_SIZES.contains(&length))
    }
}
