//! A path through a model as the picture of a cluster shows it: the members and the messages in
//! flight after each step.
//!
//! The models with atomic steps have no commit indexes, so an entry is shown as committed at each
//! member that has it. A counterexample of liveness goes on with the cluster after each timeout of
//! its fair run, and marks the last leaders and the members that lag behind them.

mod blame;
#[cfg(test)]
mod tests;

use quorate_spec::atomic::{Group, Log, Servers};
use quorate_trace::replica::{self, Replica};

/// The frames of a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frames {
    /// The initial state, one frame for each step, and one for each timeout of a fair run.
    pub all: Vec<Frame>,
    /// The members that show the violation; none if the frames do not tell.
    pub blamed: Vec<u32>,
}

/// The cluster after one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The step in words.
    pub step: String,
    /// By number.
    pub members: Vec<Replica>,
    /// The sender, the receiver and the text of each message in flight.
    pub messages: Vec<(u32, u32, String)>,
    /// The sender and the receiver of each link that carries nothing.
    pub cuts: Vec<(u32, u32)>,
}

/// A path that has been taken. Step `i` leads from state `i` to state `i + 1`.
pub(crate) struct Path<Step, State> {
    pub(crate) states: Vec<State>,
    pub(crate) steps: Vec<Step>,
    /// For each state, the way there in words.
    texts: Vec<String>,
}

/// A message of a path. A model's network keeps every message for ever, which would bury the few
/// that matter. So one is shown until the last step that receives it, or else in a single frame.
pub(crate) struct Flight {
    pub(crate) from: u8,
    pub(crate) to: u8,
    pub(crate) text: String,
    /// The first state that has it.
    pub(crate) sent: usize,
    /// The state from which the last step that receives it begins.
    pub(crate) received: Option<usize>,
}

impl<Step, State> Path<Step, State> {
    pub(crate) fn new(preface: String, initial: State) -> Self {
        Path { states: vec![initial], steps: Vec::new(), texts: vec![preface] }
    }

    pub(crate) fn push(&mut self, text: String, step: Step, after: State) {
        self.texts.push(text);
        self.steps.push(step);
        self.states.push(after);
    }

    pub(crate) fn end(&self) -> &State {
        self.states.last().expect("a path begins in a state")
    }

    /// `members` gets the steps up to a state, and that state.
    pub(crate) fn to_frames(
        &self,
        members: impl Fn(&[Step], &State) -> Vec<Replica>,
        flights: &[Flight],
        violated: Option<&str>,
    ) -> Frames {
        let frame = |(at, state)| {
            let is_under_way =
                |it: &&Flight| it.sent == at || it.sent < at && Some(at) <= it.received;
            let messages = flights.iter().filter(is_under_way);
            Frame {
                step: self.texts[at].clone(),
                members: members(&self.steps[..at], state),
                messages: messages
                    .map(|it| (it.from.into(), it.to.into(), it.text.clone()))
                    .collect(),
                cuts: Vec::new(),
            }
        };
        let all = Vec::from_iter(self.states.iter().enumerate().map(frame));
        let clusters = Vec::from_iter(all.iter().map(|frame| &frame.members[..]));
        let blamed = violated.map_or(Vec::new(), |property| blame::members(property, &clusters));
        Frames { all, blamed }
    }
}

/// A follower of the specification with this log, all of it durable, and this group in force.
pub(crate) fn replica_with(log: Log, group: Group) -> Replica {
    let numbers = |set: Servers| (0..Servers::BITS).filter(|at| set >> at & 1 == 1).collect();
    let group = replica::Group {
        index: log.group().1.map_or(0, |at| at as u64 + 1),
        voters: numbers(group.voters),
        outgoing: numbers(group.outgoing),
        learners: Vec::new(),
    };
    let mut replica = Replica { durable: log.len() as u64, group, ..Replica::default() };
    log.entries().for_each(|entry| replica.append(entry.term.into()));
    replica
}
