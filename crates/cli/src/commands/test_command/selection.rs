//! `--changed` and `--failed`: their arguments, and what the user hears of the tests that they choose.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_base::Error;
use quorate_base::counts::{count, first_of, plural};
use quorate_base::user_text::{printable, shell_path, shell_word};
use quorate_cli_core::campaign::{CampaignArgs, junit};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_engine::campaign::subject::Subject as _;
use quorate_engine::campaign::{Assurance, Condition, Standing};
use quorate_run_core::Cluster;
use quorate_run_test::{Request, Selection};
use serde_json::json;

use super::caveats::MAX_LISTED_TESTS;

const HEADING: &str = "Which tests";
/// The JSON has all of them.
const MAX_ANNOUNCED_TESTS: usize = 20;

#[derive(Debug, Args)]
pub(super) struct SelectionArgs {
    /// Run only the tests that have changed since the merge base with this branch or commit
    ///
    /// Uncommitted and untracked files count too. If the change touches no test, the exit code is 0.
    #[arg(long, value_name = "BASE", conflicts_with_all = ["merge", "failed"], help_heading = HEADING)]
    changed: Option<String>,
    /// Set aside the failures that these JUnit files or folders have too, so that only a new flake counts
    #[arg(long, value_name = "REPORT", num_args = 1.., requires = "changed")]
    #[arg(conflicts_with = "failed", help_heading = HEADING)]
    baseline: Vec<PathBuf>,
    /// Look for the causes of the failures in these JUnit files or folders, also in other tests
    #[arg(long, value_name = "REPORT", num_args = 1.., conflicts_with = "merge", help_heading = HEADING)]
    failed: Vec<PathBuf>,
}

/// The outcome of a selection.
#[derive(Default)]
pub(super) struct Chosen {
    /// By their programs.
    tests: BTreeMap<String, Vec<String>>,
    whole_programs: Vec<String>,
    /// Those that the command does not have.
    missing: Vec<String>,
    /// Those of the programs that have skipped all their chosen tests.
    skipped: Vec<String>,
}

impl SelectionArgs {
    /// `None` if all tests are to run.
    pub(super) fn request(&self) -> Result<Option<Request>, Error> {
        match &self.changed {
            Some(base) => Request::changed(base, &self.baseline).map(Some),
            None => self.is_of_failures().then(|| Request::failed(&self.failed)).transpose(),
        }
    }

    pub(super) fn is_of_failures(&self) -> bool {
        !self.failed.is_empty()
    }

    /// `--junit` replaces its file at once.
    pub(super) fn refuse_as_output(&self, junit: Option<&Path>) -> Result<(), Error> {
        let Some(written) = junit.and_then(|it| it.canonicalize().ok()) else { return Ok(()) };
        let mut inputs = self.failed.iter().chain(&self.baseline);
        match inputs.find(|it| it.canonicalize().is_ok_and(|read| read == written)) {
            Some(input) => Err(Error::with_remedy(
                format!("--junit would overwrite {}, which is to be read", input.display()),
                "name another file with --junit",
            )),
            None => Ok(()),
        }
    }

    /// What `--resume` needs again, each word after a space.
    pub(super) fn repeated(&self) -> String {
        let changed = self.changed.iter().map(|base| format!(" --changed {}", shell_word(base)));
        let baseline = self.baseline.iter().map(|it| format!(" --baseline {}", shell_path(it)));
        let failed = self.failed.iter().map(|it| format!(" --failed {}", shell_path(it)));
        changed.chain(baseline).chain(failed).collect()
    }
}

impl Chosen {
    pub(super) fn of(selection: &Selection) -> Chosen {
        let targets = selection.targets.iter().filter(|it| !it.chosen.is_empty());
        Chosen {
            tests: targets.map(|it| (it.name.clone(), it.chosen.clone())).collect(),
            whole_programs: selection.whole_programs.clone(),
            missing: selection.missing.clone(),
            skipped: Vec::new(),
        }
    }

