//! Checks a long history window by window, while it is read.

mod contradictions;
pub(super) mod windows;
