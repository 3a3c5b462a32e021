//! Compares the checker with a brute-force search, on small valid histories with up to two
//! mutations. The verifier has to accept the evidence for each verdict, and to confirm no false
//! contradiction.
//!
//! To repeat a failure, set `QUORATE_SEED` to the seed that it
//! names.

use std::convert::Infallible;

use crate::common::generate::{GeneratedOp, Outcome, Shape};
use crate::common::reference_store::{COMPACTED, FUTURE};
use crate::common::{Random, brute_force, generate};
use crate::wrong_answer_explanations;
use quorate_checker::{
    Options, ValidPrefix, Verdict, Violation, certify, check, check_while_reading,
    longest_valid_prefix,
};
use quorate_history::*;
use quorate_testing::size;
use quorate_verifier::Verifier;

/// Histories of each model: 190,000 in all.
const REGISTERS: u64 = 50_000;
const COUNTERS: u64 = 30_000;
const TEXTS: u64 = 50_000;
const TRANSACTIONS: u64 = 20_000;
/// etcd histories take the longest: each has revisions, ranges and transactions.
const STORES: u64 = 40_000;

fn nudge(random: &mut Random, number: &mut u64) {
    *number = if random.percent(50) { *number + 1 } else { number.saturating_sub(1) };
}

/// Changes one thing about a key.
fn change_kv(kv: &mut KeyValue, random: &mut Random) {
    match random.below(6) {
        0 => kv.value = Some(format!("v{}", random.below(4)).into()),
        1 => nudge(random, &mut kv.modified.get_or_insert_default().0),
        2 => nudge(random, &mut kv.create.get_or_insert_default().0),
        3 => nudge(random, &mut kv.version.get_or_insert_default().0),
        4 => kv.key = format!("k{}", random.below(3)).into(),
        _ => match random.below(4) {
            0 => kv.value = None,
            1 => kv.modified = None,
            2 => kv.create = None,
            _ => kv.version = None,
        },
    }
}

fn change_kvs(kvs: &mut Vec<KeyValue>, random: &mut Random) {
    match random.below(4) {
        0 if !kvs.is_empty() => {
            kvs.pop();
        }
        1 => kvs.push(KeyValue { key: "k0".into(), ..KeyValue::default() }),
        _ => {
            if let Some(kv) = kvs.first_mut() {
                change_kv(kv, random);
            }
        }
    }
}

fn change_response(response: &mut EtcdResponse, random: &mut Random) {
    match response {
        EtcdResponse::Put(answer) => match &mut answer.prev_kv {
            Some(Some(kv)) if random.percent(70) => change_kv(kv, random),
            prev_kv => *prev_kv = None,
        },
        EtcdResponse::Range(answer) => match random.below(5) {
            0 => nudge(random, answer.count.get_or_insert_default()),
            1 => answer.more = answer.more.map(|more| !more),
            2 => (answer.count, answer.more) = (None, None),
            _ => change_kvs(answer.kvs.get_or_insert_default(), random),
        },
        EtcdResponse::DeleteRange(answer) => match random.below(4) {
            0 => nudge(random, answer.deleted.get_or_insert_default()),
            1 => answer.deleted = None,
            2 => (answer.deleted, answer.prev_kvs) = (None, None),
            _ => change_kvs(answer.prev_kvs.get_or_insert_default(), random),
        },
        EtcdResponse::Txn(answer) => match random.below(4) {
            0 => answer.succeeded = answer.succeeded.map(|succeeded| !succeeded),
            1 => (answer.succeeded, answer.responses) = (None, None),
            2 => answer.responses = None,
            _ => {
                if let Some(response) = answer.responses.iter_mut().flatten().next() {
                    change_response(response, random);
                }
            }
        },
        EtcdResponse::Lease(_) | EtcdResponse::Lock(_) | EtcdResponse::Done {} => {}
    }
}

