//! Prints the results of the hunts: a line for each mutant, and at the end the survivors.

use std::fmt::Write;

use clap::ValueEnum;
use serde_json::{Value, json};

use super::mutation_operators::Mutant;
use super::run_campaigns::Outcome;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    Text,
    /// A line for each mutant, and one for all
    Json,
}

impl Outcome {
    fn name(&self) -> &'static str {
        match self {
            Outcome::Caught { .. } | Outcome::Prevents { .. } => "caught",
            Outcome::Hung => "timed-out",
            Outcome::Died(_) => "died",
            Outcome::FailsTest { .. } => "fails-test",
            Outcome::Survived { .. } => "survived",
            Outcome::NotReached => "not-reached",
        }
    }

    /// Whether the campaign showed the mistake.
    pub(crate) fn is_caught(&self) -> bool {
        !matches!(self, Outcome::FailsTest { .. } | Outcome::Survived { .. } | Outcome::NotReached)
    }
}

/// The line of a mutant.
pub(crate) fn line(number: usize, mutant: &Mutant, outcome: &Outcome, format: Format) -> String {
    if format == Format::Json {
        return json(number, mutant, outcome).to_string();
    }
    let Mutant { file, line, function, change, .. } = mutant;
    let by = match outcome {
        Outcome::Caught { violation, scenario, runs } => {
            format!(": {violation} in {scenario}, run {runs}")
        }
        Outcome::Prevents { mark, runs } => format!(": no run of {runs} reached {mark}"),
        Outcome::Died(how) => format!(": {how}"),
        Outcome::FailsTest { test, is_reached: true } => format!(": {test}"),
        Outcome::FailsTest { test, is_reached: false } => format!(": {test}; no run reached it"),
        Outcome::Survived { runs } => format!(": {runs} runs"),
        Outcome::Hung | Outcome::NotReached => String::new(),
    };
    format!("{:11} {number:5} {file}:{line} {function}: {change}{by}", outcome.name())
}

fn json(number: usize, mutant: &Mutant, outcome: &Outcome) -> Value {
    let Mutant { file, line, function, change, .. } = mutant;
    let mut value = json!({
        "number": number, "file": file, "line": line, "function": function, "change": change,
        "outcome": outcome.name(),
    });
    match outcome {
        Outcome::Caught { violation, scenario, runs } => {
            value["violation"] = json!(violation);
            value["scenario"] = json!(scenario);
            value["runs"] = json!(runs);
        }
        Outcome::Prevents { mark, runs } => {
            value["unreached"] = json!(mark);
            value["runs"] = json!(runs);
        }
        Outcome::Died(how) => value["how"] = json!(how),
        Outcome::FailsTest { test, is_reached } => {
            value["test"] = json!(test);
            value["reached"] = json!(is_reached);
        }
        Outcome::Survived { runs } => value["runs"] = json!(runs),
        Outcome::Hung | Outcome::NotReached => {}
    }
    value
}

/// How many mutants there were of each kind.
#[derive(Default)]
struct Counts {
    caught: usize,
    fail_tests: usize,
    survived: usize,
    not_reached: usize,
}

impl Counts {
    fn of(judged: &Judged) -> Counts {
        let mut counts = Counts::default();
        for (_, outcome) in judged {
            match outcome {
                outcome if outcome.is_caught() => counts.caught += 1,
                Outcome::FailsTest { .. } => counts.fail_tests += 1,
                Outcome::NotReached => counts.not_reached += 1,
                _ => counts.survived += 1,
            }
        }
        counts
    }
}

/// The results of the mutants of these numbers, in their order.
type Judged = [(usize, Outcome)];

/// Whether none survived.
pub(crate) fn are_all_caught(judged: &Judged) -> bool {
    Counts::of(judged).survived == 0
}

/// The number of mutants in each file, and the survivors.
pub(crate) fn summary(mutants: &[Mutant], judged: &Judged, seed: u64, format: Format) -> String {
    let all = Counts::of(judged);
    if format == Format::Json {
        let Counts { caught, fail_tests, survived, not_reached } = all;
        return json!({
            "summary": true, "seed": seed, "mutants": judged.len(),
            "caught": caught, "fail_tests": fail_tests, "survived": survived, "not_reached": not_reached,
        })
        .to_string();
    }
    let mut text = String::from("\n  caught  fail tests  survived  not reached\n");
    let mut row = |Counts { caught, fail_tests, survived, not_reached }: Counts, name: &str| {
        let _ = writeln!(text, "{caught:8} {fail_tests:11} {survived:9} {not_reached:12}  {name}");
    };
    for of_file in judged.chunk_by(|(one, _), (next, _)| mutants[*one].file == mutants[*next].file)
    {
        row(Counts::of(of_file), &mutants[of_file[0].0].file);
    }
    row(all, "all");
    text + &survivors(mutants, judged)
}

/// Survivors by file and function.
fn survivors(mutants: &[Mutant], judged: &Judged) -> String {
    let (mut text, mut last) = (String::new(), None);
    for (number, _) in
        judged.iter().filter(|(_, outcome)| matches!(outcome, Outcome::Survived { .. }))
    {
        let Mutant { file, function, line, change, .. } = &mutants[*number];
        if last != Some((file, function)) {
            let _ = writeln!(text, "\nsurvived in {file}, {function}");
            last = Some((file, function));
        }
        let _ = writeln!(text, "{line:6}  {change}  [{number}]");
    }
    text
}
