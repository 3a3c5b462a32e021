//! A member takes one hash after the other without a pause, those of clients first. Each equals the
//! hash that the store gives in one step, whatever is written or compacted meanwhile.

use quorate_drill::Checked;
use quorate_member::{
    Error, PeerMessage, Request, RequestToken, ResponseBody, StoreMessage, Timer,
};
use quorate_mvcc::{CompactRequest, Failure, KvHash, Revision};
use quorate_raft::NodeId;

use crate::member_checks::{check_outputs, sent_messages};
use crate::member_harness::{Cluster, id_of, is_in_state, put};
use quorate_drill::Drill;
use quorate_drill::verdict::{require, same};

const STEPS: u32 = 250;
/// A member's limit on pending hashes lies between these.
const MIN_PENDING: usize = 16;
const MAX_PENDING: usize = 64;

struct Hashes {
    cluster: Cluster,
    /// Whether a step reads only one record. Otherwise it reads the whole store.
    has_short_steps: bool,
    /// In the order in which they are due.
    pending: Vec<PendingHash>,
}

struct PendingHash {
    requester: Requester,
    revision: Option<Revision>,
    expected: KvHash,
    turns: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Requester {
    Client(RequestToken),
    Peer(NodeId),
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let has_short_steps = !drill.one_in(4);
    let cluster = Cluster::with_leader(1, &|config| {
        // A member without peers compares nothing, however often that is due.
        config.compare_every_ns = 1;
        if has_short_steps {
            config.upkeep_bytes = 1;
        }
    });
    let mut hashes = Hashes { cluster, has_short_steps, pending: Vec::new() };
    let actions = drill.pick(&[8, 16, 60]);
    while drill.next_step(STEPS) {
        match drill.within(0..=actions) {
            0 | 1 => hashes.write(drill)?,
            2 if drill.one_in(60) => (0..=MAX_PENDING).try_for_each(|_| hashes.request(drill))?,
            2 => hashes.request(drill)?,
            3 => hashes.request_as_peer(drill),
            4 if drill.one_in(3) => hashes.cancel(drill)?,
            _ => hashes.take_turn(drill)?,
        }
        hashes.check_rest()?;
    }
    Ok(())
}

impl Hashes {
    fn write(&mut self, drill: &mut Drill) -> Checked {
        let store = self.cluster.member(0).store();
        let request = match store.compact_revision() < store.revision() && drill.one_in(2) {
            true => Request::Compact(CompactRequest { revision: store.revision() }),
            false => put(drill.pick(&["a", "b", "c"]), "v"),
        };
        drill.note(|| format!("a client sends {request:?}"));
        same("refusal", self.cluster.call(0, request).err(), None)
    }

    fn request(&mut self, drill: &mut Drill) -> Checked {
        let revision = drill.one_in(3).then(|| self.draw_revision(drill));
        let is_of_all = revision.is_none() && drill.one_in(2);
        let request = if is_of_all { Request::Hash } else { Request::HashKv(revision) };
        drill.note(|| format!("a client sends {request:?}"));
        let token = self.cluster.request(0, request);
        let refusal = self.cluster.replies.remove(&token).and_then(Result::err);
        if refusal == Some(Error::TooManyRequests) && self.pending.len() >= MIN_PENDING {
            return Ok(());
        }
        let expected = self.hash_at_once(revision);
        same("refusal-of-hash", refusal, expected.err())?;
        if let Ok(expected) = expected {
            let requester = Requester::Client(token);
            self.pending.push(PendingHash { requester, revision, expected, turns: 0 });
            self.pending.sort_by_key(|hash| matches!(hash.requester, Requester::Peer(_)));
        }
        same("hashes-are-limited", self.pending.len() <= MAX_PENDING, true)
    }

    /// The member ignores a repeated request, and one for a history that it does not have.
    fn request_as_peer(&mut self, drill: &mut Drill) {
        let from = id_of(drill.pick(&[1, 2]));
        let revision = self.draw_revision(drill);
        let own = self.cluster.member(0).store().compact_revision();
        let compacted = Revision(own.0 + drill.pick(&[-1, 0, 0, 0, 1]));
        let message = StoreMessage::WantHash { revision, compacted };
        drill.note(|| format!("{from:?} sends {message:?}"));
        self.cluster.deliver(PeerMessage::Store { from, to: id_of(0), message });
        let requester = Requester::Peer(from);
        let revision = Some(revision);
        if let Ok(expected) = self.hash_at_once(revision)
            && compacted == own
            && self.pending.iter().all(|hash| hash.requester != requester)
        {
            self.pending.push(PendingHash { requester, revision, expected, turns: 0 });
        }
    }

