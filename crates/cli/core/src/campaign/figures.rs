//! A campaign's [`Measurements`] as text and as JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use quorate_base::counts::count;
use quorate_base::units::RoundedNanos;
use quorate_engine::campaign::{Distribution, Measure, Measurements, Report, Sample};
use serde_json::{Map, Value, json};

use super::CampaignFindings;
use crate::output::Paint;

/// The percentiles that are shown, with their names.
pub(crate) const PERCENTILES: [(&str, u8); 5] =
    [("min", 0), ("median", 50), ("p90", 90), ("p99", 99), ("max", 100)];

/// What a measure tells, as a heading.
pub(crate) fn title(measure: &Measure) -> String {
    match measure {
        Measure::Outage => "Outage: a run's longest time without service".to_owned(),
        Measure::Leaderless => "Time without a leader".to_owned(),
        Measure::Elections => "Elections in a run, after the first".to_owned(),
        Measure::Throughput => "Throughput: a run's answers per second".to_owned(),
        Measure::Latency(kind) => format!("Latency of {kind}"),
    }
}

pub(crate) fn in_words(measure: &Measure, value: u64) -> String {
    if measure.is_time() { RoundedNanos(value).to_string() } else { count(value) }
}

/// The highest sample; of the throughput, the lowest.
fn worst(measure: &Measure, values: &Distribution) -> Option<Sample> {
    values.percentile(if *measure == Measure::Throughput { 0 } else { 100 })
}

/// The medians that a summary has room for.
pub(super) fn medians(total: &Measurements) -> Option<String> {
    let latency = |kind: &str| Measure::Latency(kind.to_owned());
    let shown = [latency("put"), latency("get"), Measure::Outage, Measure::Elections];
    let medians = shown.iter().filter_map(|measure| {
        let Sample(median, _) = total.figures.get(measure)?.percentile(50)?;
        Some(format!("{} {}", measure.name(), in_words(measure, median)))
    });
    let medians = Vec::from_iter(medians);
    (!medians.is_empty()).then(|| format!("medians: {}", medians.join(", ")))
}

/// The field of the summary's JSON: for each scenario and measure, its percentiles.
pub(super) fn to_json(report: &Report, measured: &CampaignFindings<Measurements>) -> Value {
    let of_measure = |(measure, values): (Measure, Distribution)| {
        let mut figures = json!({
            "unit": if measure.is_time() { "ns" } else { "count" },
            "count": values.count(),
            "worst_seed": worst(&measure, &values).map(|it| it.1),
        });
        for (name, percent) in PERCENTILES {
            figures[name] = json!(values.percentile(percent).map(|it| it.0));
        }
        (measure.into(), figures)
    };
    let of_scenario = |name: &String| {
        let figures = measured.of(name).figures.into_iter().map(of_measure);
        (name.clone(), Value::Object(figures.collect()))
    };
    Map::from_iter(report.scenarios.iter().map(|it| of_scenario(&it.name))).into()
}

/// A table for each measure, with a row for each of these measurements.
pub fn tables(rows: &[(String, Measurements)], paint: Paint) -> String {
    let measures = BTreeSet::from_iter(rows.iter().flat_map(|(_, it)| it.figures.keys()));
    let width = rows.iter().map(|(name, _)| name.chars().count()).max().unwrap_or(0);
    let line = |name: &str, cells: Vec<String>, seed: &str| {
        let cells = String::from_iter(cells.iter().map(|cell| format!(" {cell:>9}")));
        format!("  {name:<width$}{cells}  {seed}\n")
    };
    let mut text = String::new();
    for measure in measures {
        let _ = writeln!(text, "{}", paint.bold(title(measure)));
        let headings = ["count"].into_iter().chain(PERCENTILES.map(|it| it.0));
        text += &line("", headings.map(str::to_owned).collect(), "worst seed");
        for (name, values) in
            rows.iter().filter_map(|(name, it)| Some((name, it.figures.get(measure)?)))
        {
            let samples = PERCENTILES.iter().filter_map(|(_, percent)| values.percentile(*percent));
            let figures = samples.map(|Sample(value, _)| in_words(measure, value));
            let seed = worst(measure, values).map(|it| it.1.to_string()).unwrap_or_default();
            text +=
                &line(name, [count(values.count())].into_iter().chain(figures).collect(), &seed);
        }
        text += "\n";
    }
    text
}

/// The names without the parts that all of them have, so that `a+b=1` and `a+b=2` become `b=1` and `b=2`.
pub fn short_names(names: &[&str]) -> Vec<String> {
    let parts = Vec::from_iter(names.iter().map(|name| Vec::from_iter(name.split('+'))));
    let mut uses: BTreeMap<&str, usize> = BTreeMap::new();
    parts.iter().flatten().for_each(|part| *uses.entry(part).or_default() += 1);
    let shorten = |(all, name): (&Vec<&str>, &&str)| {
        let own = Vec::from_iter(all.iter().copied().filter(|part| uses[part] < names.len()));
        if own.is_empty() { (*name).to_owned() } else { own.join(" ") }
    };
    parts.iter().zip(names).map(shorten).collect()
}
