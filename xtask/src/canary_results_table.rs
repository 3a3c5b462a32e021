//! The table of `docs/track-record.md`: each canary with its measurements.
//!
//! Measurements are stored only on the page. A new table keeps the earlier measurements of canaries that were
//! not hunted again, and takes the other columns from the canaries' headers.

use std::collections::BTreeMap;
use std::path::Path;

use crate::Error;
use crate::canary_patch::Canary;
use crate::hunt_canary::{Campaign, MAX_RUNS};

/// `--record` writes everything between these lines of the page.
const BEGIN: &str = "<!-- written by `xtask canaries --record` -->\n";
const END: &str = "<!-- end -->\n";

/// The results of a canary's campaigns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Measured {
    /// The number of campaigns with the right result, and of all.
    pub(crate) well: (usize, usize),
    /// The checks that reported it, the most frequent first; then the scenarios, likewise.
    pub(crate) checks: String,
    pub(crate) scenarios: String,
    /// Runs to the first report: the median and the most.
    pub(crate) runs: (u64, u64),
    /// Processor time to the first report, in hundredths of a second: the median and the most.
    pub(crate) cpu: (u64, u64),
}

impl Measured {
    /// Sums up the campaigns of a canary, of which there is at least one.
    pub(crate) fn new(canary: &Canary, campaigns: &[Campaign]) -> Measured {
        let well = campaigns.iter().filter(|campaign| campaign.is_well(canary)).count();
        let reports = || campaigns.iter().filter_map(|campaign| campaign.report.as_ref());
        let scenarios = match canary.is_control() {
            true => canary.scenarios.join(", "),
            false => by_frequency(reports().map(|report| report.scenario.as_str())),
        };
        Measured {
            well: (well, campaigns.len()),
            checks: by_frequency(reports().map(|report| report.violation.as_str())),
            scenarios,
            runs: median_and_most(campaigns.iter().map(|campaign| campaign.runs)),
            cpu: median_and_most(
                campaigns.iter().map(|campaign| campaign.cpu_ns.div_ceil(10_000_000)),
            ),
        }
    }

    pub(crate) fn is_well(&self) -> bool {
        self.well.0 == self.well.1
    }

    /// Whether every campaign caught it within a second.
    pub(crate) fn is_quick(&self) -> bool {
        self.is_well() && self.cpu.1 <= 100
    }

    /// The line of a canary that was just hunted.
    pub(crate) fn in_words(&self, canary: &Canary, campaigns: &[Campaign]) -> String {
        let [checks, scenarios, well, runs, cpu] = self.cells();
        let name = &canary.name;
        let mut line = match (canary.is_control(), self.is_well()) {
            (true, true) => format!("{name}: silent, as it should be"),
            (true, false) => format!("{name}: FALSE ALARM"),
            (false, true) => format!("{name}: caught by {checks} in {scenarios}"),
            (false, false) => format!("{name}: MISSED, caught by {well} campaigns"),
        };
        line += &format!("; {runs} runs, {cpu} CPU-s");
        if !self.is_well() {
            let others = campaigns.iter().flat_map(|campaign| &campaign.others);
            let others = by_frequency(others.map(String::as_str));
            let replays = campaigns.iter().filter_map(|campaign| campaign.not_replayed.as_deref());
            line += &format!("; others: {others}; replays: {}", by_frequency(replays));
        }
        line
    }

    fn cells(&self) -> [String; 5] {
        let (well, all) = self.well;
        let (runs, most_runs) = self.runs;
        let seconds = |hundredths: u64| format!("{}.{:02}", hundredths / 100, hundredths % 100);
        [
            self.checks.clone(),
            self.scenarios.clone(),
            format!("{well} of {all}"),
            format!("{runs} ({most_runs})"),
            format!("{} ({})", seconds(self.cpu.0), seconds(self.cpu.1)),
        ]
    }

    fn from_cells(cells: &[&str]) -> Option<Measured> {
        let [checks, scenarios, well, runs, cpu] = cells else { return None };
        let (well, all) = well.split_once(" of ")?;
        let pair = |text: &str| {
            let (median, most) = text.strip_suffix(')')?.split_once(" (")?;
            Some((median.parse().ok()?, most.parse().ok()?))
        };
        Some(Measured {
            well: (well.parse().ok()?, all.parse().ok()?),
            checks: (*checks).to_owned(),
            scenarios: (*scenarios).to_owned(),
            runs: pair(runs)?,
            // Always with two decimals.
            cpu: pair(&cpu.replace('.', ""))?,
        })
    }
}

