//! Checker and verifier against the search through all orders, at every level.

use quorate_checker::isolation::{Anomaly, DependencyKind};
use quorate_checker::{Options, isolation};
use quorate_history::{Certificate, Consistency, Effect, Isolation, OperationId, Precedence};
use quorate_testing::size;
use quorate_verifier::verify_at;

use super::oracle;
use super::random_histories::{Case, Shape};
use crate::common::Random;

/// The number of histories of each shape at full size, unless `QUORATE_HISTORIES` sets it.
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
    let histories = std::env::var("QUORATE_HISTORIES")
        .map_or(size(HISTORIES / 4, HISTORIES), |it| it.parse().expect("a number"));
    let (first, mut valid) = (quorate_testing::seed(), vec![0; Consistency::DISTINCT.len()]);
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
        for anomaly in report.anomalies.iter().chain(&report.allowed) {
            assert_eq!(check_edges(case, anomaly), Ok(()), "{anomaly:?}: {}", context());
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

/// Checks that an anomaly has the edges that its name and its level rest on, and that these are
/// true.
fn check_edges(case: &Case, anomaly: &Anomaly) -> Result<(), &'static str> {
    use DependencyKind::{Process, ReadWrite, RealTime, WriteRead};
    let require = |holds: bool, what| holds.then_some(()).ok_or(what);
    let (name, cycle) = (anomaly.name(), &anomaly.cycle);
    let edges = || cycle.iter().chain(&anomaly.premises);
    for (kind, suffix, precedence) in
        [(Process, "-process", Precedence::Session), (RealTime, "-realtime", Precedence::RealTime)]
    {
        let is_shown = edges().any(|edge| edge.kind == kind);
        require(is_shown == name.ends_with(suffix), "the suffix names an edge")?;
        // The search of linearizability refutes only the strict level, whatever it needs.
        let is_needed = anomaly.violates.precedence() == precedence;
        require(is_shown == is_needed || name == "no-valid-order", "the level needs an edge")?;
    }
    for edge in edges() {
        let [from, to] = [edge.from, edge.to].map(|id| &case.txns[id.0 as usize - 1]);
        let is_true = match edge.kind {
            Process => from.client == to.client && edge.from < edge.to,
            RealTime => from.completed < to.invoked,
            _ => true,
        };
        require(is_true, "the edge is true")?;
        let is_listed = [edge.from, edge.to].iter().all(|id| anomaly.operations.contains(id));
        require(is_listed, "its transactions are listed")?;
    }
    let neighbours = || cycle.iter().zip(cycle.iter().cycle().skip(1));
    require(neighbours().all(|(one, next)| one.to == next.from), "the cycle is closed")?;
    let count = |kind| cycle.iter().filter(|edge| edge.kind == kind).count();
    let has_two_in_a_row = neighbours().any(|(a, b)| a.kind == ReadWrite && b.kind == ReadWrite);
    let fits = match anomaly.kind.name() {
        "G0" => !cycle.is_empty() && count(WriteRead) + count(ReadWrite) == 0,
        "G1c" => count(WriteRead) > 0 && count(ReadWrite) == 0,
        "G-single" => count(ReadWrite) == 1,
        "G-nonadjacent" => count(ReadWrite) > 1 && !has_two_in_a_row,
        "G2-item" => has_two_in_a_row,
        _ => cycle.is_empty(),
    };
    require(fits, "the cycle is of its kind")
}
