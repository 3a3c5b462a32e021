//! A leader commits what a quorum has, and goes when it has to (§5.4.2, §6; dissertation 3.10, 6.2).

use std::ops::RangeInclusive;

use quorate_drill_kit::{Checked, Drill};
use quorate_raft::{Body, NodeId, RaftEvent, Role, TimerKind};

use super::ObservedStep;
use super::link::{Link, MAX_SILENT_TIMEOUTS, has_quorum};
use super::reads::Reads;
use crate::group_rules::{members, votes};

/// A transfer blocks proposals. The first timeout may end at once, so two are the least that give the
/// successor a whole one.
const TRANSFER_TIMEOUTS: RangeInclusive<u32> = 2..=4;

/// What has happened in the term that a member leads.
#[derive(Clone, Default)]
pub(crate) struct Leader {
    pub(crate) links: Vec<Link>,
    pub(crate) reads: Reads,
    /// The election timeouts that have ended during the present transfer.
    transfer_age: u32,
    is_successor_asked: bool,
}

impl Leader {
    pub(super) fn judge(&mut self, drill: &mut Drill, step: &ObservedStep<'_>) -> Checked {
        if step.has_new_term() {
            return self.reads.judge(step, &self.links);
        }
        self.judge_tenure(drill, step)?;
        let group = step.node.log.group();
        let is_elected = step.before.role != Role::Leader;
        let has_new_group = is_elected || !std::ptr::eq(group, &*step.before.group);
        if has_new_group {
            let mut new = members(group);
            new.retain(|id| *id != step.node.id && self.link(*id).is_none());
            self.links.extend(new.into_iter().map(|id| Link::new(id, !is_elected)));
        }
        for link in &mut self.links {
            link.note(step);
        }
        self.judge_commit(step)?;
        self.reads.judge(step, &self.links)?;
        if has_new_group {
            self.links.retain(|link| group.contains(link.id));
        }
        for link in &mut self.links {
            link.judge(step)?;
        }
        self.judge_transfer(step)
    }

    pub(crate) fn link(&self, id: NodeId) -> Option<&Link> {
        self.links.iter().find(|link| link.id == id)
    }

    fn judge_commit(&self, step: &ObservedStep<'_>) -> Checked {
        let ObservedStep { node, view, before, .. } = step;
        let commit = view.commit.0;
        let durable = view.durable_index.0;
        if commit > before.commit {
            let is_held = |group| {
                has_quorum(group, &self.links, durable >= commit, &|it| {
                    it.ever_acknowledged >= commit
                })
            };
            let is_safe = step.has_committed_in_term()
                && (is_held(&before.group) || is_held(node.log.group()));
            ensure!(
                is_safe,
                "commits-early",
                "{commit} is committed without a quorum in this term"
            );
        }
        if matches!(step.event, RaftEvent::Persisted(_))
            || self.links.iter().any(|it| it.has_advanced)
        {
            for index in self.links.iter().map(|it| it.acknowledged).chain([durable]) {
                let is_due = index > commit
                    && node.log.has(index, view.term)
                    && has_quorum(&before.group, &self.links, durable >= index, &|it| {
                        it.acknowledged >= index
                    });
                ensure!(!is_due, "commits-late", "a quorum has {index}, and it is not committed");
            }
        }
        Ok(())
    }

    fn judge_tenure(&self, drill: &mut Drill, step: &ObservedStep<'_>) -> Checked {
        let ObservedStep { node, view, .. } = step;
        let group = node.log.group();
        let is_settled = step.has_committed_in_term() && !node.log.changes_after(view.commit.0);
        let is_removed = is_settled && !votes(group, node.id);
        let misses_quorum = |counts: &dyn Fn(&Link) -> bool| {
            step.fires(TimerKind::Election) && !has_quorum(group, &self.links, true, counts)
        };
        let is_asked = matches!(step.event, RaftEvent::StepDown);
        if node.leads() {
            ensure!(!is_asked, "stays-in-office", "a leader stays that is asked to step down");
            let is_cut_off = misses_quorum(&|it| it.silent_timeouts < MAX_SILENT_TIMEOUTS);
            ensure!(!is_cut_off, "leads-unheard", "a leader stays that no quorum answers");
            let lingers =
                (is_removed || (is_settled && group.auto_leave)) && view.transfer.is_none();
            ensure!(!lingers, "change-unfinished", "a committed change is not carried out");
        } else if is_removed {
            drill.mark("raft-drill:leader-resigns");
        } else {
            let has_cause = is_asked || misses_quorum(&|it| it.has_answered);
            ensure!(has_cause, "steps-down", "a leader steps down without a cause");
        }
        Ok(())
    }

    fn judge_transfer(&mut self, step: &ObservedStep<'_>) -> Checked {
        let ObservedStep { node, view, before, .. } = step;
        let group = node.log.group();
        let is_ready = |it: &Link| it.acknowledged == node.log.last() && votes(group, it.id);
        let asked = step.sent.iter().find(|it| matches!(it.body, Body::TimeoutNow)).map(|it| it.to);
        if !node.leads() {
            // One that is asked to step down has tried to hand over before.
            let gives_up =
                step.fires(TimerKind::Election) || matches!(step.event, RaftEvent::StepDown);
            let is_due = !gives_up && self.links.iter().any(is_ready);
            let has_successor = asked.and_then(|id| self.link(id)).is_some_and(is_ready);
            ensure!(
                has_successor || !is_due,
                "no-successor",
                "a leader resigns without a successor"
            );
            return Ok(());
        }
        self.transfer_age += u32::from(step.fires(TimerKind::Election));
        match (step.event, before.transfer) {
            (&RaftEvent::Transfer { to }, None)
                if votes(group, to) && self.link(to).is_some_and(|it| it.has_answered) =>
            {
                ensure!(view.transfer == Some(to), "transfer-ignored", "a transfer does not begin");
            }
            (RaftEvent::Transfer { .. } | RaftEvent::Unreachable(_), _) => {}
            (_, Some(to)) if view.transfer.is_none() && votes(group, to) => {
                let is_old = self.transfer_age >= *TRANSFER_TIMEOUTS.start();
                ensure!(is_old, "transfer-cut-short", "a transfer gets less than one timeout");
            }
            _ => {}
        }
        if view.transfer != before.transfer {
            self.transfer_age = u32::from(step.sets(TimerKind::Election));
            self.is_successor_asked = false;
        }
        if let Some(id) = asked {
            let has_all = self.link(id).is_some_and(|it| it.ever_acknowledged == node.log.last());
            ensure!(
                has_all && asked == view.transfer,
                "wrong-successor",
                "n{id} is asked to stand"
            );
            self.is_successor_asked = true;
        }
        if let Some(to) = view.transfer {
            let may_last = votes(group, to) && self.transfer_age < *TRANSFER_TIMEOUTS.end();
            ensure!(may_last, "transfer-lasts", "a transfer that cannot succeed blocks proposals");
            let waits = !self.is_successor_asked && self.link(to).is_none_or(is_ready);
            ensure!(!waits, "successor-not-asked", "a successor has the log, and is not asked");
        }
        Ok(())
    }
}
