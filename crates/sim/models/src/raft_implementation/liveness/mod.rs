//! Liveness of the shipped core: whatever has happened, the cluster recovers once a majority stays
//! connected.
//!
//! A behaviour has two parts. The first is any path of the model in [rounds](Rounds), in which
//! candidates may also stand in vain. Its last step settles the [network], and begins the second
//! part: a [fair run](fair_run) with a clock, which has to meet the [goals]. The search tries that
//! from every state, with every network, and with each member as the quickest to stand.

mod fair_run;
mod goals;
mod mistake;
mod network;
#[cfg(test)]
mod tests;

use super::per_round_model::{self as rounds, Rounds};
use super::replica;
use crate::frames::{Frame, Frames, Path};
use crate::raft_configurations::Groups;
use crate::run_options::Request;
use crate::search::Model;
use fair_run::{FairRun, Fairness};
use goals::{Goal, Record};
use mistake::Mistake;
use network::Network;

/// A group of the shipped core, whose network may settle at any time.
pub(crate) struct Liveness {
    rounds: Rounds,
    /// All ways in which a behaviour may go on fairly.
    fair: Vec<Fairness>,
    mistake: Mistake,
    has_joint_group: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum State {
    Unsettled(rounds::State),
    /// It stands for the whole fair run from these members, and has no steps.
    Settled(rounds::State, Fairness),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LivenessStep {
    Round(rounds::PerRoundStep),
    Settle(Fairness),
}

impl Liveness {
    /// The model of this request.
    pub(crate) fn of(request: &Request) -> Liveness {
        // Any one server may be missing from each group of these models.
        let (groups, servers) = match request.model {
            "core-liveness" => (Groups::fixed(3), 3),
            "core-liveness-joint" => (Groups::replacement(), 4),
            other => unreachable!("{other} is no model of liveness"),
        };
        let mistake = Mistake::named(request.mistake);
        let orders = |network| (0..servers).map(move |quickest| Fairness { network, quickest });
        let has_joint_group = groups.voters().iter().any(|group| group.is_joint());
        Liveness {
            rounds: Rounds::new(request, groups)
                .with_lost_elections()
                .with_in_transit(mistake.in_transit()),
            fair: Network::all(servers).into_iter().flat_map(orders).collect(),
            mistake,
            has_joint_group,
        }
    }

    fn run_fairly(&self, start: &rounds::State, fairness: Fairness) -> Record {
        let mut run = FairRun::new(self.rounds.cores(start), fairness, self.mistake);
        Record::of(|| run.next_timeout())
    }
}

impl Model for Liveness {
    type State = State;
    type Packed = State;
    type Step = LivenessStep;

    fn initial(&self) -> State {
        State::Unsettled(self.rounds.initial())
    }

    fn steps(&self, state: &State, next: &mut Vec<(LivenessStep, State)>) {
        let State::Unsettled(state) = state else { return };
        let mut rounds = Vec::new();
        self.rounds.steps(state, &mut rounds);
        for (step, after) in rounds {
            next.push((LivenessStep::Round(step), State::Unsettled(after)));
        }
        for &fairness in &self.fair {
            next.push((
                LivenessStep::Settle(fairness),
                State::Settled(state.without_history(), fairness),
            ));
        }
    }

    fn is_redundant(&self, state: &State, step: LivenessStep) -> bool {
        match (state, step) {
            (State::Unsettled(state), LivenessStep::Round(step)) => {
                self.rounds.is_redundant(state, step)
            }
            _ => false,
        }
    }

    /// A walk ends when the network settles, so that has to be rare.
    fn weight(&self, step: LivenessStep, _: bool) -> u32 {
        match step {
            LivenessStep::Round(_) => 4 * self.fair.len() as u32,
            LivenessStep::Settle(_) => 2,
        }
    }

    fn pack(&self, state: &State) -> State {
        *state
    }

    fn unpack(packed: State) -> State {
        packed
    }

    /// Without a joint group, "holds" would say nothing about the last goal.
    fn always(&self) -> Vec<&'static str> {
        let can_be_missed = |goal: &Goal| *goal != Goal::JointGroupIsLeft || self.has_joint_group;
        Goal::ALL.into_iter().filter(can_be_missed).map(Goal::name).collect()
    }

    fn violations(&self, state: &State) -> u32 {
        let State::Settled(start, fairness) = state else { return 0 };
        self.run_fairly(start, *fairness).missed().map_or(0, |goal| 1 << goal as u32)
    }

    fn marks(&self) -> Vec<(&'static str, bool)> {
        let own = [("the network settles", true), ("a member stands in vain", true)];
        [own.into(), self.rounds.marks()].concat()
    }

    fn mark(&self, before: &State, step: LivenessStep, after: &State) -> u32 {
        match (before, step, after) {
            (State::Unsettled(before), LivenessStep::Round(step), State::Unsettled(after)) => {
                let is_in_vain = matches!(step, rounds::PerRoundStep::StandInVain { .. });
                u32::from(is_in_vain) << 1 | self.rounds.mark(before, step, after) << 2
            }
            _ => 1,
        }
    }

    fn preface(&self) -> String {
        self.rounds.preface()
    }

    fn describe_step(&self, step: LivenessStep) -> String {
        match step {
            LivenessStep::Round(step) => self.rounds.describe_step(step),
            LivenessStep::Settle(Fairness { network, quickest }) => {
                format!("from now on {network}; n{quickest} is the quickest to stand")
            }
        }
    }

    fn describe_state(&self, state: &State) -> String {
        match state {
            State::Unsettled(state) => self.rounds.describe_state(state),
            State::Settled(start, fairness) => {
                let record = self.run_fairly(start, *fairness);
                format!("{}\n{record}", self.rounds.describe_state(start))
            }
        }
    }

    fn frames(&self, path: &Path<LivenessStep, State>, violated: Option<&str>) -> Frames {
        let members = |_: &[LivenessStep], state: &State| {
            let (State::Unsettled(state) | State::Settled(state, _)) = state;
            self.rounds.cores(state).iter().map(replica::of).collect()
        };
        let mut frames = path.to_frames(members, &[], None);
        let State::Settled(start, fairness) = path.end() else { return frames };
        let mut run = FairRun::new(self.rounds.cores(start), *fairness, self.mistake);
        let servers = run.cores().len() as u8;
        let settled = frames.all.last_mut().expect("a path begins in a state");
        settled.cuts = fairness.network.cuts(servers, 0);
        let mut number = 0;
        let record = Record::of(|| {
            let timeout = run.next_timeout();
            number += 1;
            frames.all.push(Frame {
                step: format!("timeout {number}: {}", goals::describe(&timeout)),
                members: run.cores().iter().map(replica::of).collect(),
                messages: Vec::new(),
                cuts: fairness.network.cuts(servers, number - 1),
            });
            timeout
        });
        if violated.is_some() {
            frames.blamed = record.blamed();
        }
        frames
    }
}
