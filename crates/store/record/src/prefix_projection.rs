//! Turns the history of some keys of a shared store into the history of a store that has only these
//! keys.
//!
//! The checker's store starts empty at revision 1, and some operation of the history has to make
//! each further revision. So the revisions that changed our keys become 2, 3, …, and every other
//! revision stands for the last of ours before it. That keeps the order of all revisions, and the
//! state of our keys at each. Only a watch of all our keys shows which revisions are ours, since
//! leases end and unanswered writes take effect unseen; the caller has to cut the history where
//! that watch ends.

use std::collections::{BTreeMap, BTreeSet};

use quorate_history::{
    CompareTarget, Data, EtcdOp, EtcdResponse, Event, EventKind, KeyValue, Op, OpResult, Revision,
    Step,
};

/// The checker judges errors that contain these strings.
const COMPACTED_ERROR: &str = "required revision has been compacted";
const FUTURE_REVISION_ERROR: &str = "required revision is a future revision";

/// The keys under our prefix, and their revisions.
pub(crate) struct Projection<'a> {
    prefix: &'a str,
    /// The revisions of the cluster that changed our keys, in order.
    revisions: Vec<u64>,
}

impl<'a> Projection<'a> {
    /// Collects every revision that an answer or an event shows as a change, so that the checker
    /// still sees a change that the watch of all keys has missed.
    pub(crate) fn of(events: &mut [Event], prefix: &'a str) -> Self {
        let mut own = BTreeSet::new();
        for step in events.iter_mut().filter_map(step_of) {
            if let Step::Ok(OpResult::Etcd(result)) = step
                && has_written(&result.response)
            {
                own.extend(result.revision);
            }
            for_each_key(step, &mut |kv| own.extend(kv.create.into_iter().chain(kv.modified)));
        }
        let revisions = own.into_iter().map(|revision| revision.0);
        Self { prefix, revisions: revisions.filter(|revision| *revision > 1).collect() }
    }

    /// Pairs of a revision of the history and the cluster's, wherever their difference changes.
    pub(crate) fn revision_pairs(&self) -> Vec<[u64; 2]> {
        let mut pairs: Vec<_> = (2..).zip(&self.revisions).map(|(new, old)| [new, *old]).collect();
        pairs.dedup_by_key(|[new, old]| *old - *new);
        pairs
    }

    /// Renumbers all revisions, and takes the prefix off all keys.
    pub(crate) fn apply(&self, events: &mut [Event]) {
        let refused_as_future = events.iter().filter_map(|event| match &event.kind {
            EventKind::Operation { id, step: Step::Fail(error), .. } => {
                error.contains(FUTURE_REVISION_ERROR).then_some(*id)
            }
            _ => None,
        });
        let refused_as_future: BTreeSet<_> = refused_as_future.collect();
        for event in events.iter_mut() {
            let EventKind::Operation { id, step, .. } = &mut event.kind else { continue };
            for_each_key(step, &mut |kv| {
                self.strip(&mut kv.key, &mut None);
                self.round_down(&mut kv.create);
                self.round_down(&mut kv.modified);
            });
            match step {
                Step::Invoke(Op::Etcd(op)) => self.request(op, refused_as_future.contains(id)),
                Step::Ok(OpResult::Etcd(result)) => self.round_down(&mut result.revision),
                Step::Watch(response) => {
                    self.round_down(&mut response.revision);
                    self.round_up(&mut response.compact_revision);
                }
                _ => {}
            }
        }
        excuse_repeated_compactions(events);
    }

    /// Projects a request. A revision that was refused as a future one has to stay in the future.
    fn request(&self, op: &mut EtcdOp, is_future: bool) {
        let requested = |at| if is_future { self.at_or_after(at) } else { self.at_or_before(at) };
        match op {
            EtcdOp::Put(put) => self.strip(&mut put.key, &mut None),
            EtcdOp::DeleteRange(delete) => self.strip(&mut delete.key, &mut delete.range_end),
            EtcdOp::Range(range) => {
                self.strip(&mut range.key, &mut range.range_end);
                range.at = range.at.map(requested);
                self.round_up(&mut range.min_mod);
                self.round_up(&mut range.min_create);
                self.round_down(&mut range.max_mod);
                self.round_down(&mut range.max_create);
            }
            EtcdOp::Txn(txn) => {
                for compare in &mut txn.compare {
                    self.strip(&mut compare.key, &mut compare.range_end);
                    // Clients compare only with 0 and with revisions of their keys, which map
                    // exactly.
                    if let CompareTarget::Create(it) | CompareTarget::Mod(it) = &mut compare.target
                    {
                        *it = self.at_or_before(*it);
                    }
                }
                let ops = txn.then.iter_mut().chain(&mut txn.or_else);
                ops.for_each(|op| self.request(op, is_future));
            }
            EtcdOp::Compact { at } => *at = requested(*at),
            EtcdOp::Watch(watch) => {
                self.strip(&mut watch.key, &mut watch.range_end);
                self.round_up(&mut watch.start);
            }
            _ => {}
        }
    }

    /// Removes the prefix. A key outside it, which only a wrong answer has, must not pass for ours.
    fn strip(&self, key: &mut Data, range_end: &mut Option<Data>) {
        for key in range_end.iter_mut().chain([key]) {
            *key = match key.strip_prefix(self.prefix.as_bytes()) {
                Some(rest) => rest.into(),
                None => [b"outside the prefix: ", &key[..]].concat().into(),
            };
        }
    }

