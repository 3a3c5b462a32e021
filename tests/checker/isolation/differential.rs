//! Checker and verifier against the search through all orders, at every level.

use quorate_checker::{Options, isolation};
use quorate_history::{Certificate, Consistency, Effect, Isolation, OperationId};
use quorate_verifier::verify_at;

use super::oracle;
use super::random_histories::{Case, Shape};
use crate::common::{Random, first_seed};

/// The number of histories of each shape, unless `QUORATE_HISTORIES` sets it.
const HISTORIES: u64 = 500;
const MAX_TRANSACTIONS: u64 = 6;

#[test]
fn lists_agree_with_all_orders() {
    compare(Shape::Lists);
}

#[test]
fn registers_agree_with_all_orders() {
    compare(Shape::Registers);
}

#[test]
fn repeated_values_agree_with_all_orders() {
    compare(Shape::RepeatedValues);
}

#[test]
fn single_operations_agree_with_all_orders() {
    compare(Shape::SingleOperations);
}

fn compare(shape: Shape) {
    let histories =
        std::env::var("QUORATE_HISTORIES").map_or(HISTORIES, |it| it.parse().expect("a number"));
    let (first, mut valid) = (first_seed(), vec![0; Consistency::DISTINCT.len()]);
    for seed in (0..histories).map(|number| first.wrapping_add(number)) {
        let case = Case::draw(shape, MAX_TRANSACTIONS, &mut Random::new(seed));
        for (count, holds) in valid.iter_mut().zip(compare_levels(&case, seed)) {
            *count += u64::from(holds);
        }
    }
    let strict = valid[valid.len() - 1];
    assert!(
        histories / 10 < strict && strict < valid[0],
        "the histories test too little: {valid:?}"
    );
}

fn compare_levels(case: &Case, seed: u64) -> Vec<bool> {
    let history = case.history();
    let reports =
        Consistency::DISTINCT.iter().map(|&it| isolation::check(&history, it, &Options::default()));
    let reports: Vec<_> = reports.collect();
    let truths: Vec<bool> =
        reports.iter().map(|report| oracle::holds(case, report.level)).collect();
    let holds =
        |level: Consistency| truths[3 * level.isolation() as usize + level.precedence() as usize];
    // The evidence for one level is a forgery for those with the other verdict.
    let ids = || (1..=case.txns.len() as u64).map(OperationId);
    let mut certificates: Vec<_> =
        reports.iter().filter_map(|report| report.certificate.clone()).collect();
    certificates.dedup();
    certificates.push(Certificate::Invalid { operations: ids().collect() });
    certificates.push(Certificate::Valid { order: ids().map(Effect::Operation).collect() });
    for report in &reports {
        let level = report.level;
        let context = || format!("QUORATE_SEED={seed}, {level}\n{case:?}\n{report:?}");
        let is_partial = matches!(case.shape, Shape::RepeatedValues | Shape::SingleOperations)
            && matches!(level.isolation(), Isolation::ReadAtomic | Isolation::Causal);
        match &report.certificate {
            None => assert!(is_partial, "undecided: {}", context()),
            Some(certificate) => {
                let expected = if holds(level) { "valid" } else { "invalid" };
                assert_eq!(report.report.verdict.name(), expected, "{}", context());
                assert_eq!(verify_at(&history, level, certificate), Ok(()), "{}", context());
            }
        }
        assert!(report.strongest.iter().copied().all(holds), "{}", context());
        for forged in
            certificates.iter().filter(|it| matches!(it, Certificate::Valid { .. }) != holds(level))
        {
            assert!(verify_at(&history, level, forged).is_err(), "{forged:?}: {}", context());
        }
        for anomaly in report.anomalies.iter().filter(|_| level.is_strict()) {
            let certificate = Certificate::Invalid { operations: anomaly.operations.clone() };
            assert!(!holds(anomaly.violates), "{anomaly:?}: {}", context());
            assert_eq!(
                verify_at(&history, anomaly.violates, &certificate),
                Ok(()),
                "{anomaly:?}: {}",
                context()
            );
        }
    }
    truths
}
