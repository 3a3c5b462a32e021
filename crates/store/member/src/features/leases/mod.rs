//! Serves lease requests, and expires leases.
//!
//! Grants and revocations are ordinary writes. Only the leader knows a lease's remaining TTL, so
//! followers forward renewals and TTL queries. The leader answers them like reads, after a quorum
//! has confirmed its leadership. The follower replies to its client once it has reached the
//! leader's applied index.
//!
//! A renewal [extends](extensions) its lease as soon as it arrives, and only the answer waits. One of
//! a [stream](renewal_streams) promises no fresh revision, so a slow disk need not delay it. The leader
//! waits only for the entries that [concern it](lookahead), and a follower only for the grant.
//!
//! # Why no answer rests on old permissions
//! A follower names the client to its leader, which judges it by all that was committed when the
//! renewal arrived. If the leader cannot vouch for the client, the follower applies those entries, and
//! judges itself. A refusal always waits for them, since the permission may be new.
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
//!
//! The permission for a renewal may be among the entries that a slow disk or damage keeps the leader
//! from applying. So a lease expires only after the leader has applied all that was committed at its
//! deadline, and has thereby served the renewals that were confirmed in time.

mod extensions;
pub(crate) mod lessor;
mod lookahead;
mod permissions;
pub(crate) mod renewal_streams;

use bytes::Bytes;
use quorate_auth::Tokens;
use quorate_mvcc::{Error as StoreError, LeaseCheckpoint, LeaseId, LeaseRevokeRequest, Ttl};
use quorate_raft::{DropReason, LogIndex, NodeId};

use crate::action_queue::{Action, Actions};
use crate::api::error::Error;
use crate::api::inputs_and_outputs::{Output, PeerMessage};
use crate::api::leases::{
    Checkpoint, LeaseMessage, LeaseRequest, LeaseResponse, LeaseState, RenewalVerdict, Renewer,
};
use crate::api::request::{Request, RequestToken, ResponseBody};
use crate::core::Core;
use crate::features::leases::lessor::Lessor;
use crate::features::leases::lookahead::Lookahead;
use crate::requests::PendingRequests;
use crate::requests::lease_queries::{ForwardedQueries, LeaseQuery, QueryKind, Requester};
use crate::requests::proposals::Proposals;
use crate::requests::read_index::{ClientRequest, Read, Reads};
use crate::time::Time;

/// A leader ignores its peers' renewals while this many are under way, and the peers repeat them. It
/// is enough for all streams of a cluster of seven.
const MAX_BULK_RENEWALS: usize = 16_384;

#[derive(Debug)]
pub(crate) struct Leases {
    lessor: Lessor,
    queries: ForwardedQueries,
    lookahead: Lookahead,
    /// When the leases of waiting renewals are extended again.
    next_extension: Time,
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
    AnswersRenewal(LeaseQuery),
}

impl Leases {
    pub(crate) fn new(lessor: Lessor, first_query: u64) -> Leases {
        Leases {
            lessor,
            queries: ForwardedQueries::new(first_query),
            lookahead: Lookahead::default(),
            next_extension: Time(0),
        }
    }

    /// How many forwarded queries have no answer yet, without the bulk renewals.
    pub(crate) fn waiting(&self) -> usize {
        self.queries.len()
    }

    pub(crate) fn forwarded_bulk_renewals(&self) -> usize {
        self.queries.bulk_renewals()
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
        mut client: ClientRequest,
        core: &Core,
        requests: &mut PendingRequests,
    ) -> Result<Option<ClientRequest>, Error> {
        let Request::Lease(request) = &mut client.request else { return Ok(Some(client)) };
        let (id, kind) = match request {
            LeaseRequest::Grant { id, ttl } => {
                *ttl = (*ttl).max(core.config.min_lease_ttl());
                if id.is_none() {
                    *id = Some(unused_lease_id(&mut requests.proposals));
                }
                return Ok(Some(client));
            }
            LeaseRequest::Revoke(_) | LeaseRequest::Checkpoint(_) | LeaseRequest::List => {
                return Ok(Some(client));
            }
            LeaseRequest::KeepAlive(id) => (*id, QueryKind::Renewal),
            LeaseRequest::TimeToLive { id, keys } => (*id, QueryKind::TimeLeft { keys: *keys }),
        };
        if core.consensus.raft.leader().is_none() {
            return Err(Error::NoLeader);
        }
        let ClientRequest { token, credential, deadline, .. } = client;
        let requester = Requester::Client(token, credential);
        let query = LeaseQuery::new(requester, id, kind, deadline);
        if kind == QueryKind::Renewal
            && let Ok(renewer) = permissions::check(&query, core, &mut requests.tokens)
        {
            self.extend_as_leader(&renewer, [id], core);
        }
        enqueue_query(query, core, requests);
        Ok(None)
    }

