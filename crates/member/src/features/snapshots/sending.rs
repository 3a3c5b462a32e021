//! Serves the chunks of snapshots that peers are fetching.

use bytes::Bytes;
use quorate_mvcc::{ChunkId, SegmentInfo};
use quorate_raft::{Event, LogIndex, NodeId, Snapshot};
use quorate_vfs::Disk;

use super::Snapshots;
use crate::actions::{Action, Actions};
use crate::api::store_messages::StoreMessage;
use crate::config::Time;
use crate::consensus::journal::StoredSnapshot;
use crate::core::Core;

/// Repeated requests for one chunk suggest that our copy of it is damaged.
pub(super) const MOST_REPEATS: u32 = 4;

/// A snapshot that a peer is fetching.
#[derive(Debug)]
pub(super) struct Sent {
    to: NodeId,
    state: StoredSnapshot,
    /// When the manifest was sent, or the peer last requested a chunk.
    last_activity: Time,
    /// The farthest requested position (segment number in the manifest, offset), and the number of
    /// requests since then that did not go beyond it. A damaged record may span two chunks, which
    /// the peer then requests in turn.
    asked: Option<((usize, u64), u32)>,
}

impl Sent {
    pub(super) fn state(&self) -> &StoredSnapshot {
        &self.state
    }
}

impl Snapshots {
    /// Registers a snapshot that Raft sends, and returns its encoded manifest.
    pub(crate) fn send(&mut self, snapshot: &Snapshot, to: NodeId, now: Time) -> Bytes {
        let states = self.kept.iter().chain(&self.being_installed);
        let state = states
            .rev()
            .find(|state| state.snapshot == *snapshot)
            .expect("consensus sends what it was told of")
            .clone();
        let data = state.manifest.encode();
        self.sent.retain(|sent| sent.to != to);
        self.sent.push(Sent { to, state, last_activity: now, asked: None });
        data
    }

    /// Registers a snapshot that this member offers.
    pub(super) fn send_offered(&mut self, state: StoredSnapshot, to: NodeId, now: Time) {
        let index = state.snapshot.index;
        self.sent.retain(|sent| (sent.to, sent.state.snapshot.index) != (to, index));
        self.sent.push(Sent { to, state, last_activity: now, asked: None });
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
        let is_it = |sent: &&mut Sent| sent.to == to && sent.state.snapshot.index == index;
        let Some(sent) = self.sent.iter_mut().find(is_it) else { return };
        sent.last_activity = core.now;
        let is_named = |info: &SegmentInfo| info.id == chunk.segment;
        let Some(place) = sent.state.manifest.segments.iter().position(is_named) else { return };
        let place = (place, chunk.offset);
        let (farthest, repeats) = match sent.asked {
            Some((farthest, repeats)) if place <= farthest => (farthest, repeats + 1),
            _ => (place, 0),
        };
        sent.asked = Some((farthest, repeats));
        if repeats >= MOST_REPEATS {
            // The store repairs only the segments that it uses, and this one may have been merged
            // away. A new snapshot names the current segments.
            self.needs_new = true;
            self.sent.retain(|sent| sent.to != to);
            actions.push(Action::Step(Event::SnapshotReport { to, delivered: false }));
            return;
        }
        // A chunk that cannot be read is not sent. The scrubber will find the damage.
        if let Ok(data) = core.state.store.reader(disk).chunk(&chunk) {
            actions.send_to_store(core, to, StoreMessage::Chunk { index, chunk, data });
        }
    }

    /// Reports idle transfers to Raft as failed, so that it sends the snapshot again.
    pub(crate) fn give_up_sending(&mut self, core: &Core, actions: &mut Actions) {
        let before = core.now.0.checked_sub(core.config.snapshot_retry_ns);
        let Some(before) = before else { return };
        for Sent { to, .. } in self.sent.extract_if(.., |sent| sent.last_activity.0 <= before) {
            actions.push(Action::Step(Event::SnapshotReport { to, delivered: false }));
        }
    }
}
