//! A campaign's results so far, as plain data that can be saved, resumed and merged.

pub(super) mod assurance;
pub(super) mod merge;
pub(super) mod resume_file;
pub(super) mod run_tally;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use quorate_base::counts::{count, plural};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use self::assurance::Assurance;
use self::run_tally::nanos;
use super::seeds::seed_queue::Task;
use super::subject::Subject;
use super::{ANSWERED, Mark, MarkKind, NO_ANSWER, NO_CHECK, NO_SERVER, UNDECIDED};
use super::{CampaignOptions, Failure, FailureKind, Shard, Tally};
use crate::{Count, Seed};

/// A mark that is missing after this many runs counts as unreachable. A mark that 1 % of runs reach
/// is missed that long in two of a billion campaigns.
pub const MAX_RUNS_FOR_MARKS: u64 = 2_000;
/// The share of a scenario's empty runs is judged only from this many runs on.
const MIN_RUNS_TO_JUDGE_EMPTY: u64 = 100;
/// The largest share of empty runs, in percent.
const MAX_EMPTY_PERCENT: u64 = 2;

/// The results of a campaign.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The first seed.
    pub from: Seed,
    /// The part of the seeds that was run.
    pub shard: Shard,
    /// Why the campaign ended.
    pub ended: Ended,
    /// The elapsed real time, in nanoseconds.
    pub wall_ns: u64,
    /// The scenarios, in the campaign's order. Each has run a prefix of the shard's seeds.
    pub scenarios: Vec<ScenarioReport>,
    /// The different failures, in the order in which the campaign met them.
    pub failures: Vec<Finding>,
    /// Samples of the campaign's pace: the real time in nanoseconds, and the number of runs by
    /// then.
    #[serde(default)]
    pub pace: Vec<(u64, u64)>,
}

/// Why a campaign ended. For several campaigns together, the one that comes last in this list
/// counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Ended {
    /// All seeds were run.
    Complete,
    /// The time limit was reached.
    TimeLimit,
    /// The limit of different failures was reached.
    TooManyFailures,
    /// Only some of the campaign's shards are here; others run the rest.
    InPart,
    /// The system does not start even without faults, so further runs would only repeat that. An
    /// [observer](super::Observer) ends the campaign by setting this.
    CannotStart,
    /// The campaign was stopped, or is still running.
    Stopped,
}

impl Ended {
    /// Whether runs are missing although no limit was reached.
    #[must_use]
    pub fn is_unfinished(self) -> bool {
        matches!(self, Ended::InPart | Ended::CannotStart | Ended::Stopped)
    }
}

/// One scenario's part of a campaign.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScenarioReport {
    /// The scenario's name.
    pub name: String,
    /// [`Subject::digest`].
    pub digest: String,
    /// The sum of its runs.
    pub runs: Tally,
    /// The required marks that no run has reached.
    pub unreached: Vec<String>,
}

/// A failure of one run or of many.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The part that the failures of these runs have in common: the violation, and its case,
    /// such as the kind of anomaly or the place of a panic.
    pub signature: String,
    /// The scenario of the first failing run, which was investigated.
    pub scenario: String,
    /// The seed of that run.
    pub seed: Seed,
    /// The kind of the failure.
    pub kind: FailureKind,
    /// The invariant or guarantee that was violated.
    pub violation: String,
    /// The statement that should have held.
    pub guarantee: String,
    /// The observation that contradicts it.
    pub message: String,
    /// The schedule to replay, if it was written down.
    pub repro: Option<PathBuf>,
    /// The scenarios and seeds of the other runs.
    pub others: Vec<(String, Seed)>,
}

/// Why a campaign without failures proves nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Shortcoming {
    /// The campaign ran nothing at all.
    NothingRun,
    /// Too many runs of a scenario missed a floor.
    TooManyEmpty {
        /// The scenario.
        scenario: String,
        /// Empty runs.
        empty: u64,
        /// All its runs.
        seeds: u64,
        /// Empty runs by the first floor that they missed.
        floors: BTreeMap<String, u64>,
    },
    /// Many runs of a scenario did not reach a mark that it has to reach.
    Unreached {
        /// The scenario.
        scenario: String,
        /// The mark or count.
        mark: String,
        /// All its runs.
        seeds: u64,
    },
}

