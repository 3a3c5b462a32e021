//! Maelstrom's `echo`: every request is answered with its payload. An error or a timeout is a wrong
//! answer too.

use quorate_history::{EventKind, History, Step};

use super::{Call, Checked, invalid, misfit, name_after_function, pass, unknown};
use crate::budget::Budget;
use crate::hash_table::Set;
use crate::verdict::Guarantee;

pub(super) fn check(history: &History, calls: &[Call<'_>], budget: &mut Budget<'_>) -> Checked {
    // A request that is still open when the history ends may yet be answered.
    let unanswered = history.events().iter().filter_map(|event| match event.kind {
        EventKind::Operation { id, step: Step::Fail(_) | Step::Info(_), .. } => Some(id),
        _ => None,
    });
    let unanswered: Set<_> = unanswered.collect();
    for call in calls {
        pass(budget)?;
        if !call.key.starts_with("echo ") {
            return Err(misfit(call.operation));
        }
        let sent = name_after_function(call);
        let got = match call.got {
            Some(got) if got != sent => got,
            None if unanswered.contains(&call.operation.id) => "no echo",
            _ => continue,
        };
        let message = format!("{call} sent {sent} and got {got}");
        return Err(invalid(Guarantee::Echo, message, &[call]));
    }
    if calls.iter().any(|call| call.got.is_some()) {
        Ok(())
    } else {
        Err(unknown("nothing was observed: no echo was answered"))
    }
}
