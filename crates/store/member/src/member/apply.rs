//! Applies committed entries to the store, and to the state that is replicated beside it.
//!
//! A step applies entries until its budget is spent. An entry that deletes more keys than fit a
//! step becomes a long write of the store, and counts as applied once that has ended. So does a
//! transaction that reads too much, or that the disk keeps interrupting. It is planned first, in
//! steps as well.
//!
//! A member applies only what is on its own disk, and answers with its durable term. So it never
//! shows a state that it could forget.

use bytes::Bytes;
use quorate_mvcc::{Budget, Damage, Deleted, Deletion, Failure, LeaseGrantRequest, TxnPlan};
use quorate_raft::{EntryRange, LogIndex, NodeId};
use quorate_vfs::Disk;

use super::Member;
use crate::api::disk_reads::Reader;
use crate::api::error::Error;
use crate::api::leases::{Checkpoint, LeaseRequest, LeaseResponse};
use crate::api::request::{Request, RequestId, ResponseBody};
use crate::codec::conf_change;
use crate::codec::{self, Header};
use crate::consensus::apply_queue::ApplyItem;
use crate::consensus::log_journal::EntryKind;
use crate::state::AppliedState;

/// The work of decoding and answering an entry, besides what the store does for it.
const ENTRY_WORK: u64 = 512;

/// An entry in one step starts over after each batch of reads, so after this many it goes on in
/// steps. Most that need the disk at all get by with one or two.
const MAX_RESTARTS: u32 = 4;

/// An entry that the member has begun to apply. All entries before it are applied, so what it has
/// learned of the store holds until it ends.
#[derive(Debug)]
pub(super) struct BegunEntry {
    index: LogIndex,
    header: Header,
    request: Request,
    pub(super) read_batches: u32,
    plan: Option<TxnPlan>,
}

/// Why an entry is not applied yet.
enum Delay {
    /// The step's budget is spent.
    NextStep,
    /// A long write waits for the disk to catch up.
    Disk,
    /// A record that it needs is being read.
    Read,
    Damage(Damage),
}

impl From<Damage> for Delay {
    fn from(damage: Damage) -> Delay {
        if damage.is_not_ready() { Delay::Read } else { Delay::Damage(damage) }
    }
}

impl Member {
    /// Whether the next entry takes several steps, and has had its first.
    #[must_use]
    pub fn is_in_long_entry(&self) -> bool {
        let is_planned = |entry: &BegunEntry| entry.index > self.applied() && entry.plan.is_some();
        self.store().is_in_long_write() || self.begun.as_ref().is_some_and(is_planned)
    }

    /// Applies committed entries and snapshots for one step, as far as the store can be read.
    pub(super) fn apply_committed(&mut self, disk: &dyn Disk) {
        let budget = self.core.budget();
        while let Some(next) = self.next_to_apply() {
            match next {
                ApplyItem::Snapshot(snapshot) => {
                    if !self.restore(&snapshot, disk) {
                        return self
                            .core
                            .consensus
                            .apply_queue
                            .put_back(ApplyItem::Snapshot(snapshot));
                    }
                }
                ApplyItem::Entries(range) => {
                    let first = self.core.state.applied.next();
                    assert_eq!(range.first, first, "entries are applied in order");
                    if let Err(delay) = self.apply(range, budget, disk) {
                        let first = self.core.state.applied.next();
                        return self.requeue(EntryRange { first, ..range }, delay);
                    }
                }
            }
        }
    }

    fn next_to_apply(&mut self) -> Option<ApplyItem> {
        // The leader's snapshot replaces a lost segment just as well.
        let needs_store =
            self.maintenance.lost_segment().is_some() && !self.snapshots.is_installing();
        let queue = &mut self.core.consensus.apply_queue;
        queue.await_store(needs_store, self.core.now);
        if queue.is_paused { None } else { queue.take_next() }
    }

    fn requeue(&mut self, rest: EntryRange, delay: Delay) {
        let queue = &mut self.core.consensus.apply_queue;
        match delay {
            Delay::Damage(damage) => {
                queue.block(rest, self.core.now);
                self.maintenance.note_damage(damage);
            }
            Delay::Disk => queue.put_back(ApplyItem::Entries(rest)),
            Delay::Read => queue.wait_for_read(rest),
            Delay::NextStep => {
                queue.put_back(ApplyItem::Entries(rest));
                self.pause_applying();
            }
        }
    }

