//! Replaces a store that damage blocks by a peer's snapshot, without Raft.
//!
//! An entry may need a record that is damaged here and compacted away everywhere else. No peer can
//! repair that record, but the peers have applied the entry. So a member that stays blocked asks
//! them in turn for their newest snapshot, fetches the missing segments, and treats the snapshot as
//! its own. Nothing changes for Raft, since the snapshot's last entry has to be committed in the
//! local log, with the same term. A snapshot that Raft sends takes precedence.
//!
//! A *lost segment* takes the same way: one whose files are both damaged, or that keeps a received
//! snapshot from loading. No entry may ever need it, so the member stops applying of its own accord,
//! and waits for no repair. If no store comes, those of the peers may be damaged too. The member
//! then halts, since only a start can go back to its older snapshot.

use quorate_mvcc::{Damage, SegmentId};
use quorate_raft::{LogIndex, NodeId, Snapshot};
use quorate_vfs::Disk;

use super::Snapshots;
use super::fetching::{FetchStage, IncomingSnapshot, Offer, Source, chunk_retry_ns};
use crate::action_queue::{Action, Actions};
use crate::api::inputs_and_outputs::HaltReason;
use crate::api::peer_store_messages::StoreMessage;
use crate::consensus::log_journal::StoredSnapshot;
use crate::core::Core;
use crate::state::cluster_metadata::read_manifest;
use crate::time::Time;

/// A blocked member waits this many retry intervals for a repair before it requests a snapshot.
const REPAIR_RETRIES: u64 = 8;
/// A member with a lost segment halts after this many requests, for a store or a chunk, that have
/// brought no store closer. That is enough to give two silent peers up.
const MAX_FRUITLESS_RETRIES: u32 = 12;
/// The same for a leader whose followers all need its own snapshot. That is the time for a new leader
/// to hear how far they are.
const MAX_HOPELESS_RETRIES: u32 = 3;

/// A member's wait for a store that replaces a lost segment.
#[derive(Debug)]
pub(super) struct StoreWait {
    /// The most bytes that a transfer has had.
    received: u64,
    /// The retry intervals since then, and when the last one ended. A jump of the clock is only one.
    fruitless: u32,
    counted_at: Time,
}

/// A blocked member's requests for a snapshot.
#[derive(Debug, Default)]
pub(super) struct OfferRequests {
    /// When the last request was sent.
    sent_at: Option<Time>,
    /// The number of requests so far, which selects the next peer.
    count: usize,
}

impl Snapshots {
    /// Halts a member that has waited in vain for a store without the `lost` segment.
    pub(crate) fn halt_if_no_store_comes(
        &mut self,
        lost: Option<&Damage>,
        core: &Core,
        actions: &mut Actions,
    ) {
        // While a snapshot is written or loaded, the member waits only for its own disk.
        let is_busy = self.is_writing() || self.is_transfer_waiting_for_disk(core);
        let Some(lost) = lost.filter(|_| !is_busy) else {
            self.store_wait = None;
            return;
        };
        let segments = self.incoming.as_ref().and_then(IncomingSnapshot::segments);
        let received = segments.map_or(0, |segments| segments.received().0);
        let anew = StoreWait { received, fruitless: 0, counted_at: core.now };
        self.store_wait.take_if(|wait| wait.received < received);
        let wait = self.store_wait.get_or_insert(anew);
        let retry_ns = match self.incoming {
            Some(_) => chunk_retry_ns(core),
            None => core.config.read_retry_ns,
        };
        if wait.counted_at.after(retry_ns) <= core.now {
            (wait.fruitless, wait.counted_at) = (wait.fruitless + 1, core.now);
        }
        let limit =
            if do_all_peers_lag(core) { MAX_HOPELESS_RETRIES } else { MAX_FRUITLESS_RETRIES };
        if wait.fruitless >= limit {
            actions.halt(HaltReason::Unrepairable(lost.clone()));
        }
    }

