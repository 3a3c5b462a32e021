//! What a run remembers for its [rollback](crate::schedule::Rollback): the copies of the disks, and
//! later which members have forgotten.
//!
//! The store promises something only if a peer that knows has answered such a member. A network that
//! loses that answer would void the promise, so until it has come, it loses the member's votes too.

use std::collections::BTreeMap;

use quorate_engine::{Cause, Nanos, NodeId, Step, WorldTime};
use quorate_member::{LogMessage, PeerMessage};
use quorate_oracle::consensus::quorum::Members;
use quorate_oracle::consensus::{Checked, GroupId};
use quorate_vfs::MemDisk;

use crate::invariants::ShadowCluster;
use crate::invariants::disk::survives_rollback::{self, SurvivesRollback};
use crate::nodes::MemberNode;
use crate::schedule::MessageKind;

/// A member asks ten times in this time. One that has no answer by then is to blame itself.
pub(super) const MAX_TIME_TO_ASK: Nanos = Nanos::from_secs(2);

/// A copy of a sound disk, such as a snapshot of its volume.
#[derive(Debug)]
pub(super) struct DiskCopy {
    pub(super) disk: MemDisk,
    /// The only group that the copy can be in.
    pub(super) group: GroupId,
}

impl DiskCopy {
    pub(super) fn of(shadow: &ShadowCluster, node: NodeId, disk: &MemDisk) -> Option<DiskCopy> {
        let replica = &shadow.members[node.index()];
        // With no more than the founding entry, a disk is as good as empty.
        let group = replica.durable.get(1..)?.last()?.group;
        let is_settled = shadow.groups.get(group).since <= replica.durable_hard.commit;
        (is_settled && replica.damage.is_none()).then(|| {
            let mut disk = disk.clone();
            disk.disarm();
            disk.set_full(false);
            disk.power_loss(|_| true);
            DiskCopy { disk, group }
        })
    }
}

/// A cluster in which members have been rolled back.
#[derive(Debug)]
pub(super) struct Forgetting {
    pub(super) invariant: SurvivesRollback,
    pub(super) group: Members,
    /// The member that knows all that is committed.
    pub(super) keeper: NodeId,
    pub(super) victims: Vec<NodeId>,
    pub(super) laggards: Vec<NodeId>,
    pub(super) emptied: Vec<NodeId>,
    /// Until then only victims and laggards can stand, since otherwise they seldom would.
    pub(super) favoured_until: WorldTime,
    /// The victims that the keeper has not answered since they started, and when that was.
    pub(super) unanswered: BTreeMap<NodeId, WorldTime>,
}

impl Forgetting {
    pub(super) fn observe(
        &mut self,
        step: &Step,
        state: Option<&MemberNode>,
        refusal: Option<&String>,
    ) -> Checked {
        let node = step.node;
        if matches!(step.cause, Cause::Boot { .. }) && self.victims.contains(&node) {
            survives_rollback::check_start(node, refusal)?;
            self.unanswered.insert(node, step.time);
        }
        self.unanswered.retain(|_, since| step.time < *since + MAX_TIME_TO_ASK);
        let Some(state) = state.filter(|_| self.group.contains(node.index())) else {
            return Ok(());
        };
        self.invariant.check(node, state, self.emptied.contains(&node))
    }

    /// Whether a message arrives.
    pub(super) fn admits(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &PeerMessage,
        now: WorldTime,
    ) -> bool {
        if from == self.keeper && matches!(LogMessage::of(message), Some(LogMessage::Answer(_))) {
            self.unanswered.remove(&to);
        }
        let is_early = [from, to].iter().any(|node| self.unanswered.contains_key(node));
        let is_behind = self.victims.contains(&from) || self.laggards.contains(&from);
        match MessageKind::of(message) {
            MessageKind::PreVote => !is_early && (is_behind || now >= self.favoured_until),
            MessageKind::RequestVote => !is_early,
            _ => true,
        }
    }
}
