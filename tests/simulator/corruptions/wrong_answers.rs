//! Corruptions of answers. Each uses acknowledged operations, never the checker, to make sure that
//! its result is wrong.

use quorate_history::{
    CompareTarget, Data, EtcdOp, EtcdResponse, KeyValue, LeaseId, OpResult, Range, Revision, Step,
    Txn, Version,
};

use super::Corruption;
use super::editable_history::EditableHistory;

const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";
const FUTURE: &str = "etcdserver: mvcc: required revision is a future revision";
const NO_LEASE: &str = "etcdserver: requested lease not found";

pub(crate) const ALL: &[(&str, Corruption)] = &[
    ("a stale read: the answer of an earlier one", |it, at| {
        let earlier = earlier_answer(it, at)?;
        let answer = it.answer(earlier)?.clone();
        let is_stale = answer.revision?.0 < it.known_before(at)?;
        is_stale.then(|| *it.answer_mut(at).expect("it was answered") = answer)
    }),
    ("stale keys at the newest revision", |it, at| {
        let earlier = earlier_answer(it, at)?;
        let (old, new) = (it.answer(earlier)?.response.clone(), it.answer(at)?.response.clone());
        // The missing write was acknowledged.
        let EtcdResponse::Range(answer) = &new else { return None };
        let newest = answer.kvs.iter().flatten().filter_map(|kv| Some(kv.modified?.0)).max()?;
        (old != new && it.is_acknowledged(newest)).then_some(())?;
        it.answer_mut(at)?.response = old;
        Some(())
    }),
    ("a read from the future", |it, at| {
        // Takes the answer of an equal read that was invoked after this one completed.
        let is_read = |index: &usize| it.calls[*index].op == it.calls[at].op;
        linear_range(it, at)?;
        let completed = it.calls[at].completed;
        let mut later = (at + 1..it.calls.len()).filter(is_read);
        let later = later.find(|&index| {
            it.revision(index).is_some_and(|revision| {
                it.writer(revision).is_some_and(|writer| it.calls[writer].invoked > completed)
            })
        })?;
        let answer = it.answer(later)?.clone();
        *it.answer_mut(at)? = answer;
        Some(())
    }),
    ("a revision that goes back", |it, at| {
        linear_range(it, at)?;
        let known = it.known_before(at).filter(|known| *known > 2)?;
        it.answer_mut(at)?.revision = Some(Revision(known - 1));
        Some(())
    }),
    ("a revision that nobody made", |it, at| {
        // Auth operations are not checked against revisions, so this takes a range.
        linear_range(it, at)?;
        let beyond = it.max_revision() + 1 + it.calls.len() as u64;
        it.answer_mut(at)?.revision = Some(Revision(beyond));
        Some(())
    }),
    ("two owners of one revision", |it, at| {
        let other = it.calls.iter().position(|call| matches!(call.op, EtcdOp::Put(_)))?;
        let revision = it.revision(other)?;
        (is_put(it, at) && other != at && it.revision(at)? != revision).then_some(())?;
        it.answer_mut(at)?.revision = Some(Revision(revision));
        Some(())
    }),
    ("a write with the revision before its own", |it, at| {
        let revision = it.revision(at).filter(|_| is_put(it, at))?;
        it.writer(revision - 1)?;
        it.answer_mut(at)?.revision = Some(Revision(revision - 1));
        Some(())
    }),
    ("a lost write: its key is as it was before", |it, at| {
        // The put is acknowledged, and somebody reads the key's former version later.
        let revision = it.revision(at).filter(|_| is_put(it, at))?;
        let seen = |kv: &KeyValue| kv.modified == Some(Revision(revision));
        let reader = it.reader(at, seen)?;
        let kvs = it.range(reader)?.kvs.as_mut()?;
        let kv = kvs.iter_mut().find(|kv| seen(kv))?;
        let before = kv.version.filter(|version| version.0 > 1)?;
        (kv.version, kv.modified) = (Some(Version(before.0 - 1)), Some(Revision(revision - 1)));
        Some(())
    }),
    ("a write that was said to have failed, and is there", |it, at| {
        let revision = it.revision(at).filter(|_| is_put(it, at))?;
        let value = match &it.calls[at].op {
            EtcdOp::Put(put) if !put.ignore_value => put.value.clone(),
            _ => return None,
        };
        // Nobody else wrote that value.
        (it.writers_of(&value) == 1).then_some(())?;
        it.reader(at, |kv| {
            kv.modified == Some(Revision(revision)) && kv.value.as_ref() == Some(&value)
        })?;
        it.refuse(at, "etcdserver: request timed out")
    }),
    ("a value that nobody wrote", |it, at| {
        let EtcdOp::Range(Range { keys_only: false, .. }) = it.calls[at].op else { return None };
        it.kv(at)?.value = Some("never".into());
        Some(())
    }),
    ("a mod revision too high", |it, at| {
        let revision = it.revision(at)?;
        it.kv(at)?.modified = Some(Revision(revision + 1));
        Some(())
    }),
    ("a mod revision of another write", |it, at| {
        let modified = it.kv(at)?.modified?.0;
        let writer = it.writer(modified - 1)?;
        let key = it.kv(at)?.key.clone();
        (!writes(&it.calls[writer].op, &key)).then_some(())?;
        it.kv(at)?.modified = Some(Revision(modified - 1));
        Some(())
    }),
    ("a create revision of another write", |it, at| {
        let create = it.kv(at)?.create?.0;
        let writer = it.writer(create - 1)?;
        let key = it.kv(at)?.key.clone();
        (!writes(&it.calls[writer].op, &key)).then_some(())?;
        it.kv(at)?.create = Some(Revision(create - 1));
        Some(())
    }),
    ("a version of 0", |it, at| {
        it.kv(at)?.version = Some(Version(0));
        Some(())
    }),
    ("a version beyond all revisions", |it, at| {
        let revision = it.revision(at)?;
        it.kv(at)?.version = Some(Version(revision + 1));
        Some(())
    }),
    ("a key with a lease that nobody attached", |it, at| {
        it.kv(at)?.lease = Some(LeaseId(i64::MAX - 7));
        Some(())
    }),
    ("a key that was not asked for", |it, at| {
        it.kv(at)?.key = "~another".into();
        Some(())
    }),
    ("a key twice", |it, at| {
        let answer = it.range(at)?;
        let kvs = answer.kvs.as_mut()?;
        kvs.push(kvs.first()?.clone());
        answer.count.as_mut().map(|count| *count += 1)
    }),
    ("a key left out, and counted", |it, at| {
        let answer = it.range(at)?;
        answer.kvs.as_mut()?.pop().map(|_| ())
    }),
    ("a transaction that is seen by half", |it, at| {
        // Two keys of one revision, one of which is missing.
        linear_range(it, at)?;
        let kvs = it.range(at)?.kvs.as_ref()?;
        let last = kvs.last()?.modified?;
        let is_pair = kvs.iter().filter(|kv| kv.modified == Some(last)).count() > 1;
        (is_pair && it.is_acknowledged(last.0)).then_some(())?;
        let answer = it.range(at)?;
        answer.kvs.as_mut()?.pop();
        answer.count.as_mut().map(|count| *count -= 1)
    }),
    ("keys in another order", |it, at| {
        let EtcdOp::Range(Range { sort: None, .. }) = &it.calls[at].op else { return None };
        let kvs = it.range(at)?.kvs.as_mut().filter(|kvs| kvs.len() > 1)?;
        kvs.swap(0, 1);
        Some(())
    }),
    ("fewer keys counted than shown", |it, at| {
        let answer = it.range(at)?;
        let shown = answer.kvs.as_ref()?.len() as u64;
        answer.count = Some(shown.checked_sub(1)?);
        Some(())
    }),
    ("more, where no limit was", |it, at| {
        let EtcdOp::Range(Range { limit: 0, .. }) = &it.calls[at].op else { return None };
        it.range(at)?.more = Some(true);
        Some(())
    }),
    ("a previous value that never was", |it, at| {
        match &mut it.answer_mut(at)?.response {
            EtcdResponse::Put(answer) => {
                answer.prev_kv.as_mut()?.as_mut()?.value = Some("never".into());
            }
            EtcdResponse::DeleteRange(answer) => {
                answer.prev_kvs.as_mut()?.first_mut()?.value = Some("never".into());
            }
            _ => return None,
        }
        Some(())
    }),
    ("more keys deleted than there ever were", |it, at| {
        match &mut it.answer_mut(at)?.response {
            EtcdResponse::DeleteRange(answer) => answer.deleted = Some(1_000_000),
            _ => return None,
        }
        Some(())
    }),
    ("a compare that went the other way", |it, at| {
        // The compared mod revision is that of an acknowledged write.
        let EtcdOp::Txn(Txn { compare, .. }) = &it.calls[at].op else { return None };
        let [compare] = &compare[..] else { return None };
        let CompareTarget::Mod(asked) = compare.target else { return None };
        (asked.0 > 0 && it.is_acknowledged(asked.0)).then_some(())?;
        match &mut it.answer_mut(at)?.response {
            EtcdResponse::Txn(answer) if answer.succeeded == Some(true) => {
                (answer.succeeded, answer.responses) = (Some(false), None);
            }
            _ => return None,
        }
        Some(())
    }),
    ("a transaction with an answer too few", |it, at| match &mut it.answer_mut(at)?.response {
        EtcdResponse::Txn(answer) => answer.responses.as_mut()?.pop().map(|_| ()),
        _ => None,
    }),
    ("a refusal for a compaction that nobody asked for", |it, at| {
        let asked = |it: &EditableHistory, at: usize| match &it.calls[at].op {
            EtcdOp::Range(Range { at: Some(at), .. }) if at.0 > 0 => Some(at.0),
            _ => None,
        };
        let asked = asked(it, at)?;
        it.answer(at)?;
        let compacted = it.calls.iter().filter_map(|call| match &call.op {
            EtcdOp::Compact { at } => Some(at.0),
            _ => None,
        });
        (compacted.max().unwrap_or(0) <= asked).then_some(())?;
        it.refuse(at, COMPACTED)
    }),
    ("a revision refused as future that was there", |it, at| {
        let EtcdOp::Range(Range { at: Some(asked), serializable: false, .. }) = it.calls[at].op
        else {
            return None;
        };
        (it.answer(at).is_some() && asked.0 <= it.known_before(at)?).then_some(())?;
        it.refuse(at, FUTURE)
    }),
    ("a lease that expired early", |it, at| {
        let lease = renewal(it, at)?;
        let granted = it.grant_of(lease)?;
        (it.calls[granted].completed < it.calls[at].invoked).then_some(())?;
        // A later renewal succeeds, so the lease was alive all the time.
        let completed = it.calls[at].completed;
        (at + 1..it.calls.len()).find(|&later| {
            it.calls[later].invoked > completed && renewal(it, later) == Some(lease)
        })?;
        it.refuse(at, NO_LEASE)
    }),
    ("a lease renewed for another time than it was granted for", |it, at| {
        let lease = renewal(it, at)?;
        it.grant_of(lease)?;
        match &mut it.answer_mut(at)?.response {
            EtcdResponse::Lease(answer) => answer.ttl = answer.ttl.map(|ttl| ttl + 500),
            _ => return None,
        }
        Some(())
    }),
    ("a lease renewed after its end", |it, at| {
        let EtcdOp::LeaseRevoke { id } = it.calls[at].op else { return None };
        it.answer(at)?;
        it.grant_of(id)?;
        let completed = it.calls[at].completed;
        let later = (at + 1..it.calls.len()).find(|&later| {
            it.calls[later].invoked > completed
                && it.calls[later].end.is_some()
                && it.calls[later].op == EtcdOp::LeaseKeepAlive { id }
        })?;
        let example = (0..it.calls.len()).find(|&index| renewal(it, index).is_some())?;
        let answer = it.answer(example)?.clone();
        let end = it.calls[later].end?;
        *it.step(end) = Step::Ok(OpResult::Etcd(answer));
        Some(())
    }),
    ("a lock held by a key that nobody put", |it, at| {
        match &mut it.answer_mut(at)?.response {
            EtcdResponse::Lock(answer) => answer.key = Some("~nobody".into()),
            _ => return None,
        }
        Some(())
    }),
    ("a lock held by who has given it up", |it, at| {
        // The previous holder's answer gets the same revision.
        let lock =
            |it: &EditableHistory, at: usize| match (&it.calls[at].op, &it.answer(at)?.response) {
                (EtcdOp::Lock { name, .. }, EtcdResponse::Lock(answer)) => {
                    Some((name.clone(), answer.key.clone()?))
                }
                _ => None,
            };
        let (name, key) = lock(it, at)?;
        let other = (0..at).rev().find_map(|before| {
            lock(it, before).filter(|(other, before)| *other == name && *before != key)
        });
        let other = other?.1;
        match &mut it.answer_mut(at)?.response {
            EtcdResponse::Lock(answer) => answer.key = Some(other),
            _ => return None,
        }
        Some(())
    }),
];

