//! Reports each guarantee's verdict for `quorate check`. It judges none of them.

use quorate_checker::{Guarantee, Verdict, VerdictPerGuarantee};
use serde::Serialize;

/// One guarantee in a line of `--format json`.
#[derive(Serialize)]
pub(crate) struct GuaranteeVerdict {
    guarantee: String,
    verdict: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
}

impl GuaranteeVerdict {
    pub(crate) fn new((guarantee, verdict): &(Guarantee, Verdict)) -> Self {
        Self {
            guarantee: guarantee.to_string(),
            verdict: verdict.name(),
            reason: reason(verdict).map(str::to_owned),
        }
    }
}

fn reason(verdict: &Verdict) -> Option<&str> {
    match verdict {
        Verdict::Valid => None,
        Verdict::Invalid(violation) => Some(&violation.message),
        Verdict::Unknown { reason } => Some(reason),
    }
}

/// The reason for a guarantee that another violation keeps from being judged.
const DEPENDENT_REASON: &str = "another violation prevents this check";

/// Several lines, each after a line break: first the other guarantees that were broken, then those
/// that were kept. Empty if all were kept. A reason that several guarantees share is printed once.
pub(crate) fn in_words(guarantees: &VerdictPerGuarantee, whole: &Verdict) -> String {
    let VerdictPerGuarantee { each, prevented } = guarantees;
    let main_reason = reason(whole);
    let mut lines: Vec<(String, String)> = Vec::new();
    // Another violation of the verdict's own guarantee would only blame a second operation.
    let is_main = |guarantee| matches!(whole, Verdict::Invalid(it) if it.guarantee == guarantee);
    for (guarantee, verdict) in each.iter().filter(|(guarantee, _)| !is_main(*guarantee)) {
        let Some(reason) = reason(verdict).filter(|reason| Some(*reason) != main_reason) else {
            continue;
        };
        // The violation itself is printed with the verdict.
        let reason = if prevented.contains(guarantee) { DEPENDENT_REASON } else { reason };
        let line = format!("{}: {reason}", verdict.name());
        match lines.iter_mut().find(|(_, other)| *other == line) {
            Some((names, _)) => *names += &format!(", {guarantee}"),
            None => lines.push((guarantee.to_string(), line)),
        }
    }
    let lines = lines.iter().map(|(names, line)| format!("\n  {names}: {line}"));
    let mut text: String = lines.collect();
    let kept = each.iter().filter(|(_, verdict)| *verdict == Verdict::Valid);
    let kept: Vec<String> = kept.map(|(guarantee, _)| guarantee.to_string()).collect();
    if kept.len() < each.len() && !kept.is_empty() {
        text += &format!("\n  kept:       {}", kept.join(", "));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_shared_by_several_guarantees_is_printed_once() {
        let reason = "operation 7 (range \"a\") stands in the way".to_owned();
        let unknown = Verdict::Unknown { reason };
        let each = vec![
            (Guarantee::Watches, unknown.clone()),
            (Guarantee::Leases, Verdict::Valid),
            (Guarantee::MonotonicReads, unknown),
        ];
        let prevented = vec![Guarantee::Watches, Guarantee::MonotonicReads];
        assert_eq!(
            in_words(&VerdictPerGuarantee { each, prevented }, &Verdict::Valid),
            "\n  watches, monotonic reads: unknown: another violation prevents this check\n  kept:       leases"
        );
    }
}
