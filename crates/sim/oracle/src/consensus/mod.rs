//! The safety invariants of Raft, for any implementation.
//!
//! They look only at a node's term, vote, role, log and commit index. An adapter reports each step
//! of its nodes to [`Consensus`], as `examples/raft-rs` does for raft-rs. The same code judges
//! quorate's own members, through the shadow in the invariants of `quorate-sim-cluster`.

mod check_all_invariants;
pub mod commit_current_term;
pub mod committed_append_only;
pub mod election_safety;
pub mod leader_append_only;
pub mod leader_completeness;
pub mod log_matching;
pub mod monotonic_log;
pub mod monotonic_term_and_vote;
pub mod quorum;
pub mod snapshot_is_committed;
pub mod state_machine_safety;

#[cfg(test)]
mod safety_invariant_tests;

use std::fmt;

pub use check_all_invariants::{Change, GroupId, Judge, Slot, common_prefix, slot_at};
pub use quorate_raft::{LogIndex, Role, Term};
use quorate_world::NodeId;

use crate::mention::About;
use crate::symptom::Symptom;

/// An invariant that did not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The invariant's name.
    pub invariant: &'static str,
    /// A description of the state that was seen.
    pub message: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.message)
    }
}

/// A [`Violation`] with the condition that did not hold. Programs construct and destructure a
/// `Violation`, so it cannot get another field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Breach {
    pub invariant: &'static str,
    /// Boxed, since every check of every step returns a result that has room for it.
    pub symptom: Box<Symptom>,
}

/// In a drill the component names the violation.
impl From<Breach> for quorate_drill_kit::Breach {
    fn from(Breach { symptom, .. }: Breach) -> Self {
        quorate_drill_kit::verdict::breach(&symptom.case, symptom.text)
    }
}

impl Breach {
    pub fn new(invariant: &'static str, case: &str, about: About<'_>, message: String) -> Breach {
        Breach { invariant, symptom: Symptom::new(case, message).about(about).into() }
    }
}

impl From<Breach> for Violation {
    fn from(Breach { invariant, symptom }: Breach) -> Violation {
        Violation { invariant, message: symptom.text }
    }
}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Violation::from(self.clone()).fmt(f)
    }
}

pub type Checked = Result<(), Breach>;

/// Fails unless the condition holds. `case` names the condition among those of its invariant, and
/// campaigns tell failures apart by it. `about` has the nodes, entries and other values that the
/// message names, from which the explanation of the failure starts.
pub fn ensure(
    holds: bool,
    invariant: &'static str,
    case: &str,
    about: About<'_>,
    message: impl FnOnce() -> String,
) -> Checked {
    if holds { Ok(()) } else { Err(Breach::new(invariant, case, about, message())) }
}

/// A term, and the node's vote in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ballot {
    /// The latest term that the node has heard of.
    pub term: Term,
    /// The node that has its vote in that term.
    pub vote: Option<NodeId>,
}

/// A node's protocol state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct State {
    /// Its term and its vote, in memory.
    pub ballot: Ballot,
    /// Its role in its term.
    pub role: Role,
    /// The commit index.
    pub commit: LogIndex,
    /// The last entry that its state machine has applied.
    pub applied: LogIndex,
}

/// An entry of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The term of the leader that wrote it.
    pub term: Term,
    /// A number that depends on the entry's whole content; a
    /// [`DigestHasher`](quorate_world::DigestHasher) gives the same one on every machine.
    pub digest: u64,
}

/// A change that a step made to a node's log in memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogChange {
    /// The node appended entries, replacing all from `first` on.
    Written {
        /// The index of the first entry.
        first: LogIndex,
        /// The entries, without gaps.
        entries: Vec<Entry>,
    },
    /// A snapshot replaced the whole log.
    Restored {
        /// The index of the last entry that the snapshot covers.
        last: LogIndex,
        /// That entry's term.
        term: Term,
    },
}

/// A node after one of its steps, as its adapter sees it.
#[derive(Clone, Copy, Debug)]
pub struct Seen<'a> {
    /// Its state after the step.
    pub state: State,
    /// The step's changes to the log, in order. After a start these are all recovered entries.
    /// Compacting the log is no change.
    pub log: &'a [LogChange],
    /// The votes that the node sent in this step, as term and candidate. A request for votes counts
    /// as the node's vote for itself.
    pub granted: &'a [(Term, NodeId)],
    /// The term and the vote that its disk would give after a crash, if the adapter knows.
    pub durable: Option<Ballot>,
}

