//! Larger histories: those of a correct store are valid, whatever was unknown or unobserved, and
//! the checker finds each known kind of violation at any position.

use std::convert::Infallible;
use std::num::NonZeroU64;

use crate::common::generate::{GeneratedOp, Outcome, Shape};
use crate::common::reference_store::{COMPACTED, FUTURE};
use crate::common::{Random, generate};
use quorate_checker::{Options, Report, Verdict, Workload, check, check_while_reading, minimize};
use quorate_history::*;
use quorate_testing::size;

const SHAPE: Shape = Shape {
    operations: 400,
    clients: 8,
    keys: 6,
    unknown_percent: 0,
    ticks: 50,
    compacts: true,
    unique_values: true,
};

fn judge(model: Model, made: &[GeneratedOp]) -> Report {
    let history = generate::history(model, made);
    let report = check(&history, &Options::default());
    let in_windows = check(&history, &Options { window: 16, ..Options::default() });
    assert_eq!(in_windows.verdict, report.verdict, "16 operations at a time");
    report
}

#[test]
fn valid_histories_are_valid_whatever_was_unknown() {
    for seed in 0..size(24, 200) {
        for unknown_percent in [0, 5, 10] {
            let shape = Shape {
                unknown_percent,
                unique_values: seed % 2 == 0,
                compacts: seed % 3 == 0,
                keys: 1 + seed % 10,
                clients: 1 + seed % 12,
                ..SHAPE
            };
            let made = generate::etcd(&shape, &mut Random::new(seed));
            let report = judge(Model::Etcd, &made);
            assert_eq!(report.verdict, Verdict::Valid, "{shape:?}, seed {seed}");
            let made = generate::register(&shape, &mut Random::new(seed));
            let report = judge(Model::Register, &made);
            assert_eq!(report.verdict, Verdict::Valid, "{shape:?}, seed {seed}");
        }
    }
}

/// The search leaves orders out by rules that look ahead. A wrong rule shows where an effect is
/// needed long after its time, and the histories that can be compared with all orders are too short
/// for that.
#[test]
fn the_search_leaves_out_no_order_that_a_valid_history_needs() {
    type Generate = fn(&Shape, &mut Random) -> Vec<GeneratedOp>;
    let kinds: [(Model, Generate); 4] = [
        (Model::Kv, generate::transactions),
        (Model::Kv, generate::kv),
        (Model::Register, generate::register),
        (Model::Register, generate::counter),
    ];
    let (first, few) = (quorate_testing::seed(), Options { steps: 20_000, ..Options::default() });
    let mut undecided = 0;
    let cases = size(1_000, 20_000);
    for seed in (0..cases).map(|number| first.wrapping_add(number)) {
        let mut random = Random::new(seed);
        let shape = Shape {
            operations: 8 + random.below(20),
            clients: 1 + random.below(4),
            keys: 1 + random.below(4),
            unknown_percent: *random.pick(&[10, 25]),
            ticks: 1 + random.below(6),
            compacts: false,
            unique_values: random.percent(50),
        };
        for (model, generate) in kinds {
            let history = generate::history(model, &generate(&shape, &mut random));
            match check(&history, &few).verdict {
                Verdict::Valid => {}
                Verdict::Unknown { .. } => undecided += 1,
                Verdict::Invalid(violation) => panic!("QUORATE_SEED={seed}: {violation:?}"),
            }
        }
    }
    assert!(
        undecided < size(15, 100),
        "QUORATE_SEED={first}: {undecided} histories were not decided"
    );
}

#[test]
fn the_writer_of_a_hidden_revision_is_found_among_many_keys() {
    let count = |count| NonZeroU64::new(count).expect("there are some");
    for (seed, keys) in
        [30, 100, 300, 1_000, 3_000].into_iter().cycle().take(15).enumerate().step_by(size(14, 1))
    {
        let workload = Workload {
            model: Model::Etcd,
            operations: 20_000,
            clients: count(100),
            keys: count(keys),
            unknown_ppm: 50_000,
            values: None,
            leases: false,
            watches: 0,
            seed: seed as u64,
        };
        let history = History::new(workload.header(), workload.events().collect());
        let few = Options { steps: 10_000, ..Options::default() };
        let report = check(&history.expect("it was generated"), &few);
        assert_eq!(report.verdict, Verdict::Valid, "{workload:?}");
    }
}

