//! Handles client requests: validates them, proposes or forwards writes, and answers reads.

use bytes::Bytes;
use quorate_auth::{AuthRevision, Error as AuthError, Request as AuthRequest};
use quorate_mvcc::{Damage, PrevKvSizing};
use quorate_raft::{NodeId, RaftEvent, ReadId};
use quorate_vfs::Disk;

use super::Member;
use super::apply::refusal;
use crate::api::disk_reads::Reader;
use crate::api::error::Error;
use crate::api::inputs_and_outputs::{Output, PeerMessage, Ticket};
use crate::api::leases::{LeaseRequest, LeaseResponse};
use crate::api::request::{Request, RequestId, RequestToken, ResponseBody};
use crate::codec::{self, Header};
use crate::config::Config;
use crate::features::leases;
use crate::requests::authentication::{identify, internal_identity, issued_at};
use crate::requests::lease_queries::QueryKind;
use crate::requests::proposals::PendingWrite;
use crate::requests::read_index::{ClientRequest, Read};
use crate::state::AppliedState;
use crate::time::Time;

impl Member {
    pub(super) fn handle_request(&mut self, client: ClientRequest) {
        let token = client.token;
        if let Err(error) = self.accept(client) {
            self.reply(token, Err(error));
        }
    }

    fn accept(&mut self, mut client: ClientRequest) -> Result<(), Error> {
        if client.request.logs_in() {
            // etcd's clients send their old token even when they log in because it is invalid.
            client.credential = None;
        }
        validate(&client.request, &self.core.config)?;
        if self.waiting() >= self.core.config.max_waiting_requests {
            return Err(Error::TooManyRequests);
        }
        let client = self.leases.accept(client, &self.core, &mut self.requests)?;
        let Some(client) = client else { return Ok(()) };
        let (request, state) = (&client.request, &self.core.state);
        // A token names the entry that issued it. If that entry is not applied here, it may be in
        // flight, or the token may be from another cluster or from before a restore. A read index
        // tells these apart, since it covers every token issued so far.
        let is_early = issued_at(client.credential.as_deref()) > state.applied;
        if request.is_read_only() {
            // A read's permissions are checked later, against the state that it reads.
            let is_unknown = is_early && state.cluster.auth.is_enabled();
            if request.is_serializable() && state.is_caught_up() && !is_unknown {
                self.requests.reads.push_confirmed(state.applied, Read::Client(client));
            } else {
                self.requests.reads.push(Read::Client(client));
            }
            return Ok(());
        }
        if is_early {
            // Even if authentication is off here: it may have been enabled before that entry.
            self.requests.reads.push(Read::Client(client));
            return Ok(());
        }
        if !state.is_caught_up() {
            self.core.consensus.raft.leader().ok_or(Error::NoLeader)?;
            self.requests.reads.hold(Read::Client(client));
            return Ok(());
        }
        self.write(client)
    }

    /// Identifies the user of a write, checks the limits, and proposes or forwards the write.
    fn write(&mut self, client: ClientRequest) -> Result<(), Error> {
        let ClientRequest { token, credential, request, deadline, sizing } = client;
        let identity = identify(&mut self.requests.tokens, credential.as_deref(), &self.core)?;
        if let Request::Members(members) = &request
            && let Err(taken) = self.check_founders_urls(members)
        {
            self.core.state.caught_up()?.permit(identity.as_ref(), &request)?;
            return Err(taken);
        }
        match &request {
            Request::Members(_) | Request::ChangeMembers(_) if request.changes_membership() => {
                self.core.state.caught_up()?.permit(identity.as_ref(), &request)?;
                return self.change_members(token, &request, deadline);
            }
            Request::TransferLeadership(to) => {
                self.core.state.caught_up()?.permit(identity.as_ref(), &request)?;
                return self.transfer_leadership(token, *to, deadline);
            }
            _ => {}
        }
        let checked = self.quota.check(&request, &mut self.core, &mut self.actions);
        self.carry_out_actions();
        checked?;
        let Member { core, requests, .. } = self;
        if let Request::DeleteRange(delete) = &request {
            let begin = || PrevKvSizing::new(delete, core.config.max_answer_bytes);
            let mut sizing = sizing.map_or_else(begin, |sizing| *sizing);
            let Some(is_too_large) = sizing.exceeds(&core.state.store, core.step_limit) else {
                let sizing = Some(Box::new(sizing));
                self.size_in_next_step(ClientRequest {
                    token,
                    credential,
                    request,
                    deadline,
                    sizing,
                });
                return Ok(());
            };
            if is_too_large {
                core.state.caught_up()?.permit(identity.as_ref(), &request)?;
                return Err(Error::AnswerTooLarge { took_effect: false });
            }
        }
        if core.unwritten_bytes() >= core.config.max_unwritten_bytes {
            return Err(Error::TooManyRequests);
        }
        let id = requests.proposals.next_id();
        let payload = codec::encode(Header { requester: core.config.id, id, identity }, &request);
        if payload.len() > core.config.max_request_bytes {
            return Err(Error::TooLarge);
        }
        requests.proposals.wait(id, token, deadline);
        self.propose_for_client(id, payload)
    }

