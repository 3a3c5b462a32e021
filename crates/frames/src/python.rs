//! Python's tracebacks, and the dumps of its `faulthandler`.

use crate::frame::{Frame, Origin};
use crate::text::contains_any;
use crate::thread_stack::ThreadStack;

/// The first line of a traceback.
pub const TRACEBACK: &str = "Traceback (most recent call last)";
/// The standard library and the installed packages mostly have this in their paths.
const PLATFORM_FOLDER: &str = "/lib/python";
const LIBRARY_PATHS: [&str; 5] =
    ["/lib64/python", "/site-packages/", "/dist-packages/", "<frozen ", "/bin/pytest"];

/// Reads `File "path", line 7, in function`. A dump lacks the second comma, and a syntax error the
/// function.
pub fn frame(line: &str) -> Option<Frame<'_>> {
    let (path, rest) = line.trim().strip_prefix("File \"")?.split_once("\", line ")?;
    let (number, function) = rest.split_once(" in ").unwrap_or((rest, ""));
    let place = format!("{path}:{}", number.trim_end_matches(','));
    Some(Frame { function, place, origin: origin(path) })
}

fn origin(path: &str) -> Origin {
    if path.contains(PLATFORM_FOLDER) {
        Origin::Platform
    } else if contains_any(path, &LIBRARY_PATHS) {
        Origin::Library
    } else {
        Origin::Project
    }
}

/// The innermost place comes last. The project itself may be installed, so that one is the fallback.
pub fn place_of_crash(places: &[String]) -> Option<&str> {
    let own = places.iter().rfind(|place| origin(place) != Origin::Platform);
    own.or(places.last()).map(String::as_str)
}

pub(crate) fn thread(heading: &str, stack: &[&str]) -> Option<ThreadStack> {
    heading.strip_suffix("(most recent call first):")?;
    let frames = stack.iter().copied().filter_map(frame);
    // A dump has no states. But the function that the project has called says what it waits for.
    let called = frames.clone().take_while(|it| !it.is_own()).last();
    Some(ThreadStack::new("a thread", called.map_or("in Python", |it| it.function), frames))
}
