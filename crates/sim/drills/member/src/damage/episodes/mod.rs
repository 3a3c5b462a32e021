//! The episodes of a drill. Each begins and ends with a cluster at rest.

pub(super) mod background_pace;
pub(super) mod first_start;
pub(super) mod restart;
pub(super) mod rot;
pub(super) mod transfer;