    /// Hands a write for which a client waits to the leader. If the leader is handing over, the
    /// write waits for its successor.
    fn propose_for_client(&mut self, id: RequestId, payload: Bytes) -> Result<(), Error> {
        let raft = &self.core.consensus.raft;
        let is_led = raft.leader().is_some();
        self.requests.proposals.sent(id, raft.term(), payload.clone());
        match self.propose_or_forward(id, payload) {
            Err(Error::NoLeader) if is_led && self.requests.proposals.refused(id) => Ok(()),
            Err(error) => {
                // The write is not in the log, so no entry will answer it.
                self.requests.proposals.take(id);
                Err(error)
            }
            Ok(()) => Ok(()),
        }
    }

    /// Proposes the writes again that are lost for certain, each under a new id.
    pub(super) fn repeat_lost_writes(&mut self) {
        let raft = &self.core.consensus.raft;
        let applied = raft.log().term(self.core.state.applied);
        let (Some(applied), Some(_)) = (applied, raft.leader()) else { return };
        for PendingWrite { token, deadline, payload, .. } in
            self.requests.proposals.take_lost(applied)
        {
            let (header, request) = codec::decode(&payload).expect("this member has encoded it");
            let id = self.requests.proposals.next_id();
            self.requests.proposals.wait(id, token, deadline);
            let payload = codec::encode(Header { id, ..header }, &request);
            if let Err(error) = self.propose_for_client(id, payload) {
                self.reply(token, Err(error));
            }
        }
    }

    /// Proposes a request that this member makes itself. No client waits for it, and it may be
    /// lost, so the caller repeats it until it is applied.
    #[doc(hidden)]
    pub fn propose_own(&mut self, request: &Request) {
        let (id, payload) = self.encode_own(request);
        let _ = self.propose_or_forward(id, payload);
    }

    /// Encodes a request of the member itself, under a new id.
    pub(super) fn encode_own(&mut self, request: &Request) -> (RequestId, Bytes) {
        let id = self.requests.proposals.next_id();
        let header =
            Header { requester: self.core.config.id, id, identity: Some(internal_identity()) };
        (id, codec::encode(header, request))
    }

    /// Proposes a write as the leader, or forwards it to the leader.
    fn propose_or_forward(&mut self, id: RequestId, payload: Bytes) -> Result<(), Error> {
        let (raft, config) = (&self.core.consensus.raft, &self.core.config);
        let leader = raft.leader().ok_or(Error::NoLeader)?;
        if leader == config.id {
            return self.propose(payload).map_err(Error::from);
        }
        let (from, term) = (config.id, raft.term());
        let ticket = Ticket { process: config.first_request_id, number: id.0 };
        let message = PeerMessage::Propose { from, to: leader, term, ticket, payload };
        self.outputs.push_back(Output::Send(message));
        Ok(())
    }

