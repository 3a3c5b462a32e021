//! Each hash that a member takes in steps equals one that its store has given at once since the
//! request, whatever is written or compacted meanwhile. The member may take them in any order, but
//! does not rest while a client waits.

use std::collections::{BTreeMap, BTreeSet};

use quorate_drill_kit::verdict::{at_most, failed, require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{
    Error, PeerMessage, Request, RequestToken, ResponseBody, StoreMessage, Timer,
};
use quorate_mvcc::{Failure, KvHash, Revision};

use crate::harness::{Cluster, check_outputs, compact, describe, id_of, put, sent_messages};

const STEPS: u32 = 200;
/// A few operators must be able to ask at once, and a flood of requests must not pile up.
const MIN_PENDING: usize = 6;
const MAX_PENDING: usize = 160;

struct Hashes {
    cluster: Cluster,
    /// For each client, the revision that it has named, and the store's when it asked.
    pending: BTreeMap<RequestToken, (Option<Revision>, Revision)>,
    /// The right hashes, each with its revision and that of its compaction.
    right: BTreeSet<(u64, Revision, Revision)>,
    /// The hashes of the whole state that clients have got.
    whole: BTreeMap<u64, Revision>,
    answers_to_peers: u64,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let step_bytes = if drill.one_in(3) { drill.magnitude(1..=u64::MAX) } else { 1 };
    let cluster = Cluster::with_leader(1, &|config| config.upkeep_bytes = step_bytes as usize);
    let mut hashes = Hashes {
        cluster,
        pending: BTreeMap::new(),
        right: BTreeSet::new(),
        whole: BTreeMap::new(),
        answers_to_peers: 0,
    };
    let actions = drill.pick(&[8, 16, 60]);
    while drill.next_step(STEPS) {
        let store = hashes.cluster.member(0).store();
        let revision = Revision((store.revision().0 + drill.pick(&[-2, -1, 0, 0, 0, 1])).max(1));
        let compacted = Revision(store.compact_revision().0 + drill.pick(&[-1, 0, 0, 0, 1]));
        match drill.within(0..=actions) {
            0 | 1 => hashes.write(drill)?,
            2 => hashes.request(revision, drill)?,
            3 => hashes.request_as_peer(revision, compacted, drill),
            4 if drill.one_in(3) => hashes.cancel(drill)?,
            _ => hashes
                .cluster
                .fire(0, drill.weighted(&[(7, Timer::Compaction), (1, Timer::Upkeep)])),
        }
        hashes.check_answers()?;
    }
    hashes.finish_work()?;
    hashes.answers_to_peers = 0;
    let store = hashes.cluster.member(0).store();
    hashes.request_as_peer(store.revision(), store.compact_revision(), drill);
    hashes.finish_work()?;
    drill.observe(&hashes.right);
    require(hashes.answers_to_peers > 0, "late-hash", || "a peer gets no hash".to_owned())
}

impl Hashes {
    fn write(&mut self, drill: &mut Drill) -> Checked {
        let store = self.cluster.member(0).store();
        let request = match store.compact_revision() < store.revision() && drill.one_in(2) {
            true => compact(store.revision()),
            false => put(drill.pick(&["a", "b", "c"]), "v"),
        };
        if matches!(request, Request::Compact(_)) && !self.pending.is_empty() {
            drill.mark("maintenance-drill:hash-overtaken");
        }
        drill.note(|| format!("a client sends {}", describe(&request)));
        self.cluster.call(0, request).map_err(failed)?;
        for revision in BTreeSet::from_iter(self.pending.values().map(|(named, _)| *named)) {
            self.learn(revision);
        }
        Ok(())
    }

    fn request(&mut self, revision: Revision, drill: &mut Drill) -> Checked {
        let request =
            drill.pick(&[Request::Hash, Request::HashKv(None), Request::HashKv(Some(revision))]);
        let named = if let Request::HashKv(named) = request { named } else { None };
        let count = if drill.one_in(80) { MAX_PENDING + 1 } else { 1 };
        drill.note(|| format!("clients send {count} of {request:?}"));
        self.learn(named);
        for _ in 0..count {
            let token = self.cluster.request(0, request.clone());
            self.pending.insert(token, (named, self.cluster.member(0).store().revision()));
        }
        self.check_answers()?;
        at_most("pending-hashes", self.pending.len(), MAX_PENDING)
    }

    /// A peer repeats its request until it has the answer, which must not crowd out the clients.
    fn request_as_peer(&mut self, revision: Revision, compacted: Revision, drill: &mut Drill) {
        let from = id_of(drill.pick(&[1, 2]));
        drill.note(|| {
            format!("a peer wants the hash from revision {} to {}", compacted.0, revision.0)
        });
        self.learn(Some(revision));
        for _ in 0..drill.weighted(&[(15, 1), (1, 40)]) {
            let message = StoreMessage::WantHash { revision, compacted };
            self.cluster.deliver(PeerMessage::Store { from, to: id_of(0), message });
        }
    }

    fn cancel(&mut self, drill: &mut Drill) -> Checked {
        let Some(token) = drill.any(self.pending.keys().copied()) else { return Ok(()) };
        drill.note(|| "a waiting client leaves".to_owned());
        self.pending.remove(&token);
        self.cluster.with_member(0, |member, _| member.cancel_hashes(|it| it == token));
        same(
            "end-of-cancelled-hash",
            self.cluster.replies.remove(&token),
            Some(Err(Error::TimedOut)),
        )
    }

    /// Each revision has one record, and a step reads at least one. A hash may pass them a few times.
    fn finish_work(&mut self) -> Checked {
        let records = self.cluster.member(0).store().revision().0 as usize;
        for _ in 0..4 * (records + 1) * (self.pending.len() + 3) {
            if !self.cluster.member(0).has_pending_work() {
                break;
            }
            self.cluster.fire(0, Timer::Compaction);
            self.check_answers()?;
        }
        require(self.pending.is_empty(), "late-hash", || "a client's hash does not end".to_owned())
    }

    fn check_answers(&mut self) -> Checked {
        self.cluster.settle();
        while let Some((token, answer)) = self.cluster.replies.pop_first() {
            let (named, then) = self.pending.remove(&token).expect("a request has one answer");
            let is_right = match answer.as_ref().map(|response| &response.body) {
                Ok(ResponseBody::HashKv(it)) => {
                    self.right.contains(&(it.hash, it.hash_revision, it.compact_revision))
                        && named.map_or(it.hash_revision >= then, |named| it.hash_revision == named)
                }
                Ok(ResponseBody::Hash { revision, hash }) => {
                    // Only the keys change here, so two hashes are equal only for the same revision.
                    *revision >= then
                        && self.whole.insert(*hash, *revision).is_none_or(|it| it == *revision)
                }
                Ok(_) => false,
                Err(Error::TooManyRequests) => self.pending.len() >= MIN_PENDING,
                Err(error) => self.learn(named) == Some(*error),
            };
            require(is_right, "hash", || {
                format!("a client gets a wrong hash or refusal\n{answer:?}")
            })?;
        }
        for (_, sent) in sent_messages(&self.cluster) {
            if let PeerMessage::Store {
                message: StoreMessage::Hash { revision, compacted, hash },
                ..
            } = *sent
            {
                self.answers_to_peers += 1;
                let is_right = self.right.contains(&(hash, revision, compacted));
                require(is_right, "hash-for-peer", || "a peer gets a wrong hash".to_owned())?;
            }
        }
        let rests = !self.pending.is_empty() && !self.cluster.member(0).has_pending_work();
        require(!rests, "pauses-with-hashes", || "the member rests while a hash waits".to_owned())?;
        check_outputs(&mut self.cluster)
    }

    /// Notes the hash that the store gives at once, or returns its refusal.
    fn learn(&mut self, revision: Option<Revision>) -> Option<Error> {
        match self.cluster.member(0).store().reader(&self.cluster.nodes[0].disk).hash_kv(revision) {
            Ok(KvHash { hash, hash_revision, compact_revision, .. }) => {
                self.right.insert((hash, hash_revision, compact_revision));
                None
            }
            Err(Failure::Refused(error)) => Some(error.into()),
            Err(other) => panic!("an undamaged store has no hash: {other:?}"),
        }
    }
}
