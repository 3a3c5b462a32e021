//! Serves the chunks of snapshots that peers are fetching.

use bytes::Bytes;
use quorate_mvcc::{ChunkId, SegmentInfo};
use quorate_raft::{LogIndex, NodeId, RaftEvent, Snapshot};
use quorate_vfs::{Disk, DiskError};

use super::Snapshots;
use crate::action_queue::{Action, Actions};
use crate::api::disk_reads::Reader;
use crate::api::peer_store_messages::StoreMessage;
use crate::consensus::log_journal::StoredSnapshot;
use crate::core::Core;
use crate::time::Time;

/// Repeated requests for one chunk suggest that our copy of it is damaged.
pub(super) const MAX_CHUNK_RETRIES: u32 = 4;

/// A snapshot that a peer is fetching.
#[derive(Debug)]
pub(super) struct OutgoingSnapshot {
    to: NodeId,
    state: StoredSnapshot,
    /// When the manifest was sent, or the peer last requested one of its chunks. Each such request
    /// either gets further or counts as a repeat, so no peer keeps a transfer alive for ever.
    last_activity: Time,
    /// The farthest requested position (segment number in the manifest, offset), and the number of
    /// requests since then that did not go beyond it. A damaged record may span two chunks, which
    /// the peer then requests in turn.
    farthest_request: Option<((usize, u64), u32)>,
    /// The chunk that is being read.
    requested: Option<ChunkId>,
}

impl OutgoingSnapshot {
    pub(super) fn state(&self) -> &StoredSnapshot {
        &self.state
    }
}

impl Snapshots {
    /// Registers a snapshot that Raft sends, and returns its encoded manifest.
    pub(crate) fn send(&mut self, snapshot: &Snapshot, to: NodeId, core: &mut Core) -> Bytes {
        let states = self.kept.iter().chain(&self.being_installed);
        let mut state = states
            .rev()
            .find(|state| state.snapshot == *snapshot)
            .expect("Raft sends only a snapshot that the member has")
            .clone();
        // The snapshot may name damaged files. A new one needs a new index, which the leader may
        // be unable to commit without this follower. Until then the store has the same state.
        let store = &core.state.store;
        if self.needs_new && core.state.applied == snapshot.index && !store.is_in_long_write() {
            state.manifest = core.state.checkpoint();
        }
        let data = state.manifest.encode();
        self.outgoing.retain(|outgoing| outgoing.to != to);
        self.outgoing.push(OutgoingSnapshot {
            to,
            state,
            last_activity: core.now,
            requested: None,
            farthest_request: None,
        });
        data
    }

    /// Whether a peer has asked for a chunk that is not read yet.
    pub(crate) fn owes_chunk(&self, to: NodeId) -> bool {
        self.outgoing.iter().any(|outgoing| outgoing.to == to && outgoing.requested.is_some())
    }

    /// Registers a snapshot that this member offers.
    pub(super) fn send_offered(&mut self, state: StoredSnapshot, to: NodeId, now: Time) {
        let index = state.snapshot.index;
        self.outgoing
            .retain(|outgoing| (outgoing.to, outgoing.state.snapshot.index) != (to, index));
        self.outgoing.push(OutgoingSnapshot {
            to,
            state,
            last_activity: now,
            requested: None,
            farthest_request: None,
        });
    }

    /// Answers a peer's request for a chunk.
    pub(crate) fn send_chunk(
        &mut self,
        to: NodeId,
        (index, chunk): (LogIndex, ChunkId),
        core: &Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let is_match = |outgoing: &&mut OutgoingSnapshot| {
            outgoing.to == to && outgoing.state.snapshot.index == index
        };
        let Some(outgoing) = self.outgoing.iter_mut().find(is_match) else { return };
        let is_named = |info: &SegmentInfo| info.id == chunk.segment;
        let Some(position) = outgoing.state.manifest.segments.iter().position(is_named) else {
            // The peer has missed this manifest, and is fetching an earlier one of the same index.
            // Its requests must not keep the transfer alive: only its expiry sends the manifest
            // again.
            return;
        };
        outgoing.last_activity = core.now;
        if outgoing.requested == Some(chunk) {
            // The peer repeats its request because our disk is slow, not because of damage.
            return;
        }
        let position = (position, chunk.offset);
        let (farthest, repeats) = match outgoing.farthest_request {
            Some((farthest, repeats)) if position <= farthest => (farthest, repeats + 1),
            _ => (position, 0),
        };
        outgoing.farthest_request = Some((farthest, repeats));
        if repeats >= MAX_CHUNK_RETRIES {
            // The store repairs only the segments that it uses, and this one may have been merged
            // away. A new snapshot names the current segments.
            self.needs_new = true;
            self.outgoing.retain(|outgoing| outgoing.to != to);
            actions.push(Action::Step(RaftEvent::SnapshotReport { to, delivered: false }));
            return;
        }
        outgoing.requested = Some(chunk);
        self.send_requested_chunk(to, core, actions, disk);
    }

    /// Sends a peer the chunks that it waits for, if they are read.
    pub(crate) fn send_requested_chunk(
        &mut self,
        to: NodeId,
        core: &Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let attempt = core.disk_reads.attempt(Reader::Chunk(to), disk);
        for outgoing in self.outgoing.iter_mut().filter(|outgoing| outgoing.to == to) {
            let Some(chunk) = outgoing.requested.take() else { continue };
            let index = outgoing.state.snapshot.index;
            match core.state.store.reader(&attempt).chunk(&chunk) {
                Ok(data) => {
                    actions.send_to_store(core, to, StoreMessage::Chunk { index, chunk, data })
                }
                Err(DiskError::NotReady { .. }) => outgoing.requested = Some(chunk),
                // A chunk that cannot be read is not sent. The scrubber will find the damage.
                Err(_) => {}
            }
        }
        core.disk_reads.finish(attempt);
    }

    /// Reports idle transfers to Raft as failed, so that it sends the snapshot again.
    pub(crate) fn expire_outgoing(&mut self, core: &Core, actions: &mut Actions) {
        let before = core.now.0.checked_sub(core.config.snapshot_retry_ns);
        let Some(before) = before else { return };
        for OutgoingSnapshot { to, .. } in
            self.outgoing.extract_if(.., |outgoing| outgoing.last_activity.0 <= before)
        {
            actions.push(Action::Step(RaftEvent::SnapshotReport { to, delivered: false }));
        }
    }
}
