//! Drills of single components: one part of a member alone, with the simulator as all its neighbours.
//!
//! In a cluster, retries and other members hide a part's mistakes, and a check cannot know which of
//! many inputs has caused a cost or a delay. In a drill the simulator makes every input itself. So it
//! can predict each output exactly, aim at boundaries, and take far more steps in the same time.
//!
//! A run's noise seed chooses one component and all steps of its drills. They come before the cluster
//! starts, and do not affect it.

mod clients;
mod damage;
mod drill;
mod files;
mod group_rules;
mod maintenance;
mod member_checks;
mod member_harness;
mod membership;
mod raft;
mod reads;
mod server;
mod store;
mod store_harness;
mod store_memory;
mod wal;
mod watches;

use std::collections::BTreeMap;

use crate::consensus::Checked;
use crate::engine::campaign::{Case, ClassifiedFailure, Failure, FailureKind};
use crate::engine::{NoiseSeed, Stream, minimize};
use crate::panics;
use crate::schedule::{FORMAT_WITHOUT_COMPONENTS, Schedule};
use drill::Drill;

/// Each has a module with a constant `COMPONENT`.
const COMPONENTS: &[Component] = &[
    clients::LEASES,
    clients::REQUESTS,
    files::COPIES,
    files::DAMAGE,
    damage::RECOVERY,
    damage::REPAIR,
    maintenance::COMPONENT,
    membership::COMPONENT,
    raft::COMPONENT,
    reads::COMPONENT,
    server::COMPONENT,
    store::COMPONENT,
    store_memory::COMPONENT,
    wal::COMPONENT,
    watches::COMPONENT,
];

/// Shrinking a drill may take this many reruns, which are about a second.
const MAX_RERUNS: u32 = 300;

struct Component {
    /// A word for marks and reports, such as `wal`.
    name: &'static str,
    /// The name of the violation.
    invariant: &'static str,
    /// What the drill demands, in one sentence.
    statement: &'static str,
    run: fn(&mut Drill) -> Checked,
}

/// The outcome of a run's drills.
#[derive(Default)]
pub(crate) struct Drilled {
    pub(crate) failure: Option<ClassifiedFailure>,
    pub(crate) marks: BTreeMap<&'static str, u64>,
    /// A digest of each drill, for the run's trace hash.
    pub(crate) digests: Vec<u64>,
}

/// Runs the drills of a schedule. With `explain`, a failure lists the fewest steps that lead to it.
pub(crate) fn run(schedule: &Schedule, explain: bool) -> Drilled {
    let seed = NoiseSeed(schedule.noise_seed.0);
    if schedule.format <= FORMAT_WITHOUT_COMPONENTS || COMPONENTS.is_empty() {
        return Drilled::default();
    }
    let component = Stream::new(seed, "component", 0, 0).pick(COMPONENTS);
    component.run_drills(seed, schedule.phases.drills, explain)
}

impl Component {
    fn run_drills(&self, seed: NoiseSeed, count: u32, explain: bool) -> Drilled {
        let mut drilled = Drilled::default();
        for number in 0..count {
            let mut drill = Drill::new(seed, number);
            let failure = self.judge(&mut drill);
            drilled.digests.push(drill.digest());
            for (mark, count) in drill.marks() {
                *drilled.marks.entry(mark).or_default() += count;
            }
            if let Some(failure) = failure {
                drilled.failure =
                    Some(if explain { self.explain(&drill, failure) } else { failure });
                break;
            }
        }
        drilled
    }

    fn judge(&self, drill: &mut Drill) -> Option<ClassifiedFailure> {
        match panics::catch_with_place(|| (self.run)(drill)) {
            Ok(checked) => {
                let symptom = checked.err()?.symptom;
                let Component { invariant, statement, .. } = *self;
                let failure =
                    Failure::new(FailureKind::Invariant, invariant, statement, symptom.text);
                Some(failure.in_case(Case::Named(symptom.case)))
            }
            Err(panic) => Some(ClassifiedFailure::of_panic(panic)),
        }
    }

    /// Removes the steps that a failure does not need, and adds the others to its message.
    fn explain(&self, failed: &Drill, failure: ClassifiedFailure) -> ClassifiedFailure {
        let signature = failure.signature();
        let mut reruns = 0..MAX_RERUNS;
        let needed = minimize(&failed.steps_taken(), |steps| {
            reruns.next().is_some()
                && self
                    .judge(&mut failed.again(steps))
                    .is_some_and(|it| it.signature() == signature)
        });
        let mut shortest = failed.again(&needed).with_notes();
        let mut failure = self.judge(&mut shortest).unwrap_or(failure);
        let message = &mut failure.failure.message;
        *message += &format!("\n  in a drill of the component '{}' alone:", self.name);
        message.extend(shortest.notes().iter().map(|note| format!("\n    {note}")));
        failure
    }
}