/// Corrupts the value of a read. Returns whether the event has one.
pub(crate) fn spoil(event: &mut Event) -> bool {
    let EventKind::Operation { step: Step::Ok(result), .. } = &mut event.kind else { return false };
    match result {
        OpResult::Register(RegisterResult::Read { value }) => *value = Some("nobody's".into()),
        OpResult::Kv(KvResult::Get { value }) => *value = Some("nobody's".into()),
        OpResult::Etcd(EtcdResult { response: EtcdResponse::Range(answer), .. }) => {
            let Some(kv) = answer.kvs.iter_mut().flatten().next() else { return false };
            kv.value = Some("nobody's".into());
        }
        _ => return false,
    }
    true
}

#[test]
fn long_histories_are_judged_while_they_are_read() {
    let count = |count| NonZeroU64::new(count).expect("there are some");
    let options = Options { window: 256, ..Options::default() };
    for model in [Model::Etcd, Model::Register, Model::Kv] {
        for (seed, keys) in [1, 10, 100, 1_000].into_iter().enumerate().step_by(size(3, 1)) {
            let workload = Workload {
                model,
                operations: 20_000,
                clients: count(50),
                keys: count(keys),
                unknown_ppm: 50_000,
                values: None,
                leases: false,
                watches: 0,
                seed: seed as u64,
            };
            let mut events: Vec<Event> = workload.events().collect();
            let read = |events: &[Event]| {
                let events = events.iter().cloned().map(Ok::<_, Infallible>);
                let Ok(judged) = check_while_reading(model, events, &options);
                judged.map(|found| (found.report.verdict, found.report.operations))
            };
            let case = format!("{model}, {keys} keys");
            assert_eq!(read(&events), Some((Verdict::Valid, 20_000)), "{case}");
            assert!(events[30_000..].iter_mut().any(spoil), "something was read");
            let verdict = read(&events).map(|(verdict, _)| verdict);
            assert_ne!(verdict, Some(Verdict::Valid), "{case}, and a wrong answer");
        }
    }
}

/// A wrong answer is refuted without a search for the writers of the hundreds of revisions before
/// it.
#[test]
fn few_answers_refute_a_store_however_much_happened_before() {
    let count = |count| NonZeroU64::new(count).expect("there are some");
    for seed in 0..5 {
        let workload = Workload {
            model: Model::Etcd,
            operations: 2_000,
            clients: count(20),
            keys: count(10),
            unknown_ppm: 50_000,
            values: None,
            leases: false,
            watches: 0,
            seed,
        };
        let mut events: Vec<Event> = workload.events().collect();
        assert!(events[3_000..].iter_mut().any(spoil), "something was read");
        let history = History::new(workload.header(), events).expect("it is one still");
        let options = Options::default();
        let Verdict::Invalid(violation) = check(&history, &options).verdict else {
            panic!("seed {seed}: a wrong answer is seen");
        };
        let found = minimize(&history, &violation, &options);
        assert!(found.operations.len() <= 10, "seed {seed}: {found:?}");
    }
}

/// A window may end where many operations are under way, so that it would take a long search to
/// find out what they did. A little later their answers show it.
#[test]
fn the_check_waits_for_open_operations() {
    let count = |count| NonZeroU64::new(count).expect("there are some");
    for (window, seed) in [(256, 5), (256, 14), (512, 10), (1024, 10)] {
        let workload = Workload {
            model: Model::Etcd,
            operations: 20_000,
            clients: count(100),
            keys: count(10),
            unknown_ppm: 50_000,
            values: None,
            leases: false,
            watches: 0,
            seed,
        };
        let options = Options { steps: 0, window, ..Options::default() };
        let events = workload.events().map(Ok::<_, Infallible>);
        let Ok(judged) = check_while_reading(Model::Etcd, events, &options);
        let verdict = judged.map(|found| found.report.verdict);
        assert_eq!(verdict, Some(Verdict::Valid), "windows of {window}, seed {seed}");
    }
}

#[test]
fn a_search_that_has_to_go_back_far_never_calls_a_valid_history_invalid() {
    let few = Options { steps: 3_000, ..Options::default() };
    let mut decided = 0;
    for seed in 0..400 {
        let shape = Shape {
            operations: 150,
            unknown_percent: 20 + 10 * (seed % 3),
            unique_values: seed % 2 == 0,
            keys: 2 + seed % 5,
            ..SHAPE
        };
        let made = generate::etcd(&shape, &mut Random::new(seed));
        let verdict = check(&generate::history(Model::Etcd, &made), &few).verdict;
        assert!(!matches!(verdict, Verdict::Invalid(_)), "{shape:?}, seed {seed}: {verdict:?}");
        decided += u32::from(verdict == Verdict::Valid);
    }
    assert!(decided > 300, "only {decided} of 400 were decided");
}

