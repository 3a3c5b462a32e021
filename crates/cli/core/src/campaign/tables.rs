//! The tables that `--verbose` prints before the summary of a campaign.

use std::collections::BTreeMap;
use std::fmt::Write;

use quorate_base::counts::{count, plural};
use quorate_base::units::RoundedNanos;
use quorate_base::wrapping::wrapped;
use quorate_engine::campaign::{Finding, MarkKind, Report, ScenarioReport, Tally};

use super::fault_counts;
use crate::output::Paint;

/// With the spaces before and between its two columns, a line has 100 characters.
const PAIRS_WIDTH: usize = 96;

/// Lists pairs of a transient state and something that may meet it, each with the number of runs that
/// have reached its mark.
type ListPairs = fn(&BTreeMap<String, u64>) -> Vec<(&'static str, &'static str, u64)>;

/// The combinations that a subject counts. By default it has none.
#[derive(Clone, Copy)]
pub struct Pairs {
    /// Each state with each kind of input.
    pub inputs: ListPairs,
    /// Each state in each role with each feature of a run.
    pub features: ListPairs,
}

impl Default for Pairs {
    fn default() -> Pairs {
        Pairs { inputs: |_| Vec::new(), features: |_| Vec::new() }
    }
}

/// The scenarios, faults, marks and exceptions, and the campaign's speed.
pub(super) fn format(report: &Report, pairs: Pairs, is_cluster: bool, paint: Paint) -> String {
    let mut text = String::new();
    let total = report.total();
    scenarios(&mut text, report, &total, paint);
    let faults = "Faults that took effect, and their effects";
    let renamed = is_cluster.then(|| fault_counts::renamed(&total));
    section(&mut text, &paint.bold(faults), &counts(renamed.as_ref().unwrap_or(&total.faults)));
    let mut marks = Vec::new();
    let mut exceptions = Vec::new();
    for (mark, times) in total.marks().filter(|(_, times)| *times > 0) {
        match mark.kind {
            MarkKind::Exception => exceptions.push((mark.name.to_owned(), count(times))),
            kind if kind == MarkKind::Pair || kind.only_counts_runs() => {}
            _ => marks.push((mark.to_string(), count(times))),
        }
    }
    section(&mut text, &paint.bold("Coverage points reached"), &marks);
    section(&mut text, &paint.bold("Exceptions that checks made"), &exceptions);
    let inputs =
        paint.bold("Overlaps not seen: what never arrived in each state of a member (some cannot)");
    unseen_pairs(&mut text, &inputs, &(pairs.inputs)(&total.reached));
    let features = paint.bold("Features that were never on while a member had a state and a role");
    unseen_pairs(&mut text, &features, &(pairs.features)(&total.reached));
    speed(&mut text, report, &total);
    text
}

/// Writes a table with one row for each scenario, and one for their sum.
fn scenarios(text: &mut String, report: &Report, total: &Tally, paint: Paint) {
    let row = |name: &str, runs: &Tally, failed: usize| {
        let numbers = [runs.seeds, runs.operations, runs.events, runs.empty_runs(), failed as u64];
        std::iter::once(name.to_owned()).chain(numbers.map(count)).collect::<Vec<_>>()
    };
    let failed: Vec<&str> =
        report.failures.iter().flat_map(Finding::runs).map(|run| run.0).collect();
    let of_scenario = |ScenarioReport { name, runs, .. }: &ScenarioReport| {
        row(name, runs, failed.iter().filter(|scenario| *scenario == name).count())
    };
    let header = ["scenario", "runs", "operations", "steps", "vacuous", "failed"];
    let mut rows = vec![header.map(str::to_owned).to_vec()];
    rows.extend(report.scenarios.iter().map(of_scenario));
    if report.scenarios.len() > 1 {
        rows.push(row("all", total, failed.len()));
    }
    for (index, line) in aligned(&rows).into_iter().enumerate() {
        let line = if index == 0 { paint.bold(line) } else { line };
        let _ = writeln!(text, "{line}");
    }
}