    /// Answers a query as the leader, or forwards it. If this member leads, a quorum has confirmed
    /// or elected it since the query arrived. Returns a proposal if a renewal needs an entry first.
    pub(crate) fn answer_or_forward(
        &mut self,
        query: LeaseQuery,
        core: &Core,
        requests: &mut PendingRequests,
        actions: &mut Actions,
    ) -> Option<Proposal> {
        let is_renewal = query.kind == QueryKind::Renewal;
        let checked = match is_renewal {
            true => permissions::check(&query, core, &mut requests.tokens),
            false => Ok(Renewer::Unnamed),
        };
        let needed = self.index_needed_by(&query, checked.as_ref().ok(), core);
        if needed > core.state.applied {
            requests.reads.push_confirmed(needed, Read::Lease(query));
            return None;
        }
        let renewer = match checked {
            Ok(renewer) => renewer,
            Err(refused) => {
                forbid(&query, refused, core, actions);
                return None;
            }
        };
        if !core.consensus.leads() {
            self.forward_to_leader(query, renewer, core, actions);
            return None;
        }
        self.follow_leadership(core);
        if !self.lessor.counts_in(core.consensus.raft.term()) {
            // Decisions of earlier leaders may not be applied here yet.
            requests.reads.push(Read::Lease(query));
            return None;
        }
        let id = query.id;
        let Some(lease) = core.state.store.leases().get(id).copied() else {
            send_answer(&query, None, &renewer, core, &mut requests.tokens, actions);
            return None;
        };
        if is_renewal {
            self.lessor.renew(id, lease.ttl);
            if let Some(entry) = self.lessor.in_flight(id) {
                requests.reads.push_confirmed(entry, Read::Lease(query));
                return None;
            }
            if lease.remaining.is_some() {
                let whole = LeaseCheckpoint { id, grant: lease.grant, remaining: None };
                let request = LeaseRequest::Checkpoint(Checkpoint(vec![whole]));
                // The renewal would propose an entry that an alarm refuses again and again. Only
                // an unnamed renewer gets here under an alarm, and its member repeats the renewal.
                if core.state.cluster.refuses(&Request::Lease(request.clone())).is_some() {
                    return None;
                }
                return Some(Proposal { request, on_append: OnAppend::AnswersRenewal(query) });
            }
        }
        let remaining = self.lessor.remaining(id, &lease);
        let state = LeaseState { grant: lease.grant, remaining };
        send_answer(&query, Some(state), &renewer, core, &mut requests.tokens, actions);
        None
    }

