//! One client keeps up to thousands of leases on one stream, and watches a key of each on another.
//!
//! It renews as etcd's Go client does. Messages between members take time, and so may the syncs of
//! their disks. While nothing else goes wrong, **a lease that is renewed in time survives**. With
//! faults it may end, but never within the TTL of a confirmed renewal.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_drill_kit::verdict::{breach, failed, require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{
    DiskQueue, Error, Input, Output, RenewalRequest, RenewalResponse, Request, RequestToken,
    StreamRequest,
};
use quorate_mvcc::{EventKind, LeaseId, PutRequest, Revision, StreamId, WatchNews, WatchRequest};
use quorate_oracle::etcd_model::ROOT;
use quorate_raft::LogIndex;

use crate::harness::{
    Cluster, MILLISECOND, SECOND, auth_setup, await_agreement, grant, id_of, node_of, put, revoke,
};

const MEMBERS: usize = 3;
/// How often Go's client sends the renewals that are due, and repeats those without an answer.
const RENEWAL_INTERVAL: u64 = 500 * MILLISECOND;
/// Far fewer than the renewals, which must leave this room to other requests.
const MAX_WAITING_REQUESTS: usize = 32;
/// The watches' stream. Those of renewals count up from it.
const WATCHES: StreamId = StreamId(0);

/// What the client's member has to cope with, besides the distance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trouble {
    /// Every sync of every member takes this long.
    SlowDisks(u64),
    /// The member is a follower, and its disk completes nothing.
    HungDisk,
    /// Only the first leader's syncs are slow, so that the others know more than its store.
    SlowLeader(u64),
    /// Members are cut off and restart.
    Faults,
}

struct Run {
    cluster: Cluster,
    trouble: Trouble,
    /// A message takes one or two ticks.
    tick: u64,
    next_sync: u64,
    ttl: u64,
    credential: Option<String>,
    /// The member that has the client's streams.
    node: usize,
    stream: StreamId,
    leases: BTreeMap<LeaseId, Lease>,
    /// The renewals that wait for room in the stream, and those that the member has.
    unsent: VecDeque<LeaseId>,
    unanswered: VecDeque<Sent>,
    /// The answers that the client has not read yet.
    answers: VecDeque<(StreamId, Result<RenewalResponse, Error>)>,
    revision: Revision,
    /// The most that a member had applied when it restarted.
    applied_at_restart: LogIndex,
    /// The client's writes, with the lease that each grants or revokes.
    writes: BTreeMap<RequestToken, Option<LeaseId>>,
    watches_created: usize,
    deleted_keys: Vec<bytes::Bytes>,
}

#[derive(Clone, Copy)]
struct Lease {
    state: State,
    /// The end of the TTL, counted from the last request that a member has confirmed.
    promised_until: u64,
    next_renewal: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Granting,
    Held,
    Revoking,
    /// A member has confirmed the revocation.
    Revoked,
}

struct Sent {
    id: LeaseId,
    at: u64,
    /// What the client knew then.
    state: State,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    // Most drills are small, since the time goes into granting the leases.
    let is_large = drill.one_in(16);
    let count = if is_large { drill.within(2_000..=5_000) } else { drill.within(60..=200) };
    let ttl = if is_large { 6 } else { 3 };
    let trouble = match drill.below(6) {
        0 => Trouble::SlowDisks(0),
        1 => Trouble::SlowDisks(200 * MILLISECOND),
        2 => Trouble::HungDisk,
        3 | 4 => Trouble::SlowLeader(400 * MILLISECOND),
        _ => Trouble::Faults,
    };
    let node = match trouble {
        Trouble::HungDisk => 1,
        Trouble::SlowLeader(_) => drill.pick(&[0, 0, 1]),
        _ => drill.pick(&[0, 1]),
    };
    let has_auth = drill.one_in(3);
    let tick = drill.pick(&[15, 25]) * MILLISECOND;
    let mut run = Run::new(trouble, tick, ttl, node);
    run.cluster.note(drill, || {
        let auth = if has_auth { "with" } else { "without" };
        format!("a client of n{node} has {count} leases of {ttl} s, {auth} a login; {trouble:?}")
    });
    let checked = run.set_up(count, has_auth).and_then(|()| run.take_steps(drill));
    drill.set_time(run.cluster.now);
    drill.observe((run.revision, run.stream));
    checked
}

