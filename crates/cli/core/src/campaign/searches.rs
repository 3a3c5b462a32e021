//! The searches of a campaign: pools them with those of others, and says what they have covered.

use std::collections::BTreeMap;
use std::path::PathBuf;

use quorate_base::Error;
use quorate_base::counts::{count, plural};
use quorate_engine::Seed;
use quorate_engine::campaign::{
    Counter, Coverage, Finding, Record, Report, RunName, Search, Searches,
};
use serde_json::{Value, json};

use super::coverage::Covered;

/// The searches by the names of their scenarios.
pub(super) type ByScenario = BTreeMap<String, Search>;

/// Adds the corpora of the campaigns at some paths to those of the report's scenarios. A corpus
/// holds only seeds and branch points, which mean other runs in another scenario. So the digests
/// of the two scenarios have to be equal.
pub(super) fn pooled(
    own: &Searches,
    report: &Report,
    paths: &[PathBuf],
) -> Result<Searches, Error> {
    let mut all = own.read(Clone::clone);
    for path in paths {
        let file = Record::find(path).map_err(|_| {
            let what = format!("{}: there is no campaign to pool", path.display());
            Error::with_remedy(what, "name the --out directory of an earlier 'quorate run'")
        })?;
        let mut record = Record::read(&file)?;
        let is_the_same = |name: &String| {
            let own = report.scenarios.iter().find(|it| it.name == *name);
            let theirs = record.report.scenarios.iter().find(|it| it.name == *name);
            own.zip(theirs).is_some_and(|(own, theirs)| own.digest == theirs.digest)
        };
        record.searches.retain(|name, _| is_the_same(name));
        if record.searches.is_empty() {
            let what =
                format!("{}: this campaign has searched none of these clusters", file.display());
            return Err(Error::with_remedy(
                what,
                "name one that had the same cluster file and --set",
            ));
        }
        add(&mut all, &record.searches);
    }
    Ok(all.into())
}

/// Pools each search of `other` into that of the same scenario.
pub(super) fn add(all: &mut ByScenario, other: &ByScenario) {
    other.iter().for_each(|(name, search)| all.entry(name.clone()).or_default().pool(search));
}

/// The name of a run that has failed.
pub(super) fn run_name(searches: &ByScenario, scenario: &str, seed: Seed) -> RunName {
    let of_search = searches.get(scenario).and_then(|search| search.name_of_failed(seed));
    of_search.unwrap_or(RunName::Seed(seed))
}

/// The line of JSON for one of a failure's runs.
pub(super) fn run_to_json(
    searches: &ByScenario,
    finding: &Finding,
    scenario: &str,
    seed: Seed,
) -> Value {
    let mut line = finding.to_json(scenario, seed);
    line["name"] = json!(run_name(searches, scenario, seed).file_name(scenario));
    line
}

/// What is still being discovered; `None` without a search.
pub(super) fn discoveries(searches: &ByScenario) -> Option<String> {
    let features = Some(searches.values().map(Search::features).sum()).filter(|sum| *sum > 0)?;
    let discovering = searches.values().filter(|search| !search.discovered().is_empty());
    let last = match discovering.map(Search::runs_since_discovery).min() {
        None => String::new(),
        Some(0) => ", and the last run still showed new behavior".to_owned(),
        Some(1) => ", and no new behavior in the last run".to_owned(),
        Some(runs) => format!(", and no new behavior in the last {}", plural(runs, "run")),
    };
    Some(format!("{}{last}", plural(features, "feature")))
}

/// How many faults are still to be aimed; `None` if no run has passed a fault point.
pub(super) fn fault_points(searches: &ByScenario) -> Option<String> {
    let counts = Vec::from_iter(searches.values().map(Search::fault_points));
    let points = Some(counts.iter().map(|it| it.points).sum()).filter(|sum| *sum > 0)?;
    let pairs: u64 = counts.iter().map(|it| it.pairs).sum();
    let left: u64 = counts.iter().map(|it| it.left).sum();
    Some(format!(
        "{} at {}: {} tried, {} left",
        plural(pairs, "possible fault"),
        plural(points, "fault point"),
        count(pairs - left),
        count(left)
    ))
}

pub(super) fn to_json(report: &Report, searches: &ByScenario) -> Value {
    let program = |it: &Coverage| json!({ "program": it.program, "functions": it.functions, "reached": it.reached() });
    let of_search = |name: &str, search: &Search| {
        let scenario = report.scenarios.iter().find(|it| it.name == name);
        let counted = |counter| scenario.and_then(|it| it.runs.counted(counter)).unwrap_or(0);
        json!({
            "starts": counted(Counter::NewStarts),
            "fault_ns": counted(Counter::NewFaultNs),
            "features": search.features(),
            "runs_since_discovery": search.runs_since_discovery(),
            "fault_points": search.fault_points(),
            "calls": search.calls(),
            "coverage": Vec::from_iter(search.coverage().iter().map(program)),
            "files": Covered::of([search]).files_to_json(),
        })
    };
    searches.iter().map(|(name, search)| (name.clone(), of_search(name, search))).collect()
}