    /// Applying goes on with the next step of long work, so that the inputs until then stay cheap.
    fn pause_applying(&mut self) {
        self.core.consensus.apply_queue.is_paused = true;
        self.actions.continue_work();
        self.carry_out_actions();
    }

    /// Applies entries up to the first one that has to wait, and returns the reason for that.
    fn apply(&mut self, range: EntryRange, budget: Budget, disk: &dyn Disk) -> Result<(), Delay> {
        let mut needed_space = false;
        let applied = self.apply_entries(range, budget, &mut needed_space, disk);
        if needed_space {
            self.quota.writes_were_applied(&mut self.core, &mut self.actions);
            self.carry_out_actions();
        }
        applied
    }

    fn apply_entries(
        &mut self,
        range: EntryRange,
        budget: Budget,
        needed_space: &mut bool,
        disk: &dyn Disk,
    ) -> Result<(), Delay> {
        for index in (range.first.0..=range.last.0).map(LogIndex) {
            if budget.is_spent(&self.core.state.store) || self.core.consensus.apply_queue.is_paused
            {
                return Err(Delay::NextStep);
            }
            if self.core.disk_reads.is_waiting(Reader::Apply) {
                return Err(Delay::Read);
            }
            self.core.state.store.count_work(ENTRY_WORK);
            let entry = self.core.consensus.journal.get(index);
            let entry = entry.expect("a committed entry is in the log");
            self.core.state.past.note_entry(entry.term, index);
            if entry.kind == EntryKind::Change {
                let context = conf_change::context(&entry.payload);
                let (_, configuration) = self.core.consensus.raft.membership().at(index);
                self.core.state.applied = index;
                self.core.state.cluster.members.follow(configuration, context.joining);
                self.core.state.past.note_change();
                self.answer_change(context.waiting);
                continue;
            }
            if entry.payload.is_empty() {
                self.core.state.applied = index;
                continue;
            }
            let begun = self.begun.take().filter(|begun| begun.index == index);
            let begun = begun.unwrap_or_else(|| BegunEntry::decode(index, &entry.payload));
            self.core.state.past.note_request(begun.header.id);
            let (BegunEntry { header, request, .. }, result) = self.attempt_request(begun, disk)?;
            *needed_space |= request.needs_space();
            self.core.state.applied = index;
            if request.may_end_read_access() {
                self.watches.recheck(&self.core, &mut self.requests.tokens, &mut self.actions);
            }
            self.watches.follow_store(&self.core, &mut self.actions, disk);
            self.carry_out_actions();
            self.activity.count(&request, &result, header.requester == self.core.config.id);
            if header.requester != self.core.config.id {
                continue;
            }
            if self.core.consensus.has_lost_end() && self.requests.proposals.has_issued(header.id) {
                self.core.consensus.raft.end_doubt();
            }
            if let Some(token) = self.requests.proposals.take(header.id) {
                self.reply(token, result);
            }
        }
        Ok(())
    }

    /// Keeps the entry if it has to wait.
    fn attempt_request(
        &mut self,
        mut entry: BegunEntry,
        disk: &dyn Disk,
    ) -> Result<(BegunEntry, Result<ResponseBody, Error>), Delay> {
        let attempt = self.core.disk_reads.attempt(Reader::Apply, disk);
        let result = self.apply_request(&mut entry, &attempt);
        if matches!(result, Err(Delay::Damage(_))) {
            attempt.0.note_damage();
        }
        if self.core.disk_reads.finish(attempt) && result.is_ok() {
            // A second try has found the record in the page cache. The next entry must not wait.
            self.core.disk_reads.abandon(Reader::Apply);
        }
        match result {
            Ok(result) => Ok((entry, result)),
            Err(delay) => {
                self.begun = Some(entry);
                Err(delay)
            }
        }
    }

