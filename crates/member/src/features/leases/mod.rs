//! Serves lease requests, and expires leases.
//!
//! Grants and revocations are ordinary writes. Only the leader knows a lease's remaining TTL, so
//! followers forward renewals and TTL queries. The leader answers them like reads, after a quorum
//! has confirmed its leadership. The follower replies to its client once it has reached the
//! leader's applied index.
//!
//! # Why no lease expires early
//! - The leader expires a lease by an entry of its own term. If it was deposed without knowing,
//!   only a successor that has the entry can commit it.
//! - A new leader applies all inherited entries before it answers its first renewal. So no earlier
//!   decision undoes an answered renewal.
//! - A renewal waits for any entry about its lease that is in flight.
//! - A new leader starts counting after its election, and the old leader's renewals were confirmed
//!   before that.
//! - If the log has a checkpoint of a lease, a renewal first clears it through the log, so that the
//!   next leader does not count from it.

pub(crate) mod lessor;

use bytes::Bytes;
use quorate_auth::Tokens;
use quorate_mvcc::{Error as StoreError, LeaseCheckpoint, LeaseId, LeaseRevokeRequest, Ttl};
use quorate_raft::{DropReason, LogIndex, NodeId};

use crate::actions::Actions;
use crate::api::error::Error;
use crate::api::io::{Output, PeerMessage};
use crate::api::leases::{Checkpoint, LeaseMessage, LeaseRequest, LeaseResponse, LeaseState};
use crate::api::request::{Request, RequestToken, ResponseBody};
use crate::config::Time;
use crate::core::Core;
use crate::features::leases::lessor::Lessor;
use crate::requests::PendingRequests;
use crate::requests::authentication::identify;
use crate::requests::lease_queries::{About, Asker, Question, Questions};
use crate::requests::proposals::Proposals;
use crate::requests::read_index::{ClientRequest, Read, Reads};

#[derive(Debug)]
pub(crate) struct Leases {
    lessor: Lessor,
    /// No lease expires before this entry is applied.
    expiries_from: LogIndex,
    questions: Questions,
}

/// An entry about leases that the leader proposes itself.
#[derive(Debug)]
pub(crate) struct Proposal {
    pub(crate) request: LeaseRequest,
    pub(crate) on_append: OnAppend,
}

/// The effect of a proposal on its leases, once the entry is in the leader's log.
#[derive(Debug)]
pub(crate) enum OnAppend {
    /// The entry revokes this expired lease.
    Expires(LeaseId),
    /// Renewals of these leases wait until the entry is applied.
    DelaysRenewals(Vec<LeaseId>),
    /// The leader answers this renewal once the entry is applied.
    AnswersRenewal(Question),
}

impl Leases {
    pub(crate) fn new(lessor: Lessor, first_question: u64) -> Leases {
        Leases { lessor, expiries_from: LogIndex::ZERO, questions: Questions::new(first_question) }
    }

    /// How many forwarded queries have no answer yet.
    pub(crate) fn waiting(&self) -> usize {
        self.questions.len()
    }

    /// Advances the lease clock to `now`.
    pub(crate) fn advance_clock(&mut self, now: Time) {
        self.lessor.advance_clock(now);
    }

    /// Drops all deadlines, because a snapshot has replaced the store and its leases.
    pub(crate) fn stop_counting(&mut self) {
        self.lessor.stop();
    }

    /// Queues a renewal or a TTL query. Returns any other request, with the id and minimum TTL of a
    /// grant filled in.
    pub(crate) fn accept(
        &mut self,
        mut asked: ClientRequest,
        core: &Core,
        requests: &mut PendingRequests,
    ) -> Result<Option<ClientRequest>, Error> {
        let Request::Lease(request) = &mut asked.request else { return Ok(Some(asked)) };
        let (id, about) = match request {
            LeaseRequest::Grant { id, ttl } => {
                *ttl = (*ttl).max(core.config.least_lease_ttl());
                if id.is_none() {
                    *id = Some(unused_lease_id(&mut requests.proposals));
                }
                return Ok(Some(asked));
            }
            LeaseRequest::Revoke(_) | LeaseRequest::Checkpoint(_) | LeaseRequest::List => {
                return Ok(Some(asked));
            }
            LeaseRequest::KeepAlive(id) => (*id, About::Renewal),
            LeaseRequest::TimeToLive { id, keys } => (*id, About::TimeLeft { keys: *keys }),
        };
        if core.consensus.raft.leader().is_none() {
            return Err(Error::NoLeader);
        }
        let ClientRequest { token, credential, deadline, .. } = asked;
        let asker = Asker::Client(token, credential);
        enqueue_question(Question { asker, id, about, deadline }, core, &mut requests.reads);
        Ok(None)
    }

