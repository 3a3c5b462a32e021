//! Draws and forks the plans of a test. It has no faults: its runs differ in the order of threads,
//! in their stalls, and in the random numbers that programs get.

use std::any::Any;
use std::cell::LazyCell;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use quorate_engine::campaign::Fork;
use quorate_engine::{Cancellation, Nanos, NoiseSeed, Seed, Stream, WorldTime};
use quorate_linux::conditions::RandomSeeds;
use quorate_run_core::cluster::{Cluster, Planner};
use quorate_run_core::front_ends::caller;
use quorate_run_core::plan::test_harness::Harness;
use quorate_run_core::plan::{Choice, Plan, Project};

use super::interleaving::{self, Profile};
use super::neighbour::Candidate;
use super::variations::{Draw, VARIATIONS, with_reset};
use super::{TestPlan, frameworks, new_starts};
use crate::test_plan::margin_of;

#[derive(Debug)]
pub(super) struct TestPlanner {
    pub(super) test: TestPlan,
    pub(super) harness: Option<Harness>,
    /// The survey sets them before the campaign.
    pub(super) neighbours: OnceLock<Vec<Candidate>>,
    /// What the first runs have shown.
    profile: Mutex<Option<Arc<Profile>>>,
}

impl Planner for TestPlanner {
    fn draw(&self, cluster: &Cluster, seed: Seed) -> Plan {
        match self.profile(cluster).costly_start() {
            Some(start) => self.fork_at(cluster, start, Nanos::ZERO, seed),
            None => self.new_start(cluster, seed),
        }
    }

    fn fork(&self, cluster: &Cluster, parent: &Plan, fork: &Fork, seed: Seed) -> Option<Plan> {
        let profile = self.profile(cluster);
        let single_stall = interleaving::single_stall(&profile, margin_of(parent), fork, seed)
            .filter(|_| !self.test.left_out.contains(&Choice::Stalls));
        let at = if single_stall.is_some() { Nanos::ZERO } else { fork.moment.at };
        let mut plan = match new_starts::replaces_fork(&profile, fork, seed) {
            true => interleaving::draw(self.plain_plan(cluster, seed), &profile),
            false => interleaving::fork(parent, at, seed, &profile),
        };
        if single_stall.is_some() {
            *plan.latest_preemption_mut() = single_stall;
        }
        Some(self.vary(plan, &profile))
    }

    fn is_new_start(&self, plan: &Plan) -> Option<bool> {
        Some(plan.branches.is_empty())
    }

    fn shares_any_start(&self) -> bool {
        true
    }

    /// A test runner finds its tests by listing folders, so it must miss none of the user's.
    fn unlist(&self, project: &mut Project, folder: &Path) {
        project.unlist_only(folder);
    }
}

impl TestPlanner {
    pub(super) fn new(test: TestPlan, harness: Option<Harness>) -> TestPlanner {
        TestPlanner { test, harness, neighbours: OnceLock::new(), profile: Mutex::default() }
    }

    pub(super) fn of(cluster: &Cluster) -> Option<&TestPlanner> {
        (&*cluster.planner as &dyn Any).downcast_ref()
    }

    pub(super) fn new_start(&self, cluster: &Cluster, seed: Seed) -> Plan {
        let profile = self.profile(cluster);
        self.vary(interleaving::draw(self.plain_plan(cluster, seed), &profile), &profile)
    }

    pub(super) fn fork_at(&self, cluster: &Cluster, parent: &Plan, at: Nanos, seed: Seed) -> Plan {
        let profile = self.profile(cluster);
        self.vary(interleaving::fork(parent, at, seed, &profile), &profile)
    }

    /// Draws the choices of a new start, or of a fork. One that branches off later keeps its parent's.
    fn vary(&self, mut plan: Plan, profile: &Profile) -> Plan {
        let seed = plan.origin.seed;
        let neighbours = self.neighbours.get().map_or(&[][..], Vec::as_slice);
        let branch_time = plan.branches.last().map(|it| it.at);
        for variation in VARIATIONS {
            let choice = variation.choice();
            if self.test.left_out.contains(&choice) {
                variation.reset(&mut plan);
            } else if branch_time <= Some(WorldTime::ZERO) {
                let chance = Stream::new(NoiseSeed(seed.0), choice.name(), 0, 0);
                let is_fork = branch_time.is_some();
                variation.draw(&mut plan, &mut Draw { seed, chance, profile, neighbours, is_fork });
            }
        }
        plan
    }

    /// A plan that needs no earlier runs.
    pub(super) fn plain_plan(&self, cluster: &Cluster, seed: Seed) -> Plan {
        let today = self.test.today.unwrap_or_default();
        let mut plan = caller::plain_plan(cluster, seed, Box::new(self.test.clone()), today);
        plan.conditions.counts_date_readings = true;
        // Experiments can change only the seeds that a plan has.
        plan.conditions.random = Some(RandomSeeds::default());
        plan.machines.adapts_java = true;
        plan
    }

    /// The first call runs the test a few times, while other callers wait.
    pub(super) fn profile(&self, cluster: &Cluster) -> Arc<Profile> {
        let mut known = self.profile.lock().unwrap_or_else(PoisonError::into_inner);
        known.clone().unwrap_or_else(|| {
            let mut plan = self.plain_plan(cluster, Seed(0));
            plan.tests = frameworks::first_guess(
                plan.nodes[0].command.as_deref().unwrap_or_default(),
                self.harness,
                self.test.has_launcher,
            );
            let profile = Arc::new(interleaving::measure(&plan));
            // One that was cut short serves only a run that is cancelled too.
            if !Cancellation::current().is_due() {
                *known = Some(Arc::clone(&profile));
            }
            profile
        })
    }
}

/// Like [`crate::plans_beside`], for a stored plan. The first one takes the runs of a profile.
pub fn plans_beside_stored(original: &Plan) -> impl Iterator<Item = Plan> {
    let profile = LazyCell::new(|| interleaving::measure(original));
    let plans = (1..).map_while(move |seed| redrawn(original, Seed(seed), &profile));
    plans.map(|plan| Plan { tests: original.tests.clone(), ..plan })
}

/// A new start with the settings of this plan, and all choices drawn from another seed.
pub(super) fn redrawn(plan: &Plan, seed: Seed, profile: &Profile) -> Option<Plan> {
    let planner =
        TestPlanner::new(plan.front_end.downcast::<TestPlan>()?.clone(), plan.tests.harness);
    let mut plain = with_reset(plan, VARIATIONS);
    plain.branches.clear();
    plain.origin.seed = seed;
    plain.world.noise_seed = seed;
    Some(planner.vary(interleaving::draw(plain, profile), profile))
}
