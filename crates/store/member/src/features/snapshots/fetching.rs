//! Fetches a peer's snapshot, chunk by chunk.

use bytes::Bytes;
use quorate_mvcc::{ChunkId, Incoming, Manifest, SegmentId};
use quorate_raft::{LogIndex, Message, NodeId, RaftEvent, Term};
use quorate_vfs::{Disk, DiskError, DiskOp};

use super::Snapshots;
use super::sending::MAX_CHUNK_RETRIES;
use crate::action_queue::{Action, Actions};
use crate::api::disk_reads::Reader;
use crate::api::peer_store_messages::StoreMessage;
use crate::consensus::log_journal::{StoreBatch, StoredSnapshot};
use crate::consensus::snapshot_of;
use crate::core::Core;
use crate::state::cluster_metadata::read_manifest;
use crate::time::Time;

/// A transfer pauses while this many operations wait for the disk. Each holds at most about one
/// chunk, and a network that is faster than the disk would otherwise fill the memory.
const MAX_QUEUED_OPERATIONS: usize = 32;

/// A snapshot that this member is fetching, or has fetched and not used yet.
#[derive(Debug)]
pub(super) struct IncomingSnapshot {
    pub(super) source: Source,
    pub(super) index: LogIndex,
    pub(super) stage: FetchStage,
    /// When the transfer began, or last requested a chunk.
    pub(super) last_activity: Time,
}

#[derive(Debug)]
pub(super) enum FetchStage {
    /// The member requests one chunk after another, once the batch `after` is durable. It reuses
    /// the files of earlier transfers, which change until their operations are done. A transfer
    /// that has run ahead of the disk waits in the same way.
    Fetching { segments: Box<Incoming>, after: Option<StoreBatch> },
    /// All chunks have arrived.
    Complete(Manifest),
}

/// Why a snapshot is being fetched.
#[derive(Debug)]
pub(super) enum Source {
    /// The leader sent this message, and consensus decides on it.
    Leader(Message),
    /// Damage blocks this member, and a peer has offered its snapshot.
    Offer {
        from: NodeId,
        /// The term of the snapshot's last entry.
        term: Term,
        /// The number of consecutive retries.
        retries: u32,
    },
}

/// A peer's answer to a request for its snapshot.
pub(crate) struct Offer<'a> {
    pub(crate) from: NodeId,
    /// The index and term of the snapshot's last entry.
    pub(crate) last: (LogIndex, Term),
    pub(crate) manifest: &'a Bytes,
}

impl Source {
    fn from(&self) -> NodeId {
        match self {
            Source::Leader(message) => message.from,
            Source::Offer { from, .. } => *from,
        }
    }
}

impl IncomingSnapshot {
    /// Completes the transfer, and returns the renames that give the files their final names.
    fn complete(self) -> (IncomingSnapshot, Vec<DiskOp>) {
        let FetchStage::Fetching { segments, .. } = self.stage else {
            unreachable!("a transfer completes only once")
        };
        let (manifest, renames) = segments.finish();
        (IncomingSnapshot { stage: FetchStage::Complete(manifest), ..self }, renames)
    }

    pub(super) fn manifest(&self) -> Option<&Manifest> {
        match &self.stage {
            FetchStage::Fetching { .. } => None,
            FetchStage::Complete(manifest) => Some(manifest),
        }
    }

    pub(super) fn segments(&self) -> Option<&Incoming> {
        match &self.stage {
            FetchStage::Fetching { segments, .. } => Some(segments),
            FetchStage::Complete(_) => None,
        }
    }
}

/// Whether damage still blocks this member before `index`, and the offering peer still answers.
fn is_offer_useful(index: LogIndex, retries: u32, core: &Core) -> bool {
    let is_blocked = core.consensus.apply_queue.blocked_since().is_some();
    is_blocked && index > core.state.applied && retries <= MAX_CHUNK_RETRIES
}

/// The time after which a member repeats its request for a chunk.
pub(super) fn chunk_retry_ns(core: &Core) -> u64 {
    core.config.snapshot_retry_ns / 4
}

/// Whether a transfer still waits for the batch `after` to be durable.
fn waits_for_disk(after: Option<StoreBatch>, core: &Core) -> bool {
    after.is_some_and(|batch| !core.consensus.journal.is_durable(batch))
}

