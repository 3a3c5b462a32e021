//! Models of the specification message by message.

mod frames;

use quorate_spec::messages::{ALWAYS, MessageStep, Messages, Mistake, Packed, State};

use crate::frames::{Frames, Path};
use crate::raft_configurations::Groups;
use crate::run_options::Request;
use crate::search::Model;
use crate::size_parameter::Parameter;

/// The model of this request.
pub(crate) fn model(request: &Request) -> Messages {
    let size = |parameter| request.sizes[&parameter];
    let groups = match request.model {
        "messages" => Groups::fixed(size(Parameter::Servers)),
        "handover" => Groups::handover(),
        other => unreachable!("{other} is no model of messages"),
    };
    let planted = Mistake::PLANTED.iter().find(|(name, _)| request.mistake == Some(*name));
    let mistake = planted.map_or(Mistake::None, |(_, mistake)| *mistake);
    let entries = usize::from(size(Parameter::Entries));
    let (terms, crashes) = (size(Parameter::Terms), size(Parameter::Crashes));
    Messages::new(terms, entries, crashes, &groups.voters(), groups.changes).with(mistake)
}

impl Model for Messages {
    type State = State;
    type Packed = Packed;
    type Step = MessageStep;

    fn initial(&self) -> State {
        Messages::initial(self)
    }

    fn steps(&self, state: &State, next: &mut Vec<(MessageStep, State)>) {
        Messages::steps(self, state, |step, after| next.push((step, after)));
    }

    fn pack(&self, state: &State) -> Packed {
        self.canonical(&self.without_spent_messages(state))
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
        Messages::marks(self).to_vec()
    }

    fn mark(&self, _: &State, step: MessageStep, _: &State) -> u32 {
        1 << step.mark()
    }

    fn preface(&self) -> String {
        "nobody has an entry (logs are shown as their entries' terms)".to_owned()
    }

    fn describe_step(&self, step: MessageStep) -> String {
        step.to_string()
    }

    fn describe_state(&self, state: &State) -> String {
        Messages::describe(self, state)
    }

    fn frames(&self, path: &Path<MessageStep, State>, violated: Option<&str>) -> Frames {
        frames::of(self, path, violated)
    }
}

#[cfg(test)]
mod tests;
