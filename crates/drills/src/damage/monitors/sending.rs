//! A member serves a transfer for as long as it gets further. It ends one that is idle or stuck,
//! releases its files, and does not take it for delivered.

use std::collections::BTreeMap;

use quorate_drill::Checked;
use quorate_member::{PeerMessage, StoreMessage};
use quorate_mvcc::{ChunkId, Manifest};
use quorate_raft::{LogIndex, NodeId};

use super::step::{Step, snapshot_in, store_message};
use crate::member_harness::is_in_state;

/// The requests without progress that a sender has to answer, and that it may.
const REPEATS: std::ops::RangeInclusive<u32> = 1..=8;
const KEPT_SNAPSHOTS: usize = 2;

/// The running transfers, by their receivers and snapshots.
#[derive(Default)]
pub(super) struct Sending(BTreeMap<(NodeId, LogIndex), Transfer>);

struct Transfer {
    manifest: Manifest,
    active_at: u64,
    /// The farthest request: a position in the manifest, and an offset.
    farthest: Option<(usize, u64)>,
    repeats: u32,
}

impl Sending {
    pub(super) fn judge(&mut self, step: &Step<'_>) -> Checked {
        if let Some(PeerMessage::Store { from, message, .. }) = step.received()
            && let StoreMessage::Fetch { index, chunk } = message
        {
            self.judge_request(step, (*from, *index), chunk)?;
        }
        if step.is_upkeep() {
            self.judge_expiry(step)?;
        }
        for message in step.sent {
            let Some((index, manifest)) = snapshot_in(message) else { continue };
            // A leader's snapshot takes precedence over all others.
            if store_message(message).is_none() {
                self.0.retain(|(to, _), _| *to != message.to());
            }
            let manifest = Manifest::decode(manifest).expect("a member sends valid manifests");
            let transfer = Transfer { manifest, active_at: step.now, farthest: None, repeats: 0 };
            self.0.insert((message.to(), index), transfer);
        }
        if !step.is_upkeep()
            || step.after.is_fetching
            || is_in_state(step.member, "snapshot-writing")
        {
            return Ok(());
        }
        let held = self.0.len()..=self.0.len() + KEPT_SNAPSHOTS;
        let is_right = held.contains(&step.member.manifests().len());
        step.require(is_right, "send-files", "keeps the files of other transfers than it has")
    }

    fn judge_request(
        &mut self,
        step: &Step<'_>,
        key: (NodeId, LogIndex),
        chunk: &ChunkId,
    ) -> Checked {
        let answers = step.sent_by_store().any(|(_, it)| matches!(it, StoreMessage::Chunk { .. }));
        let found = self.0.get_mut(&key).and_then(|transfer| {
            let position =
                transfer.manifest.segments.iter().position(|it| it.id == chunk.segment)?;
            Some((transfer, Some((position, chunk.offset))))
        });
        let Some((transfer, position)) = found else {
            return step.require(!answers, "send-unknown", "sends a chunk that is of no transfer");
        };
        transfer.active_at = step.now;
        transfer.repeats = if position > transfer.farthest { 0 } else { transfer.repeats + 1 };
        transfer.farthest = transfer.farthest.max(position);
        if answers {
            let is_stuck = transfer.repeats > *REPEATS.end();
            return step.require(!is_stuck, "send-stuck", "sends the same chunk without end");
        }
        step.require(transfer.repeats > *REPEATS.start(), "send-refused", "withholds a chunk")?;
        self.0.retain(|(to, _), _| *to != key.0);
        judge_failure(step, key)
    }

    fn judge_expiry(&mut self, step: &Step<'_>) -> Checked {
        let timeout = step.machine.config.snapshot_retry_ns;
        for (key, transfer) in std::mem::take(&mut self.0) {
            if step.now < transfer.active_at + timeout {
                self.0.insert(key, transfer);
            } else {
                judge_failure(step, key)?;
            }
        }
        Ok(())
    }
}

/// A leader sends a failed snapshot again. It neither waits for it nor sends what follows it.
fn judge_failure(step: &Step<'_>, key @ (to, index): (NodeId, LogIndex)) -> Checked {
    let is_repeated = step.sent.iter().any(|it| it.to() == to && snapshot_in(it).is_some());
    if is_repeated || !step.before.receivers.contains(&key) {
        return Ok(());
    }
    let goes_on = step.member.view().progress.iter().any(|it| it.id == to && it.next > index);
    let is_noted = !goes_on && !step.after.receivers.contains(&key);
    step.require(is_noted, "send-failed", "does not take a failed transfer for failed")
}