impl Snapshots {
    /// Handles a leader's snapshot message. Unless it is stale, the member fetches the segments
    /// before Raft sees it.
    pub(crate) fn fetch_from_leader(
        &mut self,
        message: Message,
        payloads: &[Bytes],
        damaged: &[SegmentId],
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let snapshot = snapshot_of(&message).expect("the message has a snapshot").clone();
        let view = core.consensus.raft.view();
        if message.term < view.term || snapshot.index <= view.commit {
            actions.push(Action::Step(RaftEvent::Message(message)));
            return;
        }
        // The member drops an unreadable manifest, and the leader sends it again.
        let [manifest] = payloads else { return };
        let Ok(manifest) = read_manifest(manifest) else { return };
        // Another leader may have the same snapshot in other segments.
        let is_same = |incoming: &IncomingSnapshot| {
            let Source::Leader(message) = &incoming.source else { return false };
            snapshot_of(message) == Some(&snapshot)
                && incoming.segments().is_none_or(|segments| *segments.manifest() == manifest)
        };
        if let Some(incoming) = self.incoming.as_mut().filter(|known| is_same(known)) {
            incoming.source = Source::Leader(message);
            return;
        }
        if self.being_installed.is_some() {
            return;
        }
        let begun = (Source::Leader(message), snapshot.index, manifest);
        self.fetch(begun, damaged, core, actions, disk);
    }

    /// Begins to fetch the segments of a snapshot that are missing or damaged here.
    pub(super) fn fetch(
        &mut self,
        (source, index, manifest): (Source, LogIndex, Manifest),
        damaged: &[SegmentId],
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let segments = core.state.store.receive(manifest, damaged, core.config.chunk_bytes);
        let segments = Box::new(segments);
        self.unfinished_removed = false;
        let stage = FetchStage::Fetching { segments, after: self.last_arrival };
        self.incoming = Some(IncomingSnapshot { source, index, stage, last_activity: core.now });
        self.resume_fetching(core, actions, disk);
    }

    /// Requests the next chunk, or hands the complete snapshot over.
    pub(crate) fn resume_fetching(
        &mut self,
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let attempt = core.disk_reads.attempt(Reader::Transfer, disk);
        let requested = self.request_next_chunk(core, actions, &attempt);
        core.disk_reads.finish(attempt);
        match requested {
            Ok(true) | Err(DiskError::NotReady { .. }) => {}
            Ok(false) => self.hand_over(core, actions),
            Err(error) => actions.halt(error),
        }
    }

    /// Returns whether the transfer now waits, for a chunk or for the disk.
    fn request_next_chunk(
        &mut self,
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) -> Result<bool, DiskError> {
        let Some(incoming) = &mut self.incoming else { return Ok(false) };
        let FetchStage::Fetching { segments, after } = &mut incoming.stage else {
            return Ok(false);
        };
        if core.consensus.journal.queued_operations() >= MAX_QUEUED_OPERATIONS {
            *after = Some(core.consensus.journal.next_batch());
        }
        if waits_for_disk(*after, core) {
            return Ok(true);
        }
        if let Some(chunk) = segments.next_missing(disk)? {
            incoming.last_activity = core.now;
            let (to, index) = (incoming.source.from(), incoming.index);
            actions.send_to_store(core, to, StoreMessage::Fetch { index, chunk });
            return Ok(true);
        }
        let mut operations = segments.remove_others(disk)?;
        let (complete, renames) = self.incoming.take().expect("a transfer is running").complete();
        self.incoming = Some(complete);
        operations.extend_from_slice(&renames);
        self.finishing = renames;
        self.write_arrival(operations, core);
        Ok(false)
    }

    /// Writes a received chunk, and requests the next one.
    pub(crate) fn take_chunk(
        &mut self,
        index: LogIndex,
        (chunk, data): (&ChunkId, &[u8]),
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let Some(incoming) = &mut self.incoming else { return };
        let FetchStage::Fetching { segments, .. } = &mut incoming.stage else { return };
        if incoming.index != index {
            return;
        }
        // A rejected chunk is requested again later.
        if let Ok(operations) = segments.accept(chunk, data) {
            if let Source::Offer { retries, .. } = &mut incoming.source {
                *retries = 0;
            }
            self.write_arrival(operations, core);
            self.resume_fetching(core, actions, disk);
        }
    }

    /// Queues operations on the files of an incoming snapshot.
    fn write_arrival(&mut self, operations: Vec<DiskOp>, core: &mut Core) {
        if !operations.is_empty() {
            core.consensus.journal.write_files(operations);
            self.last_arrival = Some(core.consensus.journal.next_batch());
        }
    }

