//! Each invariant reports what it forbids, and is silent about steps that come close to it.
//!
//! The tests make up shadow and steps, since correct members never break an invariant. The canaries
//! show that members with a mistake do.

mod disk_damage;
mod durability;
mod elections;
mod history_retention;
mod inflight_limits;
mod membership;
mod quorums;
mod responses_and_stores;
mod snapshots;
mod sole_member_fixture;

use quorate_engine::{NodeId, WorldTime};
use quorate_member::{ClusterState, Request};
use quorate_mvcc::{PutRequest, Revision, Store};
use quorate_oracle::consensus::quorum::Group;
use quorate_oracle::consensus::{GroupId, Slot};
use quorate_oracle::etcd_model::Route;
use quorate_raft::{
    Configuration, HardState, LogIndex, NodeId as RaftId, Progress, Role, Snapshot, Term,
};
use quorate_spec::trace::{Body, Detail, Message};

pub(super) use self::sole_member_fixture::lone_member;
use super::shadow_logs::{Change, FOUNDING_INDEX, Recovered, ShadowCluster, StoreState};
use super::{Breach, Invariant, statement};
use crate::nodes::{Activity, Answer, Call, to_raft_id};

/// The group that all members of [`shadow`] found with the first entries of their logs.
const FOUNDERS: GroupId = GroupId(1);

/// A log with entries of these terms, whose payloads are the same in every such log.
fn log(terms: &[u64]) -> Vec<Slot> {
    forged(terms, 0)
}

/// A log with the same terms, but with other payloads for each other value of `forgery`.
fn forged(terms: &[u64], forgery: u64) -> Vec<Slot> {
    let mut chain = forgery;
    let slots = terms.iter().map(|&term| {
        chain = chain.wrapping_mul(31) + term;
        Slot { term: Term(term), chain, group: FOUNDERS }
    });
    slots.collect()
}

/// The configuration with these nodes for voters.
fn voters(nodes: &[u32]) -> Configuration {
    Configuration::of_voters(nodes.iter().map(|&node| raft_id(node)))
}

/// A member's log goes on with an entry that leads to a group.
fn change_group(shadow: &mut ShadowCluster, member: usize, term: u64, to: &Configuration) {
    let since = LogIndex(shadow.members[member].log.len() as u64 + 1);
    let group = shadow.groups.enter(since, Group::of(to));
    let replica = &mut shadow.members[member];
    let chain = replica.log.last().map_or(0, |slot| slot.chain).wrapping_mul(31) + term;
    replica.log.push(Slot { term: Term(term), chain, group });
    replica.durable.clone_from(&replica.log);
    replica.state.last_index = since;
}

/// Members that run and have all of their logs on disk, each a follower in its last entry's term.
fn shadow(logs: &[&[u64]]) -> ShadowCluster {
    let mut shadow = ShadowCluster::new(logs.len());
    let all: Vec<u32> = (0..logs.len() as u32).collect();
    let founders = shadow.groups.enter(FOUNDING_INDEX, Group::of(&voters(&all)));
    assert_eq!(founders, FOUNDERS);
    for (replica, terms) in shadow.members.iter_mut().zip(logs) {
        replica.running = true;
        replica.log = log(terms);
        replica.durable = log(terms);
        replica.state.term = Term(terms.last().copied().unwrap_or(0));
        replica.state.last_index = LogIndex(terms.len() as u64);
        replica.durable_hard.term = replica.state.term;
    }
    shadow
}

/// A value that lives as long as the test, so that a made-up step can borrow it.
fn leak<T>(value: T) -> &'static T {
    Box::leak(Box::new(value))
}

