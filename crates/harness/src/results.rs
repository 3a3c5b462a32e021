//! Reads what campaigns have found from their `campaign.json`, and ends the test accordingly.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;

use crate::test_files::TestFiles;

/// A test that has not reached all that it must goes on, up to this multiple of its runs.
pub(crate) const MAX_ROUNDS: u64 = 4;

/// One `campaign.json`.
pub(crate) struct Record(Value);

impl Record {
    pub(crate) fn read(files: &TestFiles, out: &str) -> Result<Record, String> {
        let path = Path::new(out).join("campaign.json");
        let record = serde_json::from_str(&files.read(&path)?);
        record.map(Record).map_err(|error| format!("{}: {error}", path.display()))
    }

    /// The path of the first failure's repro file, from the campaign's folder.
    pub(crate) fn repro(&self) -> Option<&str> {
        self.0["report"]["failures"][0]["repro"].as_str()
    }
}

/// What the campaigns of a test have shown together, if none of them has failed.
#[derive(Default)]
pub(crate) struct Evidence {
    reached: BTreeSet<String>,
    missed: BTreeSet<String>,
    caveats: BTreeSet<String>,
}

impl Evidence {
    pub(crate) fn add(&mut self, Record(record): &Record) {
        for scenario in items(&record["report"]["scenarios"]) {
            let counts = scenario["runs"]["reached"].as_object().into_iter().flatten();
            self.reached
                .extend(counts.filter(|(_, count)| **count != 0).map(|(name, _)| name.clone()));
            self.missed.extend(items(&scenario["unreached"]).filter_map(text));
        }
        let caveats = items(&record["assurance"]).filter(|claim| claim["standing"] == "caveat");
        self.caveats.extend(caveats.filter_map(|claim| text(&claim["text"])));
    }

    pub(crate) fn has_reached(&self, name: &str) -> bool {
        self.reached.contains(name)
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.missed.is_subset(&self.reached)
    }

    /// Prints the warnings, and fails unless all was reached. `effort` says what the test has tried.
    pub(crate) fn conclude(&self, files: &TestFiles, effort: &str) -> Result<(), String> {
        self.caveats.iter().for_each(|caveat| files.warn(caveat));
        if self.is_complete() {
            return Ok(());
        }
        let missed = self.missed.difference(&self.reached).map(|name| format!("\n  {name}"));
        Err(format!(
            "undecided: nothing has failed, but {effort} have not reached:{}\n\
             add the operation or the fault that leads there, or raise their number",
            String::from_iter(missed),
        ))
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

pub(crate) fn plural(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The test shows this with `--nocapture`, or if it fails later.
#[expect(clippy::print_stdout, reason = "libtest captures only what the macros print")]
pub(crate) fn print_summary(text: &str) {
    println!("{}", text.trim_end());
}

#[track_caller]
pub(crate) fn panic_if_failed(result: Result<(), String>) {
    if let Err(report) = result {
        panic!("{}\n", report.trim());
    }
}
