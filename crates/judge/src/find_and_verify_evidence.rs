//! Lets the checker propose evidence and the verifier try it, within one budget for all tries.

use std::cell::{Cell, LazyCell};

use quorate_checker::{Options, Verdict, certify};
use quorate_history::{Certificate, Consistency, History, OperationId};
use quorate_verifier::{Budget, Verifier, verify_at_within};

use crate::memory_budget;

/// A try at smaller evidence may take this many steps more than twice those of the last accepted
/// one. Fewer answers can make a search hard that was easy.
const EXTRA_STEPS_PER_TRY: u64 = 20_000;
/// Each try passes over the whole history, so a long one gets more steps.
const STEPS_PER_OPERATION: u64 = 4;

/// A certificate that the verifier accepts.
pub(crate) struct Evidence {
    pub(crate) certificate: Certificate,
    /// False if a limit kept it from being shrunk further.
    pub(crate) is_minimal: bool,
}

/// The evidence for a verdict on a `prefix` of `history`, which the verifier accepts for the whole
/// history.
pub(crate) fn find(
    prefix: &History,
    history: &History,
    verdict: &Verdict,
    options: &Options<'_>,
) -> Option<Evidence> {
    let verifier = LazyCell::new(|| Verifier::within(history, &mut all_free_memory()));
    let left =
        Cell::new(options.steps.saturating_add(STEPS_PER_OPERATION * history.operations() as u64));
    let (last_accepted, is_cut) = (Cell::new(None), Cell::new(false));
    let is_spent = || left.get() == 0 || options.is_out_of_time();
    let accepts = |certificate: &Certificate| {
        let Ok(verifier) = &*verifier else { return false };
        // Until evidence is accepted, half of the steps are kept for the next proposal.
        let share = last_accepted
            .get()
            .map_or(left.get() / 2, |steps: u64| left.get().min(2 * steps + EXTRA_STEPS_PER_TRY));
        let mut budget = Budget::new(share, options.memory_bytes, &is_spent);
        let is_accepted = verifier.verify_within(certificate, &mut budget).is_ok();
        let steps = share - budget.steps_left();
        left.set(left.get() - steps);
        if is_accepted {
            last_accepted.set(Some(steps));
        }
        // Shrinking tries to do without each operation again after its last success.
        is_cut.set(!is_accepted && (is_cut.get() || budget.is_exhausted()));
        is_accepted
    };
    let options = Options { out_of_time: Some(&is_spent), ..*options };
    let certificate = certify(prefix, verdict, &options, accepts)?;
    Some(Evidence { certificate, is_minimal: !is_cut.get() && !is_spent() })
}

/// The transactions of an anomaly as evidence against a level, if the verifier accepts them. If it
/// `shrinks`, it leaves out each one that the verifier does not need.
pub(crate) fn find_at(
    history: &History,
    level: Consistency,
    anomaly: &[OperationId],
    shrinks: bool,
    options: &Options<'_>,
) -> Option<Evidence> {
    let free_bytes = free_bytes();
    let out_of_time = || options.is_out_of_time();
    // Each try reads the whole history again. The first one does so for free.
    let mut tries = 1 + options.steps / (STEPS_PER_OPERATION * history.operations().max(1) as u64);
    let mut left = options.steps;
    let mut refutes = |operations: Vec<OperationId>| {
        tries = tries.checked_sub(1).filter(|_| !out_of_time())?;
        let mut budget =
            Budget::new(left, options.memory_bytes, &out_of_time).with_free_memory(free_bytes);
        let result =
            verify_at_within(history, level, &Certificate::Invalid { operations }, &mut budget);
        left = budget.steps_left();
        (!budget.is_exhausted()).then_some(result.is_ok())
    };
    let mut operations = refutes(anomaly.to_vec())?.then(|| anomaly.to_vec())?;
    let is_minimal = shrinks
        && (0..operations.len()).rev().all(|at| {
            let is_refuted = refutes([&operations[..at], &operations[at + 1..]].concat());
            if is_refuted == Some(true) {
                operations.remove(at);
            }
            is_refuted.is_some()
        });
    Some(Evidence { certificate: Certificate::Invalid { operations }, is_minimal })
}

/// Why a certificate was not accepted.
pub(crate) struct Refusal {
    pub(crate) reason: String,
    /// The verifier reached a limit, so the certificate may be true.
    pub(crate) is_at_limit: bool,
}

/// Checks a certificate with the memory that the system has left.
pub(crate) fn verify(
    history: &History,
    level: Option<Consistency>,
    certificate: &Certificate,
) -> Result<(), Refusal> {
    let budget = &mut all_free_memory();
    let result = match level {
        Some(level) => verify_at_within(history, level, certificate, budget),
        None => Verifier::within(history, budget)
            .and_then(|verifier| verifier.verify_within(certificate, budget)),
    };
    result.map_err(|reason| Refusal { reason, is_at_limit: budget.is_exhausted() })
}

fn all_free_memory() -> Budget<'static> {
    Budget::new(u64::MAX, u64::MAX, &|| false).with_free_memory(free_bytes())
}

fn free_bytes() -> u64 {
    memory_budget::bytes_left().unwrap_or(u64::MAX)
}
