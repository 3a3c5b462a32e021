//! Former names of public items.

use quorate_history::History;

use crate::{Options, StreamingReport, ValidPrefix, Violation, longest_valid_prefix};

/// The former name of [`StreamingReport`].
#[deprecated(note = "use `StreamingReport`")]
pub type Found = StreamingReport;

/// The former name of [`ValidPrefix`].
#[deprecated(note = "use `ValidPrefix`")]
pub type Onset = ValidPrefix;

/// The former name of [`longest_valid_prefix`].
#[deprecated(note = "use `longest_valid_prefix`")]
pub fn onset(
    history: &History,
    violation: &Violation,
    options: &Options<'_>,
) -> Option<ValidPrefix> {
    longest_valid_prefix(history, violation, options)
}