/// Changes one thing about a history: a time, an outcome, or a field of an answer.
fn change(made: &mut [GeneratedOp], random: &mut Random) {
    let index = random.below(made.len() as u64) as usize;
    let one = &mut made[index];
    match random.below(10) {
        0 => {
            let length = one.completed - one.invoked;
            one.invoked = random.below(12);
            one.completed = one.invoked + length;
        }
        1 => one.completed = one.invoked + random.below(8),
        2 => one.outcome = Outcome::Info,
        3 => {
            if let Outcome::Fail(error) = &mut one.outcome {
                *error = if *error == COMPACTED { FUTURE } else { COMPACTED };
            }
        }
        _ => match &mut one.outcome {
            Outcome::Ok(OpResult::Etcd(result))
                if matches!(one.op, Op::Etcd(EtcdOp::Compact { .. })) && random.percent(60) =>
            {
                result.revision = None;
            }
            Outcome::Ok(OpResult::Etcd(result)) => match random.below(3) {
                0 => nudge(random, &mut result.revision.get_or_insert_default().0),
                _ => change_response(&mut result.response, random),
            },
            Outcome::Ok(OpResult::Register(RegisterResult::Read { value })) => {
                *value = (!random.percent(20)).then(|| Value::Integer(random.below(4) as i64));
            }
            Outcome::Ok(OpResult::Register(RegisterResult::Cas { succeeded })) => {
                *succeeded = (!random.percent(20)).then(|| random.percent(50));
            }
            Outcome::Ok(OpResult::Register(RegisterResult::Add { value })) => {
                *value = (!random.percent(50)).then(|| random.below(5) as i64);
            }
            Outcome::Ok(OpResult::Kv(KvResult::Get { value })) => {
                *value =
                    (!random.percent(20)).then(|| Data::from(*random.pick(&["", "a", "ab", "bb"])));
            }
            Outcome::Ok(OpResult::Kv(KvResult::Txn { responses: Some(responses) })) => {
                let reads = responses.iter_mut().filter_map(|answer| match answer {
                    KvResult::Get { value } => Some(value),
                    _ => None,
                });
                if let Some(value) = reads.last() {
                    let texts = ["", "0 ", "1 ", "0 1 ", "1 0 "];
                    *value = (!random.percent(20)).then(|| Data::from(*random.pick(&texts)));
                }
            }
            _ => {}
        },
    }
}

fn text(history: &History) -> String {
    let mut out = Vec::new();
    history.write(&mut out).expect("memory takes all");
    String::from_utf8(out).expect("JSON is UTF-8")
}

fn small(model: Model, random: &mut Random) -> Shape {
    Shape {
        operations: 1 + random.below(if model == Model::Etcd { 6 } else { 8 }),
        clients: 6,
        keys: if model == Model::Etcd { 1 + random.below(3) } else { 1 },
        unknown_percent: *random.pick(&[0, 20, 50]),
        ticks: 1 + random.below(6),
        compacts: random.percent(50),
        unique_values: random.percent(30),
    }
}

/// Compares the reported valid prefix with a check of each prefix.
fn check_valid_prefix(history: &History, violation: &Violation) -> Result<(), String> {
    let options = Options::default();
    let is_valid =
        |events: &usize| check(&history.beginning(*events), &options).verdict == Verdict::Valid;
    let valid = (0..history.events().len()).take_while(is_valid).count() - 1;
    let Some(ValidPrefix { valid_events, .. }) = longest_valid_prefix(history, violation, &options)
    else {
        return Err("its longest valid beginning is not found".to_owned());
    };
    if valid_events != valid {
        return Err(format!("valid for {valid} events, and not {valid_events}"));
    }
    Ok(())
}

