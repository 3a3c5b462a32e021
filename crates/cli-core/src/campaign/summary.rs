//! Prints the summary of a campaign, as text or JSON.

use std::collections::BTreeMap;
use std::fmt::Write;

use quorate_sim::campaign::{Ended, Finding, Report, ScenarioReport, Shard, Tally};

use crate::exit_codes::shortcomings;
use crate::flag_value_parsers::{RoundedNanos, count, plural};
use crate::output::{Output, Paint};

/// Prints a JSON line for each run that failed earlier or on another machine. The text summary
/// lists these runs anyway.
pub(crate) fn failed_runs(report: &Report, output: &Output) {
    if output.is_json() {
        for (finding, scenario, seed) in report.failed_runs() {
            output.json(&finding.to_json(scenario, seed));
        }
    }
}

/// Prints the summary at the end of a campaign.
pub(crate) fn show(report: &Report, output: &Output) {
    if output.is_json() {
        output.json(&report.to_json());
    } else {
        output.data(format_summary(report, output.paint()));
    }
}

fn format_summary(report: &Report, paint: Paint) -> String {
    let mut text = String::new();
    let total = report.total();
    scenarios(&mut text, report, &total, paint);
    let faults = "Faults that took effect, and their effects";
    section(&mut text, &paint.bold(faults), &counts(&total.faults));
    let (mut marks, mut exceptions) = (Vec::new(), Vec::new());
    for (mark, count) in counts(&total.reached) {
        match mark.strip_prefix("exception:") {
            Some(name) => exceptions.push((name.to_owned(), count)),
            None => marks.push((mark, count)),
        }
    }
    section(&mut text, &paint.bold("Marks reached"), &marks);
    section(&mut text, &paint.bold("Exceptions that checks made"), &exceptions);
    // A single run is not expected to reach every mark.
    let several = report.scenarios.iter().filter(|scenario| scenario.runs.seeds > 1);
    let unreached = several.flat_map(|scenario| {
        scenario.unreached.iter().map(|mark| (format!("{}: {mark}", scenario.name), String::new()))
    });
    let title = paint.yellow("Not reached");
    section(&mut text, &title, &unreached.collect::<Vec<_>>());
    failures(&mut text, report, paint);
    throughput(&mut text, report, &total);
    verdict(&mut text, report, &total, paint);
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
    let header = ["scenario", "schedules", "operations", "events", "empty", "failed"];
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
    numbers.iter().map(|(name, number)| (name.clone(), count(*number))).collect()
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

/// Lists each failure with its number of runs, and the command that replays it.
fn failures(text: &mut String, report: &Report, paint: Paint) {
    if report.failures.is_empty() {
        return;
    }
    let _ = writeln!(text, "\n{}", paint.bold_red("Failures"));
    for finding in &report.failures {
        let Finding { violation, message, scenario, seed, repro, .. } = finding;
        let again = match repro {
            Some(repro) => format!("quorate replay {}", repro.display()),
            None => "no repro file".to_owned(),
        };
        let runs = plural(finding.runs().count() as u64, "run");
        let _ = writeln!(text, "  {violation}: {}", message.lines().next().unwrap_or_default());
        let _ = writeln!(text, "    {runs}, first {scenario} {seed}: {again}");
    }
}

fn throughput(text: &mut String, report: &Report, total: &Tally) {
    let (wall, cpu) = (report.wall_ns, total.cpu_ns);
    let virtual_ns = u64::try_from(total.virtual_ns).unwrap_or(u64::MAX);
    let times = match per(total.virtual_ns, wall.into()) {
        0 => "slower than".to_owned(),
        1 => "about as fast as".to_owned(),
        times => format!("{} times as fast as", count(times)),
    };
    let _ = writeln!(
        text,
        "\n{} simulated in {} ({} of processor time): {times} real time",
        RoundedNanos(virtual_ns),
        RoundedNanos(wall),
        RoundedNanos(cpu),
    );
    let each_second = |number: u64| per(u128::from(number) * 1_000_000_000, cpu.into());
    let schedules = match each_second(total.seeds) {
        0 => "less than a schedule".to_owned(),
        number => plural(number, "schedule"),
    };
    let _ = writeln!(
        text,
        "{schedules} and {} a second of processor time; {} run twice and compared",
        plural(each_second(total.events), "event"),
        plural(total.compared, "schedule"),
    );
}

/// Divides by a time; 0 if the time is zero.
fn per(number: u128, nanos: u128) -> u64 {
    number.checked_div(nanos).map_or(0, |quotient| u64::try_from(quotient).unwrap_or(u64::MAX))
}

fn verdict(text: &mut String, report: &Report, total: &Tally, paint: Paint) {
    let shortcomings = shortcomings(report);
    text.push('\n');
    for shortcoming in &shortcomings {
        let _ = writeln!(text, "{} {shortcoming}", paint.yellow("tested too little:"));
    }
    let ended = match report.ended {
        Ended::Complete => "",
        Ended::TimeLimit => ", until the time was over",
        Ended::TooManyFailures => ", until there were enough failures (--max-failures)",
        Ended::InPart => ", in a part of the shards",
        Ended::Stopped => ", until it was stopped",
    };
    let mut schedules = plural(total.seeds, "schedule");
    if report.shard != Shard::WHOLE {
        let _ = write!(schedules, " of shard {}", report.shard);
    }
    let from = report.from;
    let failed = match (report.failed(), report.failures.len() as u64) {
        (runs, different) if runs > different => {
            format!("{runs} runs failed, in {}", plural(different, "way"))
        }
        (runs, _) => plural(runs, "failure"),
    };
    let _ = match report.failures.len() {
        0 if total.seeds == 0 && report.ended == Ended::Complete => {
            writeln!(text, "nothing to run: shard {} has none of the seeds", report.shard)
        }
        0 if total.seeds == 0 => writeln!(text, "nothing was run{ended}"),
        0 => writeln!(
            text,
            "{} in {schedules} from seed {from} on{ended}",
            paint.bold_green("no violation")
        ),
        _ => writeln!(text, "{} in {schedules} from seed {from} on{ended}", paint.bold_red(failed)),
    };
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