#[test]
fn unobserved_answers_never_make_a_valid_history_invalid() {
    for seed in 0..300 {
        let mut random = Random::new(seed);
        let mut made = generate::etcd(&SHAPE, &mut random);
        for _ in 0..20 {
            let index = random.below(made.len() as u64) as usize;
            let one = &mut made[index];
            match &mut one.outcome {
                outcome if random.percent(40) => *outcome = Outcome::Info,
                Outcome::Ok(OpResult::Etcd(result)) => forget(&mut result.response, &mut random),
                _ => {}
            }
        }
        let verdict = judge(Model::Etcd, &made).verdict;
        assert!(!matches!(verdict, Verdict::Invalid(_)), "seed {seed}: {verdict:?}");
    }
}

fn forget(response: &mut EtcdResponse, random: &mut Random) {
    match response {
        EtcdResponse::Put(answer) => answer.prev_kv = None,
        EtcdResponse::Range(answer) => match random.below(3) {
            0 => answer.kvs = None,
            1 => (answer.count, answer.more) = (None, None),
            _ => {
                for kv in answer.kvs.iter_mut().flatten() {
                    (kv.version, kv.create, kv.value) = (None, None, None);
                }
            }
        },
        EtcdResponse::DeleteRange(answer) => (answer.deleted, answer.prev_kvs) = (None, None),
        EtcdResponse::Txn(answer) => {
            answer.responses = None;
            if random.percent(50) {
                answer.succeeded = None;
            }
        }
        EtcdResponse::Lease(_) | EtcdResponse::Lock(_) | EtcdResponse::Done {} => {}
    }
}

/// Breaks one operation of a history, if it can be broken in this way.
type Corruption = fn(&[GeneratedOp], usize) -> Option<Outcome>;

fn result(made: &[GeneratedOp], index: usize) -> Option<EtcdResult> {
    match &made[index].outcome {
        Outcome::Ok(OpResult::Etcd(result)) => Some(result.clone()),
        _ => None,
    }
}

fn answered(result: EtcdResult) -> Option<Outcome> {
    Some(Outcome::Ok(result.into()))
}

fn range(
    made: &[GeneratedOp],
    index: usize,
    change: impl FnOnce(&mut RangeResponse) -> Option<()>,
) -> Option<Outcome> {
    let mut result = result(made, index)?;
    let EtcdResponse::Range(answer) = &mut result.response else {
        return None;
    };
    change(answer)?;
    answered(result)
}

fn first_kv(
    made: &[GeneratedOp],
    index: usize,
    change: impl FnOnce(&mut KeyValue),
) -> Option<Outcome> {
    range(made, index, |answer| {
        change(answer.kvs.as_mut()?.first_mut()?);
        Some(())
    })
}

/// The revision of the last write that completed before `index` was invoked.
fn acknowledged_before(made: &[GeneratedOp], index: usize) -> Option<u64> {
    let before = (0..made.len()).filter(|&i| made[i].completed < made[index].invoked);
    before.filter_map(|i| result(made, i)?.revision).map(|r| r.0).max()
}

fn is_put(made: &[GeneratedOp], index: usize) -> bool {
    matches!(made[index].op, Op::Etcd(EtcdOp::Put(_)))
}

