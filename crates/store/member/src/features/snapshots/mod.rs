//! Takes, sends and fetches snapshots of the store.
//!
//! A snapshot is a checkpoint of the store: its *manifest* names segment files, which stay where
//! they are. A snapshot's file and a leader's message hold only the manifest. The follower fetches
//! the segments chunk by chunk, and passes the message to Raft when it has them all. So Raft only
//! learns of snapshots that this member has in full.
//!
//! A member can have one snapshot in each of the first three states at the same time:
//! - **Incoming** ([`IncomingSnapshot`]), until its last chunk is here. A leader's snapshot then
//!   goes to Raft once a leader is known, and is installed or dropped. An
//!   [offered](replace_damaged_store) one is written once the local log has committed its last
//!   entry.
//! - **Being installed**, until its file is durable and its store is loaded. It then replaces the
//!   store and all other snapshots. One that is too damaged to load replaces only the snapshots.
//! - **Being written** ([`PendingSnapshot`]), until its file and then its record in the log are
//!   durable. The member then compacts the log. A fetched snapshot also replaces the store.
//! - **Kept**, until there are two newer ones. The member then removes its file, and the segments
//!   that only it names.

mod fetching;
mod free_merged_segments;
pub(crate) mod load_received;
mod replace_damaged_store;
mod sending;

use std::collections::VecDeque;

use quorate_mvcc::Manifest;
use quorate_raft::{LogIndex, Snapshot};
use quorate_vfs::DiskOp;

use self::fetching::IncomingSnapshot;
pub(crate) use self::fetching::Offer;
use self::replace_damaged_store::{OfferRequests, StoreWait};
use self::sending::OutgoingSnapshot;
use crate::action_queue::{Action, Actions};
use crate::consensus::log_journal::{StoreBatch, StoredSnapshot};
use crate::core::Core;

#[derive(Debug, Default)]
pub(crate) struct Snapshots {
    /// The snapshots with a file, oldest first. The last one is Raft's, unless a leader's is being
    /// installed.
    kept: VecDeque<StoredSnapshot>,
    being_written: Option<PendingSnapshot>,
    /// The leader's snapshot, which has replaced Raft's log.
    being_installed: Option<StoredSnapshot>,
    incoming: Option<IncomingSnapshot>,
    /// The last batch that touches the files of an incoming snapshot.
    last_arrival: Option<StoreBatch>,
    /// The renames that complete an incoming snapshot, until they are durable.
    finishing: Vec<DiskOp>,
    /// No transfer has begun since the member removed the files of abandoned ones.
    unfinished_removed: bool,
    /// The snapshots that peers are fetching. Their segments must stay.
    outgoing: Vec<OutgoingSnapshot>,
    /// A new snapshot is due at once: a member needs a newer one, or the last ones keep dead or
    /// damaged files.
    needs_new: bool,
    offer_requests: OfferRequests,
    store_wait: Option<StoreWait>,
    /// How often a peer's snapshot replaced a store that could not be repaired.
    pub(crate) fetched: u64,
}

/// A snapshot at an index of this member's own log, whose file is being written.
#[derive(Debug)]
pub(crate) struct PendingSnapshot {
    pub(crate) state: StoredSnapshot,
    /// Whether it came from a peer.
    pub(crate) is_fetched: bool,
}

impl Snapshots {
    pub(crate) fn new(kept: VecDeque<StoredSnapshot>) -> Snapshots {
        Snapshots { kept, ..Snapshots::default() }
    }

    pub(crate) fn is_receiving(&self) -> bool {
        self.is_fetching() || self.being_installed.is_some()
    }

    pub(crate) fn is_installing(&self) -> bool {
        self.being_installed.is_some()
    }

    pub(crate) fn is_fetching(&self) -> bool {
        self.incoming.is_some()
    }

    pub(crate) fn is_writing(&self) -> bool {
        self.being_written.is_some() || self.being_installed.is_some()
    }

