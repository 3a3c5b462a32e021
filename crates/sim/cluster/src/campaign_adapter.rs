//! Lets the engine's [campaign] run, describe and shrink a [`Schedule`].

use std::cell::LazyCell;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use quorate_base::Error;
use quorate_base::counts::plural;
use quorate_engine::campaign::subject::{self, Describe, RunFor, Shrink, Store};
use quorate_engine::campaign::watchdog::{MAX_STEP_TIME, run_watched};
use quorate_engine::campaign::{self, Expected, Outcome, Program, ShrinkLimits, Shrinker, Size};
use quorate_engine::trace::TraceEvent;
use quorate_engine::{NodeId, ScheduledFault, Seed};

use crate::chronicle::{self, Happening};
use crate::nodes::NodeKind;
use crate::schedule::{
    self, Aim, ClusterPlan, Intervention, LimitsPlan, Rollback, Schedule, SnapshotPlan, Upgrade,
};
use crate::sent_requests::SentRequests;
use crate::{harm_search, run, shrink};

/// A report lists at most this many operations, and counts the others.
const MAX_OPERATIONS_LISTED: usize = 10;

impl subject::Schedule for Schedule {
    fn run(self: &Arc<Self>, purpose: RunFor<'_, Self>) -> Result<Outcome, Error> {
        let until = match purpose {
            RunFor::Shrinking { failure } => shrink::long_enough(self, failure),
            _ => None,
        };
        let is_measured = !matches!(purpose, RunFor::Shrinking { .. });
        let tracing = run::Tracing::of(&purpose);
        let schedule = Arc::clone(self);
        run_watched(MAX_STEP_TIME, move || {
            let outcome = match until {
                Some(until) => run::run_prefix(&schedule, until),
                None => run::simulate_tracing(&schedule, &[], tracing).map(|run| {
                    let measured = is_measured.then(|| run::measurements::of(&run, &schedule));
                    let mut outcome = Outcome::from(run);
                    outcome.add_findings(measured.unwrap_or_default());
                    outcome
                }),
            };
            outcome.map_err(impossible)
        })
    }
}

pub(crate) fn impossible(reason: String) -> Error {
    Error::with_remedy(format!("the schedule is not possible: {reason}"), "correct it there")
}

impl Store for Schedule {
    const SUBJECT: &'static str = "sim";
    const FORMATS: RangeInclusive<u32> = schedule::Format::KNOWN;
    const STEER_COMMAND: Option<&'static str> = Some("steer");
    const OTHER_FILES: &'static [&'static str] = &[harm_search::FOLDER];

    fn origin(&self) -> (&str, Seed) {
        (&self.scenario, self.seed)
    }

    // Inlining leaves the code for TOML, a sixth of this crate's, to a caller that is not optimised.
    #[inline]
    fn to_text(&self, expected: &Expected) -> String {
        campaign::repro::encode(self, expected)
    }
}

impl Shrink for Schedule {
    fn faults(&self) -> &[ScheduledFault] {
        &self.faults
    }

    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault> {
        &mut self.faults
    }

    fn shrink(shrinker: &mut Shrinker<Schedule>) {
        shrink::search(shrinker);
    }

    fn without_one_entry(&self) -> impl Iterator<Item = (String, Schedule)> {
        let sent = Rc::new(LazyCell::new(|| SentRequests::of(self, &[])));
        let of_operator = Rc::clone(&sent);
        let without_change = (0..self.operator.operations.len()).rev().map(move |at| {
            let mut less = self.clone();
            (of_operator.of_operator(&less.operator.operations.remove(at)), less)
        });
        without_change.chain((0..self.clients.len()).rev().filter_map(move |client| {
            let mut less = self.clone();
            less.clients[client].operations.pop()?;
            Some((sent.of_client(client, less.clients[client].operations.len())?, less))
        }))
    }
}