/// A step in which nothing happened to a member.
fn idle(shadow: &ShadowCluster, member: usize) -> Change<'static> {
    let (state, group) = (shadow.members[member].state, shadow.members[member].group());
    // The member uses the group that its log says, as long as that is the founders' group.
    let all: Vec<u32> = (0..shadow.members.len() as u32).collect();
    let (revision, compacted) = (Revision::INITIAL, Revision::NEVER_COMPACTED);
    Change {
        member,
        before: state,
        after: state,
        group_before: group,
        group,
        configuration: leak(voters(&all)),
        snapshot: leak(Snapshot::default()),
        progress: &[],
        activity: leak(Activity::default()),
        store: StoreState { digest: 0, revision, compacted },
        cluster: leak(ClusterState::default()),
        first_changed: None,
        booted: false,
    }
}

/// A step that ends with the member as the leader of a term.
fn leading(shadow: &ShadowCluster, member: usize, term: u64) -> Change<'static> {
    let mut made = idle(shadow, member);
    (made.after.role, made.after.term) = (Role::Leader, Term(term));
    made
}

/// A step of n0, which leads a term. Each follower has its node, its match and its next index.
fn replicating(shadow: &ShadowCluster, term: u64, peers: &[(u32, u64, u64)]) -> Change<'static> {
    let progress = peers.iter().map(|&(peer, matched, next)| {
        let mut progress = Progress::new(raft_id(peer), LogIndex(next - 1));
        progress.matched = LogIndex(matched);
        progress
    });
    Change { progress: Vec::from_iter(progress).leak(), ..leading(shadow, 0, term) }
}

/// A step that ends with the log committed up to `commit`.
fn committing(shadow: &ShadowCluster, member: usize, commit: u64) -> Change<'static> {
    let mut made = idle(shadow, member);
    made.after.commit = LogIndex(commit);
    made
}

impl Change<'static> {
    fn with(self, activity: Activity) -> Change<'static> {
        Change { activity: leak(activity), ..self }
    }

    fn answering(self, answers: impl Into<Vec<Answer>>) -> Change<'static> {
        self.with(Activity { answers: answers.into(), ..Activity::default() })
    }

    fn sending(self, to: u32, term: u64, body: Body, detail: Detail) -> Change<'static> {
        let (sent, details) = (vec![(to, Message { term, body })], (Detail::None, vec![detail]));
        self.with(Activity { sent, details, ..Activity::default() })
    }
}

/// A store in which one key has had these values.
fn store(values: &[&'static str]) -> Store {
    let mut store = Store::new();
    for value in values {
        let put = PutRequest { key: "k".into(), value: (*value).into(), ..PutRequest::default() };
        store.put(&put).expect("a put is valid");
    }
    store
}

/// The state that a member without doubts finds on its disk.
fn recovered(log: Vec<Slot>) -> Recovered {
    Recovered {
        log,
        hard: HardState::default(),
        base: LogIndex::ZERO,
        abstains: false,
        doubtful: LogIndex::ZERO,
    }
}

fn raft_id(member: u32) -> RaftId {
    to_raft_id(NodeId(member))
}

/// An answer to a client, with what the member had applied.
fn answer(term: u64, revision: i64, applied: u64) -> Answer {
    Answer {
        is_linearizable_read: false,
        term: Term(term),
        revision,
        applied: LogIndex(applied),
        acknowledged: LogIndex::ZERO,
        ends_scan: false,
    }
}

/// A request that arrives at a member which has applied nothing.
pub(super) fn call(request: Request) -> Call {
    Call {
        is_streamed: false,
        route: Route::of(&request),
        request,
        credential: None,
        acknowledged: LogIndex::ZERO,
        applied: LogIndex::ZERO,
        is_caught_up: true,
        time: 0,
        world_time: WorldTime::ZERO,
        waiting: 0,
        is_full: false,
        authorized: [None; 2],
    }
}

/// The invariant reports a violation, and its message has these words.
#[track_caller]
pub(super) fn assert_reports(checked: Result<(), Breach>, invariant: &str, saying: &str) {
    let violation = checked.expect_err("it has to be reported");
    assert_eq!(violation.invariant, invariant, "{violation}");
    assert!(violation.symptom.text.contains(saying), "{violation}");
    assert!(!statement(invariant).is_empty());
}
