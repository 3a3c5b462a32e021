//! Drills of single components: one part of a member alone, with the simulator as all its neighbours.
//!
//! In a cluster, retries and other members hide a part's mistakes, and a check cannot know which of
//! many inputs has caused a cost or a delay. In a drill the simulator makes every input itself. So it
//! can predict each output exactly, aim at boundaries, and take far more steps in the same time.
//!
//! A run's seed chooses one component, and its noise seed the steps. The drills come before the cluster
//! starts, and do not affect it.
//!
//! Only quorate's own simulator uses this crate, and its API may change with any release.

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

use drill::Drill;
use quorate_engine::campaign::{Case, ClassifiedFailure, Failure, FailureKind};
use quorate_engine::{NoiseSeed, minimize, panics};
use quorate_oracle::consensus::Checked;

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

/// The drills of one run.
#[derive(Clone, Copy, Debug)]
pub struct Drills {
    /// Chooses the component. They take turns, so that a short campaign has them all.
    pub turn: u64,
    /// Draws the steps.
    pub seed: NoiseSeed,
    /// How many drills there are.
    pub count: u32,
}

/// The outcome of a run's drills.
#[derive(Default)]
pub struct Drilled {
    /// The failure of the last drill, if it has one.
    pub failure: Option<ClassifiedFailure>,
    /// The marks that the drills reached, and how often.
    pub marks: BTreeMap<&'static str, u64>,
    /// A digest of each drill, for the run's trace hash.
    pub digests: Vec<u64>,
}

impl Drills {
    /// Runs the drills, up to the first that fails.
    pub fn run(self) -> Drilled {
        let mut drilled = Drilled::default();
        for mut drill in self.each() {
            drilled.failure = self.component().judge(&mut drill);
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

    /// If a drill fails, lines with the steps that are left after shrinking it.
    pub fn explain(self) -> Option<Vec<String>> {
        self.each().find_map(|drill| self.component().explain(drill))
    }

    /// The name of the component that the drills are of.
    pub fn component_name(self) -> &'static str {
        self.component().name
    }

    fn component(self) -> &'static Component {
        &COMPONENTS[(self.turn % COMPONENTS.len() as u64) as usize]
    }

    fn each(self) -> impl Iterator<Item = Drill> {
        (0..self.count).map(move |number| Drill::new(self.seed, number))
    }
}

impl Component {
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
    use quorate_oracle::consensus::ensure;

    use super::*;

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
