//! Where a command waits that has not ended in time.
//!
//! It knows the stacks of Rust and C++. An interpreter's own say nothing of its script.

use quorate_linux::supervisor::{LivingProcess, NativeStack};

/// With these a report fits one screen.
const MAX_THREADS: usize = 3;
const MAX_FRAMES: usize = 3;
/// Many unrelated bugs wait in the same function of these crates.
const WAITING_CRATES: [&str; 7] =
    ["crossbeam", "flume::", "futures", "lock_api::", "mio::", "parking_lot", "tokio::"];
const HARNESS: &str = "quorate_harness::";

/// The innermost frames of each thread that waits in the program's own code. The first thread is the
/// one that the command most likely waits for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Hang {
    pub(crate) stacks: Vec<Vec<String>>,
}

impl Hang {
    pub(crate) fn of(processes: &[LivingProcess]) -> Hang {
        let mut stacks = Vec::new();
        // A parent mostly waits for its child.
        let native = processes.iter().rev().filter(|it| it.dump_signal.is_none());
        for stack in native.flat_map(stacks_of) {
            if stacks.len() < MAX_THREADS && !stacks.contains(&stack) {
                stacks.push(stack);
            }
        }
        Hang { stacks }
    }

    /// The function in which the first thread waits. It has no crate, module or line, so that it
    /// outlasts most changes of the program.
    pub(crate) fn place(&self) -> Option<String> {
        self.stacks.first().map(|stack| short_name(&stack[0]))
    }
}

fn stacks_of(process: &LivingProcess) -> Vec<Vec<String>> {
    let mut stacks = Vec::from_iter(process.threads.iter().map(own_frames));
    // The harness then waits for its callers, which are younger than the engine's idle workers.
    if stacks.iter().any(|stack| stack.first().is_some_and(|it| is_of_harness(it))) {
        stacks.reverse();
    }
    let below_harness = |stack: Vec<String>| {
        Vec::from_iter(stack.into_iter().take_while(|it| !is_of_harness(it)).take(MAX_FRAMES))
    };
    let stacks = stacks.into_iter().map(below_harness);
    // The main thread of a test program only waits for the test.
    stacks.filter(|stack| stack.first().is_some_and(|it| short_name(it) != "main")).collect()
}

fn own_frames(thread: &NativeStack) -> Vec<String> {
    let is_own = |frame: &&String| {
        let name = frame.trim_start_matches('<');
        name.contains("::") && !WAITING_CRATES.iter().any(|it| name.starts_with(it))
    };
    thread.frames.iter().filter(is_own).cloned().collect()
}

fn is_of_harness(frame: &str) -> bool {
    frame.trim_start_matches('<').starts_with(HARNESS)
}

/// `Type::method` or `function`, of a frame such as `<a::Log<T> as b::Engine>::apply (a.rs:7)`.
fn short_name(frame: &str) -> String {
    let mut depth = 0_usize;
    let mut function = (0, "");
    let mut start = 0;
    for (at, sign) in frame.match_indices(|it: char| !it.is_alphanumeric() && it != '_') {
        if depth == 0 && at > start {
            function = (start, &frame[start..at]);
        }
        match sign {
            "<" | "(" | "{" => depth += 1,
            ">" if frame[..at].ends_with('-') => {}
            ">" | ")" | "}" => depth = depth.saturating_sub(1),
            _ => {}
        }
        start = at + sign.len();
    }
    let (at, function) = function;
    let mut words = frame[..at].split(|it: char| !it.is_alphanumeric() && it != '_');
    match words.find(|word| word.starts_with(char::is_uppercase)) {
        Some(owner) => format!("{owner}::{function}"),
        None => function.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_has_only_its_type_and_its_function() {
        for (frame, place) in [
            ("store::log::wait (log.rs:7)", "wait"),
            ("store::wait::<fn() -> store::Lock> (test+0x1f)", "wait"),
            ("store::Log<T>::flush::{{closure}} (log.rs:7)", "Log::flush"),
            ("<store::Log>::flush::{closure#0} (log.rs:7)", "Log::flush"),
            ("<store::Log<_> as api::Engine<store::Map>>::apply (log.rs:7)", "Log::apply"),
            ("leveldb::DBImpl::Write(leveldb::WriteBatch*) (db_impl.cc:9)", "DBImpl::Write"),
        ] {
            assert_eq!(short_name(frame), place);
        }
    }
}