/// Judges a group of nodes, step by step.
#[derive(Debug)]
pub struct Consensus {
    nodes: Vec<ShadowNode>,
    /// The log that was ever committed, by any node.
    committed: Vec<Slot>,
    judge: Judge,
}

/// The checker's copy of a node's state and log.
#[derive(Clone, Debug, Default)]
struct ShadowNode {
    /// Its state after its latest step; `None` while it is down.
    state: Option<State>,
    /// The log in memory, including the entries that the node has compacted away.
    log: Vec<Slot>,
    durable: Option<Ballot>,
}

impl Consensus {
    /// A checker for the nodes `0..nodes`, none of which has started.
    pub fn new(nodes: usize) -> Consensus {
        Consensus {
            nodes: vec![ShadowNode::default(); nodes],
            committed: Vec::new(),
            judge: Judge::default(),
        }
    }

    /// Judges the effect of a step on a node. The first step after a [`Consensus::down`] is a
    /// start.
    ///
    /// # Errors
    /// The first invariant that does not hold.
    ///
    /// # Panics
    /// If the node is none of the group's, or its log has a gap: then the adapter is wrong.
    pub fn observe(&mut self, node: NodeId, seen: &Seen<'_>) -> Result<(), Violation> {
        let known = &mut self.nodes[node.index()];
        let last_before = LogIndex(known.log.len() as u64);
        let mut first_changed = None;
        for change in seen.log {
            let kept = known.follow(node, change, &self.committed)?;
            first_changed = first_changed.into_iter().chain([kept.next()]).min();
        }
        let booted = known.state.is_none();
        if booted {
            let durable = known.durable.unwrap_or_default();
            monotonic_term_and_vote::check_recovery(node, durable, seen.state.ballot)?;
        }
        let change = Change {
            node,
            // A node starts with its durable term and vote, and with commit index 0.
            before: known.state.unwrap_or(State {
                ballot: seen.state.ballot,
                role: Role::Follower,
                commit: LogIndex::ZERO,
                applied: LogIndex::ZERO,
            }),
            after: seen.state,
            last_before,
            log: &known.log,
            first_changed,
            booted,
            granted: seen.granted,
            durable: seen.durable,
        };
        self.judge.check(&change, &self.committed, |verdict| verdict)?;
        let commit = seen.state.commit;
        let last = known.log.len();
        ensure(
            commit.0 <= last as u64,
            state_machine_safety::NAME,
            "commit-beyond-log",
            &[&node, &commit],
            || format!("{node} takes {commit} for committed, but its log ends with {last}"),
        )?;
        if commit.0 as usize > self.committed.len() {
            self.committed.extend_from_slice(&known.log[self.committed.len()..commit.0 as usize]);
        }
        known.state = Some(seen.state);
        known.durable = seen.durable;
        Ok(())
    }

    /// Notes that the node is down, and has lost the state in its memory.
    pub fn down(&mut self, node: NodeId) {
        let known = &mut self.nodes[node.index()];
        known.state = None;
        known.log.clear();
    }

    /// Entries committed so far.
    pub fn commits(&self) -> u64 {
        self.committed.len() as u64
    }

    /// Elections won so far.
    pub fn elections(&self) -> u64 {
        self.judge.elections()
    }
}

impl ShadowNode {
    /// Applies a change to the copy of the log. Returns the index of the last unchanged entry.
    fn follow(
        &mut self,
        node: NodeId,
        change: &LogChange,
        committed: &[Slot],
    ) -> Result<LogIndex, Breach> {
        match change {
            LogChange::Restored { last, term } => {
                let prefix =
                    snapshot_is_committed::replaced_entries(committed, node, *last, *term)?;
                let kept = common_prefix(&self.log, prefix);
                self.log.truncate(kept);
                self.log.extend_from_slice(&prefix[kept..]);
                Ok(LogIndex(kept as u64))
            }
            LogChange::Written { first, entries } => {
                let kept = first.previous();
                assert!(kept.0 <= self.log.len() as u64, "{node}'s log has a gap before {first}");
                self.log.truncate(kept.0 as usize);
                for entry in entries {
                    self.log.push(Slot::after(&self.log, *entry, GroupId::default()));
                }
                Ok(kept)
            }
        }
    }
}
