//! The drills of a single component, which come before a run's cluster and do not affect it.
//!
//! A repro file has a drill's seed, and not its steps. A replay of `repro.toml` shrinks the steps
//! again, and one of `repro-full.toml` takes them all. The trace, the page and the history have the
//! steps as notes. A component without a clock counts a millisecond for each step.

use std::collections::BTreeMap;

use quorate_drill_kit::{Component, Drill, Note, Shrunk};
use quorate_engine::WorldTime;
use quorate_engine::campaign::{Case, Failure, FailureKind};
use quorate_engine::trace::{Kind, TraceEvent};
use quorate_history::{Header, History, Recorder, Time};
use quorate_member_drills::COMPONENTS;

/// The drills of one run.
#[derive(Clone, Copy, Debug)]
pub struct Drills {
    /// `None` if the run has no such drills.
    component: Option<&'static Component>,
    /// Draws the steps.
    pub(crate) seed: u64,
    /// How many drills there are.
    count: u32,
    /// Whether a drill that fails is cut down to the steps that its failure needs.
    pub(crate) shrinks: bool,
}

/// The outcome of a run's drills.
#[derive(Default)]
pub(crate) struct Drilled {
    /// The last drill, if it has failed.
    pub(crate) failed: Option<FailedDrill>,
    /// The marks that the drills reached, and how often.
    pub(crate) marks: BTreeMap<&'static str, u64>,
    /// A digest of each drill, for the run's trace hash.
    pub(crate) digests: Vec<u64>,
}

pub(crate) struct FailedDrill {
    pub(crate) failure: Failure,
    notes: Vec<Note>,
}

/// The names of the components.
pub fn component_names() -> impl Iterator<Item = &'static str> {
    COMPONENTS.iter().map(|component| component.name)
}

/// The names under which the drills fail.
pub(crate) fn invariant_names() -> impl Iterator<Item = &'static str> + Clone {
    COMPONENTS.iter().map(|component| component.invariant)
}

pub(crate) fn check_component(name: &str) -> Result<(), String> {
    if component_names().any(|known| known == name) {
        return Ok(());
    }
    let known = Vec::from_iter(component_names()).join(", ");
    Err(format!("there is no component '{name}': name one of {known}"))
}

impl Drills {
    pub(crate) fn new(component: Option<&str>, seed: u64, count: u32, shrinks: bool) -> Drills {
        let component = COMPONENTS.iter().find(|it| count > 0 && Some(it.name) == component);
        Drills { component, seed, count, shrinks }
    }

    /// No drills if their invariant is one of these.
    pub(crate) fn without(self, invariants: &[String]) -> Drills {
        let is_kept = |it: &&Component| !invariants.iter().any(|name| name == it.invariant);
        Drills { component: self.component.filter(is_kept), ..self }
    }

    /// Runs the drills, up to the first that fails.
    pub(crate) fn run(self) -> Drilled {
        let mut drilled = Drilled::default();
        let Some(component) = self.component else { return drilled };
        for number in 0..self.count {
            let mut drill = Drill::new(self.seed, number);
            let failure = component.judge(&mut drill);
            drilled.digests.push(drill.digest());
            for (mark, count) in drill.marks() {
                *drilled.marks.entry(mark).or_default() += count;
            }
            if let Some(failure) = failure {
                drilled.failed = Some(self.explain(component, &drill, failure));
                break;
            }
        }
        drilled
    }

    /// Whether one of the drills fails.
    pub(crate) fn fail(self) -> bool {
        Drills { shrinks: false, ..self }.run().failed.is_some()
    }

    /// Whether this is a failure of these drills, and not of the cluster.
    pub(crate) fn have_caused(self, failure: &Failure) -> bool {
        self.component.is_some_and(|component| failure.statement == component.statement)
    }

    /// The name of the component that the drills are of, if there are any.
    pub fn component_name(self) -> Option<&'static str> {
        self.component.map(|component| component.name)
    }

    fn explain(
        self,
        component: &Component,
        drill: &Drill,
        failure: quorate_drill_kit::Failure,
    ) -> FailedDrill {
        let steps = match self.shrinks {
            true => component.needed_steps(drill, &failure),
            false => drill.steps_taken(),
        };
        let Shrunk { notes, failure, time_ns } =
            component.repeat_with_notes(drill, &steps, failure);
        let failure =
            classify(component, failure).at(WorldTime::from_nanos(time_ns), notes.len() as u64);
        FailedDrill { failure, notes }
    }
}

fn classify(component: &Component, failure: quorate_drill_kit::Failure) -> Failure {
    let Component { invariant, statement, .. } = *component;
    match failure {
        quorate_drill_kit::Failure::Breach(breach) => {
            let message = breach.text.replace('\n', "\n  ");
            Failure::new(FailureKind::Invariant, invariant, statement, message)
                .in_case(Case::Named(breach.case))
        }
        quorate_drill_kit::Failure::Panic(panic) => {
            let mut failure = Failure::of_caught_panic(panic);
            failure.statement = statement.into();
            failure
        }
    }
}

impl FailedDrill {
    pub(crate) fn trace(&self) -> Vec<TraceEvent> {
        let events = self.notes.iter().zip(1..).map(|(note, step)| {
            let mut event =
                TraceEvent::of_world(note.time_ns, Kind::Note { text: note.text.clone() });
            event.step = Some(step);
            event
        });
        events.collect()
    }

    /// A drill's checks judge its answers at once, so its history has only notes.
    pub(crate) fn history(&self, header: &Header) -> History {
        let mut recorder = Recorder::new(header.model, header.source.clone());
        for note in &self.notes {
            recorder.note(Time(note.time_ns), &note.text);
        }
        recorder.into_history()
    }
}
