//! A proposal is appended whole and within the limits, or dropped for a reason that is true.

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::same;
use quorate_raft::{ChangeError, DropReason, Effect, RaftEvent, Role};

use super::ObservedStep;
use crate::group_rules::changed;

pub(super) fn judge(step: &ObservedStep<'_>) -> Checked {
    let (sizes, change) = match step.event {
        RaftEvent::Propose { sizes } if !sizes.is_empty() => (&sizes[..], None),
        RaftEvent::ProposeChange { change, size } => (std::slice::from_ref(size), Some(change)),
        _ => return Ok(()),
    };
    let ObservedStep { node, before, .. } = step;
    let log = &node.log;
    let previous = before.end.1.0;
    let bytes: u64 = sizes.iter().copied().map(u64::from).sum();
    let waiting = log.bytes(before.commit, previous);
    let is_too_much = waiting > 0 && waiting + bytes > node.options.max_uncommitted_bytes;
    let is_new_leader = !log.has(before.commit, before.term);
    let has_pending = || !log.changes(before.commit + 1..=previous).is_empty();
    let is_impossible = change.is_some_and(|it| changed(&before.group, it).is_err());

    for effect in step.effects {
        let Effect::ProposalDropped(reason) = effect else { continue };
        let is_true = match reason {
            DropReason::NotLeader => before.role != Role::Leader,
            _ if before.role != Role::Leader => false,
            DropReason::Transferring => before.transfer.is_some(),
            DropReason::TooMuchUncommitted => is_too_much,
            DropReason::Change(ChangeError::Pending(_)) => has_pending(),
            DropReason::Change(ChangeError::NothingCommittedInTerm(_)) => is_new_leader,
            DropReason::Change(_) => is_impossible,
        };
        ensure!(is_true, "false-refusal", "a proposal is dropped for a false reason\n{reason}");
        return same("dropped-but-appended", log.last(), previous);
    }

    // etcd admits empty entries beyond the limit, and a change may be what frees the group.
    let is_barred = match change {
        Some(_) => is_impossible || is_new_leader || has_pending(),
        None => is_too_much && bytes > 0,
    };
    let may_take = before.role == Role::Leader && before.transfer.is_none() && !is_barred;
    ensure!(may_take, "wrongly-admitted", "a proposal is taken that has to be dropped");
    let appended = Vec::from_iter((previous + 1..=log.last()).map(|at| log.at(at).meta.size));
    same("appended", &appended[..], sizes)?;
    same("appended-change", log.at(log.last()).change.as_deref(), change)
}