const CORRUPTIONS: &[(&str, Corruption)] = &[
    ("a value that nobody wrote", |made, i| {
        first_kv(made, i, |kv| kv.value = Some("never".into()))
    }),
    ("a mod revision too low", |made, i| {
        first_kv(made, i, |kv| kv.modified.iter_mut().for_each(|r| r.0 -= 1))
    }),
    ("a mod revision too high", |made, i| {
        first_kv(made, i, |kv| kv.modified.iter_mut().for_each(|r| r.0 += 1))
    }),
    ("a create revision too low", |made, i| {
        first_kv(made, i, |kv| kv.create.iter_mut().for_each(|r| r.0 -= 1))
    }),
    ("a version too high", |made, i| {
        first_kv(made, i, |kv| kv.version.iter_mut().for_each(|v| v.0 += 1))
    }),
    ("a version of 0", |made, i| first_kv(made, i, |kv| kv.version = Some(Version(0)))),
    ("a lease that is not attached", |made, i| first_kv(made, i, |kv| kv.lease = Some(LeaseId(7)))),
    ("another key", |made, i| first_kv(made, i, |kv| kv.key = "other".into())),
    ("a key left out", |made, i| range(made, i, |answer| answer.kvs.as_mut()?.pop().map(|_| ()))),
    ("a key twice", |made, i| {
        range(made, i, |answer| {
            let kvs = answer.kvs.as_mut()?;
            kvs.push(kvs.first()?.clone());
            Some(())
        })
    }),
    ("keys in another order", |made, i| {
        let Op::Etcd(EtcdOp::Range(Range { sort: None, .. })) = &made[i].op else {
            return None;
        };
        range(made, i, |answer| {
            let kvs = answer.kvs.as_mut().filter(|kvs| kvs.len() > 1)?;
            kvs.swap(0, 1);
            Some(())
        })
    }),
    ("a count too high", |made, i| {
        range(made, i, |answer| answer.count.as_mut().map(|count| *count += 1))
    }),
    ("a wrong more", |made, i| {
        range(made, i, |answer| answer.more.as_mut().map(|more| *more = !*more))
    }),
    ("a stale read", |made, i| {
        let before = acknowledged_before(made, i)?;
        let mut result = result(made, i)?;
        let serializable = matches!(&made[i].op, Op::Etcd(EtcdOp::Range(r)) if r.serializable);
        let is_range = matches!(result.response, EtcdResponse::Range(_));
        result.revision = Some(Revision(before - 1));
        (is_range && !serializable && before > 1).then(|| answered(result)).flatten()
    }),
    ("a read of a future revision", |made, i| {
        let mut result = result(made, i)?;
        let last = (0..made.len()).filter_map(|i| self::result(made, i)?.revision).max()?;
        result.revision = Some(Revision(last.0 + 1));
        answered(result)
    }),
    ("two owners of a revision", |made, i| {
        let mut result = result(made, i).filter(|_| is_put(made, i))?;
        let other = (0..made.len()).find(|&other| other != i && is_put(made, other))?;
        result.revision = self::result(made, other)?.revision;
        answered(result)
    }),
    ("a lost write", |made, i| {
        // The write is said to have had no effect, but its revision is there.
        result(made, i).filter(|_| is_put(made, i))?;
        let last = (0..made.len()).filter_map(|i| self::result(made, i)?.revision).max()?;
        let own = result(made, i)?.revision?;
        (own < last).then_some(Outcome::Fail("etcdserver: request timed out"))
    }),
    ("a write that lost its revision's number", |made, i| {
        let mut result = result(made, i).filter(|_| is_put(made, i))?;
        result.revision = Some(Revision(1));
        answered(result)
    }),
    ("a wrong prev_kv", |made, i| {
        let mut result = result(made, i)?;
        let EtcdResponse::Put(PutResponse { prev_kv: Some(prev_kv) }) = &mut result.response else {
            return None;
        };
        *prev_kv = match prev_kv {
            Some(_) => None,
            None => Some(KeyValue { key: "k0".into(), ..KeyValue::default() }),
        };
        answered(result)
    }),
    ("a wrong number of deleted keys", |made, i| {
        let mut result = result(made, i)?;
        let EtcdResponse::DeleteRange(answer) = &mut result.response else {
            return None;
        };
        answer.deleted.iter_mut().for_each(|deleted| *deleted += 1);
        answered(result)
    }),
    ("a compare that went the other way", |made, i| {
        let mut result = result(made, i)?;
        let EtcdResponse::Txn(answer) = &mut result.response else {
            return None;
        };
        (answer.succeeded, answer.responses) = (answer.succeeded.map(|s| !s), None);
        answered(result)
    }),
    ("a torn transaction", |made, i| {
        let mut result = result(made, i)?;
        let EtcdResponse::Txn(answer) = &mut result.response else {
            return None;
        };
        answer.responses.as_mut()?.pop()?;
        answered(result)
    }),
    ("a compaction that was never asked for", |made, i| {
        let highest = |i: usize| match (&made[i].op, &made[i].outcome) {
            (Op::Etcd(EtcdOp::Compact { at }), Outcome::Ok(_)) => at.0,
            _ => 0,
        };
        let compacted = (0..made.len()).map(highest).max()?;
        let Op::Etcd(EtcdOp::Range(Range { at: Some(at), .. })) = &made[i].op else {
            return None;
        };
        (at.0 >= compacted).then_some(Outcome::Fail(COMPACTED))
    }),
    ("a revision refused as future that was there", |made, i| {
        let Op::Etcd(EtcdOp::Range(Range { at: Some(at), serializable: false, .. })) = &made[i].op
        else {
            return None;
        };
        let before = acknowledged_before(made, i)?;
        (at.0 <= before).then_some(Outcome::Fail(FUTURE))
    }),
];

