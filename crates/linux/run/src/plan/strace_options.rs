//! What `quorate replay --strace` asks of a run.

use quorate_engine::WorldTime;

/// Which system calls are reported, and how.
#[derive(Clone, Debug)]
pub struct StraceOptions {
    /// `NODE`, `NODE/PROGRAM`, or the id of a process or thread. Without one, all are traced.
    pub process: Option<String>,
    /// The run stops at this time.
    pub until: Option<WorldTime>,
    /// How many bytes of a string are shown, and how many items of a list.
    pub string_limit: usize,
}