    /// Answers a query as the leader, or forwards it. If this member leads, a quorum has confirmed
    /// or elected it since the query arrived. Returns a proposal if a renewal needs an entry first.
    pub(crate) fn answer_or_forward(
        &mut self,
        question: Question,
        core: &Core,
        requests: &mut PendingRequests,
        actions: &mut Actions,
    ) -> Option<Proposal> {
        let is_renewal = question.about == About::Renewal;
        if is_renewal && !permits(&question, core, &mut requests.tokens, actions) {
            return None;
        }
        if !core.consensus.leads() {
            self.ask_leader(question, core, actions);
            return None;
        }
        self.follow_leadership(core);
        if !self.lessor.counts_in(core.consensus.raft.term()) {
            // Decisions of earlier leaders may not be applied here yet.
            requests.reads.push(Read::Lease(question));
            return None;
        }
        let id = question.id;
        let Some(lease) = core.state.store.leases().get(id).copied() else {
            send_answer(&question, None, core, &mut requests.tokens, actions);
            return None;
        };
        if is_renewal {
            self.lessor.renew(id, lease.ttl);
            if let Some(entry) = self.lessor.under_way(id) {
                requests.reads.push_confirmed(entry, Read::Lease(question));
                return None;
            }
            if lease.remaining.is_some() {
                let whole = LeaseCheckpoint { id, grant: lease.grant, remaining: None };
                let request = LeaseRequest::Checkpoint(Checkpoint(vec![whole]));
                return Some(Proposal { request, on_append: OnAppend::AnswersRenewal(question) });
            }
        }
        let remaining = self.lessor.remaining(id, &lease);
        let state = LeaseState { grant: lease.grant, remaining };
        send_answer(&question, Some(state), core, &mut requests.tokens, actions);
        None
    }

    /// The time that a lease has left, if this member counts it.
    pub(crate) fn time_left(&self, core: &Core, id: LeaseId) -> Option<Ttl> {
        let lease = core.state.store.leases().get(id)?;
        let counts = self.lessor.counts_in(core.consensus.raft.term());
        counts.then(|| self.lessor.remaining(id, lease))
    }

    /// Handles the result of a proposal: the entry's index, or the reason why Raft dropped it.
    pub(crate) fn proposed(
        &mut self,
        on_append: OnAppend,
        result: Result<LogIndex, DropReason>,
        core: &Core,
        reads: &mut Reads,
        actions: &mut Actions,
    ) {
        match (on_append, result) {
            (OnAppend::Expires(id), Ok(entry)) => self.lessor.expiry_proposed(id, entry),
            (OnAppend::DelaysRenewals(ids), Ok(entry)) => {
                ids.into_iter().for_each(|id| self.lessor.wait_for(id, entry));
            }
            (OnAppend::AnswersRenewal(question), Ok(entry)) => {
                self.lessor.wait_for(question.id, entry);
                reads.push_confirmed(entry, Read::Lease(question));
            }
            // The lessor tries again later.
            (OnAppend::Expires(_) | OnAppend::DelaysRenewals(_), Err(_)) => {}
            (OnAppend::AnswersRenewal(question), Err(reason)) => {
                if let Some(token) = question.asker.client() {
                    actions.reply(core, token, Err(reason.into()));
                }
            }
        }
    }