    /// Proposes or refuses a forwarded write, as the leader. Its ticket is recorded already, so a
    /// duplicate cannot take effect after a refusal.
    pub(super) fn take_forwarded(&mut self, from: NodeId, ticket: Ticket, payload: Bytes) {
        let core = &self.core;
        let proposed = if core.unwritten_bytes() >= core.config.max_unwritten_bytes {
            Err(Error::TooManyRequests)
        } else if is_write(&payload, &core.config) {
            self.propose(payload).map_err(Error::from)
        } else {
            // The payload is malformed, or from another version.
            return;
        };
        if let Err(error) = proposed {
            self.refuse(from, ticket, error);
        }
    }

    /// Appends an empty entry, unless an uncommitted entry exists. A follower requests it from its
    /// leader. The caller repeats the request if it is lost.
    pub(super) fn add_entry(&mut self) {
        let view = self.core.consensus.raft.view();
        if !self.core.consensus.leads() {
            let id = self.requests.proposals.next_id();
            let _ = self.propose_or_forward(id, Bytes::new());
        } else if view.log.last_index() == view.commit {
            let _ = self.propose(Bytes::new());
        }
    }

    pub(super) fn request_read_index(&mut self, id: ReadId) {
        self.peer_logs.repeat_question(&self.core, &mut self.actions);
        self.carry_out_actions();
        let event = match self.core.consensus.read_lease.at(self.core.now) {
            Some(round) => RaftEvent::LeaseRead { id, round },
            None => RaftEvent::Read(id),
        };
        self.step(event);
    }

    pub(super) fn answer_confirmed_reads(&mut self, disk: &dyn Disk) {
        let (budget, mut blocked) = (self.core.budget(), Vec::new());
        let mut large_deletes = Vec::new();
        for read in self.take_ready_reads() {
            match read {
                Read::CatchUp(_) => {}
                read if !self.core.state.is_caught_up() => self.requests.reads.hold(read),
                read if waits_for_long_write(&read, &self.core.state) => {
                    self.requests.reads.push_confirmed(self.core.state.applied.next(), read);
                }
                Read::Client(client) if client.sizing.is_some() => large_deletes.push(client),
                Read::Client(client) if !client.request.is_read_only() => {
                    // The read index is applied, so the write's token is now known or invalid.
                    let token = client.token;
                    if let Err(error) = self.write(client) {
                        self.reply(token, Err(error));
                    }
                }
                Read::Client(_) if budget.is_spent(self.store()) => {
                    self.requests.reads.push_confirmed(self.core.state.applied, read);
                    // Reads that damage blocks must not keep the member spinning.
                    if blocked.is_empty() {
                        self.actions.continue_work();
                        self.carry_out_actions();
                    }
                }
                Read::Client(client) => {
                    let attempt = self.core.disk_reads.attempt(Reader::Client(client.token), disk);
                    let answered = self.answer_read(&client, &attempt);
                    self.core.disk_reads.finish(attempt);
                    match answered {
                        Ok(()) => {}
                        Err(damage) if damage.is_not_ready() => self.wait_for_reads(&client),
                        Err(damage) => {
                            self.maintenance.note_damage(damage);
                            blocked.push(client);
                        }
                    }
                }
                Read::Lease(query) => {
                    let Member { core, requests, actions, .. } = self;
                    let proposal = self.leases.answer_or_forward(query, core, requests, actions);
                    self.carry_out_actions();
                    if let Some(proposal) = proposal {
                        self.propose_about_leases(proposal);
                    }
                }
                Read::LeaseAnswered(query, state) => {
                    let (tokens, actions) = (&mut self.requests.tokens, &mut self.actions);
                    leases::answer_client(&query, state, &self.core, tokens, actions);
                    self.carry_out_actions();
                }
            }
        }
        self.continue_sizing(large_deletes);
        // Blocked reads queue behind the others, until their records are repaired or they time out.
        for client in blocked {
            self.requests.reads.push_confirmed(self.core.state.applied, Read::Client(client));
        }
    }

    /// Takes one step of sizing the first of these deletes, so that they keep no read waiting.
    fn continue_sizing(&mut self, deletes: Vec<ClientRequest>) {
        let mut deletes = deletes.into_iter();
        let Some(first) = deletes.next() else { return };
        let token = first.token;
        if let Err(error) = self.write(first) {
            self.reply(token, Err(error));
        }
        deletes.for_each(|client| self.size_in_next_step(client));
    }

