//! Hashes the store, for clients and to detect members whose states differ.
//!
//! A hash reads the whole history from the disk, so it runs in steps between which the member
//! serves requests. The leader starts a comparison periodically, and each member starts one after
//! its own start. The initiator names a revision and a compacted revision, at which all members
//! must have the same hash. It raises the alarm CORRUPT for each member that differs from the
//! majority, or, like etcd, for member 0 if there is no majority.
//!
//! A client's hash pins its history from its first step on, so it ends however often the store is
//! compacted. A comparison gives way to a compaction instead, since nobody waits for it.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use quorate_mvcc::{Failure, Hashing, KvHash, Revision};
use quorate_raft::NodeId;
use quorate_vfs::Disk;

use crate::action_queue::Actions;
use crate::api::alarms::{Alarm, AlarmKind, AlarmRequest};
use crate::api::disk_reads::Reader;
use crate::api::error::Error;
use crate::api::peer_store_messages::StoreMessage;
use crate::api::request::{Request, RequestToken, ResponseBody};
use crate::core::Core;
use crate::time::Time;

/// The member refuses a client's hash while this many are pending.
const MAX_HASH_JOBS: usize = 32;

/// The hashes and the comparison in progress.
#[derive(Debug, Default)]
pub(crate) struct Hashes {
    jobs: VecDeque<HashJob>,
    comparison: Option<Comparison>,
    /// When this member last took part in a comparison.
    compared: Option<Time>,
}

#[derive(Debug)]
struct HashJob {
    requester: Requester,
    hashing: Hashing,
}

impl HashJob {
    /// Begins a client's hash at the present state, or answers why that is not possible.
    fn for_client(
        token: RequestToken,
        request: &Request,
        core: &Core,
        actions: &mut Actions,
    ) -> Option<HashJob> {
        let (requester, revision) = match request {
            Request::HashKv(revision) => (Requester::HashKv(token, *revision), *revision),
            _ => (Requester::Hash(token, core.state.cluster.encode()), None),
        };
        let begun = Hashing::begin(&core.state.store, revision);
        let hashing = begun.map_err(|error| actions.reply(core, token, Err(error.into()))).ok()?;
        Some(HashJob { requester, hashing })
    }
}

/// The receiver of a hash.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Requester {
    /// A client that wants the hash of the keys at a revision, or at the newest one.
    HashKv(RequestToken, Option<Revision>),
    /// A client that wants the hash of the whole state; and the encoded state beside the keys when
    /// the hash was begun, since the hash is of that moment.
    Hash(RequestToken, Bytes),
    /// A peer that has begun a comparison.
    Member(NodeId),
    /// The comparison that this member has begun.
    Comparison,
}

impl Requester {
    fn client(&self) -> Option<RequestToken> {
        match self {
            Requester::HashKv(token, _) | Requester::Hash(token, _) => Some(*token),
            Requester::Member(_) | Requester::Comparison => None,
        }
    }
}

/// A comparison of all members' hashes, which this member has begun.
#[derive(Debug)]
struct Comparison {
    revision: Revision,
    compacted: Revision,
    hashes: BTreeMap<NodeId, u64>,
    begun: Time,
    /// How long this member has worked towards its own hash.
    own_ns: u64,
    /// When the peers' hashes were last requested.
    requested_at: Time,
}

/// A comparison waits this many retry intervals for the peers' hashes.
const COMPARISON_RETRIES: u64 = 60;
/// The peers also get this multiple of the time that this member's own hash took.
const SLOWNESS_FACTOR: u64 = 4;

impl Hashes {
    pub(crate) fn is_at_work(&self) -> bool {
        !self.jobs.is_empty()
    }

    /// Begins a hash for a client.
    pub(crate) fn hash_for_client(
        &mut self,
        token: RequestToken,
        request: &Request,
        core: &Core,
        actions: &mut Actions,
    ) {
        if self.jobs.len() >= MAX_HASH_JOBS {
            return actions.reply(core, token, Err(Error::TooManyRequests));
        }
        if let Some(job) = HashJob::for_client(token, request, core, actions) {
            self.begin(job.requester, job.hashing, actions);
        }
    }

    fn begin(&mut self, requester: Requester, hashing: Hashing, actions: &mut Actions) {
        // A client has a deadline, and so goes before comparisons.
        let position = match requester.client() {
            Some(_) => self.jobs.iter().take_while(|job| job.requester.client().is_some()).count(),
            None => self.jobs.len(),
        };
        self.jobs.insert(position, HashJob { requester, hashing });
        actions.continue_work();
    }