impl fmt::Display for Shortcoming {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Shortcoming::NothingRun => f.write_str("there were no runs"),
            Shortcoming::TooManyEmpty { scenario, empty, seeds, floors } => {
                let floors: Vec<String> =
                    floors.iter().map(|(floor, runs)| format!("{floor} in {runs}")).collect();
                write!(
                    f,
                    "{scenario}: {} of {} tested too little (floors not reached: {}); at most \
                     {MAX_EMPTY_PERCENT} % may",
                    count(*empty),
                    plural(*seeds, "run"),
                    floors.join(", ")
                )
            }
            Shortcoming::Unreached { scenario, mark, seeds } => {
                write!(f, "{scenario}: '{mark}' was never reached in {}", plural(*seeds, "run"))
            }
        }
    }
}

/// Whether the share of empty runs is above the limit, and not by chance: by three standard
/// deviations. Otherwise a small campaign of a scenario that is empty in 1.5 % of its runs would
/// fail now and then.
fn too_many_empty(empty: u64, seeds: u64) -> bool {
    let [empty, seeds, max] = [empty, seeds, MAX_EMPTY_PERCENT].map(u128::from);
    let excess = (empty * 100).saturating_sub(seeds * max);
    let variance = seeds * max * (100 - max);
    excess.saturating_mul(excess) > 9 * variance
}

impl ScenarioReport {
    /// Whether the scenario misses a mark, or has too many empty runs. More runs tell whether that
    /// is chance.
    #[must_use]
    pub fn falls_short(&self) -> bool {
        !self.unreached.is_empty() || self.has_too_many_empty()
    }

    /// Adds runs, with the marks that they reach or declare.
    pub(crate) fn add(&mut self, runs: &Tally) {
        for (key, _) in runs.reached.iter().filter(|(_, count)| **count == 0) {
            if !self.unreached.contains(key) && !Mark::of_key(key).kind.only_counts_runs() {
                self.unreached.push(key.clone());
            }
        }
        self.runs.add(runs);
        let Tally { reached, faults, .. } = &self.runs;
        // A subject may require a fault. But what a run declares is a mark, whatever its name.
        self.unreached.retain(|key| match reached.get(key) {
            Some(count) => *count == 0 && !is_superseded(key, &self.runs),
            None => !faults.contains_key(key),
        });
    }

    /// The required marks that no run has reached, as a summary shows them.
    #[doc(hidden)]
    #[must_use]
    pub fn unreached_names(&self) -> Vec<String> {
        self.unreached.iter().map(|key| Mark::of_key(key).to_string()).collect()
    }

    /// Whether many runs are empty, but the `planned` ones are too few for that to be judged.
    pub(crate) fn is_too_small_to_judge(&self, planned: u64) -> bool {
        planned < MIN_RUNS_TO_JUDGE_EMPTY && too_many_empty(self.runs.empty_runs(), self.runs.seeds)
    }

    fn has_too_many_empty(&self) -> bool {
        let seeds = self.runs.seeds;
        let is_judged = seeds >= MIN_RUNS_TO_JUDGE_EMPTY;
        self.proves_nothing() || is_judged && too_many_empty(self.runs.empty_runs(), seeds)
    }

    /// Whether most runs have tested nothing at all. That is not chance, even in a small campaign.
    fn proves_nothing(&self) -> bool {
        let runs = [NO_SERVER, NO_ANSWER, NO_CHECK, UNDECIDED].map(|why| self.runs.empty.get(why));
        runs.into_iter().flatten().map(|runs| u128::from(*runs) * 2).sum::<u128>()
            > self.runs.seeds.into()
    }
}

/// Up to release 0.5.0 the key of an assertion was its name, even one that looks like a mark of
/// ours. Such a key of an older campaign gives way once a run has declared the present one.
fn is_superseded(key: &str, runs: &Tally) -> bool {
    Mark::of_key(key).kind != MarkKind::Named
        && runs.reached.contains_key(&MarkKind::Named.key_of(key))
}

