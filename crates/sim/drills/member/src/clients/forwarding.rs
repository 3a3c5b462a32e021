//! Experiments with the requests that a follower passes on to its leader.

use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message as _;
use quorate_drill_kit::verdict::{require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{PeerMessage, Ticket, Timer};
use quorate_proto::etcdserverpb::{InternalRaftRequest, PutRequest};

use crate::harness::{Cluster, await_agreement, get, id_of, put};

const MAX_REQUEST_BYTES: usize = 300;
/// A write that so few others have overtaken must not cost its client a timeout.
const MIN_REORDERING: u64 = 16;

/// A leader appends each valid write once, however far apart its copies come, and no invalid one.
pub(super) fn duplicates(drill: &mut Drill) -> Checked {
    let mut cluster =
        Cluster::with_leader(2, &|config| config.max_request_bytes = MAX_REQUEST_BYTES);
    let term = cluster.member(0).view().term;
    let processes = drill.magnitude(1..=20);
    let mut sent = Vec::<Ticket>::new();
    let mut taken = BTreeSet::new();
    while drill.next_step(200) {
        let process = drill.below(processes) << 32;
        let newest =
            sent.iter().filter(|it| it.process == process).map(|it| it.number).max().unwrap_or(0);
        let max_distance = drill.pick(&[4, 1 << 9, 1 << 9, 1 << 56]);
        let distance = drill.magnitude(1..=max_distance);
        let old = drill.any(sent.iter().rev().filter(|it| it.process == process).take(6));
        let number = drill.pick(&[
            newest + distance,
            newest.saturating_sub(distance),
            old.map_or(0, |it| it.number),
        ]);
        let ticket = Ticket { process, number };
        let is_valid = !drill.one_in(12);
        let payload = if is_valid { encoded_put(1) } else { invalid_payload(drill) };
        let kind = if is_valid { "write" } else { "invalid write" };
        cluster.note(drill, || format!("process {process} forwards its {kind} {number}"));
        let last = cluster.member(0).view().log.last_index();
        cluster.deliver(PeerMessage::Propose {
            from: id_of(1),
            to: id_of(0),
            term,
            ticket,
            payload,
        });
        if cluster.member(0).view().log.last_index() > last {
            require(is_valid, "forwarded-payload", || "n0 appends an invalid write".to_owned())?;
            require(taken.insert(ticket), "write-repeated", || {
                "n0 appends a write twice".to_owned()
            })?;
        } else {
            let has_cause = !is_valid || sent.contains(&ticket) || number + MIN_REORDERING < newest;
            require(has_cause, "write-dropped", || "n0 drops a new write".to_owned())?;
        }
        sent.push(ticket);
    }
    Ok(())
}

fn invalid_payload(drill: &mut Drill) -> Bytes {
    let checkpoint =
        InternalRaftRequest { lease_checkpoint: Some(Default::default()), ..Default::default() };
    drill.pick(&[
        "garbage".into(),
        encoded_put(0),
        encoded_put(MAX_REQUEST_BYTES),
        encoded(checkpoint),
    ])
}

fn encoded_put(key_bytes: usize) -> Bytes {
    let put = Some(PutRequest { key: vec![b'k'; key_bytes].into(), ..PutRequest::default() });
    encoded(InternalRaftRequest { put, ..Default::default() })
}

fn encoded(request: InternalRaftRequest) -> Bytes {
    InternalRaftRequest { header: Some(Default::default()), ..request }.encode_to_vec().into()
}

/// However many requests have waited for a new leader, and however long, none waits for a retry too.
pub(super) fn failover(drill: &mut Drill) -> Checked {
    let mut cluster = Cluster::with_leader(3, &|config| config.request_timeout_ns = u64::MAX);
    await_agreement(&mut cluster)?;
    let writes = drill.magnitude(1..=300);
    let reads = drill.magnitude(1..=300);
    cluster.note(drill, || format!("the leader n0 crashes, and n1 gets {writes} puts"));
    cluster.crash(0);
    for _ in 0..writes {
        cluster.request(1, put("k", "v"));
    }
    cluster.fire(1, Timer::Election);
    cluster.fire(1, Timer::Jitter);
    cluster.messages.clear();
    cluster.note(drill, || {
        format!("n1 stands in vain, and gets a read in each of {reads} retry intervals")
    });
    for _ in 0..reads {
        cluster.request(1, get("k"));
        cluster.now += cluster.nodes[1].config.read_retry_ns;
        cluster.fire(1, Timer::Housekeeping);
    }
    let winner = drill.pick(&[1, 2]);
    cluster.note(drill, || format!("n{winner} is elected"));
    cluster.campaign(winner);
    cluster.settle_work();
    let missing = writes + reads - cluster.replies.values().flatten().count() as u64;
    require(missing == 0, "waits-after-election", || {
        format!("n1 has a leader, and has not served {missing} requests")
    })?;
    same("puts-after-election", cluster.member(1).activity().puts, writes)
}
