//! Another program of the same runner, which a run starts on the test's machine.

use std::path::PathBuf;

use quorate_engine::Nanos;
use quorate_run_core::front_ends::caller::shell_line;
use serde::{Deserialize, Serialize};

/// Its own result does not count. It is a subject of the campaign too, and is judged there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Neighbour {
    pub(super) name: String,
    pub(super) command: String,
    pub(super) directory: PathBuf,
    /// What both use when each runs alone.
    pub(super) shared: Vec<Resource>,
    /// When it starts, and when the test does.
    #[serde(rename = "start_ns")]
    pub(super) start: Nanos,
    #[serde(rename = "test_start_ns")]
    pub(super) test_start: Nanos,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Resource {
    /// One that a program binds by its number.
    Port(u16),
    /// One that it creates, writes, renames or removes.
    Path(PathBuf),
}

/// From a program's first use of a resource to its last, since its start.
#[derive(Clone, Copy, Debug)]
pub(super) struct Period {
    pub(super) first: Nanos,
    pub(super) last: Nanos,
}

/// A possible neighbour, before its start is drawn.
#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub(super) neighbour: Neighbour,
    /// For each shared resource, the test's period and the neighbour's.
    pub(super) periods: Vec<(Period, Period)>,
}

impl Neighbour {
    /// A line for the shell that starts both. The outer subshell ends at once, so that the test has
    /// no child that it does not know of.
    pub(super) fn beside(&self, test: &str) -> String {
        let directory = shell_line(&[self.directory.display().to_string()]);
        let own = format!("cd {directory}; {}; {}", sleep(self.start), self.command);
        format!("( ({own}) >/dev/null 2>&1 & ); {}; {test}", sleep(self.test_start))
    }
}

fn sleep(time: Nanos) -> String {
    format!("sleep {}.{:09}", time.as_nanos() / 1_000_000_000, time.as_nanos() % 1_000_000_000)
}