impl Report {
    /// The report of a campaign that has yet to begin.
    pub fn empty<S: Subject>(options: &CampaignOptions<S>) -> Report {
        let scenario = |scenario: &S| ScenarioReport {
            name: scenario.name().to_owned(),
            digest: scenario.digest(),
            runs: Tally::default(),
            unreached: scenario.must_reach(),
        };
        Report {
            from: options.from,
            shard: options.shard,
            ended: Ended::Stopped,
            wall_ns: 0,
            scenarios: options.batches.iter().map(|batch| scenario(&batch.scenario)).collect(),
            failures: Vec::new(),
            pace: Vec::new(),
        }
    }

    /// Notes the campaign's progress, each second at first and more rarely the longer it takes.
    pub(crate) fn note_pace(&mut self) {
        const FIRST_STEP_NS: u64 = 1_000_000_000;
        const MAX_PACE_SAMPLES: usize = 128;
        let last = self.pace.last().map_or(0, |(wall, _)| *wall);
        if self.wall_ns.saturating_sub(last)
            < FIRST_STEP_NS.max(self.wall_ns / MAX_PACE_SAMPLES as u64)
        {
            return;
        }
        let runs = self.scenarios.iter().map(|scenario| scenario.runs.seeds).sum();
        self.pace.push((self.wall_ns, runs));
        if self.pace.len() > MAX_PACE_SAMPLES {
            let mut is_odd = false;
            self.pace.retain(|_| {
                is_odd = !is_odd;
                !is_odd
            });
        }
    }

    /// Counts a run.
    pub(crate) fn count(&mut self, task: Task, run: &Tally) {
        self.scenarios[task.batch].add(run);
    }

    /// Records a run's failure. Returns the index of an earlier one with the same signature, if
    /// any.
    pub(crate) fn note(
        &mut self,
        task: Task,
        failure: &Failure,
        signature: String,
    ) -> Option<usize> {
        let scenario = &self.scenarios[task.batch];
        // A record may have been read before the files that have its secrets.
        let is_same = |it: &Finding| quorate_base::secrets::reveal(&it.signature) == signature;
        let known = self.failures.iter().position(is_same);
        if let Some(position) = known {
            self.failures[position].others.push((scenario.name.clone(), task.seed));
            return known;
        }
        self.failures.push(Finding {
            signature,
            scenario: scenario.name.clone(),
            seed: task.seed,
            kind: failure.kind,
            violation: failure.violation.clone(),
            guarantee: failure.statement.clone(),
            message: failure.message.clone(),
            repro: None,
            others: Vec::new(),
        });
        None
    }

    /// The sum of all runs.
    pub fn total(&self) -> Tally {
        self.scenarios.iter().fold(Tally::default(), |mut total, scenario| {
            total.add(&scenario.runs);
            total
        })
    }

    /// Raises or lowers the scenarios' processor times in proportion, so that their sum is `total`.
    /// The runs alone do not account for shrinking, or for the runs that were not counted.
    pub fn set_processor_time(&mut self, total: Duration) {
        let counted = u128::from(self.total().cpu_ns).max(1);
        let mut left = nanos(total);
        for ScenarioReport { runs, .. } in &mut self.scenarios {
            let share = u128::from(runs.cpu_ns) * u128::from(nanos(total)) / counted;
            runs.cpu_ns = left.min(share as u64);
            left -= runs.cpu_ns;
        }
        if let Some(first) = self.scenarios.first_mut() {
            first.runs.cpu_ns += left;
        }
    }

