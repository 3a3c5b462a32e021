//! Answers "is this the user's code?" for a frame of a stack, a function, a class or a file.
//!
//! Each language has a module. [`native`] has what Rust, C and C++ share once they are compiled, and
//! [`files`] what a path says in any language.
//!
//! A language has more than one list, since a change of each has another price:
//!
//! | a list that decides | changes |
//! | --- | --- |
//! | [`Origin::Library`] | which frames a report shows, so add to it freely |
//! | [`Origin::Platform`] | the signatures of crashes, which users have in `known_failures` |
//! | where threads stall or lines are watched | trace hashes, so stored runs no longer replay |
//!
//! Only `hooks` has lists of its own, for Python. They run inside the tested program, in a library
//! that is built without dependencies, and on whose addresses stored runs depend.
#![doc(hidden)]

pub mod files;
mod frame;
pub mod go;
pub mod java;
mod javascript;
pub mod native;
pub mod python;
pub mod rust;
mod text;
mod thread_stack;

pub use frame::{Frame, Origin, is_place, place_of_crash, without_folders};
pub use thread_stack::ThreadStack;

/// Whether a line amid any output is a frame of some language.
pub fn is_frame(line: &str) -> bool {
    let text = line.trim_start();
    // Java, JavaScript, Rust and .NET all begin a frame so.
    let has_place = text.starts_with("at ") && text.contains([':', '(']);
    text.len() < line.len() && (has_place || python::frame(line).is_some() || go::is_file(line))
}

/// Whether a line of a stack in an unknown language may be the project's. Go has the function on the
/// `previous` line.
pub fn is_own(previous: &str, line: &str) -> bool {
    let readings = [
        go::frame(previous, line).filter(|it| go::names_source(&it.place)),
        java::frame(line),
        javascript::frame(line),
        python::frame(line),
        rust::frame(line),
    ];
    readings.iter().flatten().all(Frame::is_own)
}

/// A frame of Java or JavaScript that has a line. Their exceptions look alike.
pub fn frame_of_exception(line: &str) -> Option<Frame<'_>> {
    let java = java::frame(line).filter(|it| is_place(&it.place));
    java.or_else(|| javascript::frame(line).filter(javascript::has_source))
}

/// The threads that are within the project's code, of those that Go, Java or Python print at a signal.
pub fn threads_in_dump(lines: &[impl AsRef<str>]) -> Vec<ThreadStack> {
    let lines = Vec::from_iter(lines.iter().map(AsRef::as_ref));
    let go_library = lines.iter().find_map(|line| go::standard_folder(line.trim()));
    let threads = lines.iter().enumerate().filter_map(|(index, heading)| {
        let stack = lines[index + 1..].split(|line| line.is_empty()).next()?;
        go_library
            .and_then(|folder| go::goroutine(heading, stack, folder))
            .or_else(|| java::thread(heading, stack))
            .or_else(|| python::thread(heading, stack))
    });
    threads.filter(|thread| !thread.frames.is_empty()).collect()
}

#[cfg(test)]
mod tests;
