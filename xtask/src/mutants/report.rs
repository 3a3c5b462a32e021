//! Prints the results of the hunts: the survivors, and the counts by file and by kind.

use std::collections::BTreeMap;
use std::fmt::Write;

use clap::ValueEnum;
use serde_json::{Value, json};

use super::mutation_operators::Mutant;
use super::outcome::{Hunt, Judged, Outcome};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    Text,
    /// A line for each mutant, and one for all
    Json,
}

/// The first four are the simulator's, and add up to all mutants. The last is a part of those it missed.
#[derive(Default)]
struct Counts {
    caught: usize,
    unreported: usize,
    no_effect: usize,
    not_reached: usize,
    fail_tests: usize,
}

impl Counts {
    fn of<'a>(all: impl IntoIterator<Item = &'a Judged>) -> Counts {
        let mut counts = Counts::default();
        for judged in all {
            match judged.hunt.outcome {
                Outcome::Unreported { .. } => counts.unreported += 1,
                Outcome::NoEffect => counts.no_effect += 1,
                Outcome::NotReached => counts.not_reached += 1,
                _ => counts.caught += 1,
            }
            counts.fail_tests += usize::from(judged.failing_test.is_some());
        }
        counts
    }
}

/// Only the `shown` mutants are named. All count for the totals.
pub(crate) fn text(mutants: &[Mutant], all: &[Judged], shown: &[Judged]) -> String {
    let Counts { caught, fail_tests, .. } = Counts::of(all);
    let percent = |count: usize| 100.0 * count as f64 / all.len().max(1) as f64;
    let seconds = all.iter().map(|it| it.hunt.cpu_us).sum::<u64>() / 1_000_000;
    let mut text = table(shown, |it| &mutants[it.hunt.number].file);
    text += &table(shown, |it| mutants[it.hunt.number].rule.name());
    text += &survivors(mutants, shown);
    if shown.len() < all.len() {
        text += "\nthe held-out half counts only below; --reveal lists it too";
    }
    let _ = writeln!(
        text,
        "\nthe simulator caught {caught} of {} mutants ({:.1} %) in {seconds} s of processor time",
        all.len(),
        percent(caught)
    );
    if fail_tests > 0 {
        let together = percent(caught + fail_tests);
        let _ = writeln!(text, "tests caught {fail_tests} more ({together:.1} % together)");
    }
    text
}

fn table<'a>(all: &[Judged], group_of: impl Fn(&Judged) -> &'a str) -> String {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for judged in all {
        groups.entry(group_of(judged)).or_default().push(judged);
    }
    let mut text = String::from("\ncaught  unreported  no effect  not reached  fail tests\n");
    for (name, group) in groups {
        let Counts { caught, unreported, no_effect, not_reached, fail_tests } = Counts::of(group);
        let _ = writeln!(
            text,
            "{caught:6} {unreported:11} {no_effect:10} {not_reached:12} {fail_tests:11}  {name}"
        );
    }
    text
}

/// Survivors by file and function.
fn survivors(mutants: &[Mutant], all: &[Judged]) -> String {
    let mut text = String::new();
    let mut last = None;
    for Judged { hunt, .. } in all.iter().filter(|it| it.has_survived()) {
        let Mutant { file, function, line, change, .. } = &mutants[hunt.number];
        if last.replace((file, function)) != Some((file, function)) {
            let _ = writeln!(text, "\nsurvived in {file}, {function}");
        }
        let _ = writeln!(text, "{line:6}  {change}  [{}]: {}", hunt.number, why_missed(hunt));
    }
    text
}

fn why_missed(Hunt { outcome, runs, possible_runs, .. }: &Hunt) -> String {
    match outcome {
        Outcome::Unreported { changed_runs, scenario, seed } => {
            format!("changed {changed_runs} of {runs} runs, such as {scenario}:{seed}")
        }
        Outcome::NoEffect if *possible_runs == 0 => "the two sides are never equal".to_owned(),
        Outcome::NoEffect => format!("no effect in {runs} of {possible_runs} runs"),
        _ => "never reached".to_owned(),
    }
}

pub(crate) fn json_lines(
    mutants: &[Mutant],
    all: &[Judged],
    shown: &[Judged],
    seed: u64,
) -> String {
    let Counts { caught, unreported, no_effect, not_reached, fail_tests } = Counts::of(all);
    let summary = json!({
        "summary": true, "seed": seed, "mutants": all.len(), "caught": caught,
        "unreported": unreported, "no_effect": no_effect, "not_reached": not_reached,
        "fail_tests": fail_tests, "survived": all.iter().filter(|it| it.has_survived()).count(),
    });
    let lines = shown.iter().map(|it| json(&mutants[it.hunt.number], it)).chain([summary]);
    lines.map(|line| format!("{line}\n")).collect()
}

fn json(mutant: &Mutant, Judged { hunt, failing_test }: &Judged) -> Value {
    let Mutant { file, line, function, change, rule, .. } = mutant;
    let mut value = json!({
        "number": hunt.number, "file": file, "line": line, "function": function, "change": change,
        "kind": rule.name(), "outcome": hunt.outcome.name(), "test": failing_test,
        "runs": hunt.runs, "possible_runs": hunt.possible_runs, "cpu_us": hunt.cpu_us,
    });
    match &hunt.outcome {
        Outcome::Caught { violation, scenario, seed } => {
            value["violation"] = json!(violation);
            value["scenario"] = json!(scenario);
            value["seed"] = json!(seed);
        }
        Outcome::Died(how) => value["how"] = json!(how),
        Outcome::Unreported { changed_runs, scenario, seed } => {
            value["changed_runs"] = json!(changed_runs);
            value["scenario"] = json!(scenario);
            value["seed"] = json!(seed);
        }
        Outcome::Hung | Outcome::NoEffect | Outcome::NotReached => {}
    }
    value
}
