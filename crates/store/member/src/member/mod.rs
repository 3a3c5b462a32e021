//! The member: its parts, and the order in which they handle each input.
//!
//! No feature knows [`Member`]. The member calls each one with the shared [`Core`], and then
//! carries out the [`Actions`] that the feature has queued.

mod accessors;
mod apply;
mod authorization;
mod deferred_reads;
mod large_reads;
mod leftovers;
mod long_work_control;
mod membership_and_transfer;
mod on_snapshot_durable;
mod peers;
mod raft_effects;
mod renewals;
mod requests;
mod transient_states;

use std::collections::VecDeque;

use quorate_mvcc::{Store, Watches};
use quorate_raft::{Body, LogIndex, NodeId, Raft, RaftEvent, Term, TimerKind};
use quorate_vfs::Disk;

use self::apply::BegunEntry;
pub use self::leftovers::OpenStreams;
use crate::action_queue::{Action, Actions};
use crate::api::disk_reads::Reader;
use crate::api::inputs_and_outputs::{
    BatchId, DiskQueue, HaltReason, Input, Output, PeerMessage, Timer,
};
use crate::api::log_comparison::LogMessage;
use crate::api::lost_entries::RepairMessage;
use crate::api::members::KnownMember;
use crate::api::peer_store_messages::StoreMessage;
use crate::api::request::{Request, ResponseBody};
use crate::api::work_counters::Activity;
use crate::config::Config;
use crate::consensus::log_journal::{Completed, Journal, StoredSnapshot};
use crate::consensus::read_lease::ReadLease;
use crate::consensus::{Consensus, snapshot_of};
use crate::core::Core;
use crate::disk_reads::DiskReads;
use crate::features::disk_stall::DiskStall;
use crate::features::leases::lessor::Lessor;
use crate::features::leases::renewal_streams::RenewalStreams;
use crate::features::leases::{Leases, Proposal};
use crate::features::maintenance::auto_compaction::AutoCompaction;
use crate::features::maintenance::hash_check::Hashes;
use crate::features::maintenance::local_log_scrub_and_repair::LogRepair;
use crate::features::maintenance::log_repair_from_peers::LogRepairFromPeers;
use crate::features::maintenance::quota::Quota;
use crate::features::maintenance::store_compaction_and_repair::StoreMaintenance;
use crate::features::membership::admission::Admission;
use crate::features::membership::announce_attributes::Announcements;
use crate::features::membership::first_start_check::{FirstStart, FirstStartMessage};
use crate::features::membership::peer_logs::PeerLogs;
use crate::features::membership::strict_reconfiguration::FollowerHealth;
use crate::features::snapshots::load_received::SnapshotLoader;
use crate::features::snapshots::{Offer, Snapshots};
use crate::features::watches::WatchStreams;
use crate::peers::is_alone_unrecorded;
use crate::requests::PendingRequests;
use crate::requests::read_index::{ClientRequest, Read};
use crate::state::AppliedState;
use crate::state::cluster_metadata::ClusterState;
use crate::state::gate::Gate;
use crate::state::past_terms::PastTerms;
use crate::time::{Elapsed, Time};

/// One member of a cluster.
///
/// After a start it does not know how much it had applied, and shown to clients, before. It
/// therefore confirms one read index of its own before it judges or answers any client: at one
/// member, neither the revision nor the permissions ever go back (guarantees 11 and 37).
#[derive(Debug)]
pub struct Member {
    pub(crate) core: Core,
    /// Client requests that have no answer yet.
    pub(crate) requests: PendingRequests,
    /// The entry at which applying has stopped, unless a snapshot has replaced it since.
    begun: Option<BegunEntry>,
    leases: Leases,
    renewals: RenewalStreams,
    watches: WatchStreams,
    pub(crate) snapshots: Snapshots,
    snapshot_loader: SnapshotLoader,
    maintenance: StoreMaintenance,
    log_repair: LogRepair,
    pub(crate) repair_from_peers: LogRepairFromPeers,
    quota: Quota,
    hashes: Hashes,
    auto_compaction: AutoCompaction,
    follower_health: FollowerHealth,
    announcements: Announcements,
    activity: Activity,
    first_start: FirstStart,
    peer_logs: PeerLogs,
    admission: Admission,
    /// The members that this one knew at its first start.
    initial_members: Vec<KnownMember>,
    is_told_of_removal: bool,
    disk_stall: DiskStall,
    /// Empty whenever no feature is at work.
    actions: Actions,
    pub(crate) outputs: VecDeque<Output>,
    elapsed: Elapsed,
    /// Whether [`Timer::Housekeeping`] is set.
    housekeeping: bool,
    /// The last term whose leader it has known.
    led_term: Term,
    /// Long work can go on at once, and [`Timer::Compaction`] runs for it.
    has_pending_work: bool,
    /// Whether [`Member::start`] has not returned yet.
    is_starting: bool,
    halted: bool,
}

