//! Aims at the limits whose exact place only an experiment on a cluster at rest shows.

use bytes::Bytes;
use prost::Message as _;
use quorate_drill::Checked;
use quorate_member::{Error, Input, PeerMessage, Request, Ticket, Timer};
use quorate_mvcc::{CompactRequest, Error as StoreError};
use quorate_oracle::etcd_model::Kind;
use quorate_proto::etcdserverpb::{InternalRaftRequest, PutRequest, RequestHeader};

use super::judged_cluster::JudgedCluster;
use super::requests;
use crate::member_harness::{Cluster, SECOND, id_of, put};
use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// The lengths of this value and of the largest one take equally many bytes in an entry.
const SAMPLE_VALUE_BYTES: usize = 200;
/// How long reads may delay a compaction (`docs/limits/server.md`).
const MAX_COMPACTION_DELAY: u64 = 300 * SECOND;

pub(super) fn probe(drill: &mut Drill, judged: &mut JudgedCluster, node: usize) -> Checked {
    judged.settle()?;
    match drill.one_in(2) {
        _ if !judged.is_at_rest() => Ok(()),
        true => request_size(drill, judged, node),
        false => forwarded_payload(drill, judged),
    }
}

/// Learns from one entry what a put takes besides its value, and sends one at the limit.
fn request_size(drill: &mut Drill, judged: &mut JudgedCluster, node: usize) -> Checked {
    let limit = judged.cluster.nodes[node].config.max_request_bytes;
    let size = drill.around(limit as u64) as usize;
    drill.note(|| format!("n{node} is sent a put of {size} bytes, after a small one"));
    let known = judged.log.entries.len();
    judged.request(node, requests::root(), put("large", vec![b'.'; SAMPLE_VALUE_BYTES]))?;
    judged.settle()?;
    let Some(sample) = judged.log.entries[known..].iter().find(|it| it.asked.is_some()) else {
        return Ok(());
    };
    let value = vec![b'.'; SAMPLE_VALUE_BYTES + size - sample.bytes];
    let token = judged.request(node, requests::root(), put("large", value))?;
    let is_refused = judged.cluster.replies.get(&token) == Some(&Err(Error::TooLarge));
    require(is_refused == (size > limit), "request-size", || {
        format!("n{node} is wrong about whether {size} bytes exceed its limit of {limit}")
    })
}

/// A leader appends an empty entry for a peer, but nothing that no client could have sent.
fn forwarded_payload(drill: &mut Drill, judged: &mut JudgedCluster) -> Checked {
    let leader = judged.cluster.leader().expect("a cluster at rest has a leader");
    let encode = |key: Bytes| {
        let put = Some(PutRequest { key, ..PutRequest::default() });
        Bytes::from(
            InternalRaftRequest {
                header: Some(RequestHeader::default()),
                put,
                ..Default::default()
            }
            .encode_to_vec(),
        )
    };
    let long_key = vec![b'k'; judged.cluster.nodes[leader].config.max_request_bytes];
    let mut payloads =
        vec![Bytes::new(), "garbage".into(), encode(Bytes::new()), encode(long_key.into())];
    let checkpoint =
        judged.log.entries.iter().rfind(|it| Kind::of(&it.request) == Kind::LeaseCheckpoint);
    payloads.extend(
        checkpoint
            .and_then(|it| judged.cluster.member(leader).entry(it.index))
            .map(|it| it.payload.clone()),
    );
    let payload = drill.pick(&payloads);
    drill.note(|| {
        format!("n{leader} is forwarded {} bytes that are no client's write", payload.len())
    });
    let before = judged.judges[leader].condition;
    let message = PeerMessage::Propose {
        from: id_of((leader + 1) % judged.judges.len()),
        to: id_of(leader),
        term: before.leadership.term,
        ticket: Ticket { process: drill.next_u64(), number: 0 },
        payload: payload.clone(),
    };
    (0..2).try_for_each(|_| judged.input(leader, Input::Peer(message.clone())))?;
    let appended = judged.cluster.member(leader).entry(before.last_index.next());
    let is_taken = appended.is_some_and(|entry| entry.payload == payload);
    require(is_taken == payload.is_empty(), "forwarded-payload", || {
        format!("n{leader} appends an invalid write, or no empty entry")
    })
}

/// Slow readers delay each compaction for five minutes, and not a moment longer or shorter.
pub(super) fn slow_readers(drill: &mut Drill) -> Checked {
    let mut cluster = Cluster::with_leader(1, &|_| {});
    cluster.with_member(0, |member, _| member.set_step_limit(1));
    while drill.next_step(4) {
        cluster.call(0, put("ka", "old")).expect("a put succeeds");
        let token = cluster.request(0, Request::Range(requests::list()));
        let taken = cluster.with_member(0, |member, _| member.take_scan(token));
        let (_, mut scan) = taken.expect("a driver can take a read that exceeds a step");
        // Periodic tasks need not run between the end of one delay and the start of the next.
        cluster.nodes[0].held_timers = vec![Timer::Upkeep];
        let revision = cluster.call(0, put("ka", "new")).expect("a put succeeds").body.revision();
        cluster
            .call(0, Request::Compact(CompactRequest { revision }))
            .expect("the revision is new");
        cluster.fire(0, Timer::Upkeep);
        let delay = drill.around(MAX_COMPACTION_DELAY);
        drill.note(|| format!("a reader stands still for {delay} ns after a compaction"));
        for part in [delay / 2, delay - delay / 2] {
            cluster.now += part;
            cluster.fire(0, Timer::Upkeep);
        }
        finish_compaction(&mut cluster);
        let read = cluster
            .with_member(0, |member, disk| member.continue_scan(&mut scan, &mut Vec::new(), disk));
        let expected =
            if delay < MAX_COMPACTION_DELAY { Ok(true) } else { Err(StoreError::Compacted.into()) };
        require(read == expected, "slow-reader", || {
            format!("after {delay} ns a read goes on with {read:?}")
        })?;
        drop(scan);
        finish_compaction(&mut cluster);
    }
    Ok(())
}

fn finish_compaction(cluster: &mut Cluster) {
    cluster.with_member(0, |member, _| member.hasten_compactions());
    cluster.advance(SECOND / 10);
}
