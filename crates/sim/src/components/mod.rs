//! Drills of single components: one part of a member alone, with the simulator as all its neighbours.
//!
//! In a cluster, retries and other members hide a part's mistakes, and a check cannot know which of
//! many inputs has caused a cost or a delay. In a drill the simulator makes every input itself. So it
//! can predict each output exactly, aim at boundaries, and take far more steps in the same time.
//!
//! A run's seed chooses one component, and its noise seed the steps. The drills come before the cluster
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
mod verdict;
mod wal;
mod watches;

use std::collections::BTreeMap;

use crate::consensus::Checked;
use crate::engine::campaign::{Case, ClassifiedFailure, Failure, FailureKind};
use crate::engine::{NoiseSeed, minimize};
use crate::panics;
use crate::schedule::{FORMAT_WITHOUT_COMPONENTS, Schedule};
use drill::Drill;

/// A stored schedule finds its component by its place here, so another list needs a new format.
const COMPONENTS: &[Component] = &[
    clients::LEASES,
    clients::REQUESTS,
    files::COPIES,
    files::FILES,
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

/// Runs the drills of a schedule, up to the first that fails.
pub(crate) fn run(schedule: &Schedule) -> Drilled {
    let mut drilled = Drilled::default();
    let Some(component) = Component::of(schedule) else { return drilled };
    for mut drill in drills(schedule) {
        drilled.failure = component.judge(&mut drill);
        drilled.digests.push(drill.digest());
        for (mark, count) in drill.marks() {
            *drilled.marks.entry(mark).or_default() += count;
        }
        if drilled.failure.is_some() {
            break;
        }
    }
    drilled
}

/// If a drill of the schedule fails, lines with the steps that are left after shrinking it.
pub(crate) fn explain(schedule: &Schedule) -> Option<Vec<String>> {
    let component = Component::of(schedule)?;
    drills(schedule).find_map(|drill| component.explain(drill))
}

/// The name of the component that a schedule's drills are of.
pub fn drilled_component(schedule: &Schedule) -> Option<&'static str> {
    Component::of(schedule).map(|component| component.name)
}

fn drills(schedule: &Schedule) -> impl Iterator<Item = Drill> {
    (0..schedule.phases.drills).map(|number| Drill::new(NoiseSeed(schedule.noise_seed.0), number))
}

impl Component {
    /// The components take turns, so that a short campaign has them all.
    fn of(schedule: &Schedule) -> Option<&'static Component> {
        // This crate's unit tests need none, and compiling them all once more would take minutes.
        if cfg!(test) || schedule.format <= FORMAT_WITHOUT_COMPONENTS {
            return None;
        }
        COMPONENTS.get((schedule.seed.0 % COMPONENTS.len() as u64) as usize)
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

    /// Removes the steps that a drill's failure does not need, and describes the others.
    fn explain(&self, mut drill: Drill) -> Option<Vec<String>> {
        let signature = self.judge(&mut drill)?.signature();
        let mut reruns = 0..MAX_RERUNS;
        let needed = minimize(&drill.steps_taken(), |steps| {
            reruns.next().is_some()
                && self.judge(&mut drill.again(steps)).is_some_and(|it| it.signature() == signature)
        });
        let mut shortest = drill.again(&needed).with_notes();
        let failure = self.judge(&mut shortest)?.failure;
        let mut lines =
            vec![format!("A drill of the component '{}' fails with only these steps:", self.name)];
        lines.extend(shortest.notes().iter().map(|note| format!("- {note}")));
        lines.push(format!("Then: {}", failure.message));
        Some(lines)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::ensure;

    /// Fails when it draws 3 after 7.
    fn digits(drill: &mut Drill) -> Checked {
        let mut has_had_seven = false;
        while drill.next_step(200) {
            let digit = drill.within(0..=9);
            drill.note(|| format!("draws {digit}"));
            ensure(!has_had_seven || digit != 3, "Order", "late", &[], || "3 follows 7".into())?;
            has_had_seven |= digit == 7;
        }
        Ok(())
    }

    #[test]
    fn a_failed_drill_shrinks_to_the_steps_that_matter() {
        let component =
            Component { name: "digits", invariant: "Order", statement: "", run: digits };
        for seed in 0..10 {
            let lines = component.explain(Drill::new(NoiseSeed(seed), 0)).expect("it fails");
            assert_eq!(lines[1..], ["- draws 7", "- draws 3", "Then: 3 follows 7"]);
        }
    }
}
