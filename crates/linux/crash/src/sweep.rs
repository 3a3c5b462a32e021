//! A sweep as its caller sees it: what will be tried, and what has become of it.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;
use std::sync::Arc;

use quorate_base::Error;
use quorate_engine::Seed;
use quorate_engine::campaign::Report;
use quorate_linux::machine_settings::User;
use quorate_run_core::cluster::Cluster;

use super::findings::SweepFindings;
use super::grid::{FIRST_SEED, Grid, Pair, PlainFault, Point};
use super::planner::CrashPlanner;
use super::survey::{Noticed, Survey};
use super::{examination, pairing};

/// The pairs of point and fault of one command. A campaign of its cluster tries them, with one seed
/// for each from [`Sweep::FIRST_SEED`] on.
#[derive(Clone, Debug)]
pub struct Sweep {
    cluster: Cluster,
    grid: Arc<Grid>,
    survey: Survey,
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
    /// The same, but the command has ended as it does without a fault.
    NoEffect,
    /// The check has found no harm, and might have missed it.
    Unjudged,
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
        let mut planner =
            CrashPlanner::of(&cluster).expect("the cluster is that of a sweep").clone();
        let mut plan = planner.undisturbed_plan(&cluster);
        if examination::needs_root(&planner.crash, &plan)? {
            cluster.description.machines.user = User::Root;
            plan = planner.undisturbed_plan(&cluster);
        }
        if examination::needs_terminal(&planner.crash, &plan)? {
            planner.crash.has_terminal = true;
            plan = planner.undisturbed_plan(&cluster);
            pairing::run_undisturbed(&planner.crash, &plan)?;
        }
        let mut grid = pairing::grid_of(&planner.crash, &plan, &planner.scope)?;
        let mut survey = examination::survey_of(&planner.crash, &plan, &planner.scope)?;
        // Libraries then fall back to a copy, which is no atomic save.
        if examination::moves_across_temporary_folder(&planner.crash, &plan)? {
            plan.conditions.has_temporary_disk = true;
            match pairing::run_undisturbed(&planner.crash, &plan) {
                Ok(()) => grid.add_with_temporary_disk(pairing::grid_of(
                    &planner.crash,
                    &plan,
                    &planner.scope,
                )?),
                Err(_) => survey.needs_one_disk = true,
            }
        }
        let grid = Arc::new(grid);
        // A campaign can be resumed only while its seeds mean the same pairs.
        for pair in &grid.pairs {
            cluster.text +=
                &format!("\n{} {}", pair.fault.name(), grid.points[pair.point].operation);
        }
        cluster.planner = Arc::new(CrashPlanner { grid: Arc::clone(&grid), ..planner });
        Ok(Sweep { cluster, grid, survey })
    }

    /// What the runs without a fault have shown.
    #[must_use]
    pub fn survey(&self) -> &Survey {
        &self.survey
    }

    /// The subject of its campaign.
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The number of file operations in the undisturbed run.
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
    pub fn results(&self, report: &Report, findings: &SweepFindings) -> Vec<PairResult> {
        let refused = findings.refused.iter().map(|(seed, _)| seed);
        let untried = BTreeSet::from_iter(findings.missed.iter().chain(refused));
        let runs = report.scenarios.first().map_or(0, |it| it.runs.seeds);
        let mut results = BTreeMap::new();
        let seeds = self.pairs().iter().map(|it| it.seed).filter(|seed| *seed >= report.from);
        let of_shard =
            seeds.skip(report.shard.number() as usize - 1).step_by(report.shard.count() as usize);
        for seed in of_shard.take(runs as usize).filter(|seed| !untried.contains(seed)) {
            results.insert(seed, self.result_without_failure(seed, findings));
        }
        for (position, failure) in report.failures.iter().enumerate() {
            let seeds = failure.others.iter().map(|(_, seed)| *seed).chain([failure.seed]);
            results.extend(seeds.map(|seed| (seed, PairResult::Failed(position))));
        }
        let plain = self.pairs().iter().filter_map(|it| Some((it.plain_fault()?, it.seed)));
        let plain = BTreeMap::from_iter(plain);
        let repeated = |seed: &Seed| {
            let has_effect = !findings.without_effect.contains(seed);
            let PlainFault { point, fault } = *findings.repeats.get(seed).filter(|_| has_effect)?;
            // A run counts only the points of its own undisturbed run.
            let pair = self.pairs().get((seed.0 - FIRST_SEED.0) as usize)?;
            let earlier = self.grid.first_point_beside(pair);
            plain.get(&PlainFault { point: earlier + point, fault }).copied()
        };
        Vec::from_iter(self.pairs().iter().map(|pair| {
            // A Ctrl-C may in turn repeat an earlier one. The bound is for a damaged record.
            let chain = iter::successors(Some(pair.seed), repeated).take(plain.len() + 1);
            chain.last().and_then(|seed| results.get(&seed)).copied().unwrap_or(PairResult::NotRun)
        }))
    }

    fn result_without_failure(&self, seed: Seed, findings: &SweepFindings) -> PairResult {
        let is_beyond_judge = match self.survey.control {
            None | Some(Noticed::EmptyFiles) => false,
            Some(Noticed::GarbledFiles | Noticed::WrongNames) => {
                findings.emptied.contains_key(&seed)
            }
            Some(Noticed::Nothing) => true,
        };
        if findings.known.contains(&seed) {
            PairResult::Known
        } else if findings.without_effect.contains(&seed) {
            PairResult::NoEffect
        } else if is_beyond_judge || findings.unjudged.contains(&seed) {
            PairResult::Unjudged
        } else {
            PairResult::Passed
        }
    }

    /// The pairs whose runs the simulator could not finish, each with the reason.
    #[must_use]
    pub fn refusals<'a>(&self, findings: &'a SweepFindings) -> Vec<(&Pair, &'a str)> {
        let pair_of = |seed| self.pairs().iter().find(|pair| pair.seed == seed);
        findings.refused.iter().filter_map(|(seed, why)| Some((pair_of(*seed)?, &**why))).collect()
    }
}