    /// Registers a complete snapshot's files with the store once they are durable. This has to
    /// precede any search for unused files.
    pub(crate) fn note_arrival(&mut self, batch: StoreBatch, core: &mut Core) {
        if self.last_arrival.is_some_and(|last| last <= batch) {
            core.state.store.note_arrival(&std::mem::take(&mut self.finishing));
        }
    }

    /// Continues a transfer that waited for `batch` to be durable.
    pub(crate) fn resume_after_batch(
        &mut self,
        batch: StoreBatch,
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        if let Some(incoming) = &self.incoming
            && let FetchStage::Fetching { after, .. } = incoming.stage
            && after == Some(batch)
        {
            self.resume_fetching(core, actions, disk);
        }
    }

    /// Whether a transfer waits for this member's own disk, and not for its sender.
    pub(super) fn is_transfer_waiting_for_disk(&self, core: &Core) -> bool {
        self.incoming.as_ref().is_some_and(|incoming| match incoming.stage {
            FetchStage::Fetching { after, .. } => {
                waits_for_disk(after, core) || core.disk_reads.is_waiting(Reader::Transfer)
            }
            FetchStage::Complete(_) => false,
        })
    }

    /// Repeats an unanswered request for a chunk, or drops a transfer that has become useless.
    pub(crate) fn retry_fetching(
        &mut self,
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let is_own_disk_slow = self.is_transfer_waiting_for_disk(core);
        let Some(incoming) = &mut self.incoming else { return };
        let is_useful = match incoming.source {
            // The log may have caught up without the snapshot.
            Source::Leader(_) => incoming.index > core.consensus.raft.view().commit,
            Source::Offer { retries, .. } => is_offer_useful(incoming.index, retries, core),
        };
        if !is_useful {
            self.incoming = None;
            return;
        }
        if is_own_disk_slow || incoming.last_activity.after(chunk_retry_ns(core)) > core.now {
            return;
        }
        if let (Source::Offer { retries, .. }, FetchStage::Fetching { .. }) =
            (&mut incoming.source, &incoming.stage)
        {
            *retries += 1;
        }
        self.resume_fetching(core, actions, disk);
    }

    /// Installs or writes the incoming snapshot, if it is complete.
    pub(crate) fn hand_over(&mut self, core: &mut Core, actions: &mut Actions) {
        match self.incoming.as_ref().map(|incoming| &incoming.source) {
            Some(Source::Leader(_)) => self.hand_to_consensus(core, actions),
            Some(Source::Offer { .. }) => self.write_offered(core),
            None => {}
        }
    }

    /// Passes the message to Raft as if the current leader had sent it. That is safe because a
    /// snapshot covers only committed entries, on which all later leaders agree.
    fn hand_to_consensus(&mut self, core: &Core, actions: &mut Actions) {
        let (Some(leader), term) = (core.consensus.raft.leader(), core.consensus.raft.term())
        else {
            return;
        };
        let is_complete = |incoming: &mut IncomingSnapshot| incoming.manifest().is_some();
        let Some(incoming) = self.incoming.take_if(is_complete) else { return };
        if leader == core.config.id {
            return;
        }
        let IncomingSnapshot {
            source: Source::Leader(message),
            stage: FetchStage::Complete(manifest),
            ..
        } = incoming
        else {
            unreachable!("the snapshot is complete, and came from a leader");
        };
        let snapshot = snapshot_of(&message).expect("the message has a snapshot").clone();
        let message = Message { from: leader, term, ..message };
        actions.push(Action::Install(message, StoredSnapshot { snapshot, manifest }));
    }

    /// Removes the files of abandoned transfers, once the member has caught up without them. Until
    /// then another transfer may resume from them.
    pub(crate) fn remove_unfinished(&mut self, core: &mut Core, disk: &dyn Disk) {
        let may_resume = self.incoming.is_some()
            || !core.state.is_caught_up()
            || core.consensus.apply_queue.blocked_since().is_some();
        if self.unfinished_removed || may_resume || waits_for_disk(self.last_arrival, core) {
            return;
        }
        // If the files cannot be listed now, the next call tries again.
        let list = |disk: &dyn Disk| core.state.store.remove_unfinished(disk);
        if let Some(Ok(unfinished)) = core.disk_reads.try_with(Reader::Leftovers, disk, list) {
            self.unfinished_removed = true;
            self.write_arrival(unfinished, core);
        }
    }
}
