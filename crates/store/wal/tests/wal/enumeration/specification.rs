//! What Raft needs of a log after any fault. It knows states, and nothing of frames or files.

use std::collections::BTreeMap;

use super::*;

/// A log after a batch.
#[derive(Clone, Default)]
pub(super) struct State {
    pub(super) hard_state: HardState,
    /// The term and the index before the entries.
    pub(super) base: (u64, u64),
    pub(super) entries: BTreeMap<u64, Entry>,
}

/// What a start gives to Raft.
#[derive(Clone, PartialEq)]
pub(super) struct Start {
    pub(super) hard_state: HardState,
    pub(super) base: (u64, u64),
    pub(super) entries: Vec<Entry>,
    /// No lost entry has a later term, or a higher index.
    pub(super) doubt: (u64, u64),
}

#[derive(Debug, PartialEq)]
pub(super) enum Violation {
    InventsLog,
    CommitsTooMuch,
    ForgetsVote,
    LosesEntriesWithoutDoubt,
    DoubtsTooMuch,
    Refuses,
    ChangesOwner,
    NextStartDiffers,
}

/// `states[acknowledged]` was promised to peers. The state after it may have been under way.
pub(super) fn check(states: &[State], acknowledged: usize, start: &Start) -> Result<(), Violation> {
    let ever = &states[..states.len().min(acknowledged + 2)];
    let latest = &ever[acknowledged..];
    let HardState { term, vote, commit } = start.hard_state;
    let last = start.base.1 + start.entries.len() as u64;

    let has = |state: &State, entry: &Entry| state.entries.get(&entry.index) == Some(entry);
    let is_part_of = |it: &State| {
        it.term(start.base.1) == Some(start.base.0)
            && start.entries.iter().all(|entry| has(it, entry))
    };
    let is_committed =
        |entry: &Entry| ever.iter().any(|it| entry.index <= it.hard_state.commit && has(it, entry));
    let has_vote_of = |it: &State| (it.hard_state.term, it.hard_state.vote) == (term, vote);
    let keeps = |it: &State| is_part_of(it) && last >= it.end().1;
    let doubts = |it: &State| start.doubt.0 >= it.end().0 && start.doubt.1 >= it.end().1;

    require(ever.iter().any(is_part_of), Violation::InventsLog)?;
    require(ever.iter().any(|it| commit <= it.hard_state.commit), Violation::CommitsTooMuch)?;
    require(
        start.entries.iter().all(|it| it.index > commit || is_committed(it)),
        Violation::CommitsTooMuch,
    )?;
    require(latest.iter().any(has_vote_of), Violation::ForgetsVote)?;
    require(latest.iter().any(|it| keeps(it) || doubts(it)), Violation::LosesEntriesWithoutDoubt)
}

/// A doubt reaches no further than the log ever has, or nobody could be elected. Only the end of a log
/// tells its length, and only the witness which terms have had entries.
pub(super) fn check_doubt(states: &[State], start: &Start, lost: Lost) -> Result<(), Violation> {
    let (term, index) = start.doubt;
    let has_index = states.iter().any(|it| index <= it.end().1);
    let highest_term =
        |it: &State| if lost.witness { it.hard_state.term } else { 0 }.max(it.end().0);
    let has_term = index == 0 || states.iter().any(|it| term <= highest_term(it));
    require((has_index || lost.end) && has_term, Violation::DoubtsTooMuch)
}

/// What a start may be unable to rely on.
#[derive(Clone, Copy)]
pub(super) struct Lost {
    pub(super) end: bool,
    pub(super) witness: bool,
}

fn require(holds: bool, violation: Violation) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(violation) }
}

impl State {
    /// The term and the index of the last entry.
    pub(super) fn end(&self) -> (u64, u64) {
        self.entries.values().next_back().map_or(self.base, |last| (last.term, last.index))
    }

    pub(super) fn term(&self, index: u64) -> Option<u64> {
        let of_base = (index == self.base.1).then_some(self.base.0);
        of_base.or_else(|| self.entries.get(&index).map(|entry| entry.term))
    }
}

impl Start {
    pub(super) fn of(recovered: &Recovered) -> Start {
        Start {
            hard_state: recovered.hard_state,
            base: (recovered.snapshot.term, recovered.snapshot.index),
            entries: recovered.entries.clone(),
            doubt: (recovered.wal.doubtful_term(), recovered.doubtful_up_to),
        }
    }
}