    fn ask_leader(&mut self, question: Question, core: &Core, actions: &mut Actions) {
        let Some(token) = question.asker.client() else {
            // The peer will repeat its query to the new leader.
            return;
        };
        let Some(leader) = core.consensus.raft.leader() else {
            actions.reply(core, token, Err(Error::NoLeader));
            return;
        };
        let number = self.questions.next_number();
        self.ask(leader, number, question, core, actions);
    }

    /// Repeats unanswered queries, so that no lease expires because of a lost message. A query
    /// keeps its number while a peer leads, so a late answer to the first attempt still counts.
    pub(crate) fn ask_again(&mut self, core: &Core, reads: &mut Reads, actions: &mut Actions) {
        let Some(before) = core.now.0.checked_sub(core.config.read_retry_ns) else { return };
        let leader = core.consensus.raft.leader().filter(|leader| *leader != core.config.id);
        for (number, question) in self.questions.take_late(Time(before)) {
            match leader {
                Some(leader) => self.ask(leader, number, question, core, actions),
                None => enqueue_question(question, core, reads),
            }
        }
    }

    fn ask(
        &mut self,
        leader: NodeId,
        number: u64,
        question: Question,
        core: &Core,
        actions: &mut Actions,
    ) {
        send(leader, number, question.message(), core, actions);
        self.questions.wait(number, question, core.now);
    }

    pub(crate) fn handle_message(
        &mut self,
        from: NodeId,
        number: u64,
        message: LeaseMessage,
        core: &Core,
        reads: &mut Reads,
    ) {
        match message {
            LeaseMessage::Ask { id, renews } => {
                let is_full = reads.len() >= core.config.max_waiting_requests;
                if !core.consensus.leads() || is_full {
                    return;
                }
                let about = if renews { About::Renewal } else { About::TimeLeft { keys: false } };
                let deadline = Time(core.now.0 + core.config.request_timeout_ns);
                let asker = Asker::Member(from, number);
                enqueue_question(Question { asker, id, about, deadline }, core, reads);
            }
            LeaseMessage::Tell { applied, state } => {
                if let Some(question) = self.questions.take(number) {
                    reads.push_confirmed(applied, Read::LeaseAnswered(question, state));
                }
            }
        }
    }

    /// Removes the queries whose deadline has passed, and returns their tokens.
    pub(crate) fn expire(&mut self, now: Time) -> Vec<RequestToken> {
        self.questions.expire(now)
    }

    /// Updates the leader's deadlines after a grant or a revocation was applied.
    pub(crate) fn was_applied(&mut self, request: &LeaseRequest) {
        match request {
            LeaseRequest::Grant { id: Some(id), ttl } => self.lessor.renew(*id, *ttl),
            LeaseRequest::Revoke(revoke) => self.lessor.forget(revoke.id),
            _ => {}
        }
    }

    /// Lets no lease expire until an entry is applied. Renewals wait behind a long write like other
    /// reads, and their holders must not lose their leases for that.
    pub(crate) fn put_off_expiries(&mut self, until: LogIndex) {
        self.expiries_from = until;
    }

    /// The revocation of the lease whose deadline passed first, if this member leads.
    pub(crate) fn next_expiry(&mut self, core: &Core) -> Option<Proposal> {
        if core.state.applied < self.expiries_from {
            return None;
        }
        let id = self.lessor.due()?;
        let lease = core.state.store.leases().get(id).expect("what has a deadline is there");
        let revoke = LeaseRevokeRequest { id, grant: Some(lease.grant) };
        Some(Proposal { request: LeaseRequest::Revoke(revoke), on_append: OnAppend::Expires(id) })
    }

    /// As the leader, gives deadlines to inherited leases, and returns the checkpoints that are
    /// due.
    pub(crate) fn run_periodic_tasks(&mut self, core: &Core) -> Option<Proposal> {
        self.follow_leadership(core);
        self.lessor.adopt(core.state.store.leases());
        let checkpoints = self.lessor.checkpoints(core.state.store.leases());
        if checkpoints.is_empty() {
            return None;
        }
        let ids = checkpoints.iter().map(|checkpoint| checkpoint.id).collect();
        let request = LeaseRequest::Checkpoint(Checkpoint(checkpoints));
        Some(Proposal { request, on_append: OnAppend::DelaysRenewals(ids) })
    }

