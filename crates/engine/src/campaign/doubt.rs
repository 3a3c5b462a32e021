//! The names of known failures that set aside what would leave a campaign undecided. No run fails by
//! them.

/// The check has not noticed destroyed data.
pub const CONTROL: &str = "control";
/// No fault has taken effect.
pub const NO_FAULTS: &str = "no-faults";
/// The workload has sent no request.
pub const NO_REQUESTS: &str = "no-requests";
/// A sweep could not judge a file. A colon and that file may follow.
pub const UNJUDGED: &str = "unjudged";

/// Whether a known failure has one of these names.
#[must_use]
pub fn has_name(name: &str) -> bool {
    let kind = name.split_once(':').map_or(name, |(kind, _)| kind);
    [CONTROL, NO_FAULTS, NO_REQUESTS].contains(&name) || kind == UNJUDGED
}
