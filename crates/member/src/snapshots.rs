//! Snapshots of the store: taken, sent to members that need one, and fetched.
//!
//! A snapshot is a checkpoint of the store: its *manifest* names the segments' files, which stay
//! where they are. It is what a snapshot's file holds, and what a leader's message brings; the
//! follower then asks for the segments, chunk by chunk, and hands the message to consensus when it
//! has them all. So what consensus is told of is always what this disk has.
//!
//! | a snapshot is | until | and then |
//! | --- | --- | --- |
//! | [`Arriving`], being fetched | its last chunk is here | it is complete |
//! | [`Arriving`], complete, of the leader | a leader is known | consensus takes it, and it is being installed, or it is forgotten |
//! | [`Arriving`], complete, [offered](offers) | the log here has committed its last entry | it is being written |
//! | being installed | its file is durable, and its store opened | the store becomes it, and it is the only one kept |
//! | [`Writing`] | its file is durable | it is kept, and the log before it compacted; if it was fetched, the store becomes it |
//! | kept | two newer ones are | its file goes, and the segments that only it names |
//!
//! One of each kind can be under way at the same time.

mod fetching;
mod offers;
mod sending;
mod space;

use std::collections::VecDeque;

use quorate_mvcc::Manifest;
use quorate_raft::{LogIndex, Snapshot};
use quorate_vfs::DiskOp;

use self::fetching::Arriving;
pub(crate) use self::fetching::Offer;
use self::offers::Asking;
use self::sending::Sent;
use crate::actions::{Action, Actions};
use crate::core::Core;
use crate::io::BatchId;
use crate::journal::StoredSnapshot;

#[derive(Debug, Default)]
pub(crate) struct Snapshots {
    /// Those with a file, oldest first: the last one is the one that consensus knows of, unless a
    /// leader's is being installed.
    kept: VecDeque<StoredSnapshot>,
    being_written: Option<Writing>,
    /// The leader's, which consensus has taken in place of the log.
    being_installed: Option<StoredSnapshot>,
    arriving: Option<Arriving>,
    /// The last batch in which something is done to the files of one that arrives, or did.
    last_arrival: Option<BatchId>,
    /// The operations that give the files of a complete one their names, until these are done.
    finishing: Vec<DiskOp>,
    /// Those that other members are being sent. Their segments stay.
    sent: Vec<Sent>,
    /// A new snapshot is due at once: a member needs a newer one, or the last ones keep dead or
    /// damaged files.
    needs_new: bool,
    /// The members that were asked for one, because damage holds this one up.
    asking: Asking,
    /// How often the store could not be repaired, and became another member's.
    pub(crate) fetched: u64,
}

/// A snapshot that is being written, and leads on from our log.
#[derive(Debug)]
pub(crate) struct Writing {
    batch: BatchId,
    pub(crate) state: StoredSnapshot,
    /// It is of another member's store.
    pub(crate) is_fetched: bool,
}

impl Snapshots {
    pub(crate) fn new(kept: VecDeque<StoredSnapshot>) -> Snapshots {
        Snapshots { kept, ..Snapshots::default() }
    }

    pub(crate) fn is_receiving(&self) -> bool {
        self.arriving.is_some() || self.being_installed.is_some()
    }

    /// Takes a snapshot if enough was applied since the last one.
    pub(crate) fn take_if_due(&mut self, core: &mut Core, actions: &mut Actions) {
        let (raft, journal) = (&core.consensus.raft, &core.consensus.journal);
        // Behind a damaged snapshot the store first has to come as far again.
        let is_behind = core.state.applied < journal.newest_logged_snapshot();
        if self.being_written.is_some() || self.being_installed.is_some() || is_behind {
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
            // At the same entry there is no other snapshot.
            actions.push(Action::AddEntry);
        }
    }

    /// Takes a snapshot of what was applied.
    pub(crate) fn take(&mut self, core: &mut Core) {
        self.needs_new = false;
        let (raft, index) = (&core.consensus.raft, core.state.applied);
        let term = raft.log().term(index).expect("what was applied since then is there");
        let (_, configuration) = raft.membership().at(index);
        let snapshot = Snapshot { index, term, configuration: configuration.clone() };
        let manifest = core.state.store.checkpoint(core.state.cluster.encode());
        self.write(StoredSnapshot { snapshot, manifest }, false, core);
    }

    fn write(&mut self, state: StoredSnapshot, is_fetched: bool, core: &mut Core) {
        core.consensus.journal.write_snapshot(&state);
        let batch = core.consensus.journal.next_batch();
        self.being_written = Some(Writing { batch, state, is_fetched });
    }

    /// The snapshot that was being written, once it is durable.
    pub(crate) fn written(&self, core: &Core) -> Option<&Writing> {
        self.being_written
            .as_ref()
            .filter(|writing| core.consensus.journal.is_durable(writing.batch))
    }

    pub(crate) fn take_written(&mut self) -> Writing {
        self.being_written.take().expect("it was written")
    }

    /// The leader's snapshot, which consensus has taken.
    pub(crate) fn installed(&self) -> &StoredSnapshot {
        self.being_installed.as_ref().expect("it came, and was written")
    }

    /// Consensus has taken the leader's snapshot in place of its log.
    pub(crate) fn install(&mut self, state: StoredSnapshot) {
        self.being_installed = Some(state);
    }

    /// The leader's snapshot is durable.
    pub(crate) fn take_installed(&mut self) -> StoredSnapshot {
        self.being_installed.take().expect("it came, and was written")
    }

    /// The log begins with this snapshot, and goes on from none before.
    pub(crate) fn keep_only(&mut self, state: StoredSnapshot, core: &mut Core) {
        for old in std::mem::take(&mut self.kept) {
            core.consensus.journal.remove_file(&old);
        }
        self.keep(state);
        self.free_space(core);
    }

    /// A snapshot is durable.
    pub(crate) fn keep(&mut self, state: StoredSnapshot) {
        let newest = self.kept.back().map_or(LogIndex::ZERO, |newest| newest.snapshot.index);
        assert!(newest < state.snapshot.index, "snapshots become durable in their order");
        self.kept.push_back(state);
    }

    /// Gives up what only snapshots before the last two need. The older one stays for the case that
    /// the newest is damaged one day. A member that was interrupted at this does it after its next start.
    pub(crate) fn release_old(&mut self, core: &mut Core) {
        let journal = &mut core.consensus.journal;
        while self.kept.len() > 2 {
            let old = self.kept.pop_front().expect("there are three");
            journal.remove_file(&old);
        }
        if let [older, _] = self.kept.make_contiguous() {
            journal.release_to(older);
        }
        self.free_space(core);
    }

    /// Those with a file, oldest first.
    pub(crate) fn kept(&self) -> impl Iterator<Item = &StoredSnapshot> {
        self.kept.iter()
    }

    /// The manifests of all snapshots whose segments have to stay.
    pub(crate) fn manifests(&self) -> Vec<&Manifest> {
        let sent = self.sent.iter().map(Sent::state);
        let written = self.being_written.iter().map(|writing| &writing.state);
        let states = self.kept.iter().chain(sent).chain(written).chain(&self.being_installed);
        let arriving = self.arriving.iter().filter_map(Arriving::manifest);
        states.map(|state| &state.manifest).chain(arriving).collect()
    }

    /// Those of the snapshots that a start can begin with.
    pub(crate) fn kept_manifests(&self) -> Vec<&Manifest> {
        self.kept.iter().map(|state| &state.manifest).collect()
    }
}