impl Run {
    fn new(trouble: Trouble, tick: u64, ttl: u64, node: usize) -> Run {
        let cluster = Cluster::with_leader(MEMBERS, &|config| {
            config.max_waiting_requests = MAX_WAITING_REQUESTS;
            config.wal.segment_bytes = 1 << 20;
        });
        Run {
            cluster,
            trouble,
            tick,
            next_sync: 0,
            ttl: ttl * SECOND,
            credential: None,
            node,
            stream: StreamId(WATCHES.0 + 1),
            leases: BTreeMap::new(),
            unsent: VecDeque::new(),
            unanswered: VecDeque::new(),
            answers: VecDeque::new(),
            revision: Revision::INITIAL,
            applied_at_restart: LogIndex::ZERO,
            writes: BTreeMap::new(),
            watches_created: 0,
            deleted_keys: Vec::new(),
        }
    }

    /// Grants the leases, and attaches a key with a watch to each. No time passes.
    fn set_up(&mut self, count: u64, has_auth: bool) -> Checked {
        let ids = Vec::from_iter((1..=count as i64).filter_map(LeaseId::from_wire));
        for batch in ids.chunks(MAX_WAITING_REQUESTS / 2) {
            for &id in batch {
                self.cluster.request(0, grant(Some(id), self.ttl / SECOND));
                let attach = PutRequest { key: key_of(id), lease: Some(id), ..Default::default() };
                self.cluster.request(0, Request::Put(attach));
                self.leases.insert(id, self.new_lease(State::Held));
            }
            self.cluster.settle_work();
            self.cluster.records.clear();
        }
        let replies = std::mem::take(&mut self.cluster.replies);
        replies.into_values().try_for_each(|reply| reply.map(drop)).map_err(failed)?;
        if has_auth {
            for request in auth_setup(Vec::new()) {
                self.cluster.call(0, request).map_err(failed)?;
            }
            self.credential = Some(quorate_auth::vouched(ROOT, None));
        }
        let login = self.credential.clone().map(StreamRequest::Identify);
        let watch = |id| WatchRequest { key: key_of(id), ..WatchRequest::default() };
        let creates = ids.into_iter().map(watch).map(StreamRequest::Create);
        for request in login.into_iter().chain([StreamRequest::Room(1 << 40)]).chain(creates) {
            self.cluster.input(self.node, Input::Watch { stream: WATCHES, request });
        }
        self.read_streams();
        same("watches-created", self.watches_created, self.leases.len())
    }

    fn new_lease(&self, state: State) -> Lease {
        let now = self.cluster.now;
        Lease { state, promised_until: now + self.ttl, next_renewal: now + self.ttl / 3 }
    }

    fn take_steps(&mut self, drill: &mut Drill) -> Checked {
        let keys = BTreeSet::from_iter(self.leases.keys().copied().map(key_of));
        while drill.next_step((2 * self.ttl / RENEWAL_INTERVAL) as u32) {
            self.cluster.note(drill, || "the client renews what is due".to_owned());
            let now = self.cluster.now;
            let is_due = |lease: &Lease| lease.state == State::Held && lease.next_renewal <= now;
            self.unsent.extend(self.leases.iter().filter(|(_, it)| is_due(it)).map(|(id, _)| id));
            self.disturb(drill);
            self.write(put("load", "value"), None);
            while self.cluster.now < now + RENEWAL_INTERVAL {
                self.take_tick()?;
            }
            self.check_leases()?;
        }
        if self.trouble != Trouble::Faults && keys.len() > 1_000 {
            drill.mark("leases-drill:thousands-survived");
        }
        self.cluster.note(drill, || "the client stops renewing".to_owned());
        self.check_end(keys)
    }

    fn disturb(&mut self, drill: &mut Drill) {
        let node = drill.below(MEMBERS as u64) as usize;
        match (drill.below(6), self.trouble) {
            (0 | 1, _) => {
                let id = LeaseId::from_wire(drill.within(1..=self.leases.len() as u64) as i64);
                let lease = id.and_then(|id| self.leases.get_mut(&id));
                if let (Some(id), Some(lease @ Lease { state: State::Held, .. })) = (id, lease) {
                    lease.state = State::Revoking;
                    self.cluster.note(drill, || format!("it revokes {}", name_of(id)));
                    self.write(revoke(id), Some(id));
                }
            }
            // A member whose disk hangs never learns the TTL of a new lease.
            (2, Trouble::SlowDisks(_) | Trouble::SlowLeader(_)) => {
                let id = LeaseId::from_wire(self.leases.len() as i64 + 1).expect("it is positive");
                self.cluster.note(drill, || format!("it asks for {}", name_of(id)));
                self.leases.insert(id, self.new_lease(State::Granting));
                self.write(grant(Some(id), self.ttl / SECOND), Some(id));
            }
            (2 | 3, Trouble::Faults) => {
                self.cluster.note(drill, || format!("from now on n{node} alone is cut off"));
                for (index, it) in self.cluster.nodes.iter_mut().enumerate() {
                    it.is_isolated = index == node;
                }
            }
            (4, Trouble::Faults) => {
                self.cluster.note(drill, || format!("n{node} restarts"));
                let applied = self.cluster.member(node).applied();
                self.applied_at_restart = self.applied_at_restart.max(applied);
                self.cluster.restart(node);
                if node == self.node {
                    self.reconnect();
                }
            }
            (3, Trouble::SlowDisks(0)) => {
                self.cluster.note(drill, || format!("n{node} is asked to lead"));
                let leader = self.cluster.leader().unwrap_or(node);
                let transfer = Request::TransferLeadership(id_of(node));
                self.cluster.request_as(leader, self.credential.clone(), transfer);
            }
            _ => {}
        }
    }