    /// Ends the hashes of the clients that have left.
    pub(crate) fn cancel(
        &mut self,
        has_left: impl Fn(RequestToken) -> bool,
        core: &Core,
        actions: &mut Actions,
    ) {
        self.jobs.retain(|job| {
            let left = job.requester.client().filter(|token| has_left(*token));
            if let Some(token) = left {
                actions.reply(core, token, Err(Error::TimedOut));
            }
            left.is_none()
        });
    }

    /// Advances the first job by one step.
    pub(crate) fn step(&mut self, core: &mut Core, actions: &mut Actions, disk: &dyn Disk) {
        if core.disk_reads.is_waiting(Reader::Hash) {
            return;
        }
        let Some(mut job) = self.jobs.pop_front() else { return };
        if job.requester.client().is_some() {
            job.hashing.pin(&mut core.state.store);
        }
        let step =
            |disk: &dyn Disk| job.hashing.step(&core.state.store, disk, core.config.upkeep_bytes);
        // A step that has lacked a read goes on at that record.
        match core.disk_reads.try_with(Reader::Hash, disk, step).unwrap_or(Ok(None)) {
            Ok(None) => {
                self.jobs.push_front(job);
                if let Some(comparison) = &mut self.comparison
                    && !comparison.hashes.contains_key(&core.config.id)
                {
                    comparison.own_ns = core.now.0 - comparison.begun.0;
                }
            }
            Ok(Some(hash)) => self.finish(job.requester, &hash, core, actions),
            Err(Failure::Damaged(damage)) => {
                actions.report_damage(damage);
                // The job resumes at this record after the repair.
                self.jobs.push_back(job);
                return;
            }
            Err(Failure::Refused(_)) => self.restart(job.requester, core, actions),
            Err(Failure::TooLarge) => unreachable!("a hash is small"),
        }
        if !self.jobs.is_empty() && !core.disk_reads.is_waiting(Reader::Hash) {
            actions.continue_work();
        }
    }

    /// Restarts or drops a hash that a compaction has overtaken. A client's keeps its turn.
    fn restart(&mut self, requester: Requester, core: &mut Core, actions: &mut Actions) {
        let (token, request) = match requester {
            Requester::HashKv(token, revision) => (token, Request::HashKv(revision)),
            Requester::Hash(token, _) => (token, Request::Hash),
            // The hash would not be comparable any more.
            Requester::Member(_) => return,
            Requester::Comparison => return self.comparison = None,
        };
        if let Some(mut job) = HashJob::for_client(token, &request, core, actions) {
            job.hashing.pin(&mut core.state.store);
            self.jobs.push_front(job);
        }
    }

    fn finish(&mut self, requester: Requester, hash: &KvHash, core: &Core, actions: &mut Actions) {
        let &KvHash { hash_revision, compact_revision, .. } = hash;
        match requester {
            Requester::HashKv(token, _) => {
                actions.reply(core, token, Ok(ResponseBody::HashKv(*hash)));
            }
            Requester::Hash(token, beside) => {
                // Only the header's revision tells the client which state was hashed.
                let (revision, hash) = (hash_revision, hash.and(&beside));
                actions.reply(core, token, Ok(ResponseBody::Hash { revision, hash }));
            }
            Requester::Member(to) => {
                let (revision, compacted, hash) = (hash_revision, compact_revision, hash.hash);
                actions.send_to_store(core, to, StoreMessage::Hash { revision, compacted, hash });
            }
            Requester::Comparison => {
                let (from, hash) = (core.config.id, hash.hash);
                self.take_hash(from, (hash_revision, compact_revision), hash, core, actions);
            }
        }
    }

    /// Begins a comparison when one is due, repeats its requests, and ends it at its timeout.
    pub(crate) fn compare_members(&mut self, core: &Core, actions: &mut Actions) {
        let retry_ns = core.config.read_retry_ns;
        let Some(comparison) = &mut self.comparison else {
            return self.begin_comparison(core, actions);
        };
        let timeout_ns = retry_ns.saturating_mul(COMPARISON_RETRIES);
        let slowness_ns = comparison.own_ns.saturating_mul(SLOWNESS_FACTOR);
        if comparison.begun.after(timeout_ns).after(slowness_ns) <= core.now {
            return self.finish_comparison(core, actions);
        }
        if comparison.requested_at.after(retry_ns) > core.now {
            return;
        }
        comparison.requested_at = core.now;
        let (revision, compacted) = (comparison.revision, comparison.compacted);
        let others = core.consensus.others().into_iter();
        for to in others.filter(|member| !comparison.hashes.contains_key(member)) {
            actions.send_to_store(core, to, StoreMessage::WantHash { revision, compacted });
        }
    }

