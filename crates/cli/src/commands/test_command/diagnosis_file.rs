//! What the folder of a failure keeps of its assertion and its causes, for people and for `--verify`.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_base::program_name::quorate;
use quorate_base::user_text::shell_path;
use quorate_base::{Error, files};
use quorate_engine::campaign::{Case, Failure, Investigation, Signature, Source, from_saved_json};
use quorate_run_core::{Plan, SourceLine};
use quorate_run_test::{Aim, Assertion, Cause, DIAGNOSIS_FILE, Explanation};
use serde::{Deserialize, Serialize};

use super::anchor::Anchor;
use super::source_excerpts::{find_source, is_of_project};

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Diagnosis {
    violation: String,
    pub(super) headline: String,
    pub(super) test: Option<String>,
    /// The file of the assertion, as the framework names it.
    file: Option<String>,
    assertion: Option<Anchor>,
    pub(super) causes: Vec<Cause>,
    step: Option<LateLine>,
    /// All tests of its program, by which a new name is told from another test. Only a campaign
    /// knows them.
    #[serde(default)]
    pub(super) known_tests: BTreeSet<String>,
    /// What the test is called in the build that is verified, if that differs.
    #[serde(skip)]
    pub(super) new_name: Option<String>,
}

/// The line that was late.
#[derive(Debug, Serialize, Deserialize)]
struct LateLine {
    function: Option<String>,
    file: String,
    line: Option<u32>,
}

impl Diagnosis {
    pub(super) fn new(
        written: &Investigation<Plan>,
        assertion: Option<Assertion<'_>>,
        explanation: &Explanation,
    ) -> Diagnosis {
        let anchor = assertion.and_then(|it| {
            let (file, line) = it.place?;
            Anchor::at(&read_source(it.test, file, written.schedule.directory())?, line)
        });
        let longest = explanation.switches.list().iter().max_by_key(|it| it.stall);
        let step = longest.map(|it| it.waiting.source.clone());
        Diagnosis {
            violation: written.failure.violation.clone(),
            headline: headline(&written.failure).to_owned(),
            test: assertion.map(|it| it.test.to_owned()),
            file: assertion.and_then(|it| it.place).map(|(file, _)| file.to_owned()),
            assertion: anchor,
            causes: explanation.causes.clone(),
            step: step.map(|it| LateLine { function: it.function, file: it.path, line: it.line }),
            known_tests: BTreeSet::new(),
            new_name: None,
        }
    }

    /// Returns the last line of a report: how to test a fix, or why that will not work.
    pub(super) fn save(&self, folder: &Path) -> String {
        let path = folder.join(DIAGNOSIS_FILE);
        match files::write(&path, format!("{:#}\n", serde_json::json!(self)).as_bytes()) {
            Ok(()) => format!("verify   {} test --verify {}", quorate(), shell_path(folder)),
            Err(error) => format!("warning  cannot write {}: {error}", shell_path(&path)),
        }
    }

    pub(super) fn read_beside(repro: &Path) -> Result<Diagnosis, Error> {
        let path = repro.with_file_name(DIAGNOSIS_FILE);
        let read = files::read(&path).and_then(|text| Ok(from_saved_json(&text)?));
        read.map_err(|error| {
            let remedy = format!(
                "before the fix, run '{} shrink {}', and verify the folder that it writes",
                quorate(),
                shell_path(repro)
            );
            Error::with_remedy(format!("cannot read {}: {error}", path.display()), remedy)
        })
    }

    pub(super) fn aim(&self) -> Aim {
        let mut aim = Aim::default();
        aim.test = self.new_name.clone().or_else(|| self.test.clone());
        aim.old_name = self.test.clone().filter(|_| self.new_name.is_some());
        aim.causes = self.causes.iter().map(|it| it.choice).collect();
        aim.step = self.step.as_ref().map(|it| SourceLine {
            function: it.function.clone(),
            path: it.file.clone(),
            line: it.line,
        });
        aim
    }

    /// Whether a failure of the build in `folder` is at the stored assertion. If that has no line, or
    /// its line was edited, the messages decide, without their values.
    pub(super) fn is_same(&self, failure: &Failure, signature: &Signature, folder: &Path) -> bool {
        if failure.violation != self.violation {
            return false;
        }
        if let Some(place) = self.present_place(folder) {
            return Assertion::of_signature(signature).and_then(|it| it.place) == Some(place);
        }
        let stored = match self.test.as_ref().zip(self.new_name.as_ref()) {
            Some((old, new)) => self.headline.replace(old, new),
            None => self.headline.clone(),
        };
        Case::of_foreign_text(headline(failure), Source::Output)
            == Case::of_foreign_text(&stored, Source::Output)
    }

    /// Whether the line of the assertion is no longer in its file.
    pub(super) fn is_edited(&self, folder: &Path) -> bool {
        self.assertion.is_some() && self.present_place(folder).is_none()
    }

    /// Where the assertion is now, if its line can be found.
    pub(super) fn present_place(&self, folder: &Path) -> Option<(&str, usize)> {
        let file = self.file.as_deref()?;
        let text = read_source(self.test.as_deref()?, file, folder)?;
        Some((file, self.assertion.as_ref()?.find_in(&text)?))
    }
}

pub(super) fn headline(failure: &Failure) -> &str {
    failure.message.lines().next().unwrap_or_default()
}

/// Java names a file without its package, with which the name of a test in it begins.
fn read_source(test: &str, file: &str, folder: &Path) -> Option<String> {
    let package = file.strip_suffix(".java").and_then(|class| test.split_once(class));
    let path = package.map(|(package, _)| format!("./{}{file}", package.replace('.', "/")));
    let found = find_source(path.as_deref().unwrap_or(file), folder)?;
    files::read_lossy(&found).ok().filter(|_| is_of_project(&found, folder))
}