    /// Why the campaign proves too little, if it does. Small campaigns need not reach their marks.
    pub fn shortcomings(&self) -> Vec<Shortcoming> {
        let mut found = Vec::new();
        let nothing_run = self.scenarios.iter().all(|scenario| scenario.runs.seeds == 0);
        if nothing_run && self.ended != Ended::Stopped {
            found.push(Shortcoming::NothingRun);
        }
        for report @ ScenarioReport { name, runs, .. } in &self.scenarios {
            let (seeds, empty) = (runs.seeds, runs.empty_runs());
            if report.has_too_many_empty() {
                let (scenario, floors) = (name.clone(), runs.empty.clone());
                found.push(Shortcoming::TooManyEmpty { scenario, empty, seeds, floors });
            }
            if seeds >= MAX_RUNS_FOR_MARKS {
                for mark in report.unreached_names() {
                    found.push(Shortcoming::Unreached { scenario: name.clone(), mark, seeds });
                }
            }
        }
        found
    }

    /// Whether no seed was run, or most runs of a scenario had [no server](NO_SERVER),
    /// [no answer](NO_ANSWER) or [no verdict](UNDECIDED).
    pub fn proves_nothing(&self) -> bool {
        self.total().seeds == 0 || self.scenarios.iter().any(ScenarioReport::proves_nothing)
    }

    /// What `derive` makes of these runs. A failure needs no assurance, and without a run there is none.
    #[doc(hidden)]
    pub fn assurance(&self, derive: impl FnOnce() -> Assurance) -> Assurance {
        let may_pass = self.failures.is_empty() && self.total().seeds > 0;
        if may_pass { derive() } else { Assurance::default() }
    }

    /// What the runs did, in two lines, and a warning for each way in which they tested too little.
    pub fn summary(&self) -> String {
        let Tally { seeds, compared, events, operations, faults, reached, empty, .. } =
            self.total();
        let is_kind = |name: &str| {
            Count::ALL.iter().any(|count| count.is_kind_of_fault() && count.name() == name)
        };
        let faults = faults.iter().filter(|(name, _)| is_kind(name));
        let faults: Vec<String> = faults.map(|(name, count)| format!("{name} {count}")).collect();
        let answered = count(*reached.get(ANSWERED).unwrap_or(&0));
        let answers = match operations {
            0 => String::new(),
            _ => format!("; {answered} of {} answered", plural(operations, "operation")),
        };
        let mut text = format!(
            "{}, {} of them repeated; {}{answers}\nfaults that took effect: {}",
            plural(seeds, "run"),
            count(compared),
            plural(events, "step"),
            if faults.is_empty() { "none".to_owned() } else { faults.join(", ") }
        );
        let all = plural(seeds, "run");
        let empty = empty.iter().map(|(why, runs)| format!("in {} of {all}, {why}", count(*runs)));
        let others = self.shortcomings().into_iter();
        let others = others.filter(|it| !matches!(it, Shortcoming::TooManyEmpty { .. }));
        for warning in empty.chain(others.map(|it| it.to_string())) {
            text += &format!("\nwarning: {warning}");
        }
        text
    }

    /// How many runs failed.
    pub fn failed(&self) -> u64 {
        self.failures.iter().map(|finding| 1 + finding.others.len() as u64).sum()
    }

    /// The runs that failed, in the campaign's order, each with its failure, scenario and seed.
    pub fn failed_runs(&self) -> Vec<(&Finding, &str, Seed)> {
        let runs = |finding| Finding::runs(finding).map(move |(name, seed)| (finding, name, seed));
        let mut runs: Vec<_> = self.failures.iter().flat_map(runs).collect();
        runs.sort_by_key(|(_, scenario, seed)| self.position(scenario, *seed));
        runs
    }

    /// A run's sort key in the campaign's order.
    pub(crate) fn position(&self, scenario: &str, seed: Seed) -> (u64, Option<usize>) {
        let turn = self.scenarios.iter().position(|known| known.name == scenario);
        (seed.0.wrapping_sub(self.from.0), turn)
    }

