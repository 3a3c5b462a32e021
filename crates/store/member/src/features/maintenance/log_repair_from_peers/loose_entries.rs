//! Entries from several logs, and the logs that they make.
//!
//! A term and an index name one entry, with all before it (§5.3). So an entry continues another if
//! some log had the two side by side, or if both have the same term, since its leader had one log
//! (`same_term_continues` in the proof). Nothing else joins entries: one before a hole may have been
//! replaced within that hole.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::rc::Rc;

use quorate_proto::raftpb::EntryType;
use quorate_raft::{Configuration, LogIndex, Term};
use quorate_wal::Salvaged;

use crate::api::log_comparison::EntryId;
use crate::api::lost_entries::{EntryRun, LooseEntry, WantedEntries};
use crate::codec::conf_change;

/// An entry's term and index. Their order is that by which an election compares logs.
pub(super) type Position = (Term, LogIndex);

#[derive(Debug, Default)]
pub(super) struct LooseEntries(BTreeMap<Position, LooseEntry>);

impl LooseEntries {
    pub(super) fn iter(&self) -> impl Iterator<Item = &LooseEntry> {
        self.0.values()
    }

    /// Returns whether anything was new.
    pub(super) fn extend(&mut self, entries: impl IntoIterator<Item = LooseEntry>) -> bool {
        let mut has_news = false;
        for entry in entries {
            match self.0.entry(entry.id.get()) {
                Entry::Vacant(place) => drop(place.insert(entry)),
                Entry::Occupied(mut known) => {
                    match (known.get().previous_term, entry.previous_term) {
                        (None, Some(term)) => known.get_mut().previous_term = Some(term),
                        _ => continue,
                    }
                }
            }
            has_news = true;
        }
        has_news
    }

    /// A short description of all entries.
    pub(super) fn runs(&self) -> Vec<EntryRun> {
        let mut runs: Vec<EntryRun> = Vec::new();
        for (&(Term(term), LogIndex(index)), entry) in &self.0 {
            match runs.last_mut().filter(|run| run.term == term && run.last + 1 == index) {
                Some(run) => run.last = index,
                None => {
                    let is_linked = entry.previous_term.is_some();
                    runs.push(EntryRun { term, first: index, last: index, is_linked });
                }
            }
        }
        runs
    }

    /// The most up-to-date log that continues the entry `root`, at which `group` is in force, and that
    /// `is_fit` by its end and its last group. It returns the entries after the root.
    pub(super) fn best_log(
        &self,
        root: Position,
        group: &Configuration,
        is_fit: impl Fn(Position, &Configuration) -> bool,
    ) -> Option<Vec<&LooseEntry>> {
        // An entry comes after all that it continues, so one pass reaches each end.
        let mut groups = BTreeMap::from([(root, Rc::new(group.clone()))]);
        for (position, entry) in self.0.iter().filter(|((_, index), _)| *index > root.1) {
            let group = groups.get(&previous(entry)).and_then(|before| group_after(entry, before));
            groups.extend(group.map(|group| (*position, group)));
        }
        let (mut position, _) = groups.into_iter().rfind(|(end, group)| is_fit(*end, group))?;
        let mut log = Vec::new();
        while position != root {
            log.push(&self.0[&position]);
            position = previous(&self.0[&position]);
        }
        log.reverse();
        Some(log)
    }
}

/// The only entry that this one can be known to continue.
fn previous(entry: &LooseEntry) -> Position {
    let (term, index) = entry.id.get();
    (entry.previous_term.map_or(term, Term), index.previous())
}

/// `None` if no leader can have appended the entry in that group. Members that have forgotten may have
/// used a term twice.
fn group_after(entry: &LooseEntry, before: &Rc<Configuration>) -> Option<Rc<Configuration>> {
    if !entry.is_change {
        return (!before.is_empty()).then(|| Rc::clone(before));
    }
    before.changed_by(&conf_change::decode(&entry.payload).ok()?).ok().map(Rc::new)
}

/// Whether an entry is news to the member that has asked, or says what an entry of its own continues.
pub(super) fn is_wanted(entry: &LooseEntry, wanted: &WantedEntries) -> bool {
    let (Term(term), LogIndex(index)) = entry.id.get();
    let at = wanted.known.partition_point(|run| (run.term, run.last) < (term, index));
    let is_known = wanted.known.get(at).is_some_and(|run| {
        let adds_link = run.first == index && !run.is_linked && entry.previous_term.is_some();
        run.term == term && run.first <= index && !adds_link
    });
    index > wanted.commit && !is_known
}

pub(super) fn of_salvaged(Salvaged { entry, previous_term }: Salvaged) -> LooseEntry {
    LooseEntry {
        id: EntryId::new((Term(entry.term), LogIndex(entry.index))),
        previous_term,
        is_change: entry.r#type == EntryType::EntryConfChangeV2 as i32,
        payload: entry.data.unwrap_or_default(),
    }
}
