//! What a campaign counts in its runs without failing or requiring it: the failures that the user
//! has set aside as known, and the errors of Antithesis' SDKs.
//!
//! Programs construct a [`Tally`], so it cannot get another field. These counts are therefore marks
//! with a prefix, which a run reaches once or not at all. As marks they are saved, resumed and
//! merged.

use std::collections::BTreeMap;

use super::Tally;

/// The beginning of the mark of a known failure, before its name. Each run has that mark, if only
/// with a count of 0.
pub const KNOWN_FAILURE_PREFIX: &str = "known-failure:";
/// The beginning of the mark of an error that an SDK has reported, before its message.
pub const SDK_ERROR_PREFIX: &str = "sdk-error:";

/// Whether a mark is one of these, which no run has to reach.
#[must_use]
pub fn only_counts_runs(mark: &str) -> bool {
    [KNOWN_FAILURE_PREFIX, SDK_ERROR_PREFIX].iter().any(|prefix| mark.starts_with(prefix))
}

impl Tally {
    /// The numbers of runs, by what follows the prefix in their marks.
    #[doc(hidden)]
    #[must_use]
    pub fn runs_by_name(&self, prefix: &str) -> BTreeMap<&str, u64> {
        let marks = self.reached.iter();
        marks.filter_map(|(mark, runs)| Some((mark.strip_prefix(prefix)?, *runs))).collect()
    }
}