    fn size_in_next_step(&mut self, delete: ClientRequest) {
        self.requests.reads.push_confirmed(self.core.state.applied, Read::Client(delete));
        self.actions.continue_work();
        self.carry_out_actions();
    }

    /// The reads whose index is applied. If the member's own is among them, it has caught up.
    fn take_ready_reads(&mut self) -> Vec<Read> {
        let Member { core, requests, actions, .. } = self;
        let mut ready = requests.reads.ready(core.state.applied);
        if let Some(&Read::CatchUp(asked_at)) =
            ready.iter().find(|read| matches!(read, Read::CatchUp(_)))
        {
            core.state.gate.open();
            requests.token_freshness.caught_up(asked_at);
            self.peer_logs.update_expectation(core);
            requests.reads.release_held();
            ready.extend(requests.reads.ready(core.state.applied));
            self.watches.serve_deferred(core, &mut requests.tokens, actions);
            self.carry_out_actions();
        }
        ready
    }

    /// Answers a read, or returns the damage that blocks it.
    fn answer_read(&mut self, client: &ClientRequest, disk: &dyn Disk) -> Result<(), Damage> {
        let Member { core, requests, .. } = self;
        let (request, max_bytes) = (&client.request, core.config.max_answer_bytes);
        let too_large = Error::AnswerTooLarge { took_effect: false };
        let identity = identify(&mut requests.tokens, client.credential.as_deref(), core);
        let checked = identity.and_then(|identity| {
            core.state.caught_up()?.check_request(identity.as_ref(), request).map(|()| identity)
        });
        if checked.is_ok() && self.begin_scan(client) {
            return Ok(());
        }
        let core = &mut self.core;
        let state = &mut core.state;
        let result = match (checked, request) {
            (Err(refused), _) => Err(refused),
            (Ok(identity), Request::Auth(auth)) => {
                state.caught_up().and_then(|state| state.read_auth(identity.as_ref(), auth))
            }
            (Ok(_), Request::Range(range)) => {
                let reader = state.store.reader(disk).answering_within(max_bytes);
                refusal(reader.range(range).map(ResponseBody::Range), too_large)?
            }
            (Ok(_), Request::Txn(txn)) => {
                let mut applier = state.store.applier(disk).answering_within(max_bytes);
                refusal(applier.txn(txn).map(ResponseBody::Txn), too_large)?
            }
            (Ok(_), Request::Alarm(alarm)) => Ok(state.apply_alarm(*alarm)),
            (Ok(_), Request::Lease(LeaseRequest::List)) => {
                let ids = state.store.leases().after(None).map(|(id, _)| id).collect();
                let revision = state.store.revision();
                Ok(ResponseBody::Lease(LeaseResponse::Leases { revision, ids }))
            }
            (Ok(_), Request::Members(_)) => {
                Ok(state.members(core.consensus.raft.view().configuration))
            }
            (Ok(_), Request::HashKv(_) | Request::Hash) => {
                self.hashes.hash_for_client(client.token, request, core, &mut self.actions);
                self.carry_out_actions();
                return Ok(());
            }
            _ => unreachable!("only reads are answered without the log"),
        };
        self.activity.count(request, &result, true);
        self.reply(client.token, result);
        Ok(())
    }