/// The store and the snapshots with which a member starts.
#[derive(Debug)]
pub(crate) struct InitialState {
    pub(crate) store: Store,
    /// The snapshots that have a file, oldest first: the store is at the last one.
    pub(crate) kept: VecDeque<StoredSnapshot>,
}

impl Member {
    /// The [limit of a step](Member::set_step_limit) unless another is set: about a millisecond.
    pub const DEFAULT_STEP_LIMIT: u64 = 1 << 20;

    /// Builds a member whose log continues from `state`.
    pub(crate) fn assemble(
        config: Config,
        raft: Raft,
        journal: Journal,
        state: InitialState,
        now: Time,
        disk: &dyn Disk,
    ) -> Member {
        let first = config.first_request_id;
        let InitialState { store, kept } = state;
        let cluster = kept.back().map(|state| ClusterState::of(&state.manifest));
        let past = kept.back().map(|state| PastTerms::of(&state.manifest));
        let applied = kept.back().map_or(LogIndex::ZERO, |state| state.snapshot.index);
        let read_lease = ReadLease::new(config.election_timeout_ns, config.clock_drift_ppm);
        let mut member = Member {
            requests: PendingRequests::new(first),
            begun: None,
            leases: Leases::new(Lessor::new(&config), first),
            renewals: RenewalStreams::default(),
            watches: WatchStreams::new(Watches::new(config.watches, &store)),
            snapshots: Snapshots::new(kept),
            snapshot_loader: SnapshotLoader::default(),
            maintenance: StoreMaintenance::default(),
            log_repair: LogRepair::default(),
            repair_from_peers: LogRepairFromPeers::default(),
            quota: Quota::default(),
            hashes: Hashes::default(),
            auto_compaction: AutoCompaction::default(),
            follower_health: FollowerHealth::default(),
            announcements: Announcements::default(),
            activity: Activity::default(),
            first_start: FirstStart::default(),
            peer_logs: PeerLogs::default(),
            admission: Admission::default(),
            initial_members: Vec::new(),
            is_told_of_removal: false,
            disk_stall: DiskStall::default(),
            core: Core {
                config,
                now: Time(0),
                is_reconfiguration_strict: true,
                scrub_interval_ns: Some(0),
                // A start applies all that its log says is committed: no peer waits for it yet.
                step_limit: u64::MAX,
                consensus: Consensus::new(raft, journal, read_lease),
                state: AppliedState {
                    store,
                    cluster: cluster.unwrap_or_default(),
                    applied,
                    past: past.unwrap_or_default(),
                    gate: Gate::default(),
                },
                disk_reads: DiskReads::default(),
            },
            actions: Actions::default(),
            outputs: VecDeque::new(),
            elapsed: Elapsed::begin(now),
            housekeeping: false,
            led_term: Term(0),
            has_pending_work: false,
            is_starting: true,
            halted: false,
        };
        member.outputs.push_back(Output::SetTimer(Timer::Upkeep));
        member.carry_out_effects(LogIndex::ZERO, &[], None);
        member.requests.reads.push(Read::CatchUp(member.core.now));
        // A learner may know of entries that this member has forgotten.
        let consensus = &member.core.consensus;
        if consensus.raft.may_stand_at_start() && consensus.repair_peers().is_empty() {
            member.step(RaftEvent::Timer(TimerKind::Election));
            member.step(RaftEvent::Timer(TimerKind::Jitter));
        }
        member.peer_logs.survey(&mut member.core, &mut member.actions);
        member.carry_out_actions();
        member.finish(disk);
        member.set_step_limit(Member::DEFAULT_STEP_LIMIT);
        member
    }

