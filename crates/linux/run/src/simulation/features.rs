//! What a run that explores reports to the search, beside the features that the kernel finds.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_engine::campaign::{Aim, BranchPoint, Feature, FeatureKind, PointName, PointsOfRun};
use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::fault_points::FaultPoint;
use quorate_linux::kernel::Kernel;
use quorate_linux::kernel::features::{magnitude, name_of};
use quorate_linux::supervisor::{CodeWatch, LineWatch};

use super::agenda::Phase;
use super::context::Context;
use crate::plan::requests::name_of_request;

/// The search takes the steps of a start for its cost. A JVM has few, but computes between them, and
/// has a large checkpoint. That takes about as long as this many.
const JVM_START_STEPS: u64 = 8_000;

/// Collects features from now on, except for the `common` ones.
pub(super) fn collect(cx: &mut Context<'_>, common: Arc<BTreeSet<u64>>) {
    cx.kernel.world.features.is_on = true;
    // A run from a checkpoint would not know these.
    cx.kernel.world.features.struck_points.clear();
    cx.kernel.world.features.struck_requests.clear();
    let machines = NodeId(cx.plan.tested_machines());
    if cx.plan.machines.coverage {
        let lines = LineWatch::new(&cx.plan.project.directory, Arc::clone(&common), machines);
        cx.supervisor.breakpoints().watch_lines(Some(lines));
    }
    if !cx.rules.tracks_progress {
        return;
    }
    cx.kernel.world.features.has_points = true;
    let watch = CodeWatch { common, machines, programs: Default::default() };
    cx.supervisor.breakpoints().watch(Some(watch));
}

/// Notes the beginning of the faults, from which other runs can go on.
pub(super) fn note_start(cx: &mut Context<'_>) {
    let world = &mut cx.kernel.world;
    if world.features.is_on {
        let computing = if cx.supervisor.has_run_java() { JVM_START_STEPS } else { 0 };
        let start = BranchPoint { at: Nanos::ZERO, step: world.steps + computing };
        world.features.found.push(Feature::new(FeatureKind::Start, 0, 0, Some(start)));
    }
}

/// Notes how much the clients have done, and how old the run is, at this time of the plan.
pub(super) fn note_work_and_age(cx: &mut Context<'_>, plan_time: WorldTime) {
    if cx.kernel.world.features.is_on && cx.phase() == Phase::Faults && cx.rules.tracks_progress {
        let seconds = plan_time.as_nanos() / 1_000_000_000;
        let work =
            cx.plan.clients.has_history().then_some((FeatureKind::Work, cx.history.operations));
        for (kind, amount) in work.into_iter().chain([(FeatureKind::Age, seconds)]) {
            cx.kernel.world.note_feature(kind, name_of((kind as u8, magnitude(amount))), 0);
        }
    }
}

/// The features of a run that is over. Of work and age, only the last is worth a fork.
pub(super) fn take(kernel: &mut Kernel) -> Vec<Feature> {
    let mut features = std::mem::take(&mut kernel.world.features.found);
    for kind in [FeatureKind::Work, FeatureKind::Age] {
        let earlier = features.iter_mut().rev().filter(|it| it.kind == kind).skip(1);
        earlier.for_each(|it| it.moment = None);
    }
    features
}

/// The fault points of a run that is over.
pub(super) fn fault_points(kernel: &Kernel) -> PointsOfRun {
    let features = &kernel.world.features;
    let mut points = PointsOfRun::default();
    if !features.is_on {
        return points;
    }
    points.passed.clone_from(&features.start_points);
    for (point, (_, at)) in &features.passed_points {
        points.passed.push((name_of_point(point), *at));
    }
    for (point, fault) in &features.struck_points {
        points.struck.push(Aim::new(name_of_point(point), fault.name()));
    }
    for (point, (_, at)) in &features.passed_requests {
        points.passed.push((name_of_request(point), *at));
    }
    for (point, fault) in &features.struck_requests {
        points.struck.push(Aim::new(name_of_request(point), fault.name()));
    }
    points
}

fn name_of_point(point: &FaultPoint) -> PointName {
    PointName::new(point.node, point.kind.name(), &point.shape)
}
