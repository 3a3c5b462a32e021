//! Starts `mutant-runner`, and reads what it says of each run.

use std::path::PathBuf;
use std::process::Command;

use mutant_switches::CHOICE_VARIABLE;
use serde::{Deserialize, Serialize};

use super::mutation_operators::{Mutant, Rule};
use crate::Error;
use crate::resource_limits::{self, End};

/// One schedule, as the original or a mutant has run it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Run {
    pub(crate) scenario: String,
    pub(crate) seed: u64,
    /// The component, if the run consists of drills of one.
    pub(crate) component: Option<String>,
    pub(crate) hash: String,
    pub(crate) violation: Option<String>,
    pub(crate) cpu_us: u64,
    /// Only the original has these two. See [`mutant_switches::take_counts`].
    #[serde(default)]
    hits: String,
    #[serde(default)]
    ties: String,
}

impl Run {
    pub(crate) fn reaches(&self, number: usize) -> bool {
        digit(&self.hits, number) > 0
    }

    /// How often a mutant could have changed this run, from 0 for never to 8 for over a hundred times.
    pub(crate) fn chances(&self, number: usize, mutant: &Mutant) -> u64 {
        let is_boundary = matches!(mutant.rule, Rule::Boundary { .. });
        digit(if is_boundary { &self.ties } else { &self.hits }, number)
    }
}

fn digit(digits: &str, position: usize) -> u64 {
    digits.as_bytes().get(position).map_or(0, |digit| u64::from(digit - b'0'))
}

/// The program, with all mutants in it.
pub(crate) struct Runner(pub(crate) PathBuf);

impl Runner {
    /// Returns how the program has ended, and the runs that it has finished.
    pub(crate) fn run<'a>(
        &self,
        mutant: Option<usize>,
        schedules: impl Iterator<Item = (&'a str, u64)>,
        max_cpu_s: u64,
    ) -> Result<(End, Vec<Run>), Error> {
        let mut command = Command::new(&self.0);
        command.args(schedules.map(|(scenario, seed)| format!("{scenario}:{seed}")));
        command.env(CHOICE_VARIABLE, mutant.map(|it| it.to_string()).unwrap_or_default());
        let answer = resource_limits::run_and_keep_nothing(&command, max_cpu_s)?;
        let runs = answer.stdout.lines().map_while(|line| serde_json::from_str(line).ok());
        Ok((answer.end, runs.collect()))
    }
}
