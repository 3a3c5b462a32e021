//! Draws and forks the plans of a test. It has no faults: its runs differ in the order of threads,
//! in their stalls, and in the random numbers that programs get.

use std::any::Any;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use quorate_base::Cancellation;
use quorate_engine::campaign::Fork;
use quorate_engine::{Nanos, NoiseSeed, Seed, Stream, WorldTime};
use quorate_linux::conditions::RandomSeeds;
use quorate_run_core::cluster::{Cluster, Exploration, Planner};
use quorate_run_core::front_ends::caller;
use quorate_run_core::plan::test_control::TestOrder;
use quorate_run_core::plan::test_harness::Harness;
use quorate_run_core::plan::{Choice, Plan, Project};

use super::interleaving::{self, Profile};
use super::neighbour::Candidate;
use super::variations::{Draw, VARIATIONS, with_reset};
use super::{TestPlan, frameworks, new_starts, usual_errors};
use crate::focus::{Company, Focus};
use crate::target::Target;
use crate::test_plan::margin_of;
use crate::turns::{Turn, Turns};

#[derive(Debug)]
pub(super) struct TestPlanner {
    pub(super) test: TestPlan,
    pub(super) harness: Option<Harness>,
    /// These three are those of its [`Target`].
    pub(super) package: Option<String>,
    pub(super) chosen: Vec<String>,
    pub(super) focus: Option<Focus>,
    /// The survey sets them before the campaign.
    pub(super) neighbours: OnceLock<Vec<Candidate>>,
    /// What the first runs have shown.
    profile: Mutex<Option<Arc<Profile>>>,
    /// The same for some of the tests, by their names.
    profiles_of_parts: Mutex<BTreeMap<Vec<String>, Arc<Profile>>>,
}

impl Planner for TestPlanner {
    fn draw(&self, cluster: &Cluster, seed: Seed) -> Plan {
        let mut profile = self.profile(cluster);
        let whole = Arc::clone(&profile);
        if self.turns(&whole).whole_one_in().is_some_and(|one_in| !seed.0.is_multiple_of(one_in)) {
            profile = self.profile_of_part_number(&whole, seed.0);
        }
        let plan = match whole.costly_start() {
            Some(start) => interleaving::fork(start, Nanos::ZERO, seed, &profile),
            None => interleaving::draw(self.plain_plan(cluster, seed), &profile),
        };
        self.vary(plan, &profile)
    }

    fn fork(&self, cluster: &Cluster, parent: &Plan, fork: &Fork, seed: Seed) -> Option<Plan> {
        let whole = self.profile(cluster);
        let turns = self.turns(&whole);
        let mut fork = *fork;
        // A later branch would keep the tests of its parent.
        if turns.divided_tests.is_some()
            || parent.tests.order.only != whole.test_control.order.only && turns.tries_others
        {
            fork.moment.at = Nanos::ZERO;
        }
        let turn = fork.number.take().map(|number| turns.of_fork(number));
        Some(match turn {
            Some(Turn::FailedProfile) => self.repeat(whole.failed_plan.as_ref()?, seed),
            Some(Turn::OtherTests(turn)) => self.with_others(parent, turn, seed, &whole)?,
            Some(Turn::WholeSuite) | None => self.usual_fork(cluster, parent, &fork, seed, &whole),
            Some(Turn::Usual(number)) => {
                fork.number = Some(number);
                match interleaving::tests_of_simple_schedule(&whole, number) {
                    None if turns.divided_tests.is_some() => {
                        // Simple schedules take every second number.
                        let part = self.profile_of_part_number(&whole, number / 2);
                        self.usual_fork(cluster, parent, &fork, seed, &part)
                    }
                    Some(tests @ [_, ..]) if turns.divided_tests.is_some() => {
                        let plan = self.usual_fork(cluster, parent, &fork, seed, &whole);
                        with_order(plan, TestOrder::only(tests))
                    }
                    _ => self.usual_fork(cluster, parent, &fork, seed, &whole),
                }
            }
        })
    }

    fn exploration(&self) -> Exploration {
        Exploration::GuidedFromAnyStart
    }

    /// A test runner finds its tests by listing folders, so it must miss none of the user's.
    fn unlist(&self, project: &mut Project, folder: &Path) {
        project.unlist_only(folder);
    }
}