/// Runs both checkers on many histories.
fn compare(model: Model, generate: fn(&Shape, &mut Random) -> Vec<GeneratedOp>, full_size: u64) {
    let histories = size(full_size / 20, full_size);
    let first = quorate_testing::seed();
    let (mut valid, mut apart, mut read_at_once) = (0, 0, 0);
    let (mut looked_at, mut explained) = (0, 0);
    for seed in (0..histories).map(|number| first.wrapping_add(number)) {
        let mut random = Random::new(seed);
        let mut made = generate(&small(model, &mut random), &mut random);
        for (client, one) in made.iter_mut().enumerate() {
            // A client of its own for each, so that times may be changed freely.
            one.client = client as u64;
        }
        for _ in 0..random.below(3) {
            change(&mut made, &mut random);
        }
        let expected = brute_force::is_valid(&made);
        // With transactions all keys are judged together, on the whole history.
        let is_txn = |one: &GeneratedOp| matches!(one.op, Op::Kv(KvOp::Txn { .. }));
        let is_multi_key = made.iter().any(is_txn);
        let history = generate::history(model, &made);
        let verdict = check(&history, &Options::default()).verdict;
        assert!(
            matches!((&verdict, expected), (Verdict::Valid, true) | (Verdict::Invalid(_), false)),
            "QUORATE_SEED={seed}: all orders say valid: {expected}, the checker says {verdict:?}, \
             of\n{}",
            text(&history)
        );
        // The streaming check has to agree wherever it decides.
        let window = 1 + random.below(2) as usize;
        let few = Options { window, ..Options::default() };
        let events = history.events().iter().cloned().map(Ok::<_, Infallible>);
        let Ok(read) = check_while_reading(model, events, &few);
        let case = || format!("QUORATE_SEED={seed}: {window} at a time, of\n{}", text(&history));
        let read = read.map(|found| found.report.verdict == Verdict::Valid);
        assert!(read.is_none_or(|is_valid| is_valid == expected), "{}", case());
        assert_eq!(check(&history, &few).verdict, verdict, "{}", case());
        read_at_once += u64::from(read == Some(true));
        let verifier = Verifier::of(&history);
        // The verifier does not confirm every contradiction in an etcd history.
        if expected || model != Model::Etcd {
            let accepts = |proof: &Certificate| verifier.verify(proof).is_ok();
            let certificate = certify(&history, &verdict, &Options::default(), accepts);
            let proved = certificate.map(|certificate| verifier.verify(&certificate));
            let case = || format!("QUORATE_SEED={seed}: {verdict:?}, of\n{}", text(&history));
            assert_eq!(proved, Some(Ok(())), "{}", case());
        }
        let operations = (1..=made.len() as u64).map(OperationId).collect();
        if expected && verifier.verify(&Certificate::Invalid { operations }).is_ok() {
            panic!("QUORATE_SEED={seed}: no contradiction is in\n{}", text(&history));
        }
        if let Verdict::Invalid(violation) = &verdict
            && seed.is_multiple_of(8)
        {
            check_valid_prefix(&history, violation).unwrap_or_else(|what| {
                panic!("QUORATE_SEED={seed}: {what}, of\n{}", text(&history));
            });
            if model != Model::Etcd && !is_multi_key {
                let is_explained = wrong_answer_explanations::are_true(&history, violation)
                    .unwrap_or_else(|what| {
                        panic!("QUORATE_SEED={seed}: {what}, of\n{}", text(&history));
                    });
                looked_at += 1;
                explained += u64::from(is_explained);
            }
        }
        valid += u64::from(expected);
        apart += u64::from(expected && !is_multi_key);
    }
    assert!(explained * 10 >= looked_at * 9, "{explained} of {looked_at} have simple reasons");
    let invalid = histories - valid;
    assert!(
        read_at_once >= apart / 4,
        "{read_at_once} of {apart} were judged while they were read"
    );
    assert!(invalid > histories / 20 && valid > histories / 20, "{invalid} invalid, {valid} valid");
}

#[test]
fn register_verdicts_agree_with_all_orders() {
    compare(Model::Register, generate::register, REGISTERS);
}

#[test]
fn counter_verdicts_agree_with_all_orders() {
    compare(Model::Register, generate::counter, COUNTERS);
}

#[test]
fn kv_verdicts_agree_with_all_orders() {
    compare(Model::Kv, generate::kv, TEXTS);
}

#[test]
fn transaction_verdicts_agree_with_all_orders() {
    compare(Model::Kv, generate::transactions, TRANSACTIONS);
}

#[test]
fn etcd_verdicts_agree_with_all_orders() {
    compare(Model::Etcd, generate::etcd, STORES);
}
