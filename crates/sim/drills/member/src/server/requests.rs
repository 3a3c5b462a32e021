//! One client sends requests of any kind, one at a time. The model predicts each answer and each
//! counter, and what a backup holds. No answer takes time, and a local read needs no peer.

use prost::Message as _;
use quorate_auth::{AuthRevision, Identity, Request as Auth, vouched};
use quorate_drill_kit::verdict::{require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{Activity, EntryKind, Input, LeaseRequest, PeerMessage, Request, Time};
use quorate_mvcc::Ttl;
use quorate_oracle::etcd_model::validation::validate;
use quorate_oracle::etcd_model::{Model, Outcome, Route};
use quorate_proto::etcdserverpb::InternalRaftRequest;
use quorate_raft::{Body, Configuration, LogIndex, Message, NodeId, Term};

use super::backups::Backup;
use super::random_requests::{self, USERS};
use super::{counters, kv_messages};
use crate::harness::{
    Cluster, MILLISECOND, SECOND, await_agreement, check_outputs, describe, id_of, node_of, sender,
};

const STEPS: u32 = 90;

struct Requests {
    cluster: Cluster,
    /// It has an entry for each one of the log.
    model: Model,
    applied: Vec<Applied>,
    /// What each member has to have counted.
    counters: Vec<Activity>,
    /// Members may have forgotten the tokens from before the last restart.
    restarted_at: LogIndex,
    backup: Option<Backup>,
}

struct Applied {
    index: LogIndex,
    request: Request,
    outcome: Outcome,
    /// The member that has made the request, if no client has.
    author: Option<usize>,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let mut requests = Requests::start(drill);
    requests.follow_members()?;
    for request in random_requests::auth_setup(drill) {
        requests.send(0, None, Request::Auth(request), drill)?;
    }
    while drill.next_step(STEPS) {
        let node = drill.pick(&requests.cluster.running());
        match drill.within(0..=59) {
            0 => requests.restart(node, drill)?,
            1 | 2 => requests.pass_time(drill),
            4 => requests.misaddress(node, drill)?,
            5 => kv_messages::check_equivalent_messages(drill)?,
            6 => kv_messages::check_malformed_message(drill)?,
            7..=10 => requests.back_up(node, drill)?,
            _ => requests.send_any(node, drill)?,
        }
        requests.follow_members()?;
    }
    Ok(())
}

impl Requests {
    fn start(drill: &mut Drill) -> Requests {
        let size = drill.pick(&[1, 2, 3]);
        let election_timeout_ns = drill.pick(&[600, 1_000, 1_400]) * MILLISECOND;
        let snapshot_every = drill.pick(&[7, 1_000]);
        let lease_reads = drill.one_in(2);
        let cluster = Cluster::with_leader(size, &|config| {
            config.election_timeout_ns = election_timeout_ns;
            config.snapshot_every = snapshot_every;
            config.raft.lease_reads = lease_reads;
            // The model reads the log, and its tokens do not expire.
            config.snapshot_keep = 1 << 32;
            config.auth_token_ttl_ns = u64::MAX;
        });
        Requests {
            cluster,
            model: Model::new(),
            applied: Vec::new(),
            counters: vec![Activity::default(); size],
            restarted_at: LogIndex::ZERO,
            backup: None,
        }
    }

    fn send_any(&mut self, node: usize, drill: &mut Drill) -> Checked {
        let before = self.model.last_index();
        let (request, message) = random_requests::request(drill, self.model.state(before));
        self.send(node, self.draw_credential(drill), request, drill)?;
        match message.filter(|_| self.model.last_index() > before) {
            Some(sent) => {
                let logged = InternalRaftRequest { header: None, ..self.message_at(before.next()) };
                same("message-in-entry", logged, sent)
            }
            None => Ok(()),
        }
    }

    fn send(
        &mut self,
        node: usize,
        credential: Option<String>,
        request: Request,
        drill: &mut Drill,
    ) -> Checked {
        self.cluster.note(drill, || {
            format!("n{node} gets {}{}", describe(&request), sender(credential.as_deref()))
        });
        let route = Route::of(&request);
        let kind = [request.is_read_only(), request.is_serializable()];
        same("route", kind, [route != Route::Log, route == Route::Serializable])?;
        let member = self.cluster.member(node);
        let needs_no_peer =
            self.cluster.nodes.len() == 1 || member.holds_lease(Time(self.cluster.now));
        let before = self.model.last_index();
        let expected = self.predict(node, credential.as_deref(), request.clone());
        let is_logged = self.model.last_index() > before;
        let token = self.cluster.request_as(node, credential, request);
        let is_answered = self.cluster.replies.contains_key(&token);
        let is_local = route == Route::Serializable || !is_logged && needs_no_peer;
        let is_at_work = self.cluster.member(node).has_pending_work();
        require(is_answered || is_at_work || !is_local, "answered-at-once", || {
            format!("n{node} lets a read wait that needs no peer")
        })?;
        let is_unconfirmed = is_answered && expected.is_ok() && !is_local;
        require(!is_unconfirmed, "answered-alone", || format!("n{node} answers without a quorum"))?;
        let member = self.cluster.member(node);
        let pending = [is_logged, !is_answered].map(usize::from);
        same("pending-requests", [member.proposals(), member.waiting()], pending)?;
        self.cluster.settle_work();
        let found = self.cluster.replies.remove(&token).map(|reply| Ok(reply?.body));
        drill.observe(expected.as_ref().err());
        let is_definite = expected.as_ref().err().is_none_or(|error| error.is_definite());
        same("refusal-is-definite", is_definite, true)?;
        same("answer", found, Some(expected))
    }

    fn predict(&mut self, node: usize, credential: Option<&str>, mut request: Request) -> Outcome {
        validate(&request)?;
        let at = self.model.last_index();
        let logs_in =
            matches!(request, Request::Auth(Auth::Password { .. } | Auth::Authenticate { .. }));
        let sender = self.model.identify(at, credential.filter(|_| !logs_in))?;
        if let Request::Lease(LeaseRequest::Grant { ttl, .. }) = &mut request {
            // As in etcd, a lease lasts for one and a half election timeouts at least.
            let election_timeout = self.cluster.nodes[node].config.election_timeout_ns;
            *ttl = Ttl(ttl.0.max((3 * election_timeout).div_ceil(2 * SECOND)));
        }
        if Route::of(&request) == Route::Log {
            return self.apply(sender.as_ref(), request, None);
        }
        self.model.admit(at, sender.as_ref(), &request)?;
        let outcome = self.model.answer(at, &request);
        counters::count(&mut self.counters[node], &request, &outcome, false);
        outcome
    }

    fn apply(&mut self, by: Option<&Identity>, request: Request, author: Option<usize>) -> Outcome {
        let outcome = self.model.apply(by, &request);
        for (node, counters) in self.counters.iter_mut().enumerate() {
            counters::count(counters, &request, &outcome, author == Some(node));
        }
        let index = self.model.last_index();
        self.applied.push(Applied { index, request, outcome: outcome.clone(), author });
        outcome
    }

    /// Applies the entries that members have made themselves, and compares the counters.
    fn follow_members(&mut self) -> Checked {
        while self.model.last_index() < self.cluster.member(0).applied() {
            let index = self.model.last_index().next();
            let entry = self.cluster.member(0).entry(index).expect("the log keeps its entries");
            if entry.kind == EntryKind::Change {
                let founders = (0..self.cluster.nodes.len()).map(id_of);
                self.model.reconfigure(Configuration::of_voters(founders), &[]);
            } else if let Some(request) = entry.request() {
                let header = self.message_at(index).header.unwrap_or_default();
                same("auth-revision-of-own-entry", header.auth_revision, u64::MAX)?;
                let author = node_of(NodeId(header.requester_member_id));
                let root = Identity::root(AuthRevision(u64::MAX));
                // No client waits for the outcome.
                let _ = self.apply(Some(&root), request, Some(author));
            } else {
                self.model.skip();
            }
        }
        for (node, expected) in self.counters.iter().enumerate() {
            let member = self.cluster.member(node);
            same("applied", member.applied(), self.model.last_index())?;
            same("counters", member.activity(), *expected)?;
            same("receives-snapshot", member.is_receiving_snapshot(), false)?;
        }
        check_outputs(&mut self.cluster)
    }

    fn restart(&mut self, node: usize, drill: &mut Drill) -> Checked {
        self.cluster.note(drill, || format!("n{node} restarts"));
        self.backup.take_if(|backup| backup.node == node);
        self.restarted_at = self.model.last_index();
        let snapshot = self.cluster.restart(node).snapshot;
        same("is-caught-up", self.cluster.member(node).is_caught_up(), false)?;
        await_agreement(&mut self.cluster)?;
        let counters = &mut self.counters[node];
        *counters = Activity::default();
        // Its first read index has waited for a leader.
        counters.slow_read_indexes = self.cluster.member(node).activity().slow_read_indexes;
        for replayed in self.applied.iter().filter(|entry| Some(entry.index) > snapshot) {
            let is_own = replayed.author == Some(node);
            counters::count(counters, &replayed.request, &replayed.outcome, is_own);
        }
        self.pass_time(drill);
        Ok(())
    }

    /// Afterwards no expiry is due that the next request could set off.
    fn pass_time(&mut self, drill: &mut Drill) {
        self.cluster.advance(drill.within(0..=2 * SECOND));
        self.cluster.jump(0);
        drill.set_time(self.cluster.now);
    }

    fn misaddress(&mut self, node: usize, drill: &mut Drill) -> Checked {
        self.cluster
            .note(drill, || format!("n{node} gets a message for an earlier member at its address"));
        let term = self.cluster.member(node).view().term;
        let body = Body::Heartbeat { commit: LogIndex::ZERO, round: 1 };
        let to = id_of(self.cluster.nodes.len());
        let message = Message { from: id_of(node ^ 1), to, term: Term(term.0 + 1), body };
        self.cluster.input(node, Input::Peer(PeerMessage::Raft { message, payloads: Vec::new() }));
        same("term", self.cluster.member(node).view().term, term)
    }

    /// Begins a backup, or reads the next part of one.
    fn back_up(&mut self, node: usize, drill: &mut Drill) -> Checked {
        let mut budget = drill.pick(&[1, 1_000, usize::MAX]);
        if self.backup.is_none() {
            if !drill.one_in(6) {
                return self.begin_backup(node, drill);
            }
            // This backup pins nothing, since it is for a member that has stopped.
            self.backup = Some(Backup::new(node, self.cluster.member(node).backup()));
            budget = usize::MAX;
        }
        self.cluster.note(drill, || format!("a backup reads {budget} bytes"));
        self.backup.iter_mut().try_for_each(|backup| backup.read(&mut self.cluster, budget))?;
        let complete = self.backup.take_if(|backup| backup.is_complete);
        complete.map_or(Ok(()), |backup| backup.check_restored(&self.model, drill))
    }

    fn begin_backup(&mut self, node: usize, drill: &mut Drill) -> Checked {
        let credential = self.draw_credential(drill);
        let credential = credential.as_deref();
        self.cluster.note(drill, || format!("{credential:?} asks n{node} for a backup"));
        let at = self.model.last_index();
        // A backup needs the same rights as a hash.
        let user = self.model.identify(at, credential);
        let as_root = user.and_then(|it| self.model.admit(at, it.as_ref(), &Request::Hash));
        let start = self.cluster.with_member(node, |member, _| member.begin_backup(credential));
        same("refusal-of-backup", start.as_ref().err().copied(), as_root.err())?;
        let Ok(start) = start else { return Ok(()) };
        self.backup.insert(Backup::new(node, start)).check_start(&self.cluster, &self.model)
    }

    fn draw_credential(&self, drill: &mut Drill) -> Option<String> {
        let known = self.model.tokens.iter().filter(|(_, (at, _))| *at > self.restarted_at);
        match drill.within(0..=11) {
            0 => Some("forged.1".to_owned()),
            1 | 2 => drill.any(known).map(|(token, _)| token.clone()),
            3..=7 => Some(vouched(drill.pick(&USERS), None)),
            _ => Some(vouched("root", None)),
        }
    }

    fn message_at(&self, index: LogIndex) -> InternalRaftRequest {
        let entry = self.cluster.member(0).entry(index).expect("the log keeps its entries");
        InternalRaftRequest::decode(entry.payload.clone()).expect("the entry holds a request")
    }
}
