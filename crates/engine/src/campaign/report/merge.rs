//! Merges the reports of several campaigns, such as shards that ran on different machines.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;

use super::{Ended, Finding, Report, ScenarioReport};
use crate::Seed;
use crate::campaign::{Record, Shard, Tally};

/// A merge names at most this many missing shards.
const MAX_MISSING_SHARDS_LISTED: usize = 10;

/// The sum of several campaigns, which it identifies by their indexes in the input.
#[derive(Debug)]
pub struct Merged {
    /// The sum.
    pub report: Report,
    /// The runs that were not counted, since their seeds would have counted twice.
    pub overlaps: Vec<Overlap>,
    /// Shards that no campaign ran, ten at most.
    pub missing: Vec<Shard>,
    /// The campaigns that count, and were stopped before their end.
    pub stopped: Vec<usize>,
}

/// Runs that are left out of a sum. Their failures still count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overlap {
    /// The campaign whose runs are left out.
    pub left_out: usize,
    /// A campaign that has run some of the same seeds, and counts.
    pub counted: usize,
    /// The scenarios in which the two campaigns share seeds.
    pub scenarios: Vec<String>,
    /// One of these seeds.
    pub seed: Seed,
}

/// Why campaigns do not add up.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("the scenario {scenario} is not the same in all campaigns")]
pub struct MergeError {
    /// The scenario.
    pub scenario: String,
    /// Two campaigns in which the scenario differs.
    pub campaigns: [usize; 2],
}

/// Adds campaigns up.
///
/// Where two campaigns have run some of the same seeds of a scenario, only the runs of the larger
/// one count: a report no longer knows the results of single runs.
///
/// # Errors
/// If a scenario is not the same in all of them.
pub fn merge(reports: &[Report]) -> Result<Merged, MergeError> {
    let mut scenarios: Vec<ScenarioReport> = Vec::new();
    let mut parts: Vec<ScenarioRuns<'_>> = Vec::new();
    for (campaign, report) in reports.iter().enumerate() {
        for scenario in &report.scenarios {
            let same_name = |part: &&ScenarioRuns<'_>| part.scenario.name == scenario.name;
            match parts.iter().find(same_name) {
                None => {
                    scenarios.push(ScenarioReport { runs: Tally::default(), ..scenario.clone() })
                }
                Some(known) if known.scenario.digest == scenario.digest => {}
                Some(known) => {
                    let campaigns = [known.campaign, campaign];
                    return Err(MergeError { scenario: scenario.name.clone(), campaigns });
                }
            }
            parts.push(ScenarioRuns { campaign, report, scenario });
        }
    }
    sort_by_size(&mut parts);
    let overlaps = add_parts(&parts, &mut scenarios);
    let missing = missing_shards(reports, &overlaps);
    let counted = (0..reports.len()).filter(|at| counts(*at, &reports[*at], &overlaps));
    let stopped = counted.clone().filter(|at| reports[*at].ended == Ended::Stopped).collect();
    let ended = counted.map(|campaign| reports[campaign].ended).max().unwrap_or(Ended::Complete);
    let mut report = Report {
        from: reports.iter().map(|report| report.from).min().unwrap_or_default(),
        shard: Shard::WHOLE,
        ended: if missing.is_empty() { ended } else { ended.max(Ended::InPart) },
        wall_ns: reports.iter().fold(0, |sum: u64, report| sum.saturating_add(report.wall_ns)),
        scenarios,
        failures: Vec::new(),
        pace: Vec::new(),
    };
    report.failures = merge_failures(reports, &report);
    Ok(Merged { report, overlaps, missing, stopped })
}

/// A campaign's runs of one scenario.
struct ScenarioRuns<'a> {
    campaign: usize,
    report: &'a Report,
    scenario: &'a ScenarioReport,
}

impl ScenarioRuns<'_> {
    /// A seed that both have run.
    fn common_seed(&self, other: &ScenarioRuns<'_>) -> Option<Seed> {
        let (report, theirs) = (self.report, other.report);
        // Two shards of one campaign share no seed. There may be many of them.
        if report.from == theirs.from && report.shard.is_sibling(theirs.shard) {
            return None;
        }
        self.first_common_seed(other).or_else(|| other.first_common_seed(self))
    }

    /// The first seed of the other part that this part has run as well, if the other part begins
    /// later. The remainders by which shards divide the seeds repeat, so only a few seeds have to
    /// be looked at.
    fn first_common_seed(&self, other: &ScenarioRuns<'_>) -> Option<Seed> {
        let (report, theirs) = (self.report, other.report);
        let has_run = |seed: &Seed| {
            let position = report.shard.index(report.from, *seed);
            position.is_some_and(|position| position < self.scenario.runs.seeds)
        };
        let positions = 0..other.scenario.runs.seeds.min(report.shard.count());
        positions.map(|position| theirs.shard.seed(theirs.from, position)).find(has_run)
    }
}

