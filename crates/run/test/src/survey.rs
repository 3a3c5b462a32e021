//! Runs each of a runner's programs once before the campaign. That shows which have tests, and which
//! of those that it starts side by side use the same file or port.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_engine::campaign::NO_CHECK;
use quorate_engine::trace::DiskAction;
use quorate_engine::{Nanos, Seed, WorldTime};
use quorate_run_core::Cluster;
use quorate_run_core::plan::run_mode::RunMode;
use quorate_run_core::plan::test_harness::HarnessKind;
use quorate_run_core::simulation::{Run, simulate};

use super::neighbour::{Candidate, Neighbour, Period, Resource};
use super::planner::TestPlanner;
use super::target::Target;

/// If thousands of tests use one path, a few of them stand for all.
const MAX_NEIGHBOURS_BY_RESOURCE: usize = 8;

struct Program {
    target: Target,
    cluster: Cluster,
    uses: BTreeMap<Resource, Period>,
}

/// Returns the clusters that have tests, each of which now knows its possible neighbours. `looks_at`
/// hears of each target before its run.
#[doc(hidden)]
pub fn survey(all: &[(Target, Cluster)], looks_at: &dyn Fn(&Target)) -> Vec<Cluster> {
    let mut programs = Vec::new();
    for ((target, cluster), seed) in all.iter().zip((0..).map(Seed)) {
        looks_at(target);
        let may_have_neighbours = target.parallel_group.is_some() && all.len() > 1;
        let needs_run = may_have_neighbours || target.may_have_no_tests;
        // With one seed for all, their temporary files would have the same random names.
        let run = needs_run.then(|| run_plainly(cluster, seed, may_have_neighbours)).flatten();
        if !(target.may_have_no_tests && run.as_ref().is_some_and(has_no_tests)) {
            let uses = run.filter(|_| may_have_neighbours).as_ref().map(uses).unwrap_or_default();
            programs.push(Program { target: target.clone(), cluster: cluster.clone(), uses });
        }
    }
    for (program, candidates) in programs.iter().zip(candidates(&programs)) {
        if let Some(planner) = TestPlanner::of(&program.cluster) {
            planner.neighbours.get_or_init(|| candidates.into_values().collect());
        }
    }
    programs.into_iter().map(|it| it.cluster).collect()
}

/// A run without stalls. It needs no profile, whose logged runs `--for` and `--jobs` should govern.
pub(super) fn run_plainly(cluster: &Cluster, seed: Seed, is_traced: bool) -> Option<Run> {
    let planner = TestPlanner::of(cluster)?;
    let mut plan = planner.plain_plan(cluster, seed);
    // Go tells of skipped tests only with the flags of its harness.
    plan.tests.harness = planner.harness.filter(|it| matches!(it.kind, HarnessKind::Go));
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
