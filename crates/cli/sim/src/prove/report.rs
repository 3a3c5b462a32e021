//! The verdict of `quorate prove`, as text and as JSON.

use std::path::Path;
use std::time::Duration;

use quorate_base::units::RoundedNanos;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Paint;
use quorate_proof::{Mistake, Obligation, Proof};
use serde::Serialize;

use super::solver::{Decision, Solver};

#[derive(Serialize)]
pub(super) struct Report<'a> {
    solver: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    mistake: Option<&'static str>,
    #[serde(skip)]
    proof: &'a Proof,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    assumed: &'a [String],
    outcome: Outcome,
    obligations: usize,
    proved: usize,
    undecided: Vec<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    failed: Option<Failed<'a>>,
    duration_ns: u64,
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
enum Outcome {
    Proved,
    Failed,
    Undecided,
}

#[derive(Serialize)]
struct Failed<'a> {
    obligation: &'a str,
    claim: &'a str,
    /// Empty if no small cluster shows it.
    counterexample: Vec<String>,
    #[serde(skip)]
    lacks_a_model: bool,
}

impl<'a> Report<'a> {
    /// `decisions` are those of the first obligations.
    pub(super) fn new(
        solver: Solver,
        mistake: Option<&Mistake>,
        proof: &'a Proof,
        obligations: &'a [Obligation<'a>],
        decisions: &[Decision],
        took: Duration,
    ) -> Report<'a> {
        let mut proved = 0;
        let mut undecided = Vec::new();
        let mut failed = None;
        for (obligation, decision) in obligations.iter().zip(decisions) {
            match decision {
                Decision::Proved => proved += 1,
                Decision::Undecided => undecided.push(obligation.name.as_str()),
                Decision::Refuted(example) => {
                    failed = Some(Failed {
                        obligation: &obligation.name,
                        claim: obligation.meaning,
                        counterexample: example.iter().flat_map(|it| it.lines.clone()).collect(),
                        lacks_a_model: obligation.needs_a_model(),
                    });
                }
            }
        }
        let outcome = match failed {
            Some(_) => Outcome::Failed,
            None if proved == obligations.len() => Outcome::Proved,
            None => Outcome::Undecided,
        };
        Report {
            solver: solver.name(),
            mistake: mistake.map(|mistake| mistake.name),
            proof,
            assumed: &proof.assumptions,
            outcome,
            obligations: obligations.len(),
            proved,
            undecided,
            failed,
            duration_ns: RoundedNanos::from(took).0,
        }
    }

    pub(super) fn exit(&self) -> Exit {
        match self.outcome {
            Outcome::Proved => Exit::Success,
            Outcome::Failed => Exit::Violation,
            Outcome::Undecided => Exit::Undecided,
        }
    }

    pub(super) fn to_text(&self, file: Option<&Path>, paint: Paint) -> String {
        let Report { solver, obligations, proved, proof, .. } = self;
        let mistake = self.mistake.map(|name| format!(", with the mistake {}", paint.bold(name)));
        let subject = file.map(|file| format!("the protocol in {}", file.display()));
        let subject = subject.as_deref().unwrap_or("the store's protocol");
        let title = format!("{subject}, for any number of servers, terms, entries and changes");
        let mut lines = vec![format!("{title}{}\n", mistake.unwrap_or_default())];
        lines.extend(
            self.undecided.iter().map(|it| format!("  {}  {it}", paint.yellow("undecided"))),
        );
        if !self.assumed.is_empty() {
            lines.push(
                "It assumes more than the shipped proof, and holds only if this is right:".into(),
            );
            lines.extend(self.assumed.iter().map(|it| format!("  {}", paint.yellow(it))));
            lines.push(String::new());
        }
        let took = RoundedNanos(self.duration_ns);
        let counted =
            format!("{solver} has proved {proved} of {obligations} obligations, in {took}");
        lines.extend(match (&self.failed, self.outcome) {
            (Some(failed), _) => failed.to_lines(paint),
            (None, Outcome::Proved) => {
                let width = proof.properties().map(|(name, _)| name.len()).max().unwrap_or(0);
                let line = |(name, meaning)| format!("  {name:<width$}  {meaning}");
                let verdict = format!("\n{}: {counted}", paint.green("proved"));
                proof.properties().map(line).chain([verdict]).collect()
            }
            (None, _) => {
                let remedy = "raise --solver-timeout, or try the other --solver";
                vec![format!("\n{}: {counted}; {remedy}", paint.yellow("undecided"))]
            }
        });
        lines.join("\n")
    }
}

impl Failed<'_> {
    fn to_lines(&self, paint: Paint) -> Vec<String> {
        let mut lines = vec![format!("{} does not hold:", paint.bold_red(self.obligation))];
        lines.push(format!("  expected: {}\n", self.claim));
        let why = if self.lacks_a_model {
            "the axioms contradict each other or what sets and terms are, so they would prove anything"
        } else if self.counterexample.is_empty() {
            "the solver has a counterexample, but found no small one"
        } else {
            lines.extend(self.counterexample.iter().cloned());
            lines.push("\nA log shows its entries' terms; → marks a change of the voters.".into());
            "the invariant allows this state, though no run may reach it"
        };
        lines.push(format!("{}: {why}", paint.bold_red("failed")));
        lines
    }
}