fn is_put(it: &EditableHistory, at: usize) -> bool {
    matches!(it.calls[at].op, EtcdOp::Put(_))
}

/// An answered range that has to see all that was acknowledged before.
fn linear_range(it: &EditableHistory, at: usize) -> Option<()> {
    let EtcdOp::Range(Range { serializable: false, at: None, .. }) = it.calls[at].op else {
        return None;
    };
    it.answer(at).map(|_| ())
}

/// An earlier answer to the same range.
fn earlier_answer(it: &EditableHistory, at: usize) -> Option<usize> {
    linear_range(it, at)?;
    let before = (0..at).rev();
    before.into_iter().find(|&other| {
        it.calls[other].op == it.calls[at].op
            && it
                .answer(other)
                .is_some_and(|answer| answer.revision != it.answer(at).unwrap_or(answer).revision)
    })
}

/// The lease that was renewed.
fn renewal(it: &EditableHistory, at: usize) -> Option<LeaseId> {
    match (&it.calls[at].op, &it.answer(at)?.response) {
        (EtcdOp::LeaseKeepAlive { id }, EtcdResponse::Lease(answer)) if answer.ttl? > 0 => {
            Some(*id)
        }
        _ => None,
    }
}

/// Whether an operation may write a key.
fn writes(op: &EtcdOp, key: &Data) -> bool {
    match op {
        EtcdOp::Put(put) => put.key == *key,
        EtcdOp::Txn(_) | EtcdOp::DeleteRange(_) | EtcdOp::LeaseRevoke { .. } => true,
        _ => false,
    }
}