    /// Starts or stops the lessor. It runs once this member leads and has applied an entry of its
    /// own term, after which no decision of an earlier leader can follow.
    pub(crate) fn follow_leadership(&mut self, core: &Core) {
        let (raft, applied) = (&core.consensus.raft, core.state.applied);
        let (term, leads) = (raft.term(), core.consensus.leads());
        if leads && self.lessor.counts_in(term) {
            self.lessor.applied(applied);
            return;
        }
        self.lessor.stop();
        if leads && raft.log().term(applied) == Some(term) {
            self.lessor.begin(term);
        }
    }
}

/// Queues a query among the reads: a leader answers it once a quorum has confirmed its leadership,
/// and a follower forwards it.
fn enqueue_question(question: Question, core: &Core, reads: &mut Reads) {
    // A renewal's permission check has to see every entry that was committed before it arrived.
    let is_judged = question.about == About::Renewal && core.state.cluster.auth.is_enabled();
    let read = Read::Lease(question);
    if core.consensus.leads() || is_judged {
        reads.push(read);
    } else {
        reads.push_confirmed(core.state.applied, read);
    }
}

/// Sends the leader's answer to a client of this member, or to the member that asked.
fn send_answer(
    question: &Question,
    state: Option<LeaseState>,
    core: &Core,
    tokens: &mut Tokens,
    actions: &mut Actions,
) {
    match question.asker {
        Asker::Client(..) => answer_client(question, state, core, tokens, actions),
        Asker::Member(to, number) => {
            let message = LeaseMessage::Tell { applied: core.state.applied, state };
            send(to, number, message, core, actions);
        }
    }
}

/// Replies to a client with the leader's answer. This member has reached the leader's applied
/// index.
pub(crate) fn answer_client(
    question: &Question,
    state: Option<LeaseState>,
    core: &Core,
    tokens: &mut Tokens,
    actions: &mut Actions,
) {
    let Asker::Client(token, _) = &question.asker else { return };
    if !permits(question, core, tokens, actions) {
        return;
    }
    let (id, about, store) = (question.id, question.about, &core.state.store);
    let (revision, leases) = (store.revision(), store.leases());
    // The lease may have been revoked since the leader answered.
    let found = leases.get(id).zip(state).filter(|(lease, state)| lease.grant == state.grant);
    let response = found.map(|(lease, state)| match about {
        About::Renewal => LeaseResponse::KeptAlive { revision, id, ttl: lease.ttl },
        About::TimeLeft { keys } => {
            let attached = leases.keys(id).filter(|_| keys).map(Bytes::copy_from_slice);
            LeaseResponse::TimeToLive {
                revision,
                id,
                granted: lease.ttl,
                remaining: state.remaining,
                keys: attached.collect(),
            }
        }
    });
    let result = response.map(ResponseBody::Lease).ok_or(Error::Store(StoreError::LeaseNotFound));
    actions.reply(core, *token, result);
}

/// Checks a client's query against the applied state, and replies with the error if it is refused.
/// A peer has checked its own clients.
fn permits(question: &Question, core: &Core, tokens: &mut Tokens, actions: &mut Actions) -> bool {
    let Asker::Client(token, credential) = &question.asker else { return true };
    let identity = identify(tokens, credential.as_deref(), core).map_err(Error::from);
    let judged = identity
        .and_then(|identity| core.state.check_request(identity.as_ref(), &question.request()));
    let Err(refused) = judged else { return true };
    actions.reply(core, *token, Err(refused));
    false
}

fn send(to: NodeId, question: u64, message: LeaseMessage, core: &Core, actions: &mut Actions) {
    let from = core.config.id;
    actions.output(Output::Send(PeerMessage::Lease { from, to, question, message }));
}

/// An id that no other member chooses.
fn unused_lease_id(proposals: &mut Proposals) -> LeaseId {
    loop {
        let id = proposals.next_id().0 & i64::MAX as u64;
        if let Some(id) = LeaseId::from_wire(id as i64) {
            return id;
        }
    }
}