    /// Ends the start, which has waited for its reads, since nobody could wait for the member yet.
    pub(crate) fn end_start(&mut self) {
        self.is_starting = false;
        self.core.disk_reads.defer();
    }

    /// Handles one input, at `now` on the member's own clock. [`Member::poll`] returns the outputs.
    /// `disk` is the disk that the member was started from and that its batches go to; this call
    /// only reads it.
    ///
    /// # Panics
    /// If an invariant of ours is broken, or if a committed entry cannot be decoded.
    pub fn handle(&mut self, now: Time, input: Input, disk: &dyn Disk) {
        let is_disk_result = matches!(input, Input::Disk { .. });
        if self.halted || self.maintenance.has_lost_a_record() && !is_disk_result {
            return;
        }
        self.advance_clock(now);
        match input {
            // The message is for an earlier member at this address.
            Input::Peer(message) if message.to() != self.core.config.id => {}
            Input::Peer(message) if !self.has_room_for(&message) => {}
            Input::Peer(mut message) => {
                let is_admitted = self.compare_logs(&mut message);
                self.carry_out_actions();
                if is_admitted {
                    self.handle_peer(message, disk);
                }
            }
            Input::Request { token, credential, request } => {
                let deadline = self.core.now.after(self.core.config.request_timeout_ns);
                self.handle_request(ClientRequest {
                    token,
                    credential,
                    request,
                    deadline,
                    sizing: None,
                });
            }
            Input::Watch { stream, request } => {
                let (tokens, actions) = (&mut self.requests.tokens, &mut self.actions);
                self.watches.handle((stream, request), &self.core, tokens, actions, disk);
            }
            Input::Renewals { stream, request } => self.handle_renewals(stream, request),
            Input::Timer(timer) => self.handle_timer(timer, disk),
            Input::Disk { batch, result: Ok(()) } => {
                let queue = self.core.consensus.journal.queue_of(batch);
                self.disk_stall.batch_completed(queue, &self.core);
                self.handle_durable(batch, disk);
            }
            Input::Disk { result: Err(error), .. } => {
                // After a failed sync nobody knows which pages are on the disk, and a second sync
                // would not say (fsyncgate).
                self.halt(error);
            }
            Input::Reads(results) => {
                let reader = results.reader;
                self.core.disk_reads.complete(results);
                self.wake(reader, disk);
            }
        }
        self.requests.token_freshness.ask_if_due(&self.core, &mut self.requests.reads);
        self.carry_out_actions();
        if !self.halted {
            self.finish(disk);
        }
    }

    /// Sets whether the member, as the leader, refuses membership changes that may leave no quorum
    /// (etcd's `--strict-reconfig-check`). The default is true.
    pub fn set_strict_reconfiguration(&mut self, is_strict: bool) {
        self.core.is_reconfiguration_strict = is_strict;
    }

    /// Sets the time from the beginning of one round of scrubbing to the next, in nanoseconds;
    /// `None` turns scrubbing off. By default each round follows the last at once.
    #[doc(hidden)]
    pub fn set_scrub_interval(&mut self, interval_ns: Option<u64>) {
        self.core.scrub_interval_ns = interval_ns;
    }

    /// Sets how much each kind of long work may do for one input, in the units of
    /// [`Member::work_done`]. The rest goes on at [`Timer::Compaction`]. A step makes progress
    /// however low the limit is, and the members of a cluster may have different limits.
    pub fn set_step_limit(&mut self, work: u64) {
        self.core.step_limit = work.max(1);
    }