/// Puts the largest parts first. The shards of one campaign are as large as all of them together,
/// without the copies of any.
fn sort_by_size<'a>(parts: &mut [ScenarioRuns<'a>]) {
    let whole = |part: &ScenarioRuns<'a>| (campaign_key(part.report), &part.scenario.name);
    parts.sort_by_key(|part| Reverse(part.scenario.runs.seeds));
    let (mut sizes, mut seen) = (BTreeMap::new(), BTreeSet::new());
    for part in parts.iter().filter(|part| seen.insert((whole(part), part.report.shard))) {
        *sizes.entry(whole(part)).or_insert(0) += u128::from(part.scenario.runs.seeds);
    }
    parts.sort_by_cached_key(|part| Reverse(sizes[&whole(part)]));
}

/// Adds the parts to their scenarios' sums. A part is left out if the sum already has some of its
/// seeds.
fn add_parts(parts: &[ScenarioRuns<'_>], scenarios: &mut [ScenarioReport]) -> Vec<Overlap> {
    let mut overlaps = BTreeMap::new();
    for sum in scenarios {
        let mut counted: Vec<&ScenarioRuns<'_>> = Vec::new();
        let name = sum.name.clone();
        for part in parts.iter().filter(|part| part.scenario.name == name) {
            let common =
                |other: &&ScenarioRuns<'_>| Some((other.campaign, part.common_seed(other)?));
            if let Some((other, seed)) = counted.iter().find_map(common) {
                let (_, scenarios) =
                    overlaps.entry((part.campaign, other)).or_insert((seed, Vec::new()));
                scenarios.push(sum.name.clone());
                continue;
            }
            if counted.is_empty() {
                sum.unreached.clone_from(&part.scenario.unreached);
            }
            sum.add(&part.scenario.runs);
            counted.push(part);
        }
    }
    let overlap =
        |((left_out, counted), (seed, scenarios))| Overlap { left_out, counted, scenarios, seed };
    overlaps.into_iter().map(overlap).collect()
}

/// Whether the sum has any runs of a campaign.
fn counts(campaign: usize, report: &Report, overlaps: &[Overlap]) -> bool {
    let own = overlaps.iter().filter(|overlap| overlap.left_out == campaign);
    own.map(|overlap| overlap.scenarios.len()).sum::<usize>() < report.scenarios.len()
}

/// The key that all shards of one campaign share.
fn campaign_key(report: &Report) -> impl Ord {
    let names: Vec<&String> = report.scenarios.iter().map(|scenario| &scenario.name).collect();
    (report.from, report.shard.count(), names)
}

/// Two shards of one campaign that were given different numbers of seeds, so that one ends too
/// early.
#[must_use]
pub fn uneven_shards(records: &[Record], overlaps: &[Overlap]) -> Option<[usize; 2]> {
    let size = |record: &Record| (record.plan.seeds, record.runs);
    let mut first = BTreeMap::new();
    records.iter().enumerate().find_map(|(at, record)| {
        if record.report.shard == Shard::WHOLE || !counts(at, &record.report, overlaps) {
            return None;
        }
        let first = *first.entry(campaign_key(&record.report)).or_insert(at);
        (size(&records[first]) != size(record)).then_some([first, at])
    })
}

/// The shards that the given campaigns lack. A campaign without counted runs lacks none.
fn missing_shards(reports: &[Report], overlaps: &[Overlap]) -> Vec<Shard> {
    let mut missing = Vec::new();
    let mut known: BTreeMap<_, (BTreeSet<Shard>, bool)> = BTreeMap::new();
    for (campaign, report) in reports.iter().enumerate() {
        let (shards, any_counts) = known.entry(campaign_key(report)).or_default();
        shards.insert(report.shard);
        *any_counts |= counts(campaign, report, overlaps);
    }
    for (shards, _) in known.into_values().filter(|(_, counts)| *counts) {
        let all = shards.first().into_iter().flat_map(|shard| shard.all());
        missing.extend(all.filter(|shard| !shards.contains(shard)).take(MAX_MISSING_SHARDS_LISTED));
    }
    missing.truncate(MAX_MISSING_SHARDS_LISTED);
    missing
}

/// The failures of all campaigns, in the order of the sum. Failures that are alike are joined into
/// one.
fn merge_failures(reports: &[Report], sum: &Report) -> Vec<Finding> {
    let mut alike: BTreeMap<&str, Vec<&Finding>> = BTreeMap::new();
    for finding in reports.iter().flat_map(|report| &report.failures) {
        alike.entry(&finding.signature).or_default().push(finding);
    }
    let position = |finding: &Finding| sum.position(&finding.scenario, finding.seed);
    let join = |findings: Vec<&Finding>| {
        let runs = findings.iter().flat_map(|finding| finding.runs());
        let runs: BTreeMap<_, _> = runs.map(|run| (sum.position(run.0, run.1), run)).collect();
        let first = findings.into_iter().min_by_key(|finding| position(finding))?;
        let others = runs.into_values().filter(|run| *run != (&first.scenario, first.seed));
        let others = others.map(|(scenario, seed)| (scenario.to_owned(), seed)).collect();
        Some(Finding { others, ..first.clone() })
    };
    let mut joined: Vec<Finding> = alike.into_values().filter_map(join).collect();
    joined.sort_by_key(position);
    joined
}
