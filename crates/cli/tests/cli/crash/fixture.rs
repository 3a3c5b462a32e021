//! Sweeps commands in a temporary folder.

use quorate_testing::NotRun;
use serde_json::Value;

use crate::common::{Run, Workdir, finish};
use crate::prerequisites::need_ptrace;

/// Two ways to replace the file `data`: a faulty one, and its sound twin.
pub(super) const IN_PLACE: &str = "echo new > data";
pub(super) const ATOMIC: &str =
    "echo new > data.tmp && sync data.tmp && mv data.tmp data && sync .";

/// With these a sweep passes although it could not judge a file.
pub(super) const UNJUDGED: &str = "--known-failure=unjudged";

/// A folder with a file `data` that holds `old`, and with this script as `save.sh`.
pub(super) fn project(script: &str) -> Result<Workdir, NotRun> {
    need_ptrace()?;
    let folder = Workdir::with("save.sh", script);
    folder.write("data", "old\n");
    Ok(folder)
}

/// Runs `quorate crash FLAGS -- sh save.sh`.
pub(super) fn crash(folder: &Workdir, flags: &[&str]) -> Run {
    crash_command(folder, flags, &["sh", "save.sh"])
}

/// Runs `quorate crash FLAGS -- COMMAND`, in one job unless the flags have `--jobs`.
pub(super) fn crash_command(folder: &Workdir, flags: &[&str], command: &[&str]) -> Run {
    let start = if flags.contains(&"--jobs") { "crash" } else { "crash --jobs 1" };
    finish(folder.command(start).args(flags).arg("--").args(command), "")
}

/// The JSON of a sweep.
#[derive(Debug)]
pub(super) struct Results {
    /// The first line of each distinct failure.
    pub(super) failures: Vec<Value>,
    pub(super) summary: Value,
}

impl Results {
    /// The text of the claims that have this condition and this standing.
    pub(super) fn assurance(&self, condition: &str, standing: &str) -> String {
        let all = self.summary["assurance"].as_array().into_iter().flatten();
        let meant = all.filter(|it| it["condition"] == condition && it["standing"] == standing);
        Vec::from_iter(meant.filter_map(|it| it["text"].as_str())).join("\n")
    }

    /// All runs of the grid.
    pub(super) fn runs(&self) -> impl Iterator<Item = &Value> {
        let rows = self.summary["grid"].as_array().into_iter().flatten();
        rows.filter_map(|row| row["runs"].as_array()).flatten()
    }
}

/// Like [`crash`], which has to end with this exit code.
#[track_caller]
pub(super) fn results(folder: &Workdir, flags: &[&str], exit_code: i32) -> Results {
    let flags = [&["--format", "json"], flags].concat();
    let mut failures = crash(folder, &flags).expect_code(exit_code).json_lines();
    let summary = failures.pop().expect("there is a summary");
    failures.retain(|line| line.get("like").is_none());
    Results { failures, summary }
}