    /// Whether long work can go on at once. The driver should then fire [`Timer::Compaction`] as
    /// soon as due timers and waiting inputs have had their turn. If it waits for the timer's
    /// delay, the work only takes longer.
    #[must_use]
    pub fn has_pending_work(&self) -> bool {
        self.has_pending_work && !self.halted && !self.maintenance.has_lost_a_record()
    }

    /// How much work the member has done since its start: see [`Store::work_done`].
    #[must_use]
    pub fn work_done(&self) -> u64 {
        self.core.state.store.work_done()
    }

    /// Whether the member takes a peer's message, or treats it as lost. A leader goes on sending to
    /// a follower whose disk hangs, whose memory would fill up. And a member that makes no progress
    /// ignores a handover, which would cost an election and help nobody.
    #[must_use]
    pub fn has_room_for(&self, message: &PeerMessage) -> bool {
        if matches!(message, PeerMessage::Raft { message, .. } if message.body == Body::TimeoutNow)
        {
            return !self.disk_stall.declines_leadership(&self.core);
        }
        !self.disk_stall.is_stalled()
            || !matches!(message, PeerMessage::Raft { payloads, .. } if !payloads.is_empty())
            || self.backlog_bytes() < self.core.config.max_unwritten_bytes
    }

    /// The bytes that wait for the disk. Behind an entry that waits for a read, the log grows too.
    fn backlog_bytes(&self) -> u64 {
        let is_reading = self.core.disk_reads.is_waiting(Reader::Apply);
        let unapplied = if is_reading { self.core.consensus.journal.bytes() } else { 0 };
        self.core.unwritten_bytes() + unapplied
    }

    /// Takes the next output. The driver has to begin outputs in this order.
    pub fn poll(&mut self) -> Option<Output> {
        if let Some(output) = self.outputs.pop_front() {
            return Some(output);
        }
        // These two are made only now, so that an answer has the newest header, and no read is
        // handed out that the step has given up meanwhile.
        if let Some((stream, result)) = self.renewals.poll(&self.core) {
            return Some(Output::Renewal { stream, result });
        }
        self.core.disk_reads.poll().map(Output::Reads)
    }

    fn advance_clock(&mut self, now: Time) {
        self.core.now = match self.elapsed.at(now) {
            Ok(now) => now,
            // The clock was set back, so the age of the read lease is unknown.
            Err(now) => {
                self.core.consensus.read_lease.forget();
                now
            }
        };
        self.leases.advance_clock(self.core.now);
        self.disk_stall.advance_clock(&self.core);
    }

    /// Serves the checks against members that have forgotten, and the repair of holes. Returns whether
    /// the message goes on.
    fn compare_logs(&mut self, message: &mut PeerMessage) -> bool {
        let Member { core, actions, first_start, peer_logs, repair_from_peers, .. } = self;
        if let PeerMessage::Raft { message, .. } = message {
            return first_start.admits(message, core, actions)
                && peer_logs.admits(message, core, actions);
        }
        if let Some(about_start) = FirstStartMessage::of(message) {
            first_start.handle(message.from(), about_start, core, actions);
        } else if let Some(about_logs) = LogMessage::of(message) {
            peer_logs.handle(message.from(), about_logs, core, actions);
        } else if let Some(about_holes) = RepairMessage::of(message) {
            repair_from_peers.handle(message.from(), about_holes, core, actions);
        } else {
            return true;
        }
        false
    }

    fn handle_peer(&mut self, message: PeerMessage, disk: &dyn Disk) {
        match message {
            PeerMessage::Raft { message, payloads } if snapshot_of(&message).is_some() => {
                let (damaged, actions) = (self.maintenance.damaged_segments(), &mut self.actions);
                let core = &mut self.core;
                self.snapshots.fetch_from_leader(message, &payloads, &damaged, core, actions, disk);
            }
            PeerMessage::Raft { message, payloads } => {
                self.repair_from_peers.note_candidate(&message, &self.core);
                self.step_with(RaftEvent::Message(message), &payloads, None);
            }
            PeerMessage::Store { from, message, .. } => {
                self.handle_store_message(from, message, disk);
            }
            PeerMessage::Lease { from, question, message, .. } => {
                let reads = &mut self.requests.reads;
                self.leases.handle_message(from, question, message, &self.core, reads);
            }
            PeerMessage::Propose { from, term, ticket, payload, .. } => {
                // Only the leader of that term accepts the write. Otherwise the client times out.
                let leads = self.core.consensus.leads_in(term);
                if leads && payload.is_empty() {
                    self.add_entry();
                } else if leads && self.requests.accepted_tickets.accept(term, from, ticket) {
                    self.take_forwarded(from, ticket, payload);
                }
            }
            PeerMessage::Ask { from, term, ticket, payload, .. } => {
                if self.core.consensus.leads_in(term) {
                    self.handle_leader_request(from, ticket, &payload);
                }
            }
            PeerMessage::Refuse { number, error, .. } => self.handle_refusal(number, error),
        }
    }

