//! The page of a campaign: its failures and how often they happened, the code and the marks that
//! were reached or never reached, and the faults that took effect.

use std::collections::BTreeMap;
use std::path::Path;

use maud::{Markup, html};
use quorate_base::counts::{count, plural};
use quorate_base::units::RoundedNanos;
use quorate_base::user_text::shell_path;
use quorate_engine::campaign::{Finding, Mark, MarkKind, Record, ScenarioReport, Search, Tally};

use super::html::{document, link_to_failure};
use super::{assurance_section, calls_section, coverage_section, figures_section, plots};
use crate::campaign::coverage::Covered;

/// Renders the page. Links to failures are relative to `from`, the page's directory.
///
/// `measured` has the campaigns whose measurements it plots, this one among them.
pub(super) fn page(record: &Record, measured: &[(Option<String>, &Record)], from: &Path) -> String {
    let report = &record.report;
    let total = report.total();
    let simulated = RoundedNanos(u64::try_from(total.virtual_ns).unwrap_or(u64::MAX));
    let marks = total.marks().filter(|(mark, _)| mark.kind != MarkKind::Pair);
    let body = html! {
        h1 { (plural(report.failures.len() as u64, "failure")) " in " (plural(total.seeds, "run")) }
        p {
            "Starting at seed " (report.from) ", at commit " (record.program) ": "
            (simulated) " simulated in " (RoundedNanos(report.wall_ns)) ", "
            (RoundedNanos(total.cpu_ns)) " of processor time."
        }
        @for finding in &report.failures { (failure(finding, from)) }
        (assurance_section::render(&record.assurance))
        (figures_section::render(measured))
        @for (scenario, search) in &record.searches {
            (calls_section::render(scenario, search.calls()))
        }
        (coverage_section::render(&Covered::of(record.searches.values())))
        (scenarios(&report.scenarios))
        @for scenario in &report.scenarios {
            @if let Some(search) = record.searches.get(&scenario.name) {
                (discoveries(&scenario.name, scenario.runs.seeds, search))
            }
        }
        h2 { "Reached" }
        p { "Bars grow by the same length each time a number is ten times as large." }
        (bars(&Mark::sum_as_shown(marks)))
        h2 { "Faults that took effect" }
        (faults(&total, report.failed()))
        (pace(&report.pace))
    };
    let style = [coverage_section::STYLE, figures_section::STYLE, plots::STYLE].concat();
    document("a campaign", &style, &body)
}

fn failure(finding: &Finding, from: &Path) -> Markup {
    // The folder has the run's name, which is more than its seed if it continues another run.
    let folder = finding.repro.as_ref().and_then(|repro| repro.parent()?.file_name());
    let first = folder.map_or(finding.scenario.clone(), |name| name.display().to_string());
    html! {
        article {
            h2 { (finding.failure().headline()) }
            p { (finding.failure().expectation()) }
            p {
                (plural(1 + finding.others.len() as u64, "run")) ", the first in " (first)
                @if let Some(repro) = &finding.repro {
                    ": " a href=[link_to_failure(finding, from)] { "look at it" }
                    ", " code { "quorate replay " (shell_path(repro)) }
                }
            }
        }
    }
}

fn scenarios(all: &[ScenarioReport]) -> Markup {
    let short = Vec::from_iter(all.iter().filter(|scenario| !scenario.unreached.is_empty()));
    html! {
        h2 { "Scenarios" }
        table {
            tr {
                th { "scenario" } th { "runs" } th { "operations" } th { "events" }
                th { "runs per second of processor time" }
            }
            @for ScenarioReport { name, runs, .. } in all {
                @let speed = runs.seeds as f64 * 1e9 / (runs.cpu_ns.max(1) as f64);
                tr {
                    td { (name) }
                    @for sum in [runs.seeds, runs.operations, runs.events] { td .n { (count(sum)) } }
                    td .n { (format!("{speed:.1}")) }
                }
            }
        }
        h2 { "Required coverage points" }
        @for it in &short {
            p .never { "Never reached in " (it.name) ": " (it.unreached_names().join(", ")) }
        }
        @if short.is_empty() { p { "Every required coverage point was reached." } }
    }
}

/// Compares how often each kind of fault struck in all runs and in failed runs. A fault that is
/// more frequent in failed runs probably contributes to the failures.
fn faults(total: &Tally, failed: u64) -> Markup {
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
    html! {
        table {
            tr {
                th { "fault" } th { "times" } th { "in runs" }
                @if failed > 0 { th { "in failed ones" } }
            }
            @for (name, times) in sorted {
                tr {
                    td { (name.replace(['-', '_'], " ")) }
                    td .n { (count(*times)) }
                    td .n { (format!("{:.0} %", among_all(name))) }
                    @if failed > 0 { td .n { (format!("{:.0} %", among_failed(name))) } }
                }
            }
        }
    }
}

/// Draws the number of known features over the runs.
fn discoveries(scenario: &str, runs: u64, search: &Search) -> Markup {
    let samples =
        search.discovered().iter().map(|(runs, features)| (*runs as f64, *features as f64));
    let Some((_, last)) = samples.clone().next_back() else { return Markup::default() };
    let points = [(0.0, 0.0)].into_iter().chain(samples).chain([(runs as f64, last)]);
    html! {
        h2 { "Progress of the search in " (scenario) }
        p {
            (plural(search.features(), "feature"))
            " (code, lines of output, states of files and assertions) over " (plural(runs, "run"))
            ". The last new one came in run "
            (count(runs.saturating_sub(search.runs_since_discovery())))
            ". While the line rises, more runs will test more. "
            "It falls where numbers have turned out to be counters."
        }
        (plots::line("runs", "features", &Vec::from_iter(points)))
    }
}

/// Draws the schedules per second over the campaign's time.
fn pace(pace: &[(u64, u64)]) -> Markup {
    let begun = std::iter::once(&(0, 0)).chain(pace);
    let speeds: Vec<(f64, f64)> = begun
        .zip(pace)
        .map(|((from, before), (to, after))| {
            let seconds = to.saturating_sub(*from).max(1) as f64 / 1e9;
            (*to as f64 / 1e9, after.saturating_sub(*before) as f64 / seconds)
        })
        .collect();
    let fastest = speeds.iter().map(|(_, speed)| *speed).fold(0.0, f64::max);
    html! {
        @if let Some((end, _)) = pace.last() {
            h2 { "Speed" }
            p { (format!("Runs per second of real time, over {}; {fastest:.1} at most.", RoundedNanos(*end))) }
            (plots::line("seconds of real time", "runs per second", &speeds))
        }
    }
}

/// Draws a bar chart, largest count first. The scale is logarithmic, since small counts matter as
/// much as large ones.
fn bars(counts: &BTreeMap<String, u64>) -> Markup {
    let mut sorted = Vec::from_iter(counts);
    sorted.sort_by_key(|(_, number)| std::cmp::Reverse(**number));
    html! {
        table {
            @for (name, number) in sorted {
                tr {
                    td { (name.replace(['-', '_'], " ")) }
                    td .n { (count(*number)) }
                    td { .bar style=(format!("width:{:.1}rem", 1.0 + (*number as f64).ln_1p())) {} }
                }
            }
        }
    }
}
