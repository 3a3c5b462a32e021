//! Models of the specification with atomic steps: one fixed group, and three with changes of the
//! group.

mod frames;

use quorate_spec::atomic::{ALWAYS, Atomic, AtomicStep, Mistake, Packed, State};

use crate::frames::{Frames, Path};
use crate::raft_configurations::Groups;
use crate::run_options::Request;
use crate::search::Model;
use crate::size_parameter::Parameter;

/// The model of this request.
pub(crate) fn model(request: &Request) -> Atomic {
    let size = |parameter| request.sizes[&parameter];
    let groups = match request.model {
        "raft" => Groups::fixed(size(Parameter::Servers)),
        "joint" => Groups::joint(),
        "growth" => Groups::growth(),
        "rivals" => Groups::rivals(),
        other => unreachable!("{other} is no model of atomic steps"),
    };
    let (terms, entries) = (size(Parameter::Terms), size(Parameter::Entries));
    let planted = Mistake::PLANTED.iter().find(|(name, _)| request.mistake == Some(*name));
    let mistake = planted.map_or(Mistake::None, |(_, mistake)| *mistake);
    Atomic::new(terms, usize::from(entries), &groups.voters(), groups.changes).with(mistake)
}

impl Model for Atomic {
    type State = State;
    type Packed = Packed;
    type Step = AtomicStep;

    fn initial(&self) -> State {
        Atomic::initial(self)
    }

    fn steps(&self, state: &State, next: &mut Vec<(AtomicStep, State)>) {
        Atomic::steps(self, state, |step, after| next.push((step, after)));
    }

    fn pack(&self, state: &State) -> Packed {
        self.canonical(*state).pack()
    }

    fn unpack(packed: Packed) -> State {
        packed.unpack()
    }

    fn always(&self) -> Vec<&'static str> {
        ALWAYS.iter().map(|(name, _)| *name).collect()
    }

    fn violations(&self, state: &State) -> u32 {
        let broken = ALWAYS.iter().enumerate().filter(|(_, (_, holds))| !holds(self, state));
        broken.fold(0, |all, (property, _)| all | 1 << property)
    }

    fn marks(&self) -> Vec<(&'static str, bool)> {
        Atomic::marks(self).to_vec()
    }

    fn mark(&self, _: &State, step: AtomicStep, _: &State) -> u32 {
        1 << step.mark()
    }

    fn preface(&self) -> String {
        let groups = self.describe_groups();
        format!("nobody has an entry (logs are shown as their entries' terms); {groups}")
    }

    fn describe_step(&self, step: AtomicStep) -> String {
        step.to_string()
    }

    fn describe_state(&self, state: &State) -> String {
        Atomic::describe(self, state)
    }

    fn frames(&self, path: &Path<AtomicStep, State>, violated: Option<&str>) -> Frames {
        frames::of(self, path, violated)
    }
}

#[cfg(test)]
mod tests;
