//! Invariants of durability, recovery and repair.

pub(super) mod acknowledged_is_durable;
pub(crate) mod damage_has_cause;
pub(super) mod halts_only_on_disk_fault;
pub(crate) mod log_goes_first;
pub(super) mod recovery_drills;
pub(super) mod refuses_lost_disk;
pub(super) mod restart_preserves_state;
pub(super) mod rot_repaired;
pub(super) mod scrubber_finds_rot;
pub(super) mod sole_member_repairs;
pub(super) mod starts_after_faults;
pub(super) mod steps_do_not_wait;
pub(crate) mod survives_rollback;
