//! Finds an SMT solver, and lets it decide an obligation.

use std::io::{self, Read as _, Write as _};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use clap::ValueEnum;
use quorate_base::Error;
use quorate_proof::{Counterexample, Obligation};

/// How long a solver may outlast its own limit. z3 4.8 can deadlock in its timer, and then never ends.
const GRACE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Solver {
    Z3,
    Cvc5,
}

#[derive(Debug)]
pub(super) enum Decision {
    Proved,
    /// With a counterexample, if there is a small one.
    Refuted(Option<Counterexample>),
    Undecided,
}

impl Solver {
    /// The wanted solver, or else the first that is installed.
    pub(super) fn find(wanted: Option<Solver>) -> Result<Solver, Error> {
        let candidates = wanted.as_ref().map_or(Solver::value_variants(), std::slice::from_ref);
        let is_installed = |it: &&Solver| Command::new(it.name()).arg("--version").output().is_ok();
        candidates.iter().find(is_installed).copied().ok_or_else(|| {
            let names = Vec::from_iter(candidates.iter().map(|it| it.name())).join(" or ");
            let first = candidates[0].name();
            Error::with_remedy(
                format!("the proof needs the solver {names}, and PATH has none"),
                format!(
                    "install one, as with: apt install {first}; or write the queries with --out"
                ),
            )
        })
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Solver::Z3 => "z3",
            Solver::Cvc5 => "cvc5",
        }
    }

    /// Tries for a proof within each of the limits in turn. A solver may search for a long time where
    /// there is none, so it looks for a small counterexample after each try.
    pub(super) fn decide(
        self,
        obligation: &Obligation<'_>,
        limits: &[Duration],
    ) -> Result<Decision, Error> {
        let query = obligation.to_smt_lib();
        let longest = *limits.last().expect("there is a limit");
        if obligation.needs_a_model() {
            return Ok(match self.run(&query, longest)?.trim() {
                "sat" => Decision::Proved,
                "unsat" => Decision::Refuted(None),
                _ => Decision::Undecided,
            });
        }
        for limit in limits {
            match self.run(&query, *limit)?.trim() {
                "unsat" => return Ok(Decision::Proved),
                "sat" => return Ok(Decision::Refuted(self.search(obligation, longest)?)),
                _ => {}
            }
            if let Some(example) = self.search(obligation, *limit)? {
                return Ok(Decision::Refuted(Some(example)));
            }
        }
        Ok(Decision::Undecided)
    }

    /// Looks for a counterexample in ever larger clusters, until one size takes too long.
    fn search(
        self,
        obligation: &Obligation<'_>,
        limit: Duration,
    ) -> Result<Option<Counterexample>, Error> {
        for search in obligation.small_searches() {
            let output = self.run(&search.to_smt_lib(), limit)?;
            if !output.starts_with("unsat") {
                return Ok(search.read(&output));
            }
        }
        Ok(None)
    }

    /// Returns the solver's output.
    fn run(self, script: &str, limit: Duration) -> Result<String, Error> {
        let mut command = Command::new(self.name());
        // For both, 0 means no limit.
        let millis = limit.as_millis().clamp(1, i32::MAX as u128);
        match self {
            Solver::Z3 => command.args(["-in", &format!("-t:{millis}")]),
            Solver::Cvc5 => command.args([
                "--lang=smt2",
                "--full-saturate-quant",
                &format!("--tlimit-per={millis}"),
            ]),
        };
        let failed = |problem: &dyn std::fmt::Display| {
            let what = format!("{} has failed: {problem}", self.name());
            Error::with_remedy(what, "install it again, or choose the other one with --solver")
        };
        let output = exchange(&mut command, script, limit.saturating_add(GRACE));
        let output = output.map_err(|error| failed(&error))?;
        // It may go on to complain that it has no values to print.
        match output.lines().next() {
            Some("sat" | "unsat" | "unknown" | "timeout") => Ok(output),
            other => Err(failed(&other.unwrap_or("it has answered nothing"))),
        }
    }
}

/// Kills a solver that has not ended in time. Unless it has answered by then, that is a timeout.
fn exchange(command: &mut Command, input: &str, limit: Duration) -> io::Result<String> {
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn()?;
    let mut stdin = child.stdin.take().expect("it is piped");
    let mut stdout = child.stdout.take().expect("it is piped");
    let (sender, receiver) = mpsc::channel();
    let (output, is_late) = thread::scope(|scope| {
        scope.spawn(move || {
            // A solver that stops reading says why in its output.
            let _ = stdin.write_all(input.as_bytes());
            drop(stdin);
            let mut bytes = Vec::new();
            let _ = sender.send(stdout.read_to_end(&mut bytes).map(|_| bytes));
        });
        match receiver.recv_timeout(limit) {
            Ok(output) => (output, false),
            Err(_) => (child.kill().and_then(|()| receiver.recv().expect("it sends")), true),
        }
    });
    child.wait()?;
    let output = String::from_utf8_lossy(&output?).into_owned();
    Ok(if is_late && output.is_empty() { "timeout".to_owned() } else { output })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_solver_that_ignores_its_limit_times_out() {
        let output = exchange(Command::new("sleep").arg("1000"), "", Duration::from_millis(10));
        assert_eq!(output.unwrap(), "timeout");
    }
}
