//! The streaming check and the check of a whole history agree on leases and watches, in valid and
//! in mutated histories.

use std::convert::Infallible;
use std::num::NonZeroU64;

use quorate_checker::{Options, Random, Verdict, Workload, check, check_while_reading};
use quorate_history::{
    EtcdOp, EtcdResponse, EtcdResult, Event, EventKind, History, KeyValue, LeaseId, Model, Op,
    OpResult, Revision, Step, WatchResponse,
};
use quorate_testing::size;

fn below(random: &mut Random, bound: usize) -> usize {
    (random.next() % bound as u64) as usize
}

fn change_kv(kv: &mut KeyValue, random: &mut Random) {
    let nudge = |number: &mut u64, random: &mut Random| *number ^= 1 + random.next() % 3;
    match below(random, 6) {
        0 => kv.value = Some("nobody's".into()),
        1 => nudge(&mut kv.modified.get_or_insert_default().0, random),
        2 => nudge(&mut kv.create.get_or_insert_default().0, random),
        3 => kv.lease = Some(LeaseId(7)),
        4 => (kv.value, kv.create) = (None, None),
        _ => kv.lease = None,
    }
}

fn change_told(received: &mut WatchResponse, random: &mut Random) {
    if received.events.is_empty() {
        let revision = &mut received.revision.get_or_insert_default().0;
        *revision = (*revision + 2).saturating_sub(random.next() % 5);
        return;
    }
    let at = below(random, received.events.len());
    match below(random, 6) {
        0 => drop(received.events.remove(at)),
        1 => received.events.insert(at, received.events[at].clone()),
        2 => received.events.swap(0, at),
        3 => received.revision = None,
        4 => match &mut received.events[at].prev_kv {
            Some(Some(kv)) => change_kv(kv, random),
            prev_kv => *prev_kv = None,
        },
        _ => change_kv(&mut received.events[at].kv, random),
    }
}

/// Changes one thing about an event, if there is something to change.
fn change(event: &mut Event, random: &mut Random) -> bool {
    let EventKind::Operation { step, .. } = &mut event.kind else { return false };
    match step {
        Step::Watch(received) => change_told(received, random),
        Step::Fail(_) => *step = Step::Info("timed out".into()),
        Step::Ok(OpResult::Etcd(EtcdResult { revision, response, .. })) => match response {
            EtcdResponse::Lease(lease) => match below(random, 4) {
                0 => lease.ttl = Some(0),
                1 => lease.ttl = Some(1),
                2 => lease.ttl = Some(2),
                _ => lease.id = Some(LeaseId(9)),
            },
            EtcdResponse::Range(answer) if below(random, 2) == 0 => {
                let Some(kv) = answer.kvs.iter_mut().flatten().next() else { return false };
                change_kv(kv, random);
            }
            EtcdResponse::Done {} => *step = Step::Fail("requested lease not found".into()),
            _ => *revision = revision.map(|revision| Revision(revision.0 ^ 1)),
        },
        Step::Invoke(Op::Etcd(EtcdOp::Put(put))) if put.lease.is_some() => put.lease = None,
        Step::Ok(_) => *step = Step::Info("timed out".into()),
        _ => return false,
    }
    true
}

fn workload(seed: u64, operations: u64) -> Workload {
    let count = |count| NonZeroU64::new(count).expect("there are some");
    Workload {
        model: Model::Etcd,
        operations,
        clients: count(1 + seed % 9),
        keys: count(1 + seed % 7),
        unknown_ppm: [0, 50_000, 150_000][seed as usize % 3],
        values: NonZeroU64::new(5).filter(|_| seed.is_multiple_of(5)),
        leases: !seed.is_multiple_of(4),
        watches: seed % 3 + u64::from(seed.is_multiple_of(4)),
        seed,
    }
}

/// Counts the valid histories and those of them that the streaming check decided, and then the same
/// for invalid ones.
fn compare(seeds: std::ops::Range<u64>) -> [u64; 4] {
    let mut counts = [0; 4];
    for seed in seeds {
        let workload = workload(seed, 60 + seed % 300);
        let mut events: Vec<Event> = workload.events().collect();
        let mut random = Random::new(seed);
        for _ in 0..seed % 3 {
            let from = below(&mut random, events.len());
            let _ = events[from..].iter_mut().any(|event| change(event, &mut random));
        }
        let Ok(history) = History::new(workload.header(), events.clone()) else { continue };
        let whole = Options { window: usize::MAX / 4, ..Options::default() };
        let verdict = check(&history, &whole).verdict;
        for window in [8, 32] {
            let few = Options { window, ..Options::default() };
            let events = events.iter().cloned().map(Ok::<_, Infallible>);
            let Ok(read) = check_while_reading(Model::Etcd, events, &few);
            let case = format!("seed {seed}, {window} at a time: {verdict:?}");
            let Some(read) = read.map(|found| found.report.verdict) else { continue };
            assert!(
                matches!(verdict, Verdict::Unknown { .. }) || read.name() == verdict.name(),
                "{case}, but {read:?}"
            );
            if window == 32 {
                counts[if read == Verdict::Valid { 1 } else { 3 }] += 1;
            }
        }
        match verdict {
            Verdict::Valid => counts[0] += 1,
            Verdict::Invalid(_) => counts[2] += 1,
            Verdict::Unknown { .. } => {}
        }
    }
    counts
}

#[test]
fn leases_and_watches_are_judged_while_reading_as_they_are_as_a_whole() {
    let cases = size(100, 1_500);
    let [valid, read, invalid, refuted] = compare(0..cases);
    assert!(invalid > cases / 5, "only {invalid} were invalid");
    assert!(read > valid * 3 / 4, "{read} of {valid} were judged while they were read");
    assert!(refuted > invalid / 4, "{refuted} of {invalid} were refuted while they were read");
}
