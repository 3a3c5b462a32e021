//! Released names that have been replaced.
#![expect(deprecated, reason = "this module keeps them")]

use std::sync::atomic::AtomicBool;

use super::{CampaignOptions, Observer, Report};
pub use crate::engine::campaign::{resume, run};

/// The old name of [`resume`].
#[deprecated(note = "use `CampaignOptions::resume`")]
pub fn go_on(
    report: Report,
    options: &CampaignOptions,
    stop: &AtomicBool,
    observer: Observer<'_>,
) -> Report {
    resume(report, options, stop, observer)
}
