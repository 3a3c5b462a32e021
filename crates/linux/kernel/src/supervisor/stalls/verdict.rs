//! What becomes of a thread that has reached a place.

use crate::machine_settings::Stall;

#[derive(Debug)]
pub(in crate::supervisor) enum Verdict {
    /// The place needs no breakpoint.
    Unwanted,
    Pass,
    Stall(Stall),
}
