//! The names of known failures that set aside what would leave a campaign undecided. No run fails by
//! them.

use quorate_base::advice::KnownFailure;

use super::Standing;

/// The check has not noticed destroyed data.
pub const CONTROL: &str = "control";
/// No fault has taken effect.
pub const NO_FAULTS: &str = "no-faults";
/// The workload has sent no request.
pub const NO_REQUESTS: &str = "no-requests";
/// A sweep could not judge a file. A colon and that file may follow.
pub const UNJUDGED: &str = "unjudged";

/// A service could not start while a peer was down. A colon and that service follow.
pub const NEEDS_PEER: &str = "needs-peer";
/// A process that had listened has exited with 0. A colon and its name follow.
pub const ENDED: &str = "ended";

/// Whether a known failure has one of these names.
#[must_use]
pub fn has_name(name: &str) -> bool {
    let kind = name.split_once(':').map_or(name, |(kind, _)| kind);
    [CONTROL, NO_FAULTS, NO_REQUESTS].contains(&name)
        || [UNJUDGED, NEEDS_PEER, ENDED].contains(&kind)
}

/// What an assurance says of a doubt. One that is not set aside yet tells how to do that.
#[must_use]
pub fn statement(text: &str, name: &KnownFailure, is_set_aside: bool) -> (Standing, String) {
    match name.advice() {
        _ if is_set_aside => (Standing::Caveat, text.to_owned()),
        Some(advice) => (Standing::Missing, format!("{text}. {advice}")),
        None => (Standing::Missing, text.to_owned()),
    }
}
