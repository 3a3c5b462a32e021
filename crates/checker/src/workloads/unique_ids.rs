//! Jepsen's `unique-ids`: no two answers are equal.

use super::{Call, Checked, invalid, pass, unknown};
use crate::anomaly_class::AnomalyClass;
use crate::budget::Budget;
use crate::hash_table::Table;
use crate::verdict::Guarantee;

pub(super) fn check(calls: &[Call<'_>], budget: &mut Budget<'_>) -> Checked {
    let mut owners = Table::default();
    for call in calls {
        pass(budget)?;
        let Some(id) = call.got else { continue };
        if let Some(first) = owners.insert(id, call) {
            let message = format!("{call} got the id {id}, which {first} got as well");
            return Err(invalid(
                Guarantee::UniqueIds,
                AnomalyClass::Duplicate,
                message,
                &[call, first],
            ));
        }
    }
    if owners.is_empty() {
        Err(unknown("nothing was observed: no id was generated"))
    } else {
        Ok(())
    }
}