    fn handle_store_message(&mut self, from: NodeId, message: StoreMessage, disk: &dyn Disk) {
        let (core, actions) = (&mut self.core, &mut self.actions);
        match message {
            StoreMessage::Fetch { index, chunk } => {
                self.disk_stall.note_fetch(from, &chunk);
                self.snapshots.send_chunk(from, (index, chunk), core, actions, disk);
            }
            StoreMessage::Chunk { index, chunk, data } => {
                self.snapshots.take_chunk(index, (&chunk, &data), core, actions, disk);
            }
            StoreMessage::WantRecord { change } => {
                self.maintenance.send_record(from, change, core, actions, disk);
            }
            StoreMessage::Record { change, record } => {
                self.maintenance.take_answer(&change, record, core, disk);
            }
            StoreMessage::WantSnapshot { after } => {
                self.snapshots.offer(from, after, core, actions);
            }
            StoreMessage::Offer { index, term, manifest } => {
                let offer = Offer { from, last: (index, term), manifest: &manifest };
                let damaged = self.maintenance.damaged_segments();
                self.snapshots.take_offer(offer, &damaged, core, actions, disk);
            }
            StoreMessage::WantHash { revision, compacted } => {
                self.hashes.hash_for_member(from, (revision, compacted), core, actions);
            }
            StoreMessage::Hash { revision, compacted, hash } => {
                self.hashes.take_hash(from, (revision, compacted), hash, core, actions);
            }
        }
    }

    fn handle_timer(&mut self, timer: Timer, disk: &dyn Disk) {
        match timer {
            Timer::Election => {
                self.follower_health.note(&self.core);
                let is_repair_due = self.repair_from_peers.is_due(&self.core);
                self.step(RaftEvent::Timer(TimerKind::Election));
                if is_repair_due {
                    let peers = self.peers();
                    self.repair_from_peers.begin_round(&peers, &self.core, &mut self.actions);
                }
            }
            Timer::Jitter
                if self.damage().next().is_some()
                    && self.disk_stall.has_just_stepped_down(&self.core) =>
            {
                self.actions.set_timer(Timer::Jitter);
            }
            Timer::Jitter => self.step(RaftEvent::Timer(TimerKind::Jitter)),
            Timer::Heartbeat => {
                self.step(RaftEvent::Timer(TimerKind::Heartbeat));
                self.disk_stall.hand_over_if_stalled(&self.core, &mut self.actions);
            }
            Timer::Housekeeping => self.expire_requests(),
            Timer::Compaction => {
                self.has_pending_work = false;
                self.continue_scans(disk);
                self.core.consensus.apply_queue.is_paused = false;
                self.snapshot_loader.is_paused = false;
                self.finish_snapshot(disk);
                self.maintenance.carry_out_compactions(&mut self.core, &mut self.actions, disk);
                self.hashes.step(&mut self.core, &mut self.actions, disk);
            }
            Timer::Upkeep => {
                self.disk_stall.note_upkeep();
                self.run_periodic_tasks(disk);
            }
            Timer::Watches => {
                self.watches.timer_fired(&self.core, &mut self.actions, disk);
            }
        }
    }