    /// Writes at a member whose disk is never the only slow one.
    fn write(&mut self, request: Request, lease: Option<LeaseId>) {
        let token = self.cluster.request_as(MEMBERS - 1, self.credential.clone(), request);
        self.writes.insert(token, lease);
    }

    fn take_tick(&mut self) -> Checked {
        self.send_renewals();
        let arriving = std::mem::take(&mut self.cluster.messages);
        let end = self.cluster.now + self.tick;
        while self.cluster.fire_next_timer(end) {}
        for message in arriving {
            let ends = [message.from(), message.to()].map(node_of);
            if ends.iter().all(|node| !self.cluster.nodes[*node].is_isolated) {
                self.cluster.deliver(message);
            }
        }
        self.sync_disks();
        self.read_streams();
        self.read_writes()?;
        while let Some((stream, answer)) = self.answers.pop_front() {
            same("renewal-on-other-stream", stream, self.stream)?;
            self.check_answer(answer)?;
        }
        Ok(())
    }

    fn sync_disks(&mut self) {
        let is_slow_sync_due = self.cluster.now >= self.next_sync;
        for node in 0..MEMBERS {
            let sync = match self.trouble {
                Trouble::HungDisk if node == self.node => continue,
                Trouble::SlowDisks(sync) => sync,
                Trouble::SlowLeader(sync) if node == 0 => sync,
                _ => 0,
            };
            if sync == 0 || is_slow_sync_due {
                self.cluster.complete_queue(node, DiskQueue::Log);
                self.cluster.complete_queue(node, DiskQueue::Store);
            }
            if sync > 0 && is_slow_sync_due {
                self.next_sync = self.cluster.now + sync;
            }
        }
    }

    /// Hands the member as many renewals as a server would read.
    fn send_renewals(&mut self) {
        let room = RenewalRequest::MAX_UNANSWERED - self.unanswered.len();
        let ids = Vec::from_iter(self.unsent.drain(..room.min(self.unsent.len())));
        if ids.is_empty() {
            return;
        }
        let at = self.cluster.now;
        self.unanswered.extend(ids.iter().map(|&id| Sent {
            id,
            at,
            state: self.leases[&id].state,
        }));
        let leases = ids.into_iter().map(Some).collect();
        self.send(RenewalRequest::Renew { credential: self.credential.clone(), leases });
    }

    fn send(&mut self, request: RenewalRequest) {
        self.cluster.input(self.node, Input::Renewals { stream: self.stream, request });
    }

    fn reconnect(&mut self) {
        self.send(RenewalRequest::Close);
        self.stream.0 += 1;
        self.unsent.clear();
        self.unanswered.clear();
        self.read_streams();
        self.answers.clear();
    }

    fn read_streams(&mut self) {
        for output in self.cluster.records.drain(..).flat_map(|record| record.outputs) {
            let response = match output {
                Output::Watch { result: Ok(response), .. } => response,
                Output::Renewal { stream, result } => {
                    self.answers.push_back((stream, result));
                    continue;
                }
                _ => continue,
            };
            match response.response.news {
                WatchNews::Created => self.watches_created += 1,
                WatchNews::Events { events, .. } => {
                    let deletes = events.iter().filter(|event| event.kind == EventKind::Delete);
                    self.deleted_keys.extend(deletes.map(|event| event.kv.key.clone()));
                }
                _ => {}
            }
        }
    }

