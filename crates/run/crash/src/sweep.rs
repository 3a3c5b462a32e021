//! A sweep as its caller sees it: what will be tried, and what has become of it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_engine::Seed;
use quorate_engine::campaign::Report;
use quorate_history::Error;
use quorate_run_core::cluster::Cluster;

use super::grid::{FIRST_SEED, Grid, Pair, Point};
use super::marks::SweepMark;
use super::pairing;
use super::planner::CrashPlanner;

/// The pairs of point and fault of one command. A campaign of its cluster tries them, with one seed
/// for each from [`Sweep::FIRST_SEED`] on.
#[derive(Clone, Debug)]
pub struct Sweep {
    cluster: Cluster,
    grid: Arc<Grid>,
}

/// What has become of a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PairResult {
    /// The campaign has ended before it or left it to another shard, or its run has missed the point
    /// or was refused.
    NotRun,
    /// The check has found no harm.
    Passed,
    /// It has a failure that the user has set aside.
    Known,
    /// It has the failure at this position among those of the report.
    Failed(usize),
}

impl Sweep {
    /// The seed of the first pair.
    pub const FIRST_SEED: Seed = FIRST_SEED;

    /// Runs the command of a cluster from [`crate::cluster_of`] without faults, and chooses its pairs.
    ///
    /// # Errors
    /// If the command or its check fails or hangs without any fault.
    pub fn of(mut cluster: Cluster) -> Result<Sweep, Error> {
        let planner = CrashPlanner::of(&cluster).cloned().ok_or_else(|| {
            Error::with_remedy("this cluster has no command to sweep", "use cluster_of")
        })?;
        let plan = planner.undisturbed_plan(&cluster);
        let grid = Arc::new(pairing::grid_of(&planner.crash, &plan, &planner.scope)?);
        // A campaign can be resumed only while its seeds mean the same pairs.
        for pair in &grid.pairs {
            cluster.text +=
                &format!("\n{} {}", pair.fault.name(), grid.points[pair.point].operation);
        }
        cluster.planner = Arc::new(CrashPlanner { grid: Arc::clone(&grid), ..planner });
        Ok(Sweep { cluster, grid })
    }

    /// The subject of its campaign.
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The number of file operations in the undisturbed run. Without any there are no points.
    #[must_use]
    pub fn operations(&self) -> usize {
        self.grid.operations
    }

    /// How many of them the sampling has kept. One that no fault applies to is still no point.
    #[must_use]
    pub fn sampled_operations(&self) -> usize {
        self.grid.sampled_operations
    }

    /// That of the undisturbed run. Some tools say by a code other than 0 that they changed a file.
    #[must_use]
    pub fn exit_code(&self) -> i32 {
        self.grid.exit_code
    }

    /// In the order of the run. Each has at least one pair.
    #[must_use]
    pub fn points(&self) -> &[Point] {
        &self.grid.points
    }

    /// In the order of their points and seeds.
    #[must_use]
    pub fn pairs(&self) -> &[Pair] {
        &self.grid.pairs
    }

    /// One for each pair.
    #[must_use]
    pub fn results(&self, report: &Report) -> Vec<PairResult> {
        let known = BTreeSet::from_iter(SweepMark::Known.names_in(report));
        let refused = SweepMark::Refused.entries_in(report).map(|(seed, _)| seed);
        let untried = BTreeSet::from_iter(SweepMark::Missed.names_in(report).chain(refused));
        let runs = report.scenarios.first().map_or(0, |it| it.runs.seeds);
        let mut results = BTreeMap::new();
        let seeds = self.pairs().iter().map(|it| it.seed).filter(|seed| *seed >= report.from);
        let of_shard =
            seeds.skip(report.shard.number() as usize - 1).step_by(report.shard.count() as usize);
        for seed in of_shard.take(runs as usize).filter(|it| !untried.contains(&*it.to_string())) {
            let is_known = known.contains(&*seed.to_string());
            results.insert(seed, if is_known { PairResult::Known } else { PairResult::Passed });
        }
        for (position, failure) in report.failures.iter().enumerate() {
            let seeds = failure.others.iter().map(|(_, seed)| *seed).chain([failure.seed]);
            results.extend(seeds.map(|seed| (seed, PairResult::Failed(position))));
        }
        self.pairs()
            .iter()
            .map(|it| results.remove(&it.seed).unwrap_or(PairResult::NotRun))
            .collect()
    }

    /// What has happened in one failing run. Those of one failure differ in their faults and files.
    #[must_use]
    pub fn headline(report: &Report, seed: Seed) -> Option<&str> {
        let seed = seed.to_string();
        SweepMark::Headline.entries_in(report).find(|(of, _)| *of == seed).map(|(_, text)| text)
    }

    /// The pairs whose runs the simulator could not finish, each with the reason.
    #[must_use]
    pub fn refusals<'a>(&self, report: &'a Report) -> Vec<(&Pair, &'a str)> {
        let reasons = BTreeMap::from_iter(SweepMark::Refused.entries_in(report));
        self.pairs()
            .iter()
            .filter_map(|it| Some((it, *reasons.get(&*it.seed.to_string())?)))
            .collect()
    }

    /// Files that a fault has damaged, and that a second run of the command has put right.
    #[must_use]
    pub fn repaired_files(report: &Report) -> Vec<&str> {
        SweepMark::Repaired.names_in(report).collect()
    }

    /// Files that the failure with this signature has harmed. Each of its runs names one.
    #[must_use]
    pub fn harmed_files<'a>(report: &'a Report, signature: &str) -> Vec<&'a str> {
        let all = SweepMark::Harmed.entries_in(report);
        all.filter(|(of, _)| *of == signature).map(|(_, path)| path).collect()
    }

    /// Files of which the default check could not tell whether a fault has harmed them.
    #[must_use]
    pub fn undecided_files(report: &Report) -> Vec<&str> {
        SweepMark::Undecided.names_in(report).collect()
    }
}