    fn cancel(&mut self, drill: &mut Drill) -> Checked {
        let Some(position) = drill.any(0..self.pending.len()) else { return Ok(()) };
        let Requester::Client(token) = self.pending[position].requester else { return Ok(()) };
        drill.note(|| format!("the client of {token:?} leaves"));
        self.pending.remove(position);
        self.cluster.with_member(0, |member, _| member.cancel_hashes(|it| it == token));
        let refusal = self.cluster.replies.remove(&token).and_then(Result::err);
        same("end-of-cancelled-hash", refusal, Some(Error::TimedOut))
    }

    fn take_turn(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "the member takes a step of long work".to_owned());
        self.cluster.now += 1;
        self.cluster.fire(0, drill.weighted(&[(7, Timer::Compaction), (1, Timer::Upkeep)]));
        self.cluster.settle();
        if self.pending.is_empty() {
            return Ok(());
        }
        let mut hash = self.pending.remove(0);
        let store = self.cluster.member(0).store();
        let is_overtaken = hash.expected.compact_revision != store.compact_revision();
        // Each revision has one record. A merge may make the hash pass them again.
        let max_turns = if self.has_short_steps { 4 * store.revision().0 } else { 2 };
        match hash.requester {
            Requester::Peer(_) if is_overtaken => return Ok(()),
            Requester::Client(token) if is_overtaken && hash.turns == 0 => {
                drill.mark("maintenance-drill:hash-overtaken");
                match self.hash_at_once(hash.revision) {
                    Ok(expected) => hash.expected = expected,
                    Err(error) => {
                        let refusal = self.cluster.replies.remove(&token).and_then(Result::err);
                        return same("refusal-of-hash", refusal, Some(error));
                    }
                }
            }
            _ => {}
        }
        if let Some(checked) = self.take_answer(&hash) {
            drill.observe(hash.expected.hash);
            return checked;
        }
        hash.turns += 1;
        let is_in_time = hash.turns < max_turns;
        self.pending.insert(0, hash);
        require(is_in_time, "late-hash", || {
            format!("the first hash in line has no answer after {max_turns} steps")
        })
    }

    /// Judges the answer, if it has come.
    fn take_answer(&mut self, pending: &PendingHash) -> Option<Checked> {
        let KvHash { hash, hash_revision, compact_revision: compacted, .. } = pending.expected;
        match pending.requester {
            Requester::Client(token) => {
                let found = self.cluster.replies.remove(&token)?.map(|response| response.body);
                if let Ok(ResponseBody::Hash { revision, .. }) = found {
                    return Some(same("hashed-revision", revision, hash_revision));
                }
                let revision = self.cluster.member(0).store().revision();
                let expected = ResponseBody::HashKv(KvHash { revision, ..pending.expected });
                Some(same("hash", found, Ok(expected)))
            }
            Requester::Peer(to) => {
                let found = sent_messages(&self.cluster).next()?.1.clone();
                self.cluster.records.clear();
                let message = StoreMessage::Hash { revision: hash_revision, compacted, hash };
                let expected = PeerMessage::Store { from: id_of(0), to, message };
                Some(same("hash-for-peer", found, expected))
            }
        }
    }

    /// Nothing else was answered, and the member goes on if hashes are left.
    fn check_rest(&mut self) -> Checked {
        same("answer-out-of-turn", self.cluster.replies.pop_first(), None)?;
        same("message-out-of-turn", sent_messages(&self.cluster).next(), None)?;
        let member = self.cluster.member(0);
        let has_hashes = !self.pending.is_empty();
        same("pauses-with-hashes", has_hashes && !member.has_pending_work(), false)?;
        let is_hashing = is_in_state(member, "hashing");
        same("is-hashing", is_hashing, has_hashes)?;
        check_outputs(&mut self.cluster)
    }

    fn draw_revision(&self, drill: &mut Drill) -> Revision {
        let newest = self.cluster.member(0).store().revision();
        Revision((newest.0 + drill.pick(&[-2, -1, 0, 0, 0, 1])).max(1))
    }

    fn hash_at_once(&self, revision: Option<Revision>) -> Result<KvHash, Error> {
        let reader = self.cluster.member(0).store().reader(&self.cluster.nodes[0].disk);
        reader.hash_kv(revision).map_err(|failure| match failure {
            Failure::Refused(error) => Error::Store(error),
            other => panic!("an undamaged store has no hash: {other:?}"),
        })
    }
}
