//! Applies committed entries to the store, and to the state that is replicated beside it.

use quorate_mvcc::{Damage, Failure, LeaseGrantRequest};
use quorate_raft::{EntryRange, LogIndex, NodeId};
use quorate_vfs::Disk;

use super::Member;
use crate::apply_queue::Next;
use crate::codec::{self, Header};
use crate::core::AppliedState;
use crate::error::Error;
use crate::journal::EntryKind;
use crate::lease_requests::{Checkpoint, LeaseRequest, LeaseResponse};
use crate::membership;
use crate::proposals::RequestId;
use crate::request::{Request, ResponseBody};

impl Member {
    /// Applies the committed entries and snapshots, as far as the store can be read.
    pub(super) fn apply_committed(&mut self, disk: &dyn Disk) {
        while let Some(next) = self.core.consensus.apply_queue.take_next() {
            match next {
                Next::Snapshot(snapshot) => self.restore(&snapshot, disk),
                Next::Entries(range) => {
                    let first = self.core.state.applied.next();
                    assert_eq!(range.first, first, "entries are applied in order");
                    if let Err(damage) = self.apply(range, disk) {
                        let first = self.core.state.applied.next();
                        let (rest, now) = (EntryRange { first, ..range }, self.core.now);
                        self.core.consensus.apply_queue.hold_up(rest, now);
                        self.upkeep.note_damage(damage);
                        return;
                    }
                }
            }
        }
    }

    /// An error if an entry cannot be applied yet; those before it were.
    fn apply(&mut self, range: EntryRange, disk: &dyn Disk) -> Result<(), Damage> {
        let mut needed_space = false;
        for index in (range.first.0..=range.last.0).map(LogIndex) {
            let entry = self.core.consensus.journal.get(index);
            let entry = entry.expect("a committed entry is in the log");
            if entry.kind == EntryKind::Change {
                let context = membership::context(&entry.payload);
                let (_, configuration) = self.core.consensus.raft.membership().at(index);
                self.core.state.applied = index;
                self.core.state.cluster.members.follow(configuration, context.joining);
                self.answer_change(context.waiting);
                continue;
            }
            if entry.payload.is_empty() {
                self.core.state.applied = index;
                continue;
            }
            let (header, request) = codec::decode(&entry.payload).unwrap_or_else(|error| {
                panic!("committed entry {index} cannot be decoded: {error}")
            });
            let result = self.apply_request(index, &header, &request, disk)?;
            needed_space |= request.needs_space();
            self.core.state.applied = index;
            if request.may_end_read_access() {
                self.watches.recheck(&self.core, &mut self.requests.tokens, &mut self.actions);
            }
            self.watches.follow_store(&self.core, &mut self.actions, disk);
            self.carry_out_actions();
            self.activity.count(&request, &result, header.requester == self.core.config.id);
            if header.requester == self.core.config.id
                && let Some(token) = self.requests.proposals.take(header.id)
            {
                self.reply(token, result);
            }
        }
        if needed_space {
            self.quota.writes_were_applied(&mut self.core, &mut self.actions);
            self.carry_out_actions();
        }
        Ok(())
    }

    /// Every member applies every entry alike: what is refused here is refused everywhere. Only the
    /// answer is left out where nobody waits for it: a record that only it would say may be
    /// damaged, and the peers may have compacted it away meanwhile.
    fn apply_request(
        &mut self,
        index: LogIndex,
        header: &Header,
        request: &Request,
        disk: &dyn Disk,
    ) -> Result<Result<ResponseBody, Error>, Damage> {
        let Member { core, requests, .. } = self;
        let is_awaited =
            header.requester == core.config.id && requests.proposals.is_awaited(header.id);
        let identity = header.identity.as_ref();
        if let Err(refused) = core.state.check_request(identity, request) {
            return Ok(Err(refused));
        }
        match request {
            Request::Auth(auth) => {
                let logins = (&mut requests.tokens, core.now);
                Ok(core.state.apply_auth(identity, auth, index, logins).map_err(Error::from))
            }
            Request::Members(members) => {
                let applied = core.state.cluster.members.apply(members);
                let configuration = core.consensus.raft.view().configuration;
                Ok(applied.map(|()| core.state.members(configuration)))
            }
            request => {
                let most = core.config.max_answer_bytes;
                let result = core.state.apply(request, is_awaited, most, disk);
                if let (Ok(_), Request::Lease(lease)) = (&result, request) {
                    self.leases.was_applied(lease);
                }
                refusal(result, Error::AnswerTooLarge { took_effect: true })
            }
        }
    }

    /// The change at the entry that was applied last is in force, and committed.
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
                unreachable!("it is not applied to the store")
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
                unreachable!("it does not go through the log")
            }
        }
    }

    pub(super) fn apply_alarm(&mut self, request: crate::alarms::AlarmRequest) -> ResponseBody {
        let alarms = self.cluster.alarms.apply(request);
        ResponseBody::Alarm { revision: self.store.revision(), alarms }
    }
}

/// Separates what every member answers alike from damage, which only this one has.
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
