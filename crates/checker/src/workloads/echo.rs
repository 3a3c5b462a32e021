//! Maelstrom's `echo`: every answer has the payload of its request.

use super::{Call, Checked, invalid, misfit, name_after_function, pass, unknown};
use crate::anomaly_class::AnomalyClass;
use crate::budget::Budget;
use crate::verdict::Guarantee;

pub(super) fn check(calls: &[Call<'_>], budget: &mut Budget<'_>) -> Checked {
    let mut result = Err(unknown("nothing was observed: no echo was answered"));
    for call in calls {
        pass(budget)?;
        if call.function() != "echo" {
            return Err(misfit(call.operation));
        }
        let (sent, Some(got)) = (name_after_function(call), call.got) else { continue };
        if got != sent {
            let message = format!("{call} sent {sent} and got {got}");
            return Err(invalid(Guarantee::Echo, AnomalyClass::GarbageRead, message, &[call]));
        }
        result = Ok(());
    }
    result
}
