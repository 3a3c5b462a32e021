//! A *drill* takes one component through random steps, with the test as all its neighbours.
//!
//! In a cluster, retries and other members hide a part's mistakes, and a check cannot know which of
//! many inputs has caused a cost or a delay. A drill makes every input itself. So it can bound each
//! outcome, aim at boundaries, and take far more steps in the same time.
//!
//! A [`Component`] draws its steps from a [`Drill`], and fails by the functions of [`verdict`].
//! `quorate sim` and the tests of the component's crate run the same drills.
//!
//! Drills use tiny limits, and arguments close to the component's state. They also draw durations,
//! sizes, terms and revisions from their whole legal range, let the clock jump by years, and keep
//! up a steady load behind which work may starve. Take random numbers only from the `Drill`: it
//! gives each step its own stream, so that removing one step does not change the others.
//!
//! Only quorate's own tests and simulator use this crate, and its API may change with any release.

mod component;
mod differences;
mod drill;
mod recording_disk;
pub mod verdict;

pub use component::{Component, Failure, Shrunk};
pub use drill::{Drill, Note};
pub use recording_disk::{DiskCounts, LoggedRead, RecordingDisk};
pub use verdict::{Breach, Checked};