/// Of an even number of values, the upper one of the two in the middle counts as the median.
fn median_and_most(values: impl Iterator<Item = u64>) -> (u64, u64) {
    let mut values: Vec<u64> = values.collect();
    values.sort_unstable();
    (values[values.len() / 2], values[values.len() - 1])
}

fn by_frequency<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    names.for_each(|name| *counts.entry(name).or_default() += 1);
    let mut names: Vec<&str> = counts.keys().copied().collect();
    names.sort_by_key(|name| std::cmp::Reverse(counts[name]));
    names.join(", ")
}

/// Measurements by canary.
pub(crate) type Record = BTreeMap<String, Measured>;

/// The measurements on the page.
pub(crate) fn read(page: &Path) -> Result<Record, Error> {
    let table = table(page, BEGIN)?;
    let rows = table.lines().filter_map(|line| {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let ["", name, _, _, measured @ .., ""] = cells.as_slice() else { return None };
        Some((name.trim_matches('`').to_owned(), Measured::from_cells(measured)?))
    });
    Ok(rows.collect())
}

/// Rewrites the page's table for all of `canaries`.
pub(crate) fn write(page: &Path, canaries: &[Canary], record: &Record) -> Result<(), Error> {
    replace(page, BEGIN, &tables(canaries, record))
}

/// Replaces the text between `begin` and the end marker that follows it.
pub(crate) fn replace(page: &Path, begin: &'static str, table: &str) -> Result<(), Error> {
    let text = std::fs::read_to_string(page).map_err(Error::io("read", page))?;
    let (before, _, after) = split(&text, begin, page)?;
    let new = [before, begin, table, END, after].concat();
    std::fs::write(page, new).map_err(Error::io("write", page))
}

/// The text between `begin` and the end marker that follows it.
pub(crate) fn table(page: &Path, begin: &'static str) -> Result<String, Error> {
    let text = std::fs::read_to_string(page).map_err(Error::io("read", page))?;
    Ok(split(&text, begin, page)?.1.to_owned())
}

fn split<'a>(
    text: &'a str,
    begin: &'static str,
    page: &Path,
) -> Result<(&'a str, &'a str, &'a str), Error> {
    let parts = text.split_once(begin).and_then(|(before, rest)| {
        let (table, after) = rest.split_once(END)?;
        Some((before, table, after))
    });
    parts.ok_or_else(|| Error::Page { path: page.to_owned(), begin: begin.trim(), end: END.trim() })
}

fn tables(canaries: &[Canary], record: &Record) -> String {
    let mut parts: Vec<&str> = canaries.iter().map(|canary| canary.part.as_str()).collect();
    parts.sort_unstable();
    parts.dedup();
    let mut text = format!("{}\n", summary(canaries, record));
    for part in parts {
        let (first, rest) = part.split_at(1);
        text += &format!(
            "\n### {}{rest}\n\n\
             | canary | mistake | source | caught by | in | caught | runs | CPU s |\n\
             | --- | --- | --- | --- | --- | --- | ---: | ---: |\n",
            first.to_uppercase()
        );
        for canary in canaries.iter().filter(|canary| canary.part == part) {
            let Canary { name, mistake, source, .. } = canary;
            let measured = record.get(name).map(Measured::cells);
            let measured = measured.unwrap_or([const { String::new() }; 5]).join(" | ");
            let mistake = mistake.trim_end_matches('.');
            text += &format!("| `{name}` | {mistake} | {source} | {measured} |\n");
        }
    }
    text + "\n"
}

/// The number of mistakes, the number of those that campaigns catch, and the time until then.
pub(crate) fn summary(canaries: &[Canary], record: &Record) -> String {
    let (controls, mistakes): (Vec<_>, Vec<_>) =
        canaries.iter().partition(|canary| canary.is_control());
    let measured = |canaries: &[&Canary]| -> Vec<Measured> {
        canaries.iter().filter_map(|canary| record.get(&canary.name).cloned()).collect()
    };
    let well = |measured: &[Measured]| measured.iter().filter(|row| row.is_well()).count();
    let (caught, silent) = (measured(&mistakes), measured(&controls));
    let mut summary = format!(
        "{} mistakes, {} of them caught by each campaign within {MAX_RUNS} runs",
        mistakes.len(),
        well(&caught)
    );
    if !caught.is_empty() {
        let (median, most) = median_and_most(caught.iter().map(|row| row.cpu.0));
        summary += &format!(
            ", after {}.{:02} CPU-seconds in the median and {}.{:02} at most",
            median / 100,
            median % 100,
            most / 100,
            most % 100
        );
    }
    summary + &format!("; {} controls, {} silent.", controls.len(), well(&silent))
}