impl Describe for Schedule {
    fn size(&self) -> Size {
        Size {
            faults: self.faults.len(),
            changes: self.operator.operations.len(),
            operations: self.clients.iter().map(|client| client.operations.len()).sum(),
        }
    }

    fn describe(&self) -> Vec<String> {
        describe(self, &[])
    }

    fn node_name(&self, node: NodeId) -> String {
        NodeKind::name_among(&NodeKind::all(self), node)
    }

    fn chronicle(trace: &[TraceEvent]) -> Vec<Happening> {
        chronicle::of_events(trace)
    }

    fn try_variants(
        &self,
        outcome: &Outcome,
        limits: ShrinkLimits,
        folder: &Path,
        program: &Program,
    ) -> io::Result<Option<String>> {
        harm_search::report(&self.clone().into(), outcome, limits, folder, program)
    }
}

/// The entries of a schedule, whose clients send what they do in a run with these interventions.
pub(crate) fn describe(schedule: &Schedule, interventions: &[Intervention]) -> Vec<String> {
    let drills = schedule.component_drills();
    if let Some(component) = drills.component_name().filter(|_| drills.fail()) {
        let steps = if drills.shrinks { "only the steps that it needs" } else { "all its steps" };
        return vec![format!("a drill of the component '{component}', with {steps}")];
    }
    let mut first = format!("{}, heal at {}", settings(&schedule.cluster), schedule.phases.heal_at);
    if !schedule.phases.absent.is_empty() {
        let absent = Vec::from_iter(schedule.phases.absent.iter().map(ToString::to_string));
        first += &format!(", at first without {}", absent.join(" and "));
    }
    let met_at = schedule.aftermath.aim.as_ref().filter(|_| interventions.is_empty());
    let met_at = met_at.and_then(|_| run::meeting_of_aim(&Arc::new(schedule.clone())));
    let is_after_aim =
        |fault: &ScheduledFault| met_at.as_ref().is_some_and(|(_, at)| fault.at > *at);
    let mut lines = vec![first];
    let faults = schedule.faults.iter().filter(|fault| !is_after_aim(fault));
    lines.extend(faults.map(|fault| schedule.describe_fault(fault)));
    lines.extend(schedule.upgrades.iter().map(Upgrade::describe));
    lines.extend(schedule.aftermath.aim.as_ref().map(Aim::describe));
    lines.extend(schedule.aftermath.rollback.as_ref().map(Rollback::describe));
    let sent = SentRequests::of(schedule, interventions);
    lines.extend(schedule.operator.operations.iter().map(|change| sent.of_operator(change)));
    let mut operations = sent.of_clients();
    operations.truncate(MAX_OPERATIONS_LISTED);
    let more = schedule.size().operations - operations.len();
    lines.extend(operations);
    lines.extend((more > 0).then(|| format!("and {more} operations more, in the repro file")));
    lines
}

/// Describes a cluster's nodes and its non-default settings.
fn settings(cluster: &ClusterPlan) -> String {
    let ClusterPlan { members, spares, snapshots, limits, quota, lease, priorities, .. } = cluster;
    let SnapshotPlan { every, keep } = snapshots;
    let settings = [
        Some(plural((*members).into(), "member")),
        (*spares > 0).then(|| plural((*spares).into(), "spare")),
        (*snapshots != SnapshotPlan::default()).then(|| match every {
            1 => format!("a snapshot after each entry (the log keeps {keep})"),
            _ => format!("a snapshot every {every} entries (the log keeps {keep})"),
        }),
        quota.map(|quota| format!("a quota of {quota} bytes")),
        (*limits != LimitsPlan::default()).then(|| "limits of its own".to_owned()),
        lease
            .as_ref()
            .map(|lease| format!("leases for clocks within {} ppm", lease.clock_drift_ppm)),
        (!priorities.is_empty()).then(|| format!("priorities {priorities:?}")),
    ];
    Vec::from_iter(settings.into_iter().flatten()).join(", ")
}
