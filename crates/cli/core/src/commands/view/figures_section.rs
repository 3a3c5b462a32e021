//! Plots what campaigns have measured, side by side. Each point leads to the command for its run.

use std::collections::BTreeSet;

use maud::{Markup, html};
use quorate_base::counts::count;
use quorate_base::user_text::shell_path;
use quorate_engine::campaign::{Distribution, Measure, Measurements, Record, Sample};
use serde::Deserialize as _;

use super::plots::{self, Point};
use crate::campaign::figures::{PERCENTILES, in_words, short_names, title};

pub(super) const STYLE: &str = ".run{display:none}.run:target{display:block;position:fixed;\
    inset:auto 0 0;margin:0;padding:.8rem 1rem;background:Canvas;border-top:1px solid gray}";
/// The position of the median among the percentiles.
const MEDIAN: usize = 1;
/// The maximum is often so far out that a plot with it would show nothing else.
const PLOTTED: usize = 4;

/// The measurements of one scenario in one campaign.
struct Row {
    label: String,
    /// The scenario as a command line names it.
    given: String,
    measured: Measurements,
}

/// `campaigns` have labels if there are several.
pub(super) fn render(campaigns: &[(Option<String>, &Record)]) -> Markup {
    let rows = rows(campaigns);
    let measures = BTreeSet::from_iter(rows.iter().flat_map(|row| row.measured.figures.keys()));
    let first_seeds = BTreeSet::from_iter(campaigns.iter().map(|(_, record)| record.report.from));
    html! {
        @if !measures.is_empty() {
            h2 { "Measurements" }
            p {
                "In simulated time, before the recovery. A bar ends at the median. Its points are "
                "the minimum, the median, and the 90th and 99th percentile. Click a point or a figure "
                "for its run."
            }
        }
        @if first_seeds.len() > 1 {
            p .never { "The campaigns have different seeds. Give them the same --from." }
        }
        @for (number, measure) in measures.iter().enumerate() { (section(number, measure, &rows)) }
    }
}

fn rows(campaigns: &[(Option<String>, &Record)]) -> Vec<Row> {
    let mut rows = Vec::new();
    for (label, record) in campaigns.iter().filter(|(_, record)| record.subject() == "sim") {
        let names = Vec::from_iter(record.report.scenarios.iter().map(|it| it.name.as_str()));
        let scenarios = names.iter().zip(short_names(&names)).zip(&record.plan.scenarios);
        for (position, ((name, short), given)) in scenarios.enumerate() {
            let stored = record.findings.get(*name);
            let Some(Ok(measured)) = stored.map(Measurements::deserialize) else { continue };
            let label = label.as_ref().map_or(short.clone(), |label| format!("{short} in {label}"));
            rows.push((position, Row { label, given: given.clone(), measured }));
        }
    }
    // The same scenario of different campaigns is in neighbouring rows.
    rows.sort_by_key(|(position, _)| *position);
    rows.into_iter().map(|(_, row)| row).collect()
}

fn section(number: usize, measure: &Measure, rows: &[Row]) -> Markup {
    let samples = |values: &Distribution| {
        let all =
            PERCENTILES.iter().map(|(name, percent)| Some((*name, values.percentile(*percent)?)));
        all.collect::<Option<Vec<_>>>()
    };
    let rows = Vec::from_iter(rows.iter().filter_map(|row| {
        let values = row.measured.figures.get(measure)?;
        Some((row, values.count(), samples(values)?))
    }));
    let is_all_zero = rows.iter().flat_map(|it| &it.2).all(|(_, Sample(value, _))| *value == 0);
    let id = |row: usize, percentile: &str| format!("run-{number}-{row}-{percentile}");
    let (unit, divisor) = if measure.is_time() { ("ms", 1e6) } else { (measure.name(), 1.0) };
    let plotted = rows.iter().enumerate().map(|(at, (row, _, samples))| {
        let point = |(name, Sample(value, seed)): &(&str, Sample)| Point {
            value: *value as f64 / divisor,
            title: format!("{name}: {}, seed {seed}", in_words(measure, *value)),
            link: format!("#{}", id(at, name)),
        };
        (row.label.as_str(), samples.iter().take(PLOTTED).map(point).collect())
    });
    html! {
        h3 { (title(measure)) }
        @if is_all_zero { p { "None in any run." } } @else {
            (plots::rows(unit, &Vec::from_iter(plotted), MEDIAN))
        }
        details {
            summary { "The figures" }
            table {
                tr { th {} th { "count" } @for (name, _) in PERCENTILES { th { (name) } } }
                @for (at, (row, values, samples)) in rows.iter().enumerate() {
                    tr {
                        td { (row.label) }
                        td .n { (count(*values)) }
                        @for (name, Sample(value, _)) in samples {
                            td .n { a href={ "#" (id(at, name)) } { (in_words(measure, *value)) } }
                        }
                    }
                }
            }
        }
        @for (at, (row, _, samples)) in rows.iter().enumerate() {
            @for (name, Sample(value, seed)) in samples {
                p .run id=(id(at, name)) {
                    "To see the run with " (in_words(measure, *value)) ": "
                    code { "quorate steer " (shell_path(&row.given)) " --seed " (seed) }
                }
            }
        }
    }
}