    pub(super) fn tests(&self) -> usize {
        self.tests.values().map(Vec::len).sum()
    }

    /// `programs` are those that run any test.
    pub(super) fn keep_only_in(&mut self, programs: &[Cluster]) {
        let runs = |name: &String| programs.iter().any(|it| it.name() == name);
        let skipped = self.tests.iter().filter(|(program, _)| !runs(program));
        self.skipped.extend(skipped.flat_map(|(_, tests)| tests.clone()));
        self.skipped.extend(self.whole_programs.extract_if(.., |program| !runs(program)));
        self.tests.retain(|program, _| runs(program));
    }

    /// The wanted tests that no program of the campaign has.
    pub(super) fn into_unrun(self) -> BTreeSet<String> {
        self.missing.into_iter().chain(self.skipped).collect()
    }

    pub(super) fn announce(&self, args: &SelectionArgs, output: &Output) {
        if let tests @ 1.. = self.tests() {
            let number = plural(tests as u64, "test");
            output.message(match &args.changed {
                Some(base) => format!("the change since {} touches {number}:", shell_word(base)),
                None => format!("looking for the cause of {number}:"),
            });
            for line in self.lines().take(MAX_ANNOUNCED_TESTS) {
                output.message(format_args!("  {}", printable(&line)));
            }
            if let more @ 1.. = tests.saturating_sub(MAX_ANNOUNCED_TESTS) {
                output.message(format_args!("  and {} more", count(more as u64)));
            }
        }
        for program in &self.whole_programs {
            output.message(format_args!("{program} does not list its tests, so all of them run"));
        }
        if !self.missing.is_empty() && self.tests() > 0 {
            let tests = first_of(MAX_LISTED_TESTS, &self.missing);
            output.warning(format_args!("the command does not run {}", printable(&tests)));
        }
    }

    fn lines(&self) -> impl Iterator<Item = String> {
        self.tests.iter().flat_map(move |(program, tests)| {
            tests.iter().map(move |test| match self.tests.len() {
                1 => test.clone(),
                _ => format!("{test} in {program}"),
            })
        })
    }

    /// Ends a command that has nothing to run. It never says `passed`.
    pub(super) fn conclude_without_runs(
        &self,
        args: &SelectionArgs,
        options: &CampaignArgs,
        output: &Output,
    ) -> Result<Exit, Error> {
        let missing = first_of(MAX_LISTED_TESTS, &self.missing);
        let (standing, text) = match &args.changed {
            _ if !self.skipped.is_empty() => (
                Standing::Missing,
                format!("the command skips {}", first_of(MAX_LISTED_TESTS, &self.skipped)),
            ),
            None => {
                return Err(Error::with_remedy(
                    format!("the command runs none of the failed tests: {}", printable(&missing)),
                    "give the command that has written the report, in the same folder and commit",
                ));
            }
            Some(base) if self.missing.is_empty() => {
                (Standing::Caveat, format!("the change since {} touches no test", shell_word(base)))
            }
            Some(_) => (
                Standing::Caveat,
                format!("the change touches only tests that the command does not run: {missing}"),
            ),
        };
        let mut assurance = Assurance::default();
        assurance.add(Condition::Work, standing, &text);
        junit::write_without_runs(options.junit.as_deref(), &assurance)?;
        let exit = Exit::of_assurance(&assurance);
        let verdict = if exit == Exit::Success { "nothing-to-test" } else { "undecided" };
        if output.is_json() {
            output.json(&json!({
                "summary": true,
                "verdict": verdict,
                "seeds": 0,
                "failures": 0,
                "tests": 0,
                "chosen": [],
                "assurance": assurance,
            }));
        } else {
            let verdict = output.paint().yellow(verdict.replace('-', " "));
            output.data(format_args!("{verdict}: {}", printable(&text)));
        }
        Ok(exit)
    }
}
