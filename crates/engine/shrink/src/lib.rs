//! What campaigns and drills share to make a failure small: [`panics`] turns a panic into a result,
//! and [`minimize`] removes what the failure does not need. A [`pulse`] shows that a run goes on.

mod delta_debugging;
pub mod panics;
pub mod pulse;

pub use delta_debugging::minimize;
