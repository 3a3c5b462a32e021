//! SurvivesRollback: members that start from old or empty disks cost no committed entry, while a
//! peer that has it answers them.
//!
//! Such a member breaks what Raft assumes, so the other invariants end when it starts. This one
//! takes over from them, and the checker judges the clients' history as before.

use quorate_engine::NodeId;
use quorate_member::HaltReason;
use quorate_raft::{LogIndex, Role, Term};

use crate::invariants::{Checked, ShadowCluster, ensure};
use crate::nodes::MemberNode;

pub(crate) const NAME: &str = "SurvivesRollback";
pub(crate) const STATEMENT: &str = "members that start from old or empty disks cost no committed \
    entry, while a peer that has it answers them";

#[derive(Debug)]
pub(crate) struct SurvivesRollback {
    /// The term of each committed entry, unless it was compacted before anybody showed it.
    committed: Vec<Option<Term>>,
    /// The term in which the last of them was committed. Leaders of earlier terms may lack it.
    committed_in: Term,
}

impl SurvivesRollback {
    pub(crate) fn new(shadow: &ShadowCluster, term: Term) -> SurvivesRollback {
        let committed = shadow.committed.iter().map(|slot| Some(slot.term)).collect();
        SurvivesRollback { committed, committed_in: term }
    }

    /// Judges a step. A member with an empty disk may stop, once it hears that it has run before.
    pub(crate) fn check(&mut self, node: NodeId, state: &MemberNode, is_empty: bool) -> Checked {
        if let Some(reason) = &state.activity.halted {
            let is_told = is_empty && matches!(reason, HaltReason::AlreadyStarted(_));
            ensure(is_told, NAME, "halts", &[&node], || format!("{node} stops\n  {reason}"))?;
        }
        let view = state.member.view();
        let last = LogIndex(self.committed.len() as u64);
        let has = |index: LogIndex| {
            let known = index.0.checked_sub(1).and_then(|at| self.committed[at as usize]);
            index < view.log.base() || known.is_none() || view.log.term(index) == known
        };
        let leads = view.role == Role::Leader && view.term >= self.committed_in;
        ensure(!leads || has(last), NAME, "leader-lacks-entry", &[&node, &last], || {
            format!("{node} leads in term {} without entry {last}, which is committed", view.term)
        })?;
        let common = view.commit.min(last);
        ensure(has(common), NAME, "other-entry-committed", &[&node, &common], || {
            format!("{node} has committed another entry {common} than its peers")
        })?;
        if view.commit > last {
            let new = last.next().0..=view.commit.0;
            self.committed.extend(new.map(|index| view.log.term(LogIndex(index))));
            self.committed_in = view.term;
        }
        Ok(())
    }
}

pub(crate) fn check_start(node: NodeId, refusal: Option<&String>) -> Checked {
    ensure(refusal.is_none(), NAME, "refuses-to-start", &[&node], || {
        format!("{node} does not start\n  {}", refusal.expect("it has refused"))
    })
}
