//! The shipped core message by message.
//!
//! The network may deliver every message that was ever sent, in any order, repeatedly or never;
//! disks may be slow; members may take snapshots, crash and restart, and the group may change.
//! States hold whole members, so that equal states have equal futures by construction.
//!
//! Many states consist of few different members, messages and sets of messages. So tables store
//! each of these once, and the effect of each event on a member once, and a state is a handful of
//! numbers.

use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_raft::Options;

use super::intern_tables::{Address, InternedEvent, Tables};
use super::member::LocalEvent;
#[cfg(test)]
use super::member_events::{MemberEvent, ReportsEvents};
use super::properties::{self, Facts, History};
use super::{MAX_MEMBERS, Scenario, describe, replica};
use crate::frames::{Flight, Frames, Path};
use crate::raft_configurations::Groups;
use crate::run_options::Request;
use crate::search::Model;
use crate::size_parameter::Parameter;

/// Walks clear the tables once they hold this many sets of messages, a few hundred megabytes.
const MAX_NETWORKS: usize = 50_000;

/// A group of the shipped core.
pub(crate) struct Core {
    scenario: Scenario,
    /// The search fills the tables as it goes.
    tables: Mutex<Tables>,
}

/// A state: indexes into the tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct State {
    members: [u32; MAX_MEMBERS],
    /// The set of all messages that were ever sent.
    network: u32,
    history: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct PerMessageStep {
    member: u8,
    /// The sender of the message, or the member itself for a local event.
    from: u8,
    event: InternedEvent,
}

impl Core {
    /// The model of this request.
    pub(crate) fn of(request: &Request) -> Core {
        let groups = match request.model {
            "core-messages" => Groups::fixed(request.sizes[&Parameter::Servers]),
            "core-handover" => Groups::handover(),
            other => unreachable!("{other} is no model of the core's messages"),
        };
        // One message in flight for each follower, so that there are few orders of messages.
        let options = Options { max_inflight_messages: 1, ..Options::default() };
        let scenario = Scenario::new(request, groups, 1, true, options);
        Core { scenario, tables: Mutex::new(Tables::new()) }
    }

    fn facts<'a>(&self, tables: &'a Tables, state: &State) -> Vec<&'a Facts> {
        state.members[..self.scenario.servers]
            .iter()
            .map(|id| &tables.facts[*id as usize])
            .collect()
    }

    fn tables(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// All events that are possible in a state.
    fn events(&self, tables: &Tables, state: &State) -> Vec<PerMessageStep> {
        let history = tables.histories.get(state.history);
        let events: Vec<LocalEvent> = history.budget.events(history.committed.len()).collect();
        let mut steps = Vec::with_capacity(64);
        for (at, number) in (0..).zip(&state.members[..self.scenario.servers]) {
            let member = tables.members.get(*number);
            let group = tables.facts[*number as usize].group;
            let stands =
                self.scenario.can_campaign(at, &history.budget).then_some(LocalEvent::Campaign);
            let all = stands.into_iter().chain(events.iter().copied());
            let all = all.chain(self.scenario.environment.changes(group));
            let events = all.filter(|event| member.can(*event)).map(InternedEvent::Local);
            steps.extend(events.map(|event| PerMessageStep { member: at, from: at, event }));
        }
        for envelope in tables.networks.get(state.network) {
            let Address { from, to: member, asks_for_vote } = tables.addresses[*envelope as usize];
            steps.push(PerMessageStep { member, from, event: InternedEvent::Message(*envelope) });
            // A member ignores requests for votes unless its election timeout has passed.
            if asks_for_vote {
                steps.push(PerMessageStep {
                    member,
                    from,
                    event: InternedEvent::AfterTimeout(*envelope),
                });
            }
        }
        steps
    }

    /// The state after a step.
    fn after(&self, tables: &mut Tables, state: &State, step: PerMessageStep) -> State {
        let PerMessageStep { member, event, .. } = step;
        let at = usize::from(member);
        let (after, sent) = tables.after(state.members[at], event, &self.scenario.environment);
        let before = *tables.histories.get(state.history);
        let mut history = before;
        if let InternedEvent::Local(local) = event {
            history.budget.spend(local);
        }
        let crashes = event == InternedEvent::Local(LocalEvent::Crash);
        let [was, is] = [state.members[at], after].map(|number| &tables.facts[number as usize]);
        history.record(member, was, is, crashes);
        let network = tables.union(state.network, sent);
        let history =
            if history == before { state.history } else { tables.histories.add(history).0 };
        let mut reached = State { network, history, ..*state };
        reached.members[at] = after;
        reached
    }
}

impl Model for Core {
    type State = State;
    type Packed = State;
    type Step = PerMessageStep;

    fn initial(&self) -> State {
        let mut tables = self.tables();
        let (founders, sent) = self.scenario.founders();
        let mut members = [0; MAX_MEMBERS];
        for (number, member) in members.iter_mut().zip(founders) {
            *number = tables.add_member(member, &self.scenario.environment.groups);
        }
        let network = tables.add_envelopes(sent);
        let history = tables.histories.add(History::new(self.scenario.budget)).0;
        State { members, network, history }
    }