impl TestPlanner {
    pub(super) fn of_target(test: TestPlan, target: &Target) -> TestPlanner {
        TestPlanner {
            test,
            harness: target.harness,
            package: target.package.clone(),
            chosen: target.chosen.clone(),
            focus: target.focus.clone(),
            neighbours: OnceLock::new(),
            profile: Mutex::default(),
            profiles_of_parts: Mutex::default(),
        }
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

    fn turns(&self, profile: &Profile) -> Turns {
        let may_select = self.may_select() && profile.test_control.can_select();
        let is_divided = may_select && !profile.parts.all.is_empty();
        Turns {
            has_failed_profile: profile.failed_plan.is_some(),
            tries_others: may_select && self.focus.as_ref().is_some_and(|it| it.tries_others),
            divided_tests: is_divided.then_some(profile.tests.len()),
        }
    }

    /// Whoever leaves the order out has a suite that relies on it.
    fn may_select(&self) -> bool {
        !self.test.left_out.contains(&Choice::TestOrder)
    }

    /// The order of a run whose tests are not varied.
    pub(super) fn plain_order(&self) -> TestOrder {
        let focus = self.focus.as_ref().filter(|_| self.may_select());
        focus.map(|it| TestOrder::only(&it.chosen)).unwrap_or_default()
    }

    fn usual_fork(
        &self,
        cluster: &Cluster,
        parent: &Plan,
        fork: &Fork,
        seed: Seed,
        profile: &Profile,
    ) -> Plan {
        let single_stall = interleaving::single_stall(profile, margin_of(parent), fork, seed)
            .filter(|_| !self.test.left_out.contains(&Choice::Stalls));
        let at = if single_stall.is_some() { Nanos::ZERO } else { fork.moment.at };
        let mut plan = match new_starts::replaces_fork(profile, fork, seed) {
            true => interleaving::draw(self.plain_plan(cluster, seed), profile),
            false => interleaving::fork(parent, at, seed, profile),
        };
        if single_stall.is_some() {
            *plan.latest_preemption_mut() = single_stall;
        }
        self.vary(plan, profile)
    }

    fn with_others(&self, parent: &Plan, turn: u64, seed: Seed, whole: &Profile) -> Option<Plan> {
        let focus = self.focus.as_ref()?;
        let fork =
            |profile| self.vary(interleaving::fork(parent, Nanos::ZERO, seed, profile), profile);
        Some(match focus.company(turn, &whole.test_control, seed) {
            Company::Order(order) => with_order(fork(whole), order),
            Company::Parallel => fork(&self.profile_of_part(whole, &focus.with_nearest())),
        })
    }

    /// A run of the profile as one of the campaign's.
    fn repeat(&self, failed: &Plan, seed: Seed) -> Plan {
        let left_out = VARIATIONS.iter().filter(|it| self.test.left_out.contains(&it.choice()));
        let mut plan = with_reset(failed, &Vec::from_iter(left_out.copied()));
        plan.origin.seed = seed;
        plan
    }

    /// Draws the choices of a new start, or of a fork. One that branches off later keeps its parent's.
    fn vary(&self, mut plan: Plan, profile: &Profile) -> Plan {
        plan.tests.usual_errors.clone_from(&profile.test_control.usual_errors);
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
            plan.tests.order = self.plain_order();
            plan.tests.plain_order = self.plain_order();
            let mut profile = interleaving::measure(&plan);
            profile.test_control.usual_errors = self.usual_errors(cluster, &profile);
            let profile = Arc::new(profile);
            // One that was cut short serves only a run that is cancelled too.
            if !Cancellation::current().is_due() {
                *known = Some(Arc::clone(&profile));
            }
            profile
        })
    }

    /// Each run is a new start, since an import may draw the random values that decide.
    fn usual_errors(&self, cluster: &Cluster, profile: &Profile) -> Option<BTreeSet<String>> {
        let starts =
            (1..).map(|seed| interleaving::draw(self.plain_plan(cluster, Seed(seed)), profile));
        let plans = starts.map(|plan| with_order(self.vary(plan, profile), self.plain_order()));
        usual_errors::find(profile, plans)
    }

    /// `None` before the first run.
    pub(super) fn known_profile(&self) -> Option<Arc<Profile>> {
        self.profile.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Numbers take the parts in turn.
    fn profile_of_part_number(&self, whole: &Profile, number: u64) -> Arc<Profile> {
        let parts = &whole.parts.all;
        self.profile_of_part(whole, &parts[(number % parts.len() as u64) as usize])
    }

    /// The first call for these tests runs them once, while other callers wait.
    fn profile_of_part(&self, whole: &Profile, tests: &[String]) -> Arc<Profile> {
        let mut known = self.profiles_of_parts.lock().unwrap_or_else(PoisonError::into_inner);
        known.get(tests).cloned().unwrap_or_else(|| {
            let profile = Arc::new(interleaving::measure_part(whole, tests));
            if !Cancellation::current().is_due() {
                known.insert(tests.to_vec(), Arc::clone(&profile));
            }
            profile
        })
    }
}

/// Other tests give the readings of the clock other numbers, so none is aimed at.
fn with_order(mut plan: Plan, order: TestOrder) -> Plan {
    plan.tests.order = order;
    plan.latest_conditions_mut().late_readings = None;
    plan
}

/// Like [`crate::plans_beside`], for a stored plan. The first one takes the runs of a profile.
pub fn plans_beside_stored(original: &Plan) -> impl Iterator<Item = Plan> {
    let profile = LazyCell::new(|| interleaving::measure(original));
    let plans = (1..).map_while(move |seed| redrawn(original, Seed(seed), &profile));
    plans.map(|plan| Plan { tests: original.tests.clone(), ..plan })
}

/// A new start with the settings of this plan, and all choices drawn from another seed.
pub(super) fn redrawn(plan: &Plan, seed: Seed, profile: &Profile) -> Option<Plan> {
    let target = Target { harness: plan.tests.harness, ..Target::default() };
    let planner = TestPlanner::of_target(plan.front_end.downcast::<TestPlan>()?.clone(), &target);
    let mut plain = with_reset(plan, VARIATIONS);
    plain.branches.clear();
    plain.origin.seed = seed;
    plain.world.noise_seed = seed;
    Some(planner.vary(interleaving::draw(plain, profile), profile))
}
