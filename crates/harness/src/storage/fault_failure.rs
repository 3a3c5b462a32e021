//! What a sweep reports of its first failure.

use serde_json::Value;

use super::roles::PROGRESS_WORDS;
use super::settings::StorageFault;

pub(super) struct FaultFailure {
    pub(super) fault: StorageFault,
    /// The one that `known_failure` takes.
    pub(super) name: String,
    headline: String,
    /// The last lines that the check has printed.
    said: String,
}

impl FaultFailure {
    /// `report` is as in `report.json`.
    pub(super) fn of(fault: StorageFault, report: &Value) -> FaultFailure {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let lines = report["check"]["output"].as_array().into_iter().flatten();
        FaultFailure {
            fault,
            name: text(&report["known_failure"]),
            headline: text(&report["headline"]),
            said: lines.map(|line| text(line) + "\n").collect(),
        }
    }

    /// A few indented lines.
    pub(super) fn summary(&self) -> String {
        let said = String::from_iter(self.said.lines().map(|line| format!("    | {line}\n")));
        format!("  {} ({})\n{said}", self.headline, self.name)
    }

    /// The number of the last operation that had begun. If the check names none, the fault has come
    /// before the first.
    pub(super) fn last_operation(&self) -> usize {
        let progress = self.said.split_once(PROGRESS_WORDS).and_then(|it| it.1.split(';').next());
        let number = |rest: &str| rest.split(|it: char| !it.is_ascii_digit()).next()?.parse().ok();
        progress
            .unwrap_or_default()
            .split("operation ")
            .skip(1)
            .filter_map(number)
            .max()
            .unwrap_or(1)
    }
}