/// Aligns rows: the first column to the left, the others to the right.
fn aligned(rows: &[Vec<String>]) -> Vec<String> {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let width = |column| {
        let cells = rows.iter().filter_map(|row: &Vec<String>| row.get(column));
        cells.map(|cell: &String| cell.chars().count()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..columns).map(width).collect();
    let line = |row: &Vec<String>| {
        let mut line = String::new();
        for (column, cell) in row.iter().enumerate() {
            let width = widths[column];
            let _ = match column {
                0 => write!(line, "{cell:<width$}"),
                _ => write!(line, "   {cell:>width$}"),
            };
        }
        line.trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

fn counts(numbers: &BTreeMap<String, u64>) -> Vec<(String, String)> {
    numbers
        .iter()
        .filter(|it| *it.1 > 0)
        .map(|(name, number)| (name.clone(), count(*number)))
        .collect()
}

/// Writes a title and its entries in two columns, or nothing if there are no entries.
fn section(text: &mut String, title: &str, entries: &[(String, String)]) {
    if entries.is_empty() {
        return;
    }
    let _ = writeln!(text, "\n{title}");
    let width = |part: fn(&(String, String)) -> &String| {
        entries.iter().map(|entry| part(entry).chars().count()).max().unwrap_or(0)
    };
    let (names, numbers) = (width(|entry| &entry.0), width(|entry| &entry.1));
    let cell = |(name, number): &(String, String)| format!("{name:<names$}  {number:>numbers$}");
    // The list goes down the first column, then down the second.
    let half = entries.len().div_ceil(2);
    for index in 0..half {
        let left = cell(&entries[index]);
        let right = entries.get(half + index).map_or(String::new(), cell);
        let line = format!("  {left}      {right}");
        let _ = writeln!(text, "{}", line.trim_end());
    }
}

/// Writes, for each transient state of a member, what has never met it.
fn unseen_pairs(text: &mut String, title: &str, pairs: &[(&str, &str, u64)]) {
    let mut unseen: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (state, other, _) in pairs.iter().filter(|(.., runs)| *runs == 0) {
        unseen.entry(state).or_default().push(other);
    }
    if unseen.is_empty() || pairs.iter().all(|(.., runs)| *runs == 0) {
        return;
    }
    let _ = writeln!(text, "\n{title}");
    let width = pairs.iter().map(|(state, ..)| state.len()).max().unwrap_or(0);
    for (state, others) in unseen {
        let lines = wrapped(&others.join(", "), PAIRS_WIDTH - width);
        for (line, label) in lines.iter().zip([state].into_iter().chain(std::iter::repeat(""))) {
            let _ = writeln!(text, "  {label:<width$}  {line}");
        }
    }
}

fn speed(text: &mut String, report: &Report, total: &Tally) {
    let times = match per(total.virtual_ns, report.wall_ns.into()) {
        0 => "slower than".to_owned(),
        1 => "about as fast as".to_owned(),
        times => format!("{} times as fast as", count(times)),
    };
    let each_second = |number: u64| per(u128::from(number) * 1_000_000_000, total.cpu_ns.into());
    let each_run = RoundedNanos(total.cpu_ns.checked_div(total.seeds).unwrap_or(0));
    let events = plural(each_second(total.events), "step");
    let _ = writeln!(
        text,
        "\n{times} real time; processor time: {each_run} per run, {events} per second\n"
    );
}

/// Divides by a time; 0 if the time is zero.
fn per(number: u128, nanos: u128) -> u64 {
    number.checked_div(nanos).map_or(0, |quotient| u64::try_from(quotient).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_aligned_with_names_left_and_numbers_right() {
        let row = |cells: [&str; 3]| cells.map(str::to_owned).to_vec();
        let rows = [row(["name", "n", "events"]), row(["a", "1,000", "7"])];
        assert_eq!(aligned(&rows), ["name       n   events", "a      1,000        7"]);
    }
}
