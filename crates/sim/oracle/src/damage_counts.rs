//! The part of DamageHasCause that needs no knowledge of the faults: a member's counts add up.

use quorate_member::Health;

use crate::consensus::{Checked, ensure};

pub const NAME: &str = "DamageHasCause";

/// Each damage that was found is repaired, is still `pending`, or has gone with a replaced store.
pub fn check_counts(member: usize, health: Health, pending: usize) -> Checked {
    let adds_up = health.repaired.saturating_add(pending as u64) <= health.found
        && health.found_by_scrubbing <= health.found
        && matches!(health.logs_damaged.checked_sub(health.logs_renewed), Some(0 | 1));
    ensure(adds_up, NAME, "counts", &[&member], || {
        format!("n{member} has {pending} parts to repair, and counts {health:?}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repair_needs_damage_that_was_found() {
        let health = Health { found: 2, repaired: 1, logs_damaged: 1, ..Health::default() };
        assert!(check_counts(0, health, 1).is_ok());
        assert!(check_counts(0, health, 2).is_err());
        assert!(check_counts(0, Health { logs_renewed: 2, ..health }, 0).is_err());
        assert!(check_counts(0, Health { found_by_scrubbing: 3, ..health }, 0).is_err());
    }
}