    /// Continues the work that waited for a batch to be durable.
    fn handle_durable(&mut self, batch: BatchId, disk: &dyn Disk) {
        let Core { consensus, state, .. } = &mut self.core;
        let Completed { written, store_batch } =
            consensus.journal.completed(batch, &mut state.store);
        if let Some(batch) = store_batch {
            self.core.disk_reads.note_written();
            self.snapshots.note_arrival(batch, &mut self.core);
        }
        if let Some(written) = written {
            self.step(RaftEvent::Persisted(written));
            while let Some(message) = self.core.consensus.release(written) {
                self.outputs.push_back(Output::Send(message));
            }
        }
        if self.maintenance.is_awaited {
            self.actions.continue_work();
        }
        self.finish_snapshot(disk);
        let Some(batch) = store_batch else { return };
        self.snapshots.resume_after_batch(batch, &mut self.core, &mut self.actions, disk);
        self.carry_out_actions();
        self.maintenance.halt_if_marker_durable(batch, &mut self.actions);
    }

    /// Runs each feature's periodic tasks. Actions are carried out in between where a feature
    /// depends on their results.
    fn run_periodic_tasks(&mut self, disk: &dyn Disk) {
        self.outputs.push_back(Output::SetTimer(Timer::Upkeep));
        if let Some(proposal) = self.leases.run_periodic_tasks(&self.core) {
            self.propose_about_leases(proposal);
        }
        self.core.disk_reads.run_periodic_tasks();
        // The read may have been for the answer to a client that no longer waits.
        self.core.disk_reads.stop_waiting(Reader::Apply);
        let Member { core, actions, snapshots, .. } = self;
        self.maintenance.run_periodic_tasks(core, snapshots, actions, disk);
        self.carry_out_actions();
        let Member { core, actions, snapshots, .. } = self;
        self.peer_logs.survey(core, actions);
        self.log_repair.scrub_log(core, snapshots, disk);
        if !self.maintenance.needs_old_files(core) {
            snapshots.release_old(core);
        }
        snapshots.remove_unfinished(core, disk);
        snapshots.request_empty_entry(core, actions);
        self.hashes.step(core, actions, disk);
        self.quota.raise_alarm_if_full(core, actions);
        self.watches.run_periodic_tasks(core, actions);
        self.requests.scans.limit_delay(&mut core.state.store, core.now);
        self.auto_compaction.run(core, actions);
        self.announcements.announce(core, actions);
        self.hashes.compare_members(core, actions);
        snapshots.expire_outgoing(core, actions);
        snapshots.retry_fetching(core, actions, disk);
        snapshots.hand_over(core, actions);
        self.carry_out_actions();
        self.snapshots.request_peer_snapshot(&self.core, &mut self.actions);
        self.repair_from_peers.run_periodic_tasks(&self.core);
        let lost = self.maintenance.lost_segment();
        self.snapshots.halt_if_no_store_comes(lost, &self.core, &mut self.actions);
    }

    /// Runs after every input: applies entries, requests read indexes, answers confirmed reads, and
    /// submits the next batches to the disk.
    fn finish(&mut self, disk: &dyn Disk) {
        self.ask_new_leader();
        self.apply_and_answer(disk);
        self.begin_renewals(disk);
        let now = self.core.now;
        if self.core.consensus.raft.leader().is_some()
            && let Some(id) = self.requests.reads.retry_dropped(now)
        {
            self.request_read_index(id);
            self.apply_and_answer(disk);
        }
        while let Some(id) = self.requests.reads.next_request(now) {
            self.request_read_index(id);
            self.apply_and_answer(disk);
        }
        if self.renewals.can_begin() {
            self.actions.continue_work();
        }
        for token in self.requests.transfers.done(self.core.consensus.raft.leader()) {
            let revision = self.core.state.store.revision();
            self.reply(token, Ok(ResponseBody::Transferred { revision }));
        }
        self.leases.follow_leadership(&self.core);
        while let Some(proposal) = self.leases.next_expiry(&self.core)
            && self.propose_about_leases(proposal)
        {}
        self.watches.finish(&self.core, &mut self.requests.tokens, &mut self.actions);
        self.carry_out_actions();
        self.snapshots.take_if_due(&mut self.core, &mut self.actions);
        if self.core.consensus.leads() && is_alone_unrecorded(&self.core.consensus.raft.view()) {
            self.actions.push(Action::AddEntry);
        }
        self.carry_out_actions();
        let Core { consensus, state, disk_reads, .. } = &mut self.core;
        if !consensus.raft.view().abstains {
            consensus.journal.caught_up();
        }
        let submit = if self.is_starting { Journal::submit_start } else { Journal::submit };
        while let Some((batch, operations)) = submit(&mut consensus.journal, &mut state.store) {
            let queue = consensus.journal.queue_of(batch);
            if queue == DiskQueue::Store {
                disk_reads.note_submitted(&operations);
            }
            self.outputs.push_back(Output::Disk { queue, batch, operations });
        }
        if self.waiting() + self.renewals_under_way() > 0 && !self.housekeeping {
            self.housekeeping = true;
            self.outputs.push_back(Output::SetTimer(Timer::Housekeeping));
        }
        let is_loading = self.snapshot_loader.is_advancing(&self.core);
        self.disk_stall.update(&self.core, &self.snapshots, is_loading);
        self.admission.update(&self.core);
    }