    /// Every member applies or refuses an entry alike. It builds the response only if a client
    /// waits here: a record that only the response needs may be damaged, and the peers may have
    /// compacted it away.
    fn apply_request(
        &mut self,
        entry: &mut BegunEntry,
        disk: &dyn Disk,
    ) -> Result<Result<ResponseBody, Error>, Delay> {
        let &mut BegunEntry { index, ref header, ref request, read_batches, ref mut plan } = entry;
        if self.core.state.store.is_in_long_write() {
            return self.continue_long_write(header, request, disk);
        }
        let max_bytes = self.core.config.max_answer_bytes;
        if let Some(plan) = plan {
            return self.continue_plan(plan, max_bytes, disk);
        }
        let Member { core, requests, .. } = self;
        let is_awaited =
            header.requester == core.config.id && requests.proposals.is_awaited(header.id);
        let identity = header.identity.as_ref();
        if let Err(refused) = core.state.check_entry(header, request) {
            return Ok(Err(refused));
        }
        match request {
            Request::Auth(auth) => {
                let is_recent =
                    is_awaited || requests.token_freshness.learns_tokens(&core.config, core.now);
                let logins = (is_recent.then_some(&mut requests.tokens), core.now);
                Ok(core.state.apply_auth(identity, auth, index, logins).map_err(Error::from))
            }
            Request::Members(members) => {
                let applied = core.state.cluster.members.apply(members);
                let configuration = core.consensus.raft.view().configuration;
                Ok(applied.map(|()| core.state.members(configuration)))
            }
            Request::Txn(txn)
                if read_batches >= MAX_RESTARTS
                    || !core.state.store.txn_fits(txn, core.step_limit) =>
            {
                match TxnPlan::new(txn) {
                    Ok(begun) => *plan = Some(begun),
                    Err(refused) => return Ok(Err(refused.into())),
                }
                Err(Delay::NextStep)
            }
            request => {
                let store = &mut core.state.store;
                if let Some(deletion) = deletion(request)
                    && store.is_long(deletion, core.step_limit)
                {
                    let begun =
                        store.applier(disk).answering_within(max_bytes).begin_long_write(deletion);
                    return match refusal(begun, Error::AnswerTooLarge { took_effect: false })? {
                        Ok(()) => Err(Delay::NextStep),
                        Err(refused) => Ok(Err(refused)),
                    };
                }
                let result = core.state.apply(request, is_awaited, max_bytes, disk);
                if let (Ok(_), Request::Lease(lease)) = (&result, request) {
                    self.leases.was_applied(lease);
                }
                Ok(refusal(result, Error::AnswerTooLarge { took_effect: true })?)
            }
        }
    }

    /// Takes a step of a transaction's plan. Its long write begins after the last.
    fn continue_plan(
        &mut self,
        plan: &mut TxnPlan,
        max_answer_bytes: u64,
        disk: &dyn Disk,
    ) -> Result<Result<ResponseBody, Error>, Delay> {
        let mut stepped = self.store().step_plan(plan, disk, self.core.budget());
        if stepped.is_ok() && plan.is_done() {
            let mut store = self.core.state.store.applier(disk).answering_within(max_answer_bytes);
            stepped = store.begin_long_write(Deletion::Planned(plan));
        }
        match refusal(stepped, Error::AnswerTooLarge { took_effect: false })? {
            Ok(()) => Err(Delay::NextStep),
            Err(refused) => Ok(Err(refused)),
        }
    }

    /// Writes the next part of the entry that has begun.
    fn continue_long_write(
        &mut self,
        header: &Header,
        request: &Request,
        disk: &dyn Disk,
    ) -> Result<Result<ResponseBody, Error>, Delay> {
        let Member { core, requests, .. } = self;
        if core.is_ahead_of_disk() {
            return Err(Delay::Disk);
        }
        let mut store = core.state.store.applier(disk);
        if header.requester != core.config.id || !requests.proposals.is_awaited(header.id) {
            store = store.without_answers();
        }
        let written = store.write_part(core.step_limit);
        let written = refusal(written, Error::AnswerTooLarge { took_effect: true })?;
        let Some(result) = written.transpose() else {
            self.watches.follow_store(core, &mut self.actions, disk);
            return Err(Delay::NextStep);
        };
        if let Request::Lease(lease) = request {
            self.leases.was_applied(lease);
        }
        // A snapshot can be taken before the next long write begins.
        self.pause_applying();
        Ok(result.map(|deleted| match deleted {
            Deleted::Range(response) => ResponseBody::DeleteRange(response),
            Deleted::Txn(response) => ResponseBody::Txn(response),
            Deleted::Revocation(response) => ResponseBody::Lease(LeaseResponse::Revoked(response)),
            _ => unreachable!("a member begins no other long write"),
        }))
    }

