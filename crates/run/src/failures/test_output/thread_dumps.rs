//! The stacks that the runtimes of Go, Java and Python print at a signal.

use super::text::{until, with_rest};

/// Java's frames have no paths, so the packages tell a runtime or a test framework from the project.
#[rustfmt::skip]
const JAVA_LIBRARIES: [&str; 11] = [
    "java.", "javax.", "jdk.", "sun.", "com.sun.", "junit.", "org.junit.", "org.testng.",
    "org.apache.maven.", "org.codehaus.plexus.", "org.gradle.",
];
const PYTHON_LIBRARIES: [&str; 4] = ["/lib/python", "/lib64/python", "<frozen", "/bin/pytest"];

/// A thread, and the frames of the project's own code in its stack.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ThreadStack {
    pub(crate) name: String,
    /// What it waits for.
    pub(crate) state: String,
    /// Each is `function (file:line)`, and the innermost comes first.
    pub(crate) frames: Vec<String>,
}

impl ThreadStack {
    /// The test that the thread runs, by the conventions for their names.
    pub(crate) fn test(&self) -> Option<&str> {
        let (function, _) = self.frames.last()?.split_once(" (")?;
        let (owner, name) = function.rsplit_once('.').unwrap_or(("", function));
        if name.starts_with("Test") && name != "TestMain"
            || owner.is_empty() && name.starts_with("test")
        {
            return Some(name);
        }
        let is_method = owner.trim_end_matches('s').ends_with("Test") && !name.contains('$');
        is_method.then_some(function)
    }
}

/// The threads that are within the project's code.
pub(crate) fn read(lines: &[String]) -> Vec<ThreadStack> {
    let lines = Vec::from_iter(lines.iter().map(String::as_str));
    let go_root = lines.iter().find_map(|line| line.trim().split_once("runtime/proc.go:"));
    let threads = with_rest(&lines).filter_map(|(heading, rest)| {
        let stack = until(rest, str::is_empty);
        go_root
            .and_then(|(root, _)| goroutine(heading, stack, root))
            .or_else(|| java_thread(heading, stack))
            .or_else(|| python_thread(heading, stack))
    });
    threads.filter(|thread| !thread.frames.is_empty()).collect()
}

/// `root` is the folder of the standard library, which is empty after `-trimpath`.
fn goroutine(heading: &str, stack: &[&str], root: &str) -> Option<ThreadStack> {
    let number = heading.strip_prefix("goroutine ")?.split(' ').next()?;
    let state = heading.split(['[', ']', ',']).nth(1)?;
    let library = if root.is_empty() { "runtime/" } else { root };
    let frames =
        until(stack, |line| line.starts_with("created by ")).windows(2).filter_map(|pair| {
            let place = pair[1].strip_prefix('\t')?.split(" +0x").next()?.split(" fp=").next()?;
            let function = pair[0].rsplit_once('(')?.0.rsplit('/').next()?;
            let is_own = !place.starts_with(library) && !place.starts_with("_testmain.go");
            is_own.then(|| format!("{function} ({place})"))
        });
    let name = format!("goroutine {number}");
    Some(ThreadStack { name, state: state.to_owned(), frames: frames.collect() })
}

fn java_thread(heading: &str, stack: &[&str]) -> Option<ThreadStack> {
    let (name, _) = heading.strip_prefix('"')?.rsplit_once("\" #")?;
    let state = stack.first()?.trim().strip_prefix("java.lang.Thread.State: ")?;
    let frames = stack.iter().filter_map(|line| line.strip_prefix("\tat "));
    let own = frames.filter(|frame| {
        !frame.contains("$$Lambda") && !JAVA_LIBRARIES.iter().any(|it| frame.starts_with(it))
    });
    Some(ThreadStack {
        name: format!("thread \"{name}\""),
        state: state.to_lowercase().replace(['(', ')'], ""),
        frames: own.map(|frame| frame.replacen('(', " (", 1)).collect(),
    })
}

fn python_thread(heading: &str, stack: &[&str]) -> Option<ThreadStack> {
    heading.ends_with("(most recent call first):").then_some(())?;
    let frames = Vec::from_iter(stack.iter().filter_map(|line| {
        let (path, rest) = line.trim().strip_prefix("File \"")?.rsplit_once("\", line ")?;
        let (number, function) = rest.split_once(" in ")?;
        Some((path, number, function))
    }));
    let is_library = |path: &str| PYTHON_LIBRARIES.iter().any(|it| path.contains(it));
    let called = frames.iter().take_while(|(path, ..)| is_library(path)).last();
    let own = frames.iter().filter(|(path, ..)| !is_library(path));
    Some(ThreadStack {
        name: "a thread".to_owned(),
        state: called.map_or("in Python", |(.., function)| function).to_owned(),
        frames: own.map(|(path, line, function)| format!("{function} ({path}:{line})")).collect(),
    })
}