    /// The entry that has to be applied before a query is answered or forwarded. `permitted` is its
    /// renewer, unless the applied state refuses that.
    fn index_needed_by(
        &mut self,
        query: &LeaseQuery,
        permitted: Option<&Renewer>,
        core: &Core,
    ) -> LogIndex {
        let state = &core.state;
        let mut index = query.read_index;
        // A long write has detached only some of its keys from their leases.
        if query.is_bulk_renewal()
            && state.store.is_in_long_write()
            && state.cluster.auth.is_enabled()
        {
            index = index.max(state.applied.next());
        }
        let Some(renewer) = permitted.filter(|_| index > state.applied) else { return index };
        if !core.consensus.leads() {
            // The leader judges it again.
            return LogIndex::ZERO;
        }
        if !self.lessor.counts_in(core.consensus.raft.term()) {
            return index;
        }
        let needed = self.lookahead.needed_by(query.id, index, core);
        match permissions::depends_on_keys(renewer, core) {
            true => needed.max(self.lookahead.last_attachment(query.id).min(index)),
            false => needed,
        }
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
            (OnAppend::AnswersRenewal(query), Ok(entry)) => {
                self.lessor.wait_for(query.id, entry);
                reads.push_confirmed(entry, Read::Lease(query));
            }
            (OnAppend::DelaysRenewals(_), Err(_)) => self.lessor.repeat_checkpoints(),
            // The lessor tries again later.
            (OnAppend::Expires(_), Err(_)) => {}
            (OnAppend::AnswersRenewal(query), Err(reason)) => {
                self.refuse(query, reason.into(), core, actions);
            }
        }
    }

    /// Refuses a query that a later attempt may get through. A refusal would end a stream, so a
    /// renewal on one is repeated as if it were lost.
    fn refuse(&mut self, query: LeaseQuery, error: Error, core: &Core, actions: &mut Actions) {
        if let Requester::Stream(..) = query.requester {
            let number = self.queries.next_number();
            self.queries.wait(number, query, core.now);
        } else {
            reply(&query, Err(error), core, actions);
        }
    }

    fn forward_to_leader(
        &mut self,
        query: LeaseQuery,
        renewer: Renewer,
        core: &Core,
        actions: &mut Actions,
    ) {
        match (&query.requester, core.consensus.raft.leader()) {
            // The peer will repeat its query to the new leader.
            (Requester::Member(..), _) => {}
            (_, Some(leader)) => {
                let number = self.queries.next_number();
                send(leader, number, query.message(renewer), core, actions);
                self.queries.wait(number, query, core.now);
            }
            (_, None) => self.refuse(query, Error::NoLeader, core, actions),
        }
    }

    /// Repeats the queries that were sent at `before` or earlier, so that no lease expires because of a
    /// lost message. A query keeps its number while a peer leads, so a late answer still counts.
    pub(crate) fn retry_queries(
        &mut self,
        before: Time,
        core: &Core,
        requests: &mut PendingRequests,
        actions: &mut Actions,
    ) {
        let leader = core.consensus.raft.leader().filter(|leader| *leader != core.config.id);
        for (number, query) in self.queries.take_late(before) {
            match leader.zip(forwardable(&query, core, &mut requests.tokens)) {
                Some((leader, renewer)) => {
                    send(leader, number, query.message(renewer), core, actions);
                    self.queries.wait(number, query, core.now);
                }
                None => enqueue_query(query, core, requests),
            }
        }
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
            LeaseMessage::Ask { id, renews, renewer } => {
                if renews {
                    self.extend_as_leader(&renewer, [id], core);
                }
                let is_full = match renews {
                    true => reads.bulk_renewals() >= MAX_BULK_RENEWALS,
                    false => reads.len() >= core.config.max_waiting_requests,
                };
                if !core.consensus.leads() || is_full {
                    return;
                }
                let kind =
                    if renews { QueryKind::Renewal } else { QueryKind::TimeLeft { keys: false } };
                let deadline = core.now.after(core.config.request_timeout_ns);
                let requester = Requester::Member(from, number, renewer);
                reads.push(Read::Lease(LeaseQuery::new(requester, id, kind, deadline)));
            }
            LeaseMessage::Extend { ids, renewer } => self.extend_as_leader(&renewer, ids, core),
            LeaseMessage::Tell { applied, state, verdict } => {
                let Some(mut query) = self.queries.take(number) else { return };
                if verdict == RenewalVerdict::Refused {
                    // This member finds the reason, or that the permission has come back.
                    query.read_index = applied;
                    return reads.push_confirmed(applied, Read::Lease(query));
                }
                query.is_permitted =
                    verdict == RenewalVerdict::Permitted && can_relay_at_once(&query, state, core);
                let needed = if query.is_permitted { LogIndex::ZERO } else { applied };
                reads.push_confirmed(needed, Read::LeaseAnswered(query, state));
            }
        }
    }

    /// Removes the queries whose deadline has passed, and returns their tokens.
    pub(crate) fn expire(&mut self, now: Time) -> Vec<RequestToken> {
        self.queries.expire(now)
    }

    /// Updates the leader's deadlines after a grant or a revocation was applied.
    pub(crate) fn was_applied(&mut self, request: &LeaseRequest) {
        match request {
            LeaseRequest::Grant { id: Some(id), ttl } => self.lessor.renew(*id, *ttl),
            LeaseRequest::Revoke(revoke) => self.lessor.forget(revoke.id),
            _ => {}
        }
    }

    /// The revocation of the lease whose deadline passed first, if this member leads.
    pub(crate) fn next_expiry(&mut self, core: &Core) -> Option<Proposal> {
        let id = self.lessor.due()?;
        let lease = core.state.store.leases().get(id).expect("a lease with a deadline exists");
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
            // A renewal whose entries are applied may still wait for the end of a long write.
            if !core.state.store.is_in_long_write() {
                self.lessor.follow_commit(applied, raft.commit());
            }
            return;
        }
        self.lessor.stop();
        if leads && raft.log().term(applied) == Some(term) {
            self.lessor.begin(term);
        }
    }

    /// See [`Member::leftovers`](crate::Member::leftovers).
    pub(crate) fn leftovers(&self) -> impl Iterator<Item = (&'static str, usize)> {
        // The lookahead drops its entries when it is next used.
        let Leases { lessor, queries, lookahead: _, next_extension: _ } = self;
        lessor.leftovers().into_iter().flatten().chain(queries.leftovers())
    }
}