    fn begin_comparison(&mut self, core: &Core, actions: &mut Actions) {
        let every = core.config.compare_every_ns;
        let is_due = match self.compared {
            // The store may have changed on the disk since the member last ran.
            None => true,
            Some(last) => core.consensus.leads() && last.after(every) <= core.now,
        };
        let others = core.consensus.others();
        let has_leader = core.consensus.raft.leader().is_some();
        if !core.state.is_caught_up() || !is_due || others.is_empty() || !has_leader {
            return;
        }
        let store = &core.state.store;
        let (revision, compacted) = (store.revision(), store.compact_revision());
        let Ok(hashing) = Hashing::begin(store, Some(revision)) else { return };
        self.begin(Requester::Comparison, hashing, actions);
        self.compared = Some(core.now);
        let (hashes, begun, requested_at) = (BTreeMap::new(), core.now, core.now);
        self.comparison =
            Some(Comparison { revision, compacted, hashes, begun, own_ns: 0, requested_at });
        for to in others {
            actions.send_to_store(core, to, StoreMessage::WantHash { revision, compacted });
        }
    }

    /// Begins a hash for a peer's comparison. If this member lags, it ignores the request, which
    /// the peer repeats.
    pub(crate) fn hash_for_member(
        &mut self,
        to: NodeId,
        (revision, compacted): (Revision, Revision),
        core: &Core,
        actions: &mut Actions,
    ) {
        let requester = Requester::Member(to);
        let (is_known, store) =
            (self.jobs.iter().any(|job| job.requester == requester), &core.state.store);
        if is_known || !core.state.is_caught_up() || store.compact_revision() != compacted {
            return;
        }
        if let Ok(hashing) = Hashing::begin(store, Some(revision)) {
            self.compared = Some(core.now);
            self.begin(requester, hashing, actions);
        }
    }

    /// Records a peer's hash, or this member's own.
    pub(crate) fn take_hash(
        &mut self,
        from: NodeId,
        (revision, compacted): (Revision, Revision),
        hash: u64,
        core: &Core,
        actions: &mut Actions,
    ) {
        let Some(comparison) = &mut self.comparison else { return };
        if (comparison.revision, comparison.compacted) != (revision, compacted) {
            return;
        }
        comparison.hashes.insert(from, hash);
        let members = core.consensus.raft.view().configuration.members();
        if members.iter().all(|member| comparison.hashes.contains_key(member)) {
            self.finish_comparison(core, actions);
        }
    }

    fn finish_comparison(&mut self, core: &Core, actions: &mut Actions) {
        let Some(Comparison { hashes, .. }) = self.comparison.take() else { return };
        let members = core.consensus.raft.view().configuration.members().len();
        for member in differing(&hashes, members) {
            let alarm = Alarm { member, kind: AlarmKind::Corrupt };
            if !core.state.cluster.alarms.is_active(alarm) {
                actions.propose(Request::Alarm(AlarmRequest::Activate(alarm)));
                // The proposal may be lost, so another comparison follows soon.
                self.compared = None;
            }
        }
    }

    /// See [`Member::leftovers`](crate::Member::leftovers).
    pub(crate) fn leftovers(&self) -> [(&'static str, usize); 1] {
        // A comparison may wait for a member that is down, and the next one follows soon.
        let Hashes { jobs, comparison: _, compared: _ } = self;
        // Comparisons are periodic, so each member that has begun one may have a hash under way.
        let is_periodic = |(at, job): &(usize, &HashJob)| {
            job.requester.client().is_none()
                && !jobs.range(..at).any(|earlier| earlier.requester == job.requester)
        };
        [("hashes", jobs.len() - jobs.iter().enumerate().filter(is_periodic).count())]
    }
}

/// The members whose hash differs from the majority's in a cluster of size `members`; member 0 if
/// there is no majority.
fn differing(hashes: &BTreeMap<NodeId, u64>, members: usize) -> Vec<NodeId> {
    let mut first = hashes.values();
    let one = first.next();
    if first.all(|hash| Some(hash) == one) {
        return Vec::new();
    }
    let count = |hash: &u64| hashes.values().filter(|other| *other == hash).count();
    match hashes.values().find(|hash| count(hash) * 2 > members) {
        Some(majority) => {
            let others = hashes.iter().filter(|(_, hash)| *hash != majority);
            others.map(|(member, _)| *member).collect()
        }
        None => vec![NodeId(0)],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_that_differ_from_the_majority_are_named() {
        let of = |hashes: &[u64]| {
            let ids = (1..).map(NodeId);
            differing(&ids.zip(hashes.iter().copied()).collect(), 3)
        };
        assert_eq!(of(&[7, 7, 7]), []);
        assert_eq!(of(&[7]), []);
        assert_eq!(of(&[7, 8, 7]), [NodeId(2)]);
        assert_eq!(of(&[8, 7, 7]), [NodeId(1)]);
        assert_eq!(of(&[7, 8]), [NodeId(0)], "the third may have either");
        assert_eq!(of(&[7, 8, 9]), [NodeId(0)]);
    }
}
