//! Python's tracebacks, and the dumps of its `faulthandler`.

use crate::frame::{Frame, Origin};
use crate::text::contains_any;
use crate::thread_stack::ThreadStack;

/// The first line of a traceback.
pub const TRACEBACK: &str = "Traceback (most recent call last)";
const CHAIN_LINKS: [&str; 2] = [
    "During handling of the above exception, another exception occurred:",
    "The above exception was the direct cause of the following exception:",
];
/// The standard library and the installed packages mostly have this in their paths.
const PLATFORM_FOLDER: &str = "/lib/python";
const LIBRARY_PATHS: [&str; 5] =
    ["/lib64/python", "/site-packages/", "/dist-packages/", "<frozen ", "/bin/pytest"];

/// Whether the line stands between the tracebacks of a chain of errors.
pub fn is_chain_link(line: &str) -> bool {
    CHAIN_LINKS.iter().any(|sentence| line.trim_end().ends_with(sentence))
}

/// What stands before the traceback that begins in this line. A logger that has taken over stderr
/// begins each further line so.
pub fn log_prefix(line: &str) -> Option<&str> {
    let before = line.trim_end().strip_suffix(':')?.strip_suffix(TRACEBACK)?;
    // The members of an exception group are indented, and have to stay so.
    Some(if before.starts_with(char::is_whitespace) { "" } else { before })
}

/// What follows a [`log_prefix`], whose numbers may differ, as those of a time do.
pub fn strip_log_prefix<'a>(line: &'a str, prefix: &str) -> Option<&'a str> {
    prefix.chars().try_fold(line, |rest, expected| match expected {
        '0'..='9' => Some(rest.trim_start_matches(char::is_numeric)),
        ' ' if rest.is_empty() => Some(rest),
        _ => rest.strip_prefix(expected),
    })
}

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

/// The stack that a dump has for the thread with this `pthread_t`, the innermost frame first.
pub fn frames_of_thread(dump: &[String], thread: u64) -> Vec<Frame<'_>> {
    let name = format!(" {thread:#018x} ");
    let below = dump.iter().skip_while(|line| !line.contains(&name));
    below.take_while(|line| !line.is_empty()).filter_map(|line| frame(line)).collect()
}

/// The project's own frames, after the function that they have called. An installed application has
/// none but a launcher in a folder `bin`, so all of its frames count.
pub fn telling_frames<'a>(stack: &'a [Frame<'a>]) -> Vec<&'a Frame<'a>> {
    let is_own = |frame: &Frame<'_>| frame.is_own() && !frame.place.contains("/bin/");
    let Some(first) = stack.iter().position(is_own) else { return stack.iter().collect() };
    stack[..first].last().into_iter().chain(stack.iter().filter(|it| is_own(it))).collect()
}

/// For a thread that waits for another one. A lock is written in C and has no frame, while queues,
/// events and semaphores all end in `Condition.wait`.
pub fn is_locking(stack: &[Frame<'_>]) -> bool {
    stack.first().is_some_and(Frame::is_own) || stack.iter().any(|it| it.function == "acquire")
}