/// Queues a query among the reads: a leader answers it once a quorum has confirmed its leadership,
/// and a follower forwards it.
pub(crate) fn enqueue_query(query: LeaseQuery, core: &Core, requests: &mut PendingRequests) {
    if core.consensus.leads() || forwardable(&query, core, &mut requests.tokens).is_none() {
        requests.reads.push(Read::Lease(query));
    } else {
        requests.reads.push_confirmed(core.state.applied, Read::Lease(query));
    }
}

/// The renewer with which a follower can forward a query at once. `None`: it first needs a read index,
/// to judge the renewal by every entry that was committed before that arrived.
fn forwardable(query: &LeaseQuery, core: &Core, tokens: &mut Tokens) -> Option<Renewer> {
    match query.kind {
        QueryKind::TimeLeft { .. } => Some(Renewer::Unnamed),
        QueryKind::Renewal => permissions::check(query, core, tokens).ok(),
    }
}

/// Whether a follower can pass a permitted renewal's answer on to a stream without applying anything
/// more. It has to know the lease's TTL if the lease exists.
fn can_relay_at_once(query: &LeaseQuery, state: Option<LeaseState>, core: &Core) -> bool {
    let own = core.state.store.leases().get(query.id);
    matches!(query.requester, Requester::Stream(..))
        && state.is_none_or(|state| own.is_some_and(|own| own.grant == state.grant))
}

/// Sends the leader's answer to a client of this member, or to the member that asked.
fn send_answer(
    query: &LeaseQuery,
    state: Option<LeaseState>,
    renewer: &Renewer,
    core: &Core,
    tokens: &mut Tokens,
    actions: &mut Actions,
) {
    match query.requester {
        Requester::Client(..) | Requester::Stream(..) => {
            answer_client(query, state, core, tokens, actions)
        }
        Requester::Member(to, number, _) => {
            // The peer's client may need a fresh revision, even if this member has not applied it.
            let applied = core.state.applied.max(query.read_index);
            let verdict = permissions::verdict(renewer, core);
            send(to, number, LeaseMessage::Tell { applied, state, verdict }, core, actions);
        }
    }
}

/// Refuses a renewal that the permissions or an alarm forbid.
fn forbid(query: &LeaseQuery, error: Error, core: &Core, actions: &mut Actions) {
    let Requester::Member(to, number, _) = query.requester else {
        return reply(query, Err(error), core, actions);
    };
    let applied = core.state.applied;
    let message = LeaseMessage::Tell { applied, state: None, verdict: RenewalVerdict::Refused };
    send(to, number, message, core, actions);
}

/// Replies to a client with the leader's answer. This member has applied what that answer needs.
pub(crate) fn answer_client(
    query: &LeaseQuery,
    state: Option<LeaseState>,
    core: &Core,
    tokens: &mut Tokens,
    actions: &mut Actions,
) {
    if !query.is_permitted
        && let Err(refused) = permissions::check(query, core, tokens)
    {
        return reply(query, Err(refused), core, actions);
    }
    let (id, kind, store) = (query.id, query.kind, &core.state.store);
    let (revision, leases) = (store.revision(), store.leases());
    // The lease may have been revoked since the leader answered.
    let found = leases.get(id).zip(state).filter(|(lease, state)| lease.grant == state.grant);
    let response = found.map(|(lease, state)| match kind {
        QueryKind::Renewal => LeaseResponse::KeptAlive { revision, id, ttl: lease.ttl },
        QueryKind::TimeLeft { keys } => {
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
    reply(query, result, core, actions);
}

/// Replies to a client or a stream of this member.
fn reply(
    query: &LeaseQuery,
    result: Result<ResponseBody, Error>,
    core: &Core,
    actions: &mut Actions,
) {
    match query.requester {
        Requester::Client(token, _) => actions.reply(core, token, result),
        Requester::Stream(id, _) => actions.push(Action::SettleRenewal(id, result.map(drop))),
        // A peer repeats its query.
        Requester::Member(..) => {}
    }
}

fn send(to: NodeId, query: u64, message: LeaseMessage, core: &Core, actions: &mut Actions) {
    let from = core.config.id;
    actions.output(Output::Send(PeerMessage::Lease { from, to, question: query, message }));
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