    /// Requests a peer's snapshot, if damage has blocked this member for too long.
    pub(crate) fn request_peer_snapshot(&mut self, core: &Core, actions: &mut Actions) {
        let Some(since) = core.consensus.apply_queue.blocked_since() else {
            self.offer_requests.sent_at = None;
            return;
        };
        let is_lost = core.consensus.apply_queue.awaits_store();
        let retries = if is_lost { 1 } else { REPAIR_RETRIES };
        let retry_ns = core.config.read_retry_ns.saturating_mul(retries);
        let since = self.offer_requests.sent_at.unwrap_or(since).max(since);
        let is_in_flight = self.incoming.is_some() || self.being_written.is_some();
        if is_in_flight || since.after(retry_ns) > core.now {
            return;
        }
        let others = Vec::from_iter(core.consensus.repair_peers());
        self.offer_requests.sent_at = Some(core.now);
        self.offer_requests.count += 1;
        // A member without peers needs an operator.
        let Some(to) = others.get(self.offer_requests.count % others.len().max(1)) else { return };
        let after = last_useless_index(core);
        if core.consensus.raft.log().last_index() <= after {
            // A newer snapshot needs a new index.
            actions.push(Action::AddEntry);
        }
        actions.send_to_store(core, *to, StoreMessage::WantSnapshot { after });
    }

    /// Offers the newest snapshot to a peer that is blocked at the applied index `after`.
    pub(crate) fn offer(
        &mut self,
        to: NodeId,
        after: LogIndex,
        core: &Core,
        actions: &mut Actions,
    ) {
        let newest = self.kept.back();
        let Some(state) = newest.filter(|state| state.snapshot.index > after).cloned() else {
            // The peer will repeat its request.
            self.needs_new |= core.state.applied > after;
            return;
        };
        let Snapshot { index, term, .. } = state.snapshot;
        let manifest = state.manifest.encode();
        self.send_offered(state, to, core.now);
        actions.send_to_store(core, to, StoreMessage::Offer { index, term, manifest });
    }

    /// Begins to fetch an offered snapshot, if this member still needs it.
    pub(crate) fn take_offer(
        &mut self,
        offer: Offer<'_>,
        damaged: &[SegmentId],
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let Offer { from, last: (index, term), manifest } = offer;
        let is_newer = index > last_useless_index(core);
        let is_useful = core.consensus.apply_queue.blocked_since().is_some() && is_newer;
        if !is_useful || self.incoming.is_some() {
            return;
        }
        let Ok(manifest) = read_manifest(manifest) else { return };
        let source = Source::Offer { from, term, retries: 0 };
        self.fetch((source, index, manifest), damaged, core, actions, disk);
    }

    /// Writes a fetched snapshot as this member's own, once the local log has committed its last
    /// entry and no other snapshot is being written.
    pub(super) fn write_offered(&mut self, core: &mut Core) {
        let apply_queue = &core.consensus.apply_queue;
        let is_ready = |incoming: &mut IncomingSnapshot| {
            incoming.manifest().is_some() && apply_queue.reaches(incoming.index)
        };
        if self.being_written.is_some() {
            return;
        }
        let Some(incoming) = self.incoming.take_if(is_ready) else { return };
        let IncomingSnapshot {
            source: Source::Offer { term, .. },
            index,
            stage: FetchStage::Complete(manifest),
            ..
        } = incoming
        else {
            unreachable!("the snapshot is complete, and was offered");
        };
        let raft = &core.consensus.raft;
        if index <= core.state.applied || raft.log().term(index) != Some(term) {
            return;
        }
        let (_, configuration) = raft.membership().at(index);
        let snapshot = Snapshot { index, term, configuration: configuration.clone() };
        self.write(StoredSnapshot { snapshot, manifest }, true, core);
    }
}

/// A peer's snapshot has to be ahead of the store, and of Raft's, which may not have loaded. And the
/// log records snapshots in their order.
fn last_useless_index(core: &Core) -> LogIndex {
    let logged = core.consensus.journal.newest_logged_snapshot();
    let known = core.state.applied.max(core.consensus.raft.view().snapshot.index);
    known.max(LogIndex(logged.0.saturating_sub(1)))
}

/// Whether the member leads, and no follower can get its log without its snapshot.
fn do_all_peers_lag(core: &Core) -> bool {
    let view = core.consensus.raft.view();
    core.consensus.leads() && view.progress.iter().all(|peer| peer.matched < view.log.base())
}
