//! The last lines of `quorate model`: the verdict, and the bounds within which it holds.

use quorate_base::counts::{count, plural};
use quorate_base::units::RoundedNanos;
use quorate_cli_core::output::Paint;
use quorate_models::{Outcome, Parameter, Report, Sizes};

/// The verdict on the searches of one run. Only that line begins with the name of an outcome.
pub(super) fn format_text(reports: &[Report], took: RoundedNanos, paint: Paint) -> String {
    let (last, earlier) = reports.split_last().expect("a run has a search");
    let (word, how_far) = match last.outcome() {
        Outcome::Sound => {
            let searched = format_searched("the whole space was searched", reports);
            return format!("{}: {searched}, in {took}", paint.green("sound"));
        }
        Outcome::Violated if last.complete => {
            (paint.bold_red("violated"), "the whole space was searched")
        }
        Outcome::Violated => (paint.bold_red("violated"), "the search was stopped"),
        Outcome::Undecided if last.walks.is_some() => {
            (paint.yellow("undecided"), "nothing was violated on the way")
        }
        Outcome::Undecided => (paint.yellow("undecided"), "the search was stopped before its end"),
    };
    let verdict =
        format!("{word}: {}, in {took}", format_searched(how_far, std::slice::from_ref(last)));
    match earlier {
        [] => verdict,
        _ => format_searched("nothing is violated in the whole space", earlier) + "\n" + &verdict,
    }
}

/// How far these searches got, at which sizes, and their states together.
fn format_searched(how_far: &str, reports: &[Report]) -> String {
    let sizes: Vec<String> = reports.iter().map(|report| format_sizes(&report.sizes)).collect();
    let sum = |of: fn(&Report) -> u64| count(reports.iter().map(of).sum::<u64>());
    let states = sum(|report| report.states);
    let depth = reports.iter().map(|report| report.depth).max().unwrap_or(0);
    let steps = depth.saturating_sub(1);
    let figures = match reports.iter().find_map(|report| report.walks) {
        Some(walks) => {
            format!("{states} steps in {} of up to {}", plural(walks, "walk"), count(steps))
        }
        None => {
            let different = sum(|report| report.unique_states);
            let steps = plural(steps, "step");
            format!("{different} different states of {states} generated, up to {steps} deep")
        }
    };
    format!("{how_far}, with {}; {figures}", sizes.join(", and with "))
}

/// `3 servers, 2 terms, 1 crash`.
pub(super) fn format_sizes(sizes: &Sizes) -> String {
    let size = |(parameter, size): (&Parameter, &u8)| match (parameter, size) {
        (Parameter::Crashes, 1) => "1 crash".to_owned(),
        (Parameter::Elections, 1) => "1 election".to_owned(),
        (Parameter::Entries, 1) => "1 entry".to_owned(),
        (Parameter::Snapshots, 1) => "1 snapshot".to_owned(),
        (Parameter::Terms, 1) => "1 term".to_owned(),
        _ => format!("{size} {parameter}"),
    };
    sizes.iter().map(size).collect::<Vec<_>>().join(", ")
}