    fn steps(&self, state: &State, next: &mut Vec<(PerMessageStep, State)>) {
        let tables = &mut *self.tables();
        for step in self.events(tables, state) {
            let reached = self.after(tables, state, step);
            if reached != *state {
                next.push((step, reached));
            }
        }
    }

    fn take_step(
        &self,
        state: &State,
        choose: &mut dyn FnMut(&[PerMessageStep]) -> Option<usize>,
    ) -> Option<(PerMessageStep, State)> {
        let tables = &mut *self.tables();
        let steps = self.events(tables, state);
        let step = steps[choose(&steps)?];
        Some((step, self.after(tables, state, step)))
    }

    fn weight(&self, step: PerMessageStep, again: bool) -> u32 {
        match step.event {
            InternedEvent::Message(_) | InternedEvent::AfterTimeout(_) if again => 1,
            InternedEvent::Message(_) => 32,
            InternedEvent::AfterTimeout(_) => 16,
            InternedEvent::Local(LocalEvent::Write) => 32,
            InternedEvent::Local(LocalEvent::Campaign | LocalEvent::Crash) => 4,
            InternedEvent::Local(_) => 8,
        }
    }

    fn participants(&self, step: PerMessageStep) -> u16 {
        match step.event {
            InternedEvent::Local(LocalEvent::Write) => {
                1 << (MAX_MEMBERS + usize::from(step.member))
            }
            _ => 1 << step.from | 1 << step.member,
        }
    }

    fn pack(&self, state: &State) -> State {
        *state
    }

    fn unpack(packed: State) -> State {
        packed
    }

    fn always(&self) -> Vec<&'static str> {
        self.scenario.always()
    }

    fn violations(&self, state: &State) -> u32 {
        let tables = self.tables();
        properties::violations(
            &self.scenario.always,
            &self.facts(&tables, state),
            tables.histories.get(state.history),
        )
    }

    fn marks(&self) -> Vec<(&'static str, bool)> {
        self.scenario.marks()
    }

    fn mark(&self, before: &State, step: PerMessageStep, after: &State) -> u32 {
        let tables = self.tables();
        let at = usize::from(step.member);
        let facts = |state: &State| &tables.facts[state.members[at] as usize];
        let crashes = step.event == InternedEvent::Local(LocalEvent::Crash);
        properties::mark(facts(before), facts(after), crashes)
    }

    fn preface(&self) -> String {
        self.scenario.preface()
    }

    fn describe_step(&self, step: PerMessageStep) -> String {
        let tables = self.tables();
        let member = format!("n{}", step.member);
        match step.event {
            InternedEvent::Message(envelope) => {
                format!("{member} receives {}", tables.envelopes.get(envelope))
            }
            InternedEvent::AfterTimeout(envelope) => {
                let envelope = tables.envelopes.get(envelope);
                format!("{member} hears of no leader for a while, and receives {envelope}")
            }
            InternedEvent::Local(event) => {
                format!("{member} {}", self.scenario.environment.describe(event))
            }
        }
    }

    fn describe_state(&self, state: &State) -> String {
        describe(&self.facts(&self.tables(), state))
    }

    fn frames(&self, path: &Path<PerMessageStep, State>, violated: Option<&str>) -> Frames {
        let tables = self.tables();
        let members = |_: &[PerMessageStep], state: &State| {
            let numbers = state.members[..self.scenario.servers].iter();
            numbers.map(|number| replica::of(&tables.members.get(*number).raft)).collect()
        };
        let flight = |&number: &u32| {
            let Address { from, to, .. } = tables.addresses[number as usize];
            let lacks = |state: &&State| !tables.networks.get(state.network).contains(&number);
            let deliveries = [InternedEvent::Message(number), InternedEvent::AfterTimeout(number)];
            Flight {
                from,
                to,
                text: tables.envelopes.get(number).contents().to_string(),
                sent: path.states.iter().take_while(lacks).count(),
                received: path.steps.iter().rposition(|step| deliveries.contains(&step.event)),
            }
        };
        let flights = Vec::from_iter(tables.networks.get(path.end().network).iter().map(flight));
        path.to_frames(members, &flights, violated)
    }

    fn release_memory(&mut self) {
        let tables = self.tables.get_mut().unwrap_or_else(PoisonError::into_inner);
        if tables.networks.len() > MAX_NETWORKS {
            *tables = Tables::new();
        }
    }
}

#[cfg(test)]
impl ReportsEvents for Core {
    fn members(&self) -> Vec<quorate_raft::Raft> {
        self.scenario.founders().0.into_iter().map(|member| member.raft).collect()
    }

    fn member_events(&self, before: &State, step: PerMessageStep) -> Vec<MemberEvent> {
        let tables = &mut *self.tables();
        let member = before.members[usize::from(step.member)];
        let (after, sent) = tables.after(member, step.event, &self.scenario.environment);
        let sent = tables.networks.get(sent).iter();
        let sent = Vec::from_iter(sent.map(|envelope| tables.envelopes.get(*envelope).clone()));
        let is_crash = step.event == InternedEvent::Local(LocalEvent::Crash);
        vec![tables.members.get(after).event(&sent, is_crash)]
    }
}
