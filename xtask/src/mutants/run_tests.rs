//! Runs the core's own tests against the mutants that campaigns have missed.
//!
//! Some code is beyond any campaign: a file format that has to stay as it is, the refusal of input that no
//! member sends, a bound on memory. Tests look after that, so a mutant survives only if they miss it as well.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use super::building;
use super::runtime_switches::CHOICE_VARIABLE;
use crate::Error;
use crate::resource_limits::{self, End};

/// The programs of tests that run against the mutants of each crate, the quickest first. The first
/// has the crate's unit tests, and its library's name.
const PROGRAMS: [(&str, &[&str]); 5] = [
    ("auth", &["quorate_auth", "auth", "member"]),
    ("member", &["quorate_member", "member"]),
    ("mvcc", &["quorate_mvcc", "mvcc", "member"]),
    ("raft", &["quorate_raft", "rules", "member"]),
    ("wal", &["quorate_wal", "wal", "member"]),
];
/// No program of tests takes this much processor time, unless it hangs.
const MAX_TEST_CPU_S: u64 = 300;

/// The built tests, with all mutants in them.
pub(crate) struct Tests {
    pub(crate) programs: Vec<Program>,
    /// The folder for their output.
    pub(crate) out: PathBuf,
}

pub(crate) struct Program {
    pub(crate) name: String,
    pub(crate) file: PathBuf,
    /// The folder of its package, in which cargo would start it.
    pub(crate) folder: PathBuf,
}

impl Tests {
    /// Builds the tests in the tree that [`building::build`] has left in `work`. They have to pass without a
    /// mutant, or their failures would mean nothing.
    pub(crate) fn build(root: &Path, work: &Path, out: PathBuf) -> Result<Tests, Error> {
        eprintln!("builds the core's tests with the mutants in them");
        let packages = PROGRAMS.map(|(name, _)| format!("--package=quorate-{name}"));
        let output = building::cargo(root, work, &["test", "--no-run", "--tests"])
            .args(packages)
            // The switches draw thousands of warnings, which nobody has to see.
            .args(["--message-format", "json"])
            .stderr(Stdio::inherit())
            .output()
            .map_err(Error::io("start cargo in", work))?;
        let lines = String::from_utf8_lossy(&output.stdout);
        if !output.status.success() {
            return Err(building::failure(&building::errors(&lines)));
        }
        let tests = Tests { programs: lines.lines().filter_map(Program::of).collect(), out };
        for program in &tests.programs {
            if let Some(test) = tests.run(program, usize::MAX)? {
                return Err(Error::Mutants(format!("the original fails the test {test}")));
            }
        }
        Ok(tests)
    }

    /// The first test that fails with the mutant of this number, which is in this file.
    pub(crate) fn first_failure(&self, number: usize, file: &str) -> Result<Option<String>, Error> {
        let of_crate =
            PROGRAMS.iter().filter(|(name, _)| file.starts_with(&format!("crates/{name}/")));
        for name in of_crate.flat_map(|(_, names)| *names) {
            if let Some(program) = self.programs.iter().find(|program| program.name == *name)
                && let Some(test) = self.run(program, number)?
            {
                return Ok(Some(test));
            }
        }
        Ok(None)
    }

    fn run(&self, program: &Program, number: usize) -> Result<Option<String>, Error> {
        let mut command = Command::new(&program.file);
        command.current_dir(&program.folder).env(CHOICE_VARIABLE, number.to_string()).envs([
            ("RUST_TEST_THREADS", "1"),
            ("QUORATE_SEED", "1"),
            ("PROPTEST_MAX_SHRINK_ITERS", "0"),
        ]);
        let name = &program.name;
        let output = self.out.join(format!("mutant-{number}.{name}"));
        let answer = resource_limits::run(&command, MAX_TEST_CPU_S, &output)?;
        Ok(match answer.end {
            End::Code(0) => None,
            End::Code(_) => {
                let failed = |line: &str| {
                    let test = line.strip_prefix("test ")?.strip_suffix(" ... FAILED")?;
                    Some(format!("{name} {test}"))
                };
                Some(answer.stdout.lines().find_map(failed).unwrap_or_else(|| name.clone()))
            }
            End::Hung => Some(format!("{name}, which hangs")),
            End::Signal(signal) => Some(format!("{name}, which dies of signal {signal}")),
        })
    }
}

impl Program {
    /// The program that a line of cargo's output names, if it names one.
    fn of(line: &str) -> Option<Program> {
        let line: Value = serde_json::from_str(line).ok()?;
        let name = line["target"]["name"].as_str().filter(|_| line["profile"]["test"] == true)?;
        Some(Program {
            name: name.to_owned(),
            file: line["executable"].as_str()?.into(),
            folder: Path::new(line["manifest_path"].as_str()?).parent()?.to_owned(),
        })
    }
}