    /// Times out overdue requests, and retries those that have no answer.
    pub(super) fn expire_requests(&mut self) {
        self.housekeeping = false;
        let now = self.core.now;
        let mut expired = self.requests.proposals.expire(now);
        let Member { renewals, core, requests, actions, .. } = self;
        self.leases.extend_for_waiting_renewals(renewals, core, requests, actions);
        let mut reads = self.requests.reads.expire(now);
        reads.extend(self.requests.scans.expire(now));
        self.resume_scans();
        reads.iter().for_each(|token| self.core.disk_reads.abandon(Reader::Client(*token)));
        self.activity.failed_reads += reads.len() as u64;
        expired.extend(reads);
        expired.extend(self.leases.expire(now));
        self.renewals.expire(&self.core);
        for token in self.requests.transfers.expire(now) {
            self.reply(token, Err(Error::TransferTimedOut));
        }
        for token in expired {
            self.reply(token, Err(Error::TimedOut));
        }
        self.repeat_lost_writes();
        let before = now.0.checked_sub(self.core.config.read_retry_ns);
        if let Some(before) = before {
            self.leases.retry_queries(
                Time(before),
                &self.core,
                &mut self.requests,
                &mut self.actions,
            );
        }
        self.carry_out_actions();
        let late = before.and_then(|before| self.requests.reads.retry(now, Time(before)));
        if let Some(id) = late {
            self.activity.slow_read_indexes += 1;
            self.request_read_index(id);
        }
    }

    /// Repeats what an earlier leader has left unanswered, as soon as a new one is known. Otherwise each
    /// change of the leader would cost a client a whole interval of retries.
    pub(super) fn ask_new_leader(&mut self) {
        let raft = &self.core.consensus.raft;
        if raft.leader().is_none() || raft.term() == self.led_term {
            return;
        }
        self.led_term = raft.term();
        self.requests.reads.lost_with_leader();
        self.leases.retry_queries(self.core.now, &self.core, &mut self.requests, &mut self.actions);
        self.carry_out_actions();
    }

    pub(super) fn reply(&mut self, token: RequestToken, mut result: Result<ResponseBody, Error>) {
        if let Ok(ResponseBody::Members { members, .. }) = &mut result {
            self.fill_in_founders(members);
        }
        let result = result.and_then(|body| self.core.response(body));
        self.outputs.push_back(Output::Reply { token, result });
    }
}

/// Whether a read would see a part of a long write: the keys of leases have no revisions, and both
/// answers and permissions depend on them.
fn waits_for_long_write(read: &Read, state: &AppliedState) -> bool {
    let needs_permission = || state.cluster.auth.is_enabled();
    state.store.is_in_long_write()
        && match read {
            // These know themselves which entries they need.
            Read::Lease(query) if query.is_bulk_renewal() => false,
            Read::LeaseAnswered(query, _) if query.is_permitted => false,
            Read::Lease(query) | Read::LeaseAnswered(query, _) => {
                needs_permission() || query.kind == QueryKind::TimeLeft { keys: true }
            }
            Read::Client(client) => {
                needs_permission() && matches!(client.request, Request::Lease(_))
            }
            Read::CatchUp(_) => false,
        }
}

/// Whether a peer's payload is a valid write. Once it is in the log, every member has to apply it.
fn is_write(payload: &Bytes, config: &Config) -> bool {
    payload.len() <= config.max_request_bytes
        && codec::decode(payload).is_ok_and(|(_, request)| {
            // Only the leader proposes checkpoints.
            let is_clients = !matches!(request, Request::Lease(LeaseRequest::Checkpoint(_)));
            is_clients && validate(&request, config).is_ok()
        })
}

/// Refuses a request that is invalid whatever the store holds.
pub(super) fn validate(request: &Request, config: &Config) -> Result<(), Error> {
    match request {
        Request::Range(range) => quorate_mvcc::validate_range(range)?,
        Request::Put(put) => quorate_mvcc::validate_put(put)?,
        Request::DeleteRange(delete) => quorate_mvcc::validate_delete_range(delete)?,
        Request::Txn(txn) => quorate_mvcc::validate_txn(txn, config.max_txn_operations)?,
        Request::Lease(lease) => lease.validate()?,
        Request::Members(members) => members.validate()?,
        Request::Auth(AuthRequest::Authenticate { checked: AuthRevision(0), .. }) => {
            // In an entry, auth revision 0 means that the request has no user.
            return Err(Error::Auth(AuthError::OldRevision));
        }
        Request::Compact(_)
        | Request::HashKv(_)
        | Request::Hash
        | Request::Alarm(_)
        | Request::Auth(_)
        | Request::ChangeMembers(_)
        | Request::TransferLeadership(_) => {}
    }
    Ok(())
}