#[test]
fn every_way_of_breaking_a_promise_is_seen_wherever_it_happens() {
    for (name, break_it) in CORRUPTIONS {
        let (mut broken, mut seed) = (0, 0);
        while broken < size(8, 60) {
            seed += 1;
            assert!(seed < 400, "{name}: only {broken} histories could be broken so");
            let mut random = Random::new(seed);
            let mut made = generate::etcd(&SHAPE, &mut random);
            let start = random.below(made.len() as u64) as usize;
            let order = (start..made.len()).chain(0..start);
            let found = order.into_iter().find_map(|i| Some((i, break_it(&made, i)?)));
            let Some((index, outcome)) = found else {
                continue;
            };
            made[index].outcome = outcome;
            broken += 1;
            let verdict = judge(Model::Etcd, &made).verdict;
            let Verdict::Invalid(violation) = verdict else {
                panic!("{name} at operation {}, seed {seed}: {verdict:?}", index + 1);
            };
            assert!(
                violation.message.contains("operation ") && !violation.operations.is_empty(),
                "{name}, seed {seed}: {violation}"
            );
        }
    }
}

#[test]
fn a_register_that_answers_an_unwritten_value_is_seen() {
    for seed in 0..200 {
        let shape = Shape { unknown_percent: 10, ..SHAPE };
        let mut random = Random::new(seed);
        let mut made = generate::register(&shape, &mut random);
        let read = |one: &&mut GeneratedOp| {
            matches!(&one.outcome, Outcome::Ok(OpResult::Register(RegisterResult::Read { .. })))
        };
        let one = made.iter_mut().filter(read).last().expect("some read");
        let value = Some(Value::Integer(-1));
        one.outcome = Outcome::Ok(RegisterResult::Read { value }.into());
        let verdict = judge(Model::Register, &made).verdict;
        assert!(matches!(verdict, Verdict::Invalid(_)), "seed {seed}: {verdict:?}");
    }
}

#[test]
fn the_limits_hold_and_the_verdict_says_so() {
    // Twenty writes and compare-and-sets of unknown outcome at once, and one read that none of
    // their orders explains, since the value that the last compare-and-set needs is never there:
    // there is nothing to do but to try them.
    let mut made = Vec::new();
    for client in 0..20_u64 {
        let key = Data::from("x");
        let (old, new) = (Value::Integer(client as i64), Value::Integer(client as i64 + 1));
        made.push(GeneratedOp {
            client,
            invoked: 0,
            completed: 0,
            op: if client % 2 == 0 {
                RegisterOp::Write { key, value: old }.into()
            } else {
                RegisterOp::Cas { key, old, new }.into()
            },
            outcome: Outcome::Ok(if client % 2 == 0 {
                RegisterResult::Write {}.into()
            } else {
                RegisterResult::Cas { succeeded: None }.into()
            }),
        });
    }
    let (key, old, new) = (Data::from("x"), Value::Integer(98), Value::Integer(99));
    made.push(GeneratedOp {
        client: 21,
        invoked: 0,
        completed: 0,
        op: RegisterOp::Cas { key, old, new }.into(),
        outcome: Outcome::Ok(RegisterResult::Cas { succeeded: None }.into()),
    });
    let value = Some(Value::Integer(99));
    made.push(GeneratedOp {
        client: 20,
        invoked: 1,
        completed: 1,
        op: RegisterOp::Read { key: "x".into() }.into(),
        outcome: Outcome::Ok(RegisterResult::Read { value }.into()),
    });
    let history = generate::history(Model::Register, &made);
    let unknown = |options: &Options<'_>| match check(&history, options).verdict {
        Verdict::Unknown { reason } => reason,
        other => panic!("{other:?}"),
    };
    let few = Options { steps: 1000, ..Options::default() };
    assert!(unknown(&few).contains("steps of search was reached"), "{}", unknown(&few));
    let small = Options { memory_bytes: 10_000, ..Options::default() };
    assert!(unknown(&small).contains("10000 bytes of memory"), "{}", unknown(&small));
    let late = || true;
    let no_time = Options { out_of_time: Some(&late), ..Options::default() };
    assert!(unknown(&no_time).contains("the time was up"), "{}", unknown(&no_time));
    // Nothing is searched here: looking at all operations takes its time, too.
    let made = generate::etcd(&Shape { operations: 3_000, ..SHAPE }, &mut Random::new(1));
    let report = check(&generate::history(Model::Etcd, &made), &no_time);
    assert!(matches!(report.verdict, Verdict::Unknown { .. }), "{:?}", report.verdict);
}
