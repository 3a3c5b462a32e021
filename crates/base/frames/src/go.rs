//! Go's stacks, and the files and symbols of its binaries.

use crate::frame::{Frame, Origin, is_place};
use crate::text::{contains_any, starts_with_any};
use crate::thread_stack::ThreadStack;

/// The packages that lie between a test's code and the place where it crashes or waits.
const PLATFORM: [&str; 8] =
    ["runtime.", "runtime/", "internal/", "sync.", "sync/", "testing.", "time.", "reflect."];
/// These loggers raise the errors of their callers.
const LOGGERS: [&str; 2] = ["go.uber.org/zap", "/pkg/capnslog"];
/// The folders of the standard library. After `-trimpath` they decide where threads stall.
const STANDARD_FOLDERS: &str = "archive bufio bytes cmp compress container context crypto database \
    debug embed encoding errors expvar flag fmt go hash html image index internal io iter log maps \
    math mime net os path plugin reflect regexp runtime slices sort strconv strings sync syscall \
    testing text time unicode unique vendor weak";
/// Those that most programs link. A server's threads seldom stall in them.
#[rustfmt::skip]
const COMMON_PACKAGES: [&str; 26] = [
    "runtime", "internal", "syscall", "sync", "fmt", "net", "os", "io", "bufio", "bytes", "strings",
    "strconv", "time", "reflect", "unicode", "encoding", "errors", "sort", "slices", "math", "crypto",
    "context", "vendor", "type", "compress", "regexp",
];
const CREATOR: &str = "created by ";

/// The frames of a panic, a dump or a data race. The last one is where the goroutine was started.
pub fn frames<'a>(stack: &[&'a str]) -> impl Iterator<Item = Frame<'a>> {
    stack.windows(2).filter_map(|pair| frame(pair[0], pair[1]))
}

/// A frame has two lines: `function(arguments)`, and `file:line` with some addresses.
pub(crate) fn frame<'a>(call: &'a str, file: &str) -> Option<Frame<'a>> {
    let place = file.trim_start().split(" +0x").next()?.split(" fp=").next()?;
    let call = call.trim_start().trim_start_matches(CREATOR).split(" in goroutine ").next()?;
    let with_arguments = call.rsplit_once('(').filter(|_| call.ends_with(')'));
    let function = with_arguments.map_or(call, |(function, _)| function);
    is_place(place).then(|| Frame {
        function,
        place: place.to_owned(),
        origin: origin(function, place),
    })
}

fn origin(function: &str, place: &str) -> Origin {
    if starts_with_any(function, &PLATFORM)
        || function == "panic"
        || place.starts_with("_testmain.go")
    {
        Origin::Platform
    } else if looks_standard(function, place) || contains_any(place, &LOGGERS) {
        Origin::Library
    } else {
        Origin::Project
    }
}

/// A panic does not say where the standard library lies. A project may have a folder `src/log` or a
/// module `database`, so both the package and the path have to fit.
fn looks_standard(function: &str, place: &str) -> bool {
    // Some of the runtime's assembly has no package.
    function.split_once('.').is_none_or(|(package, _)| is_in_standard_folder(package))
        && place.rsplit("/src/").next().is_some_and(is_in_standard_folder)
}

fn is_in_standard_folder(path: &str) -> bool {
    STANDARD_FOLDERS.split(' ').any(|it| path.split('/').next() == Some(it))
}

/// Whether this is the second line of a frame.
pub fn is_file(line: &str) -> bool {
    line.starts_with('\t') && names_source(line)
}

pub(crate) fn names_source(text: &str) -> bool {
    contains_any(text, &[".go:", ".s:"])
}

pub(crate) fn goroutine(
    heading: &str,
    stack: &[&str],
    standard_folder: &str,
) -> Option<ThreadStack> {
    let number = heading.strip_prefix("goroutine ")?.split(' ').next()?;
    let state = heading.split(['[', ']', ',']).nth(1)?;
    let calls = stack.split(|line| line.starts_with(CREATOR)).next()?;
    let frames = frames(calls)
        .filter(|it| !is_standard(&it.place, standard_folder))
        .map(|it| Frame { function: it.function.rsplit('/').next().unwrap_or_default(), ..it });
    Some(ThreadStack::new(&format!("goroutine {number}"), state, frames))
}

/// The folder of the standard library, if this is a place in the scheduler, which every binary and
/// every dump has. It is empty after `-trimpath`.
pub fn standard_folder(place: &str) -> Option<&str> {
    place.rsplit_once("runtime/proc.go").map(|(folder, _)| folder)
}

/// Whether a file is written in Go, and is neither of the standard library nor made up by the tools.
pub fn is_file_of_module(file: &str, standard_folder: &str) -> bool {
    !is_standard(file, standard_folder) && file.ends_with(".go") && !file.starts_with('_')
}

fn is_standard(file: &str, standard_folder: &str) -> bool {
    match standard_folder {
        "" => is_in_standard_folder(file),
        _ => file.starts_with(standard_folder),
    }
}

pub(crate) fn is_of_common_package(symbol: &str) -> bool {
    symbol
        .split_once(['.', '/', ':'])
        .is_some_and(|(package, _)| COMMON_PACKAGES.contains(&package))
}