    /// Takes a snapshot if enough was applied since the last one.
    pub(crate) fn take_if_due(&mut self, core: &mut Core, actions: &mut Actions) {
        let (raft, journal) = (&core.consensus.raft, &core.consensus.journal);
        // After a fallback to an older snapshot, the store first has to reach the damaged one's
        // index.
        let is_behind = core.state.applied < journal.newest_logged_snapshot();
        if self.is_writing() || is_behind {
            return;
        }
        if core.state.store.is_in_long_write() {
            return;
        }
        let last = raft.view().snapshot.index;
        let soon = self.needs_new || journal.bytes() >= core.config.snapshot_bytes;
        let due = if soon { 1 } else { core.config.snapshot_every };
        if core.state.applied.distance_from(last) >= due {
            self.take(core);
        } else if self.needs_new && raft.log().last_index() == last && core.consensus.leads() {
            // A new snapshot needs a new index.
            actions.push(Action::AddEntry);
        }
    }

    /// Takes a snapshot of the applied state.
    pub(crate) fn take(&mut self, core: &mut Core) {
        self.needs_new = false;
        let (raft, index) = (&core.consensus.raft, core.state.applied);
        let term = raft.log().term(index).expect("the log has the last applied entry");
        let (_, configuration) = raft.membership().at(index);
        let snapshot = Snapshot { index, term, configuration: configuration.clone() };
        let manifest = core.state.checkpoint();
        self.write(StoredSnapshot { snapshot, manifest }, false, core);
    }

    fn write(&mut self, state: StoredSnapshot, is_fetched: bool, core: &mut Core) {
        core.consensus.journal.write_snapshot(&state);
        self.being_written = Some(PendingSnapshot { state, is_fetched });
    }

    /// The snapshot that was being written, once it is durable.
    pub(crate) fn written(&self, core: &Core) -> Option<&PendingSnapshot> {
        self.being_written.as_ref().filter(|_| core.consensus.journal.is_snapshot_durable())
    }

    pub(crate) fn take_written(&mut self) -> PendingSnapshot {
        self.being_written.take().expect("a snapshot is being written")
    }

    /// The leader's snapshot that is being installed.
    pub(crate) fn installed(&self) -> &StoredSnapshot {
        self.being_installed.as_ref().expect("a snapshot is being installed")
    }

    /// Notes that the leader's snapshot has replaced Raft's log.
    pub(crate) fn install(&mut self, state: StoredSnapshot) {
        self.being_installed = Some(state);
    }

    /// Ends the installation of the leader's snapshot, and returns it.
    pub(crate) fn take_installed(&mut self) -> StoredSnapshot {
        self.being_installed.take().expect("a snapshot is being installed")
    }

    /// Keeps this snapshot and removes all others, which the log no longer continues.
    pub(crate) fn keep_only(&mut self, state: StoredSnapshot, core: &mut Core) {
        for old in std::mem::take(&mut self.kept) {
            core.consensus.journal.remove_file(&old);
        }
        self.keep(state);
        self.free_space(core);
    }

    /// Adds a durable snapshot.
    pub(crate) fn keep(&mut self, state: StoredSnapshot) {
        let newest = self.kept.back().map_or(LogIndex::ZERO, |newest| newest.snapshot.index);
        assert!(newest < state.snapshot.index, "snapshots become durable in their order");
        self.kept.push_back(state);
    }

    /// Releases the files that only snapshots before the last two need. The older of the two is the
    /// fallback if the newest gets damaged. After a crash the member repeats this.
    pub(crate) fn release_old(&mut self, core: &mut Core) {
        let journal = &mut core.consensus.journal;
        while self.kept.len() > 2 {
            let old = self.kept.pop_front().expect("more than two snapshots are kept");
            journal.remove_file(&old);
        }
        if let [older, _] = self.kept.make_contiguous() {
            journal.release_to(older);
        }
        self.free_space(core);
    }

    /// The snapshots with a file, oldest first.
    pub(crate) fn kept(&self) -> impl Iterator<Item = &StoredSnapshot> {
        self.kept.iter()
    }

    /// The manifests of all snapshots whose segments have to stay.
    pub(crate) fn manifests(&self) -> Vec<&Manifest> {
        let outgoing = self.outgoing.iter().map(OutgoingSnapshot::state);
        let written = self.being_written.iter().map(|writing| &writing.state);
        let states = self.kept.iter().chain(outgoing).chain(written).chain(&self.being_installed);
        let incoming = self.incoming.iter().filter_map(IncomingSnapshot::manifest);
        states.map(|state| &state.manifest).chain(incoming).collect()
    }

    /// The manifests of the snapshots that recovery can start from.
    pub(crate) fn kept_manifests(&self) -> Vec<&Manifest> {
        self.kept.iter().map(|state| &state.manifest).collect()
    }
}
