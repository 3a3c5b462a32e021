//! Long work ends although other requests keep coming, faster than the member's timers fire.

use quorate_drill_kit::verdict::{at_most, failed, require};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{Input, Request, RequestToken, StreamRequest};
use quorate_mvcc::{
    DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, Revision, StreamId, WatchRequest,
};

use super::requests::{self, KEYS};
use crate::harness::{Cluster, MILLISECOND, compact, get, put, txn};

/// A job takes a step of two rounds for each key, and shares the steps with the load. This is many
/// times as much, so only a job that starves exceeds it.
const MAX_ROUNDS: u64 = 100 * KEYS;
/// Each of these clients sends its next request once it has an answer.
const CLIENTS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Job {
    List,
    Hash,
    Delete,
    Watch,
    Compaction,
    Put,
    Get,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    use Job::{Compaction, Delete, Get, Hash, List, Put, Watch};
    while drill.next_step(2) {
        let mut cluster = filled_member(1_000);
        let job = drill.pick(&[List, List, Hash, Delete, Watch, Compaction]);
        let load = drill.pick::<&[Job]>(&[
            &[Get],
            &[Get],
            &[List, Put],
            &[Put, Compaction],
            &[Put, Compaction],
            &[Hash, Put],
            &[List, Hash, Compaction, Put],
        ]);
        cluster.note(drill, || format!("a long {job:?} begins under a steady load of {load:?}"));
        let token = begin(&mut cluster, job);
        let revision = cluster.member(0).store().compact_revision();
        let mut waiting = Vec::new();
        let ends = (0..MAX_ROUNDS).any(|_| {
            waiting.retain(|token| cluster.replies.remove(token).is_none());
            if waiting.len() < CLIENTS {
                waiting.push(begin(&mut cluster, drill.pick(load)));
            }
            cluster.advance(MILLISECOND);
            cluster.records.clear();
            let member = cluster.member(0);
            cluster.replies.get(&token).is_some_and(Result::is_ok)
                && member.watches().behind_count() == 0
                && member.store().has_carried_out(revision)
        });
        drill.set_time(cluster.now);
        require(ends, "starved", || format!("a {job:?} does not succeed while the load lasts"))?;
    }
    Ok(())
}

/// Long deletes that follow each other leave room for snapshots, without which the log would grow.
pub(super) fn snapshots_between_deletes(drill: &mut Drill) -> Checked {
    let mut cluster = filled_member(1);
    let limit = drill.within(1..=4_000);
    cluster.with_member(0, |member, _| member.set_step_limit(limit));
    cluster
        .note(drill, || format!("a member with steps of {limit} units gets six deletes at once"));
    let before = cluster.member(0).applied();
    for part in 0..6 {
        let [key, range_end] = [part, part + 1].map(|it| requests::key(it * KEYS / 6));
        cluster
            .request(0, Request::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv: true }));
    }
    cluster.advance_until(MAX_ROUNDS * MILLISECOND, &|it| it.member(0).applied().0 >= before.0 + 5);
    let has_snapshot = cluster.member(0).view().snapshot.index > before;
    require(has_snapshot, "starved", || "no snapshot is taken while long deletes last".to_owned())
}

/// A member reads nothing for the answer to an entry unless a client waits for it there.
pub(super) fn unwanted_answers(drill: &mut Drill) -> Checked {
    let mut cluster = Cluster::with_leader(2, &|_| {});
    (0..KEYS)
        .try_for_each(|it| cluster.call(0, put(requests::key(it), vec![0; 4 << 10])).map(drop))
        .map_err(failed)?;
    let node = drill.pick(&[0, 1]);
    cluster
        .note(drill, || format!("n{node} gets a transaction that writes one key and reads many"));
    let write = RequestOp::Put(PutRequest { key: "k".into(), ..PutRequest::default() });
    let before = [0, 1].map(|node| cluster.member(node).work_done());
    cluster.call(node, txn(vec![write, RequestOp::Range(requests::list())])).map_err(failed)?;
    let work = |node| cluster.member(node).work_done() - before[node];
    at_most("work-for-unwanted-answer", work(1 - node), work(node) / 2)
}

fn filled_member(snapshot_every: u64) -> Cluster {
    let mut cluster = Cluster::with_leader(1, &|config| {
        config.snapshot_every = snapshot_every;
        config.upkeep_bytes = 300;
        config.watches.gathered_events = 2;
    });
    cluster.intervals.compaction = 2 * MILLISECOND;
    cluster.intervals.watches = 2 * MILLISECOND;
    for number in 0..KEYS {
        cluster.request(0, put(requests::key(number), vec![b'.'; 200]));
    }
    cluster.request(0, put("large", vec![b'.'; 2_000]));
    cluster.settle_work();
    cluster.with_member(0, |member, _| member.set_step_limit(1_000));
    cluster
}

fn begin(cluster: &mut Cluster, job: Job) -> RequestToken {
    let RangeRequest { key, range_end, .. } = requests::list();
    let request = match job {
        Job::List => Request::Range(requests::list()),
        Job::Hash => Request::HashKv(None),
        Job::Delete => Request::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv: true }),
        Job::Compaction => compact(cluster.member(0).store().revision()),
        Job::Put => put("small", "v"),
        Job::Get => get("large"),
        Job::Watch => {
            let watch = WatchRequest {
                key,
                range_end,
                start: Some(Revision(1)),
                ..WatchRequest::default()
            };
            for request in [StreamRequest::Room(1 << 40), StreamRequest::Create(watch)] {
                cluster.input(0, Input::Watch { stream: StreamId(1), request });
            }
            get("other")
        }
    };
    let token = cluster.request(0, request);
    cluster.settle();
    token
}