    /// Maps a cluster revision to the last history revision at or before it. 0 means none, and
    /// stays 0.
    fn at_or_before(&self, revision: Revision) -> Revision {
        let own = self.revisions.partition_point(|own| *own <= revision.0) as u64;
        Revision(if revision.0 == 0 { 0 } else { 1 + own })
    }

    fn at_or_after(&self, revision: Revision) -> Revision {
        let before = revision.0.checked_sub(1).map(|before| self.at_or_before(Revision(before)));
        Revision(before.map_or(0, |before| before.0 + 1))
    }

    fn round_down(&self, revision: &mut Option<Revision>) {
        *revision = revision.map(|revision| self.at_or_before(revision));
    }

    fn round_up(&self, revision: &mut Option<Revision>) {
        *revision = revision.map(|revision| self.at_or_after(revision));
    }
}

/// The highest revision that an event shows the store to have had.
pub(crate) fn shown_revision(event: &Event) -> u64 {
    let revision = match &event.kind {
        EventKind::Operation { step: Step::Ok(OpResult::Etcd(result)), .. } => result.revision,
        EventKind::Operation { step: Step::Watch(response), .. } => response.revision,
        _ => None,
    };
    revision.unwrap_or_default().0
}

/// Removes the observations that a foreign compaction may explain, since the checker sees no such
/// compaction: canceled watches, refusals, and events without a previous value. `is_uncompacted`
/// means that `first`, the revision before the run and the oldest that a request names, is still
/// readable.
pub(crate) fn excuse_compactions(events: &mut Vec<Event>, first: u64, is_uncompacted: bool) {
    events.retain_mut(|event| match step_of(event) {
        Some(Step::Fail(error)) if !is_uncompacted && error.contains(COMPACTED_ERROR) => {
            *error = "refused because of a compaction, which may be another client's".into();
            true
        }
        Some(Step::Watch(response)) => {
            for event in &mut response.events {
                event.prev_kv.take_if(|previous| !is_uncompacted && previous.is_none());
            }
            // A watch at a member that lags may resume before the first revision.
            response.compact_revision.is_none_or(|at| is_uncompacted && at.0 > first)
        }
        _ => true,
    });
}

/// Two compactions may map to one revision of the history, where only one can succeed. The later
/// one gets an unknown outcome.
fn excuse_repeated_compactions(events: &mut [Event]) {
    let (mut requested, mut done) = (BTreeMap::new(), BTreeSet::new());
    for event in events {
        let EventKind::Operation { id, step, .. } = &mut event.kind else { continue };
        match step {
            Step::Invoke(Op::Etcd(EtcdOp::Compact { at })) => drop(requested.insert(*id, *at)),
            Step::Ok(_) if requested.remove(id).is_some_and(|at| !done.insert(at)) => {
                *step = Step::Info("it compacted only revisions of other clients".into());
            }
            _ => {}
        }
    }
}

fn step_of(event: &mut Event) -> Option<&mut Step> {
    match &mut event.kind {
        EventKind::Operation { step, .. } => Some(step),
        _ => None,
    }
}

fn has_written(response: &EtcdResponse) -> bool {
    match response {
        EtcdResponse::Put(_) => true,
        EtcdResponse::DeleteRange(delete) => delete.deleted > Some(0),
        EtcdResponse::Txn(txn) => txn.responses.iter().flatten().any(has_written),
        _ => false,
    }
}

fn for_each_key(step: &mut Step, each: &mut dyn FnMut(&mut KeyValue)) {
    match step {
        Step::Ok(OpResult::Etcd(result)) => for_each_answered_key(&mut result.response, each),
        Step::Watch(response) => {
            for event in &mut response.events {
                each(&mut event.kv);
                event.prev_kv.iter_mut().flatten().for_each(&mut *each);
            }
        }
        _ => {}
    }
}

fn for_each_answered_key(response: &mut EtcdResponse, each: &mut dyn FnMut(&mut KeyValue)) {
    match response {
        EtcdResponse::Put(put) => put.prev_kv.iter_mut().flatten().for_each(each),
        EtcdResponse::Range(range) => range.kvs.iter_mut().flatten().for_each(each),
        EtcdResponse::DeleteRange(delete) => delete.prev_kvs.iter_mut().flatten().for_each(each),
        EtcdResponse::Txn(txn) => {
            txn.responses.iter_mut().flatten().for_each(|it| for_each_answered_key(it, each));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use quorate_history::Range;

    use super::*;

    fn projection() -> Projection<'static> {
        Projection { prefix: "p/", revisions: vec![100, 101, 105] }
    }

    #[test]
    fn the_pairs_name_each_revision_at_which_the_difference_changes() {
        assert_eq!(projection().revision_pairs(), [[2, 100], [4, 105]]);
    }

    #[test]
    fn a_foreign_revision_is_rounded_so_that_the_request_selects_the_same() {
        let range = |key: &str, at: u64, min: u64, max: u64| {
            let [at, min_mod, max_mod] = [at, min, max].map(|it| Some(Revision(it)));
            EtcdOp::Range(Range { key: key.into(), at, min_mod, max_mod, ..Range::default() })
        };
        for (mut requested, is_future, projected) in [
            (range("p/k", 101, 101, 101), false, range("k", 3, 3, 3)),
            (range("p/k", 103, 103, 103), false, range("k", 3, 4, 3)),
            (range("p/k", 103, 0, 0), true, range("k", 4, 0, 0)),
            (range("p/k", 7, 7, 7), false, range("k", 1, 2, 1)),
            (range("k", 0, 1, 0), false, range("outside the prefix: k", 0, 1, 0)),
        ] {
            projection().request(&mut requested, is_future);
            assert_eq!(requested, projected);
        }
    }
}