    /// The client renews a lease as soon as its grant or revocation is confirmed, when the member
    /// with the stream may not have applied that yet.
    fn read_writes(&mut self) -> Checked {
        for (token, reply) in std::mem::take(&mut self.cluster.replies) {
            let Some(id) = self.writes.remove(&token) else { continue };
            require(reply != Err(Error::TooManyRequests), "renewals-crowd-out", || {
                "a member refuses a write, though only renewals wait".to_owned()
            })?;
            let Some(id) = id.filter(|_| reply.is_ok()) else { continue };
            let lease = self.leases.get_mut(&id).expect("the client has asked for it");
            lease.state = if lease.state == State::Granting { State::Held } else { State::Revoked };
            self.unsent.push_back(id);
        }
        Ok(())
    }

    fn check_answer(&mut self, answer: Result<RenewalResponse, Error>) -> Checked {
        let answer = match answer {
            Ok(answer) => answer,
            Err(Error::TimedOut) if self.trouble == Trouble::Faults => {
                self.reconnect();
                return Ok(());
            }
            Err(error) => {
                return Err(breach("stream-ended", format!("a stream of renewals ends\n{error}")));
            }
        };
        let Some(sent) = self.unanswered.pop_front().filter(|it| answer.lease == Some(it.id))
        else {
            return Err(breach("renewal-order", "a renewal is answered out of turn".to_owned()));
        };
        let seen = std::mem::replace(&mut self.revision, answer.revision);
        require(seen <= answer.revision, "revision-goes-back", || {
            "the revision goes back on a stream of renewals".to_owned()
        })?;
        let now = self.cluster.now;
        let lease = self.leases.get_mut(&sent.id).expect("the client has renewed it");
        let Some(ttl) = answer.ttl else {
            let may_be_gone = lease.state != State::Held || now >= lease.promised_until;
            return require(may_be_gone, "live-lease-denied", || {
                format!("a member says that a lease is gone within its TTL\n{}", name_of(sent.id))
            });
        };
        require(sent.state != State::Revoked, "revoked-lease-renewed", || {
            format!("a member renews a lease after its revocation\n{}", name_of(sent.id))
        })?;
        lease.promised_until = lease.promised_until.max(sent.at + self.ttl);
        lease.next_renewal = now + self.ttl / 3;
        same("renewed-ttl", ttl.0 * SECOND, self.ttl)
    }

    fn check_leases(&self) -> Checked {
        let members = (0..MEMBERS).map(|node| self.cluster.member(node));
        let newest = members.max_by_key(|member| member.applied()).expect("there are members");
        // Once all have restarted, only a leader can tell them that their last grants are committed.
        let has_all_grants = newest.applied() >= self.applied_at_restart;
        for (id, lease) in self.leases.iter().filter(|(_, lease)| lease.state == State::Held) {
            if self.cluster.now >= lease.promised_until {
                require(self.trouble == Trouble::Faults, "renewed-lease-lost", || {
                    format!("a lease that is renewed in time does not survive\n{}", name_of(*id))
                })?;
            } else if has_all_grants {
                require(newest.store().leases().get(*id).is_some(), "early-expiry", || {
                    format!("a lease ends within the TTL of a confirmed renewal\n{}", name_of(*id))
                })?;
            }
        }
        Ok(())
    }

    /// All leases expire, each watch tells of that once, and the members keep no renewal.
    fn check_end(&mut self, keys: BTreeSet<bytes::Bytes>) -> Checked {
        self.send(RenewalRequest::Close);
        self.cluster.nodes.iter_mut().for_each(|node| node.is_isolated = false);
        await_agreement(&mut self.cluster)?;
        let limit = 2 * self.ttl + self.cluster.nodes[0].config.request_timeout_ns;
        let is_over = self.cluster.advance_until(limit, &|cluster| {
            let mut members = (0..MEMBERS).map(|node| cluster.member(node));
            members.all(|it| it.store().leases().is_empty() && it.renewals_under_way() == 0)
        });
        require(is_over, "late-expiry", || "a lease or a renewal outlives its client".to_owned())?;
        if self.trouble == Trouble::Faults {
            // A restart ends the watches.
            return Ok(());
        }
        self.cluster.advance(RENEWAL_INTERVAL);
        self.read_streams();
        self.deleted_keys.sort();
        require(self.deleted_keys.iter().eq(&keys), "watched-deletes", || {
            format!("{} watches tell of {} deletes", keys.len(), self.deleted_keys.len())
        })
    }
}

fn key_of(id: LeaseId) -> bytes::Bytes {
    name_of(id).into()
}

fn name_of(id: LeaseId) -> String {
    format!("lease {}", LeaseId::to_wire(Some(id)))
}
