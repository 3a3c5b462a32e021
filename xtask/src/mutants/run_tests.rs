//! Runs the core's own tests against the mutants that the simulator has missed.
//!
//! Some code is beyond any campaign: a file format that has to stay as it is, the refusal of input that no
//! member sends, a bound on memory. Tests look after that. As with schedules, one pass notes which tests
//! reach each mutant, and a mutant gets only those.
#![expect(clippy::disallowed_types, reason = "the quickest tests run first")]

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use mutant_switches::{CHOICE_VARIABLE, REACHED_VARIABLE};
use serde::{Deserialize, Serialize};

use super::journal::Journal;
use super::simulation::hang_limit_s;
use crate::resource_limits::{self, End};
use crate::{Error, in_parallel};

/// No test takes this much processor time, unless it hangs.
const MAX_TEST_CPU_S: u64 = 300;

/// A program of tests, with all mutants in it.
pub(crate) struct Program {
    pub(crate) name: String,
    pub(crate) file: PathBuf,
    /// The folder of its package, in which cargo would start it.
    pub(crate) folder: PathBuf,
}

/// A test as the original runs it.
#[derive(Serialize, Deserialize)]
struct Test {
    program: String,
    name: String,
    micros: u64,
    /// The numbers of the mutants that it reaches, in order.
    reached: Vec<usize>,
}

pub(crate) struct Tests {
    programs: Vec<Program>,
    /// The quickest come first.
    tests: Vec<Test>,
}

impl Tests {
    /// Runs each test without a mutant, unless `folder` has it already.
    pub(crate) fn measure(
        programs: Vec<Program>,
        jobs: NonZeroUsize,
        folder: &Path,
    ) -> Result<Tests, Error> {
        let mut journal = Journal::<Test>::open(folder, "tests")?;
        for program in &programs {
            let mut names = program.names()?;
            let known = journal.entries().iter().filter(|test| test.program == program.name);
            let known = BTreeSet::from_iter(known.map(|test| &test.name));
            names.retain(|name| !known.contains(name));
            in_parallel(jobs, &names, |name| journal.add(program.measure(name)?))?;
        }
        let mut tests = std::mem::take(journal.entries());
        tests.sort_by_key(|test| test.micros);
        Ok(Tests { programs, tests })
    }

    /// The first test that fails with the mutant of this number. None begins after `max_micros`.
    pub(crate) fn first_failure(
        &self,
        number: usize,
        max_micros: u64,
    ) -> Result<Option<String>, Error> {
        let mut micros = 0;
        for test in self.tests.iter().filter(|test| test.reached.binary_search(&number).is_ok()) {
            if micros >= max_micros {
                break;
            }
            micros += test.micros;
            let program = self.programs.iter().find(|program| program.name == test.program);
            let mut command = program.expect("it has run before").command(&test.name);
            command.env(CHOICE_VARIABLE, number.to_string());
            let name = format!("{} {}", test.program, test.name);
            match resource_limits::run_and_keep_nothing(&command, hang_limit_s(test.micros))?.end {
                End::Code(0) => {}
                End::Code(_) => return Ok(Some(name)),
                end => return Ok(Some(format!("{name} ({end})"))),
            }
        }
        Ok(None)
    }
}

impl Program {
    fn names(&self) -> Result<Vec<String>, Error> {
        let listed = Command::new(&self.file).args(["--list", "--format", "terse"]).output();
        let listed = listed.map_err(Error::io("start", &self.file))?;
        let lines = String::from_utf8_lossy(&listed.stdout);
        Ok(lines.lines().filter_map(|it| it.strip_suffix(": test")).map(str::to_owned).collect())
    }

    fn command(&self, test: &str) -> Command {
        let mut command = Command::new(&self.file);
        command.args(["--exact", test]).current_dir(&self.folder).env_remove(CHOICE_VARIABLE);
        command.env("QUORATE_FULL_SIZE", "1");
        // A failure must leave no file that changes what later tests do.
        command.envs([
            ("INSTA_UPDATE", "no"),
            ("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1"),
            ("PROPTEST_MAX_SHRINK_ITERS", "0"),
            ("QUORATE_SEED", "1"),
            ("RUST_BACKTRACE", "0"),
        ]);
        command
    }

    /// A test has to pass without a mutant, or its failures would mean nothing.
    fn measure(&self, name: &str) -> Result<Test, Error> {
        let notes = resource_limits::temporary_file()?;
        let mut command = self.command(name);
        command.env(REACHED_VARIABLE, &notes);
        let began = Instant::now();
        if resource_limits::run_and_keep_nothing(&command, MAX_TEST_CPU_S)?.end != End::Code(0) {
            return Err(Error::Original(format!("fails the test {} {name}", self.name)));
        }
        let micros = began.elapsed().as_micros() as u64;
        let text = std::fs::read_to_string(&notes).map_err(Error::io("read", &notes))?;
        let mut reached = Vec::from_iter(text.lines().filter_map(|line| line.parse().ok()));
        reached.sort_unstable();
        Ok(Test { program: self.name.clone(), name: name.to_owned(), micros, reached })
    }
}
