//! Checks of order and time that do not compare answers with the model store.

pub(super) mod answer_shape;
pub(super) mod compaction;
pub(super) mod garbage_reads;
pub(super) mod locks;
pub(super) mod permissions;
mod range_shape;
pub(super) mod real_time;
pub(super) mod session_guarantees;
