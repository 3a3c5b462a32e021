//! The page of a campaign: its failures and how often they happened, the code and the marks that
//! were reached or never reached, and the faults that took effect.

use std::fmt::Write as _;
use std::path::Path;

use crate::campaign::coverage::Covered;
use quorate_base::counts::{count, plural};
use quorate_base::units::RoundedNanos;
use quorate_base::user_text::shell_path;
use quorate_engine::campaign::{Finding, Record, Tally};
use quorate_engine::campaign::{Mark, MarkKind, Search};
use quorate_page::escaped;

use super::html::{beginning, link_to_failure};
use super::{assurance_section, calls_section, coverage_section, line_chart};

/// Renders the page. Links to failures are relative to `from`, the page's directory.
pub(super) fn page(record: &Record, from: &Path) -> String {
    let report = &record.report;
    let total = report.total();
    let mut text = beginning("a campaign", coverage_section::STYLE);
    let _ = write!(
        text,
        "<h1>{} in {}</h1><p>Starting at seed {}, at commit {}: {} simulated in {}, {} of processor time.</p>",
        plural(report.failures.len() as u64, "failure"),
        plural(total.seeds, "run"),
        report.from,
        escaped(&record.program.to_string()),
        RoundedNanos(u64::try_from(total.virtual_ns).unwrap_or(u64::MAX)),
        RoundedNanos(report.wall_ns),
        RoundedNanos(total.cpu_ns),
    );
    report.failures.iter().for_each(|finding| failure(&mut text, finding, from));
    assurance_section::write(&mut text, &record.assurance);
    for (scenario, search) in &record.searches {
        calls_section::write(&mut text, scenario, search.calls());
    }
    coverage_section::write(&mut text, &Covered::of(record.searches.values()));

    text += "<h2>Scenarios</h2><table><tr><th>scenario<th>runs<th>operations<th>events<th>runs \
        per second of processor time</tr>";
    for scenario in &report.scenarios {
        let runs = &scenario.runs;
        let speed = runs.seeds as f64 * 1e9 / (runs.cpu_ns.max(1) as f64);
        let _ = write!(
            text,
            "<tr><td>{}<td class=n>{}<td class=n>{}<td class=n>{}<td class=n>{speed:.1}</tr>",
            escaped(&scenario.name),
            count(runs.seeds),
            count(runs.operations),
            count(runs.events)
        );
    }
    text += "</table><h2>Required coverage points</h2>";
    let mut all_reached = true;
    for scenario in report.scenarios.iter().filter(|scenario| !scenario.unreached.is_empty()) {
        all_reached = false;
        let marks = escaped(&scenario.unreached_names().join(", "));
        let _ = write!(
            text,
            "<p class=never>Never reached in {}: {marks}</p>",
            escaped(&scenario.name)
        );
    }
    if all_reached {
        text += "<p>Every required coverage point was reached.</p>";
    }
    for scenario in &report.scenarios {
        if let Some(search) = record.searches.get(&scenario.name) {
            discoveries(&mut text, &scenario.name, scenario.runs.seeds, search);
        }
    }
    text += "<h2>Reached</h2><p>Bars grow by the same length each time a number is ten times as large.</p>";
    let marks = total.marks().filter(|(mark, _)| mark.kind != MarkKind::Pair);
    bars(&mut text, &Mark::sum_as_shown(marks));
    text += "<h2>Faults that took effect</h2>";
    faults(&mut text, &total, report.failed());
    pace(&mut text, &report.pace);
    text + "</body></html>\n"
}

fn failure(text: &mut String, finding: &Finding, from: &Path) {
    let runs = 1 + finding.others.len() as u64;
    // The folder has the run's name, which is more than its seed if it continues another run.
    let folder = finding.repro.as_ref().and_then(|repro| repro.parent()?.file_name());
    let first = folder.map_or(finding.scenario.clone(), |name| name.display().to_string());
    let _ = write!(
        text,
        "<article><h2>{}</h2><p>{}</p><p>{}, the first in {}",
        escaped(&finding.failure().headline()),
        escaped(&finding.failure().expectation()),
        plural(runs, "run"),
        escaped(&first),
    );
    if let Some((repro, link)) = finding.repro.as_ref().zip(link_to_failure(finding, from)) {
        let replay = format!("quorate replay {}", shell_path(repro));
        let _ = write!(
            text,
            ": <a href=\"{}\">look at it</a>, <code>{}</code>",
            escaped(&link),
            escaped(&replay)
        );
    }
    *text += "</p></article>";
}