    /// The summary line of the JSON format.
    pub fn to_json(&self) -> Value {
        let total = self.total();
        let reached = Mark::sum_as_shown(total.marks().filter(|(_, count)| *count > 0));
        let unreached =
            BTreeSet::from_iter(self.scenarios.iter().flat_map(ScenarioReport::unreached_names));
        json!({
            "summary": true,
            "seeds": total.seeds,
            "failures": self.failed(),
            "different": self.failures.len(),
            "operations": total.operations,
            "events": total.events,
            "virtual_ns": u64::try_from(total.virtual_ns).unwrap_or(u64::MAX),
            "wall_ns": self.wall_ns,
            "cpu_ns": total.cpu_ns,
            "faults": total.faults,
            "reached": reached,
            "unreached": unreached,
            "from": self.from,
            "empty": total.empty_runs(),
            "compared": total.compared,
            "complete": self.ended == Ended::Complete,
            "ended": self.ended,
            "shortcomings": self.shortcomings().iter().map(ToString::to_string).collect::<Vec<_>>(),
        })
    }
}

impl Finding {
    /// The case of its signature, as that is stored.
    #[doc(hidden)]
    #[must_use]
    pub fn case(&self) -> Option<&str> {
        super::Signature::stored_case(&self.signature, &self.violation)
    }

    /// The failure of the first run, without its time.
    pub fn failure(&self) -> Failure {
        Failure::new(self.kind, &self.violation, &self.guarantee, self.message.clone())
    }

    /// The scenarios and seeds of the runs that had this failure.
    pub fn runs(&self) -> impl Iterator<Item = (&str, Seed)> {
        let others = self.others.iter().map(|(scenario, seed)| (scenario.as_str(), *seed));
        std::iter::once((self.scenario.as_str(), self.seed)).chain(others)
    }

    /// The line of the JSON format for one of its runs. Each line names the files of the first run,
    /// which the others are `like`.
    pub fn to_json(&self, scenario: &str, seed: Seed) -> Value {
        let mut line = json!({
            "scenario": scenario,
            "seed": seed,
            "violation": self.violation,
            "guarantee": self.guarantee,
            "message": self.message,
        });
        if let Some(repro) = &self.repro {
            line["out"] = json!(repro.parent().map(|out| out.display().to_string()));
            line["repro"] = json!(repro.display().to_string());
            line["page"] = json!(repro.with_file_name("index.html").display().to_string());
        }
        if (scenario, seed) != (&self.scenario, self.seed) {
            line["like"] = json!({ "scenario": self.scenario, "seed": self.seed });
        }
        line
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_than_two_percent_of_empty_runs_are_too_many_unless_by_chance() {
        // 340 runs at 2 % have 6.8 empty ones, give or take 2.6.
        let max = |seeds| (0..=seeds).take_while(|&empty| !too_many_empty(empty, seeds)).last();
        assert_eq!(max(340), Some(14));
        assert_eq!(max(100), Some(6));
        assert_eq!(max(20_000), Some(459));
    }

    fn reaching(key: &str, count: u64) -> Tally {
        Tally { reached: [(key.to_owned(), count)].into(), ..Tally::default() }
    }

    fn declaring(key: &str) -> ScenarioReport {
        let mut report = ScenarioReport {
            name: String::new(),
            digest: String::new(),
            runs: Tally::default(),
            unreached: Vec::new(),
        };
        report.add(&reaching(key, 0));
        report
    }

    #[test]
    fn nothing_of_ours_reaches_an_assertion_of_the_same_name() {
        for name in ["crash", ANSWERED, "sdk-error: none", "POST /orders succeeds"] {
            let key = MarkKind::Named.key_of(name);
            let mut report = declaring(&key);
            report
                .add(&Tally { faults: [("crash".to_owned(), 1)].into(), ..reaching(ANSWERED, 1) });
            assert_eq!(report.unreached_names(), [name]);
            report.add(&reaching(&key, 1));
            assert!(report.unreached.is_empty(), "{name}");
        }
    }

    #[test]
    fn an_assertion_that_an_older_campaign_has_missed_can_still_be_reached() {
        let name = "POST /orders succeeds";
        // A subject that fills in its marks itself goes on with the plain name.
        for key in [&MarkKind::Named.key_of(name), name] {
            let mut report = declaring(name);
            report.add(&reaching(key, 0));
            assert_eq!(report.unreached_names(), [name]);
            report.add(&reaching(key, 1));
            assert!(report.unreached.is_empty());
        }
    }
}
