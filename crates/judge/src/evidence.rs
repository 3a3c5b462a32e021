//! Lets the checker propose evidence and the verifier try it, within one budget for all tries.

use std::cell::{Cell, LazyCell};

use quorate_checker::{Options, Verdict, certify};
use quorate_history::{Certificate, EventKind, History, KvOp, Op, Step};
use quorate_verifier::{Budget, Verifier};

use crate::memory;

/// The verifier holds an operation, or a part of a transaction, in about this much memory.
const VERIFIER_BYTES_PER_OPERATION: u64 = 2048;
/// A try at smaller evidence may take this many steps more than twice those of the last accepted one.
/// Fewer answers can make a search hard that was easy.
const EXTRA_STEPS_PER_TRY: u64 = 20_000;
/// Each try passes over the whole history, so a long one gets more steps.
const STEPS_PER_OPERATION: u64 = 4;

/// A certificate that the verifier accepts.
pub(crate) struct Evidence {
    pub(crate) certificate: Certificate,
    /// False if a limit kept it from being shrunk further.
    pub(crate) is_minimal: bool,
}

/// The evidence for a verdict on the `beginning` of a history, which the verifier accepts for the
/// `whole` of it.
pub(crate) fn find(
    beginning: &History,
    whole: &History,
    verdict: &Verdict,
    options: &Options<'_>,
) -> Option<Evidence> {
    let verifier = LazyCell::new(|| verifier_of(whole));
    let left =
        Cell::new(options.steps.saturating_add(STEPS_PER_OPERATION * whole.operations() as u64));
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
    let certificate = certify(beginning, verdict, &options, accepts)?;
    Some(Evidence { certificate, is_minimal: !is_cut.get() && !is_spent() })
}

/// Checks a certificate with all memory that the system has left.
pub(crate) fn verify(history: &History, certificate: &Certificate) -> Result<(), String> {
    let verifier = verifier_of(history)?;
    verifier.verify_within(certificate, &mut Budget::new(u64::MAX, memory::for_search(), &|| false))
}

fn verifier_of(history: &History) -> Result<Verifier, String> {
    let parts = history.events().iter().map(|event| match &event.kind {
        EventKind::Operation { step, .. } => match step {
            Step::Invoke(Op::Kv(KvOp::Txn { ops })) => 1 + ops.len(),
            Step::Invoke(Op::Etcd(_)) | Step::Watch(_) => 2,
            Step::Invoke(_) => 1,
            _ => 0,
        },
        _ => 0,
    });
    let needed = parts.sum::<usize>() as u64 * VERIFIER_BYTES_PER_OPERATION;
    match memory::bytes_left().filter(|left| *left < needed) {
        Some(left) => Err(format!(
            "the verifier needs about {} MiB of memory, and {} MiB are left",
            needed >> 20,
            left >> 20
        )),
        None => Ok(Verifier::of(history)),
    }
}