/// Compares how often each kind of fault struck in all runs and in failed runs. A fault that is
/// more frequent in failed runs probably contributes to the failures.
fn faults(text: &mut String, total: &Tally, failed: u64) {
    let share = |runs: Option<&u64>, of: u64| 100.0 * *runs.unwrap_or(&0) as f64 / of.max(1) as f64;
    let mut sorted: Vec<_> = total.faults.iter().collect();
    let among_failed = |name: &str| share(total.failed_with.get(name), failed);
    let among_all = |name: &str| share(total.runs_with.get(name), total.seeds);
    sorted.sort_by(|(one, _), (other, _)| {
        let excess = |name: &str| {
            if failed > 0 { among_failed(name) - among_all(name) } else { among_all(name) }
        };
        excess(other).total_cmp(&excess(one))
    });
    *text += "<table><tr><th>fault<th>times<th>in runs";
    *text += if failed > 0 { "<th>in failed ones</tr>" } else { "</tr>" };
    for (name, times) in sorted {
        let (label, times) = (escaped(&name.replace(['-', '_'], " ")), count(*times));
        let _ =
            write!(text, "<tr><td>{label}<td class=n>{times}<td class=n>{:.0} %", among_all(name));
        if failed > 0 {
            let _ = write!(text, "<td class=n>{:.0} %", among_failed(name));
        }
        *text += "</tr>";
    }
    *text += "</table>";
}

/// Draws the number of known features over the runs.
fn discoveries(text: &mut String, scenario: &str, runs: u64, search: &Search) {
    let samples =
        search.discovered().iter().map(|(runs, features)| (*runs as f64, *features as f64));
    let Some((_, last)) = samples.clone().next_back() else { return };
    let _ = write!(
        text,
        "<h2>Progress of the search in {}</h2><p>{} (code, lines of output, states of files and assertions) over {}. \
         The last new one came in run {}. While the line rises, more runs will test more. \
         It falls where numbers have turned out to be counters.</p>",
        escaped(scenario),
        plural(search.features(), "feature"),
        plural(runs, "run"),
        count(runs.saturating_sub(search.runs_since_discovery())),
    );
    let points = [(0.0, 0.0)].into_iter().chain(samples).chain([(runs as f64, last)]);
    line_chart::write(text, "runs", "features", &Vec::from_iter(points));
}

/// Draws the schedules per second over the campaign's time.
fn pace(text: &mut String, pace: &[(u64, u64)]) {
    let begun = std::iter::once(&(0, 0)).chain(pace);
    let speeds: Vec<(f64, f64)> = begun
        .zip(pace)
        .map(|((from, before), (to, after))| {
            let seconds = to.saturating_sub(*from).max(1) as f64 / 1e9;
            (*to as f64 / 1e9, after.saturating_sub(*before) as f64 / seconds)
        })
        .collect();
    let [Some((ends, _)), Some(fastest)] = [
        speeds.last().copied(),
        speeds.iter().copied().max_by(|one, other| one.1.total_cmp(&other.1)),
    ] else {
        return;
    };
    let _ = write!(
        text,
        "<h2>Speed</h2><p>Runs per second of real time, over {}; {:.1} at most.</p>",
        RoundedNanos((ends * 1e9) as u64),
        fastest.1,
    );
    line_chart::write(text, "seconds of real time", "runs per second", &speeds);
}

/// Draws a bar chart, largest count first. The scale is logarithmic, since small counts matter as
/// much as large ones.
fn bars(text: &mut String, counts: &std::collections::BTreeMap<String, u64>) {
    let mut sorted = Vec::from_iter(counts);
    sorted.sort_by_key(|(_, number)| std::cmp::Reverse(**number));
    *text += "<table>";
    for (name, number) in sorted {
        let width = 1.0 + 18.0 * (*number as f64).ln_1p() / 18.0;
        let _ = write!(
            text,
            "<tr><td>{}<td class=n>{}<td><div class=bar style=\"width:{width:.1}rem\"></div></tr>",
            escaped(&name.replace(['-', '_'], " ")),
            count(*number)
        );
    }
    *text += "</table>";
}
