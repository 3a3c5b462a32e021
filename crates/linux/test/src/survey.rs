//! Runs each of a runner's programs once before the campaign. That shows which have tests, and which
//! of those that it starts side by side use the same file or port.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_engine::campaign::NO_CHECK;
use quorate_engine::trace::DiskAction;
use quorate_engine::{Nanos, Seed, WorldTime};
use quorate_run_core::Cluster;
use quorate_run_core::plan::run_mode::RunMode;
use quorate_run_core::plan::test_control::TestOrder;
use quorate_run_core::plan::test_harness::HarnessKind;
use quorate_run_core::simulation::{Run, simulate};

use super::neighbour::{Candidate, Neighbour, Period, Resource};
use super::planner::TestPlanner;
use super::selection::listing::tests_of_harness;
use super::target::Target;

/// If thousands of tests use one path, a few of them stand for all.
const MAX_NEIGHBOURS_BY_RESOURCE: usize = 8;
/// With fewer, a run of all tests costs little more than one of the first.
const MIN_TESTS_FOR_TRIAL: usize = 32;

struct Program {
    target: Target,
    cluster: Cluster,
    uses: BTreeMap<Resource, Period>,
}

/// Returns the clusters that have tests, each of which now knows its possible neighbours. `looks_at`
/// hears of each target before its run.
#[doc(hidden)]
pub fn survey(all: &[(Target, Cluster)], looks_at: &dyn Fn(&Target)) -> Vec<Cluster> {
    // With one seed for all, their temporary files would have the same random names.
    let seeded = all.iter().zip((0..).map(Seed));
    let (others, own): (Vec<_>, Vec<_>) = seeded.partition(|((it, _), _)| it.is_only_neighbour);
    let look_at = |((target, cluster), seed): (&(Target, Cluster), Seed)| {
        looks_at(target);
        Program::of(target, cluster, seed, target.parallel_group.is_some() && all.len() > 1)
    };
    let mut programs = Vec::from_iter(own.into_iter().filter_map(look_at));
    // The other programs may be most of a large suite.
    if !others.is_empty() && programs.iter().any(|it| it.uses_fixed_resource(all.len())) {
        let parallel = others.into_iter().filter(|((it, _), _)| it.parallel_group.is_some());
        programs.extend(parallel.filter_map(look_at));
    }
    for (program, candidates) in programs.iter().zip(candidates(&programs)) {
        if let Some(planner) = TestPlanner::of(&program.cluster) {
            planner.neighbours.get_or_init(|| candidates.into_values().collect());
        }
    }
    programs.into_iter().filter(|it| !it.target.is_only_neighbour).map(|it| it.cluster).collect()
}

impl Program {
    /// `None` if it has no tests.
    fn of(target: &Target, cluster: &Cluster, seed: Seed, is_parallel: bool) -> Option<Program> {
        // An adapter has listed the chosen tests, and this run would have all.
        let may_have_no_tests = match target.focus {
            Some(_) => target.harness.is_some(),
            None => target.may_have_no_tests,
        };
        let order = TestPlanner::of(cluster)?.plain_order();
        let needs_run = is_parallel || may_have_no_tests && !runs_first_test(target, cluster);
        let run = needs_run.then(|| run_plainly(cluster, seed, order, is_parallel)).flatten();
        if may_have_no_tests && run.as_ref().is_some_and(has_no_tests) {
            return None;
        }
        let uses = run.filter(|_| is_parallel).as_ref().map(uses).unwrap_or_default();
        Some(Program { target: target.clone(), cluster: cluster.clone(), uses })
    }

    /// Whether another seed gives it a path or a port again, which a neighbour could then use too.
    fn uses_fixed_resource(&self, unused_seed: usize) -> bool {
        let planner = TestPlanner::of(&self.cluster).filter(|_| !self.uses.is_empty());
        let seed = Seed(unused_seed as u64);
        let run = planner.and_then(|it| run_plainly(&self.cluster, seed, it.plain_order(), true));
        run.is_some_and(|run| uses(&run).keys().any(|it| self.uses.contains_key(it)))
    }
}

/// One test that runs spares a large suite a whole run, which would not be counted.
fn runs_first_test(target: &Target, cluster: &Cluster) -> bool {
    let tests = if target.focus.is_some() { Vec::new() } else { tests_of_harness(target, cluster) };
    tests.len() >= MIN_TESTS_FOR_TRIAL
        && run_plainly(cluster, Seed(0), TestOrder::alone(&tests[0]), false)
            .is_some_and(|run| !has_no_tests(&run))
}

/// A run without stalls. It needs no profile, whose logged runs `--for` and `--jobs` should govern.
pub(super) fn run_plainly(
    cluster: &Cluster,
    seed: Seed,
    order: TestOrder,
    is_traced: bool,
) -> Option<Run> {
    let planner = TestPlanner::of(cluster)?;
    let mut plan = planner.plain_plan(cluster, seed);
    // Go tells of skipped tests only with the flags of its harness.
    plan.tests.harness =
        planner.harness.filter(|it| it.kind == HarnessKind::Go || order.only.is_some());
    plan.tests.order = order;
    plan.threads.preemption = None;
    simulate(&Arc::new(plan), RunMode::FromStart { is_traced, until: None }).ok()
}

fn has_no_tests(run: &Run) -> bool {
    run.outcome.failure.is_none() && run.outcome.empty == Some(NO_CHECK)
}

fn uses(run: &Run) -> BTreeMap<Resource, Period> {
    let mut uses = BTreeMap::new();
    for (port, bound_at) in &run.named_ports {
        let period = Period { first: bound_at.since(WorldTime::ZERO), last: run.outcome.lived };
        uses.insert(Resource::Port(*port), period);
    }
    for event in &run.outcome.trace {
        let now = Nanos::from_nanos(event.time);
        for operation in &event.disk {
            let changes = !matches!(operation.action, DiskAction::Read | DiskAction::SyncDir);
            for path in [&operation.path].into_iter().chain(&operation.to) {
                let entry = uses.entry(Resource::Path(path.into())).and_modify(|it| it.last = now);
                if changes {
                    entry.or_insert(Period { first: now, last: now });
                }
            }
        }
    }
    uses
}

/// For each program, those of its group with which it shares something, by their positions.
fn candidates(programs: &[Program]) -> Vec<BTreeMap<usize, Candidate>> {
    let mut users = BTreeMap::<_, Vec<usize>>::new();
    for (at, program) in programs.iter().enumerate() {
        for resource in program.uses.keys() {
            users.entry((&program.target.parallel_group, resource)).or_default().push(at);
        }
    }
    let mut candidates = vec![BTreeMap::new(); programs.len()];
    for ((_, resource), users) in users {
        for (rank, &own) in users.iter().enumerate() {
            let others = users[rank + 1..].iter().chain(&users[..rank]);
            for &other in others.take(MAX_NEIGHBOURS_BY_RESOURCE) {
                let candidate = candidates[own]
                    .entry(other)
                    .or_insert_with(|| candidate(&programs[other].target));
                candidate.neighbour.shared.push(resource.clone());
                candidate
                    .periods
                    .push((programs[own].uses[resource], programs[other].uses[resource]));
            }
        }
    }
    candidates
}

fn candidate(target: &Target) -> Candidate {
    let neighbour = Neighbour {
        name: target.name.clone(),
        command: target.command.clone(),
        directory: target.directory.clone(),
        shared: Vec::new(),
        start: Nanos::ZERO,
        test_start: Nanos::ZERO,
    };
    Candidate { neighbour, periods: Vec::new() }
}
