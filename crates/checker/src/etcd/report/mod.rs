//! The findings of all stages, and the messages that describe them.

mod classes;
pub(super) mod findings;
pub(super) mod messages;
