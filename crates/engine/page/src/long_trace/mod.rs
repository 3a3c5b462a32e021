//! Keeps the long traces of the store's runs small.
//!
//! Each step of such a trace has a member's whole state, and as an event it takes eight times the
//! bytes of its line. So a run [packs](PackedEvents) its earlier events, and a page and its
//! explanation get only a [`Window`] of them.

mod packed_events;
mod window;

pub use self::packed_events::PackedEvents;
pub use self::window::{Focus, MAX_WHOLE_STEPS, StepTimes, WINDOW_STEPS, Window};

#[cfg(test)]
mod tests;
