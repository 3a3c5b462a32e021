//! The frames of Node and its test frameworks.

use crate::frame::{Frame, Origin, is_place};

/// How the names of Node's own modules begin.
const BUILT_IN: &str = "node:";

/// Reads `at function (place)` or `at place`. TAP leaves out the `at`, and Vitest has `❯` for it.
pub(crate) fn frame(line: &str) -> Option<Frame<'_>> {
    // An error's properties begin on the line of its last frame.
    let text = line.strip_prefix([' ', '\t'])?.trim_start().trim_end_matches(" {");
    let unmarked = text.strip_prefix("at ").or(text.strip_prefix("❯ "));
    let (function, place) = match unmarked.unwrap_or(text).strip_suffix(')') {
        Some(call) => call.rsplit_once('(')?,
        None => unmarked?.rsplit_once(' ').unwrap_or(("", unmarked?)),
    };
    let place = place.trim_start_matches("file://");
    Some(Frame { function: function.trim_end(), place: place.to_owned(), origin: origin(place) })
}

fn origin(place: &str) -> Origin {
    // The engine's own functions, such as `JSON.parse`, are in no file.
    if place.starts_with(BUILT_IN) || place == "<anonymous>" || place.contains("node_modules/") {
        Origin::Platform
    } else {
        Origin::Project
    }
}

pub(crate) fn has_source(frame: &Frame<'_>) -> bool {
    is_place(&frame.place) || frame.place.starts_with(BUILT_IN)
}
