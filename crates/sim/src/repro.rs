//! Reads repro files of scenarios, which may be steered. The [engine](repro) owns the format.

use std::path::Path;

use crate::engine::campaign::repro::{self, Expected, ReproError};
use crate::engine::campaign::subject::Store as _;
use crate::schedule::{Schedule, Steered};

/// Whether a file is the repro of a run that somebody has steered.
pub fn is_steered(path: &Path) -> bool {
    repro::Head::read(path).is_some_and(|head| head.subject == Steered::SUBJECT)
}

/// Reads a repro file, with or without interventions.
///
/// # Errors
/// Like [`repro::load`].
pub fn load_steered(path: &Path) -> Result<(Steered, Expected), ReproError> {
    match is_steered(path) {
        true => repro::load(path),
        false => repro::load::<Schedule>(path).map(|(plan, expected)| (plan.into(), expected)),
    }
}