impl EditableHistory {
    /// The put that was acknowledged with a revision.
    fn writer(&self, revision: u64) -> Option<usize> {
        (0..self.calls.len())
            .find(|&index| is_put(self, index) && self.revision(index) == Some(revision))
    }

    fn is_acknowledged(&self, revision: u64) -> bool {
        self.writer(revision).is_some()
    }

    /// A range after an operation that showed such a key.
    fn reader(&mut self, at: usize, shows: impl Fn(&KeyValue) -> bool) -> Option<usize> {
        (at + 1..self.calls.len()).find(|&index| {
            self.range(index).is_some_and(|answer| answer.kvs.iter().flatten().any(&shows))
        })
    }

    /// How many operations may write a value.
    fn writers_of(&self, value: &Data) -> usize {
        fn writes(op: &EtcdOp, value: &Data) -> bool {
            match op {
                EtcdOp::Put(put) => put.value == *value,
                EtcdOp::Txn(txn) => txn.then.iter().chain(&txn.or_else).any(|op| writes(op, value)),
                _ => false,
            }
        }
        self.calls.iter().filter(|call| writes(&call.op, value)).count()
    }

    /// The only grant of a lease.
    fn grant_of(&self, lease: LeaseId) -> Option<usize> {
        let is_grant = |index: &usize| match self.calls[*index].op {
            EtcdOp::LeaseGrant { id, .. } => id == lease,
            _ => false,
        };
        let mut grants = (0..self.calls.len()).filter(is_grant);
        let only = grants.next().filter(|_| grants.next().is_none())?;
        self.answer(only).map(|_| only)
    }
}