    fn apply_and_answer(&mut self, disk: &dyn Disk) {
        let before = self.core.state.applied;
        self.apply_committed(disk);
        let (log, applied) = (self.core.consensus.raft.log(), self.core.state.applied);
        if applied != before && log.term(applied) != log.term(before) {
            self.repeat_lost_writes();
            self.apply_committed(disk);
        }
        self.answer_confirmed_reads(disk);
    }

    /// Carries out the queued actions in order.
    fn carry_out_actions(&mut self) {
        while let Some(action) = self.actions.pop() {
            match action {
                Action::Output(output) => self.outputs.push_back(output),
                // Features repeat a proposal until its entry is applied. With a stalled disk it
                // never is, and they would fill the others' logs.
                Action::Propose(_) if self.disk_stall.is_stalled() => {}
                // A stalled leader needs new entries, to compare its followers' disks with its own.
                Action::AddEntry
                    if self.disk_stall.is_stalled() && !self.core.consensus.leads() => {}
                Action::Propose(request) => self.propose_own(&request),
                Action::Compact(request) => {
                    let (_, payload) = self.encode_own(&Request::Compact(request));
                    if self.propose(payload).is_ok() {
                        self.auto_compaction.begin_period(self.core.now);
                    }
                }
                Action::AddEntry => self.add_entry(),
                Action::Step(event) => self.step(event),
                Action::Install(message, state) => {
                    self.step_with(RaftEvent::Message(message), &[], Some(state));
                }
                Action::Repair(event, payloads) => {
                    self.step_with(event, &payloads, None);
                }
                Action::ReportDamage(damage) => self.maintenance.note_damage(damage),
                Action::ReplaceSnapshot => self.snapshots.replace_newest(),
                Action::ContinueWork => {
                    // Setting the timer again would delay it.
                    if !std::mem::replace(&mut self.has_pending_work, true) {
                        self.outputs.push_back(Output::SetTimer(Timer::Compaction));
                    }
                }
                Action::SettleRenewal(id, result) => self.renewals.settle(id, result, &self.core),
                Action::Halt(reason) => self.halt(reason),
            }
        }
    }

    /// Returns whether Raft has accepted the proposal.
    fn propose_about_leases(&mut self, proposal: Proposal) -> bool {
        let Proposal { request, on_append } = proposal;
        let (_, payload) = self.encode_own(&Request::Lease(request));
        let result = self.propose(payload);
        let is_taken = result.is_ok();
        let entry = result.map(|()| self.core.consensus.raft.log().last_index());
        let (reads, actions) = (&mut self.requests.reads, &mut self.actions);
        self.leases.proposed(on_append, entry, &self.core, reads, actions);
        self.carry_out_actions();
        is_taken
    }

    fn halt(&mut self, reason: impl Into<HaltReason>) {
        self.halted = true;
        self.outputs.push_back(Output::Halt(reason.into()));
    }
}