    /// Replies to the client of the membership change that was just applied, if it waits here.
    fn answer_change(&mut self, waiting: Option<(NodeId, RequestId)>) {
        let core = &self.core;
        let Some((_, id)) = waiting.filter(|(member, _)| *member == core.config.id) else {
            return;
        };
        if let Some(token) = self.requests.proposals.take(id) {
            let (_, configuration) = core.consensus.raft.membership().at(core.state.applied);
            let members = core.state.members(configuration);
            self.reply(token, Ok(members));
        }
    }
}

impl BegunEntry {
    fn decode(index: LogIndex, payload: &Bytes) -> BegunEntry {
        let (header, request) = codec::decode(payload)
            .unwrap_or_else(|error| panic!("committed entry {index} cannot be decoded: {error}"));
        BegunEntry { index, header, request, read_batches: 0, plan: None }
    }
}

impl AppliedState {
    fn apply(
        &mut self,
        request: &Request,
        is_awaited: bool,
        max_answer_bytes: u64,
        disk: &dyn Disk,
    ) -> Result<ResponseBody, Failure> {
        let mut store = self.store.applier(disk).answering_within(max_answer_bytes);
        if !is_awaited {
            store = store.without_answers();
        }
        match request {
            Request::Put(put) => store.put(put).map(ResponseBody::Put),
            Request::DeleteRange(delete) => {
                store.delete_range(delete).map(ResponseBody::DeleteRange)
            }
            Request::Txn(txn) => store.txn(txn).map(ResponseBody::Txn),
            Request::Compact(compact) => Ok(ResponseBody::Compact(self.store.compact(compact)?)),
            Request::Alarm(alarm) => Ok(self.apply_alarm(*alarm)),
            Request::Lease(lease) => self.apply_lease(lease, disk).map(ResponseBody::Lease),
            Request::Range(_)
            | Request::HashKv(_)
            | Request::Hash
            | Request::Members(_)
            | Request::Auth(_)
            | Request::ChangeMembers(_)
            | Request::TransferLeadership(_) => {
                unreachable!("the request does not apply to the store")
            }
        }
    }

    fn apply_lease(
        &mut self,
        request: &LeaseRequest,
        disk: &dyn Disk,
    ) -> Result<LeaseResponse, Failure> {
        match request {
            LeaseRequest::Grant { id, ttl } => {
                let id = id.expect("the member that proposed it has chosen an id");
                let granted = self.store.grant_lease(&LeaseGrantRequest { id, ttl: *ttl })?;
                Ok(LeaseResponse::Granted(granted))
            }
            LeaseRequest::Revoke(revoke) => {
                self.store.applier(disk).revoke_lease(revoke).map(LeaseResponse::Revoked)
            }
            LeaseRequest::Checkpoint(Checkpoint(checkpoints)) => {
                self.store.checkpoint_leases(checkpoints);
                Ok(LeaseResponse::Checkpointed { revision: self.store.revision() })
            }
            LeaseRequest::KeepAlive(_) | LeaseRequest::TimeToLive { .. } | LeaseRequest::List => {
                unreachable!("the request does not go through the log")
            }
        }
    }

    pub(super) fn apply_alarm(
        &mut self,
        request: crate::api::alarms::AlarmRequest,
    ) -> ResponseBody {
        let alarms = self.cluster.alarms.apply(request);
        ResponseBody::Alarm { revision: self.store.revision(), alarms }
    }
}

/// The request, if it is of a kind that may delete many keys.
fn deletion(request: &Request) -> Option<Deletion<'_>> {
    match request {
        Request::DeleteRange(delete) => Some(Deletion::Range(delete)),
        Request::Txn(txn) => Some(Deletion::Txn(txn)),
        Request::Lease(LeaseRequest::Revoke(revoke)) => Some(Deletion::Revocation(revoke)),
        _ => None,
    }
}

/// Separates refusals, which are the same at every member, from local damage.
pub(super) fn refusal<T>(
    result: Result<T, Failure>,
    too_large: Error,
) -> Result<Result<T, Error>, Damage> {
    match result {
        Ok(answer) => Ok(Ok(answer)),
        Err(Failure::Refused(error)) => Ok(Err(error.into())),
        Err(Failure::Damaged(damage)) => Err(damage),
        Err(Failure::TooLarge) => Ok(Err(too_large)),
    }
}
