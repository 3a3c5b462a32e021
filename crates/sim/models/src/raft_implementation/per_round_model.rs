//! The shipped core in rounds: an election is one step, and so is an exchange between a leader and
//! one follower.
//!
//! This model has far fewer states than the one with messages, so that a search can cover groups of
//! five, and mistakes that take several elections to show. No message is in flight between two
//! steps. Messages that a step does not deliver are lost, and their senders learn of it.
//!
//! Two members count as equal if they differ only in their numbers of writes and heartbeats. A test
//! compares them with members that keep these numbers, to show that they have the same future.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_raft::{
    AppendOutcome, Body, HardState, LogIndex, Message, NodeId, Options, ProgressState, Raft, Role,
};
use quorate_spec::atomic::Servers;

use super::member::{Envelope, Environment, LocalEvent, Member};
#[cfg(test)]
use super::member_events::{MemberEvent, ReportsEvents};
use super::packed_log::Entries;
use super::properties::member_index;
use super::properties::{self, Facts, History};
use super::{MAX_MEMBERS, Scenario, describe, replica};
use crate::frames::{Frames, Path};
use crate::interner::{FoldMap, Interner};
use crate::raft_configurations::Groups;
use crate::run_options::Request;
use crate::search::Model;
use crate::size_parameter::Parameter;

/// A group of the shipped core.
pub(crate) struct Rounds {
    scenario: Scenario,
    /// Whether there are steps [`PerRoundStep::StandInVain`]. Only liveness needs them: a candidate
    /// that loses enables nobody else to do more.
    has_lost_elections: bool,
    in_transit: InTransit,
    /// The search fills the tables as it goes.
    tables: Mutex<Tables>,
}

/// What happens to each message on its way: nothing, but for a planted mistake.
type InTransit = fn(&mut Message);

/// A state: indexes into the tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct State {
    members: [u32; MAX_MEMBERS],
    history: u32,
}

impl State {
    /// The same for all states with these members.
    pub(super) fn without_history(self) -> State {
        State { history: 0, ..self }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum PerRoundStep {
    /// A member campaigns, and exchanges messages with these others, whose election timeout has
    /// passed as well.
    Elect { member: u8, with: Servers },
    /// Like `Elect`, but only the pre-votes arrive. The member is left alone in a later term.
    StandInVain { member: u8, with: Servers },
    /// A leader and one follower exchange messages until the follower has another entry, or lacks
    /// none.
    Replicate { leader: u8, follower: u8 },
    /// A local event at a member. Its messages are lost.
    Local { member: u8, event: LocalEvent },
}

impl PerRoundStep {
    /// The members that take part.
    fn participants(self) -> Servers {
        match self {
            PerRoundStep::Elect { member, with } | PerRoundStep::StandInVain { member, with } => {
                with | 1 << member
            }
            PerRoundStep::Replicate { leader, follower } => 1 << leader | 1 << follower,
            PerRoundStep::Local { member, .. } => 1 << member,
        }
    }
}

struct Tables {
    members: Interner<IdleMember>,
    facts: Vec<Facts>,
    histories: Interner<History>,
    /// Caches each step's effect on its participants; `u32::MAX` stands for the other members.
    results: FoldMap<(PerRoundStep, [u32; MAX_MEMBERS]), [u32; MAX_MEMBERS]>,
}

/// A member between two steps. Two members are equal if all state is equal that their future
/// depends on. That excludes the numbers of writes and of heartbeats, which only grow.
struct IdleMember {
    member: Member,
    key: Key,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Key {
    id: NodeId,
    term: u64,
    vote: Option<NodeId>,
    role: Role,
    log: Entries,
    /// The index before the first entry in memory.
    base: LogIndex,
    commit: LogIndex,
    applying: LogIndex,
    /// The hard state on its disk.
    durable: HardState,
    /// For each follower the match index, the next index, and the state of replication.
    progress: Vec<(LogIndex, LogIndex, ProgressState)>,
}

impl IdleMember {
    fn new(member: Member) -> IdleMember {
        let view = member.raft.view();
        let progress =
            view.progress.iter().map(|peer| (peer.matched, peer.next, peer.state.clone()));
        let key = Key {
            id: view.id,
            term: view.term.0,
            vote: view.vote,
            role: view.role,
            log: member.entries(),
            base: view.log.base(),
            commit: view.commit,
            applying: view.applying,
            durable: member.disk.hard_state,
            progress: progress.collect(),
        };
        IdleMember { member, key }
    }
}

impl PartialEq for IdleMember {
    fn eq(&self, other: &IdleMember) -> bool {
        self.key == other.key
    }
}

impl Eq for IdleMember {}

impl Hash for IdleMember {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.key.hash(state);
    }
}

/// The members that exchange messages in a step.
struct Exchange<'a> {
    environment: &'a Environment,
    in_transit: InTransit,
    /// `None` for members that take no part.
    members: [Option<Member>; MAX_MEMBERS],
    in_flight: VecDeque<Envelope>,
    #[cfg(test)]
    member_events: Vec<MemberEvent>,
}

impl Exchange<'_> {
    fn of(members: [Option<Member>; MAX_MEMBERS], model: &Rounds) -> Exchange<'_> {
        Exchange {
            environment: &model.scenario.environment,
            in_transit: model.in_transit,
            members,
            in_flight: VecDeque::new(),
            #[cfg(test)]
            member_events: Vec::new(),
        }
    }

    fn carry_out(&mut self, step: PerRoundStep) {
        match step {
            PerRoundStep::Elect { member, .. } => {
                self.handle(member, LocalEvent::Campaign);
                let is_of_election = |body: &Body| {
                    matches!(
                        body,
                        Body::PreVote { .. }
                            | Body::PreVoteReply { .. }
                            | Body::RequestVote { .. }
                            | Body::RequestVoteReply { .. }
                    )
                };
                self.deliver(is_of_election, |_| false);
            }
            PerRoundStep::StandInVain { member, .. } => {
                self.handle(member, LocalEvent::Campaign);
                let is_of_pre_vote =
                    |body: &Body| matches!(body, Body::PreVote { .. } | Body::PreVoteReply { .. });
                self.deliver(is_of_pre_vote, |_| false);
            }
            PerRoundStep::Replicate { leader, follower } => {
                // The exchange ends with the first acknowledgement of a new entry.
                let before = self.members[usize::from(follower)].as_ref().map(Member::entries);
                let old_len = before.map_or(0, Entries::len);
                self.handle(leader, LocalEvent::Heartbeat);
                self.deliver(
                    |_| true,
                    |envelope| match envelope.message.body {
                        Body::AppendReply(AppendOutcome::Accepted { matched }) => {
                            matched.0 as usize > old_len
                        }
                        _ => false,
                    },
                );
            }
            PerRoundStep::Local { member, event } => {
                self.handle(member, event);
                self.deliver(|_| false, |_| false);
            }
        }
    }

    fn handle(&mut self, member: u8, event: LocalEvent) {
        let member = self.members[usize::from(member)].as_mut().expect("it takes part");
        let mut sent = Vec::new();
        member.handle(event, self.environment, &mut sent);
        #[cfg(test)]
        self.member_events.push(member.event(&sent, event == LocalEvent::Crash));
        self.in_flight.extend(sent);
    }

    /// Delivers the messages for which `is_delivered` is true, in the order in which they were
    /// sent, until none is in flight or `ends` is true for a delivered one. The others are lost.
    fn deliver(
        &mut self,
        is_delivered: fn(&Body) -> bool,
        mut ends: impl FnMut(&Envelope) -> bool,
    ) {
        let mut lost = Vec::new();
        while let Some(mut envelope) = self.in_flight.pop_front() {
            (self.in_transit)(&mut envelope.message);
            let to = usize::from(member_index(envelope.message.to));
            match &mut self.members[to] {
                Some(member) if is_delivered(&envelope.message.body) => {
                    let mut sent = Vec::new();
                    member.receive(
                        &envelope,
                        envelope.asks_for_vote(),
                        self.environment,
                        &mut sent,
                    );
                    #[cfg(test)]
                    self.member_events.push(member.event(&sent, false));
                    self.in_flight.extend(sent);
                    if ends(&envelope) {
                        break;
                    }
                }
                _ => lost.push(envelope),
            }
        }
        lost.extend(self.in_flight.drain(..));
        for envelope in lost {
            let sender = self.members[usize::from(member_index(envelope.message.from))].as_mut();
            sender.expect("it sent the message").report_lost(&envelope);
        }
    }
}

impl Rounds {
    /// The model of this request.
    pub(crate) fn of(request: &Request) -> Rounds {
        let groups = match request.model {
            "core-raft" => Groups::fixed(request.sizes[&Parameter::Servers]),
            "core-joint" => Groups::joint(),
            "core-growth" => Groups::growth(),
            "core-rivals" => Groups::rivals(),
            "core-learners" => Groups::learners(),
            other => unreachable!("{other} is no model of rounds"),
        };
        Rounds::new(request, groups)
    }

    pub(super) fn new(request: &Request, groups: Groups) -> Rounds {
        let one_by_one =
            Options { max_entries_per_message: 1, max_inflight_messages: 1, ..Options::default() };
        Rounds {
            scenario: Scenario::new(request, groups, 0, false, one_by_one),
            has_lost_elections: false,
            in_transit: |_| {},
            tables: Mutex::new(Tables {
                members: Interner::new(),
                facts: Vec::new(),
                histories: Interner::new(),
                results: FoldMap::default(),
            }),
        }
    }

    pub(crate) fn with_lost_elections(self) -> Rounds {
        Rounds { has_lost_elections: true, ..self }
    }

    pub(super) fn with_in_transit(self, in_transit: InTransit) -> Rounds {
        Rounds { in_transit, ..self }
    }

    /// A copy of each member's core.
    pub(super) fn cores(&self, state: &State) -> Vec<Raft> {
        let tables = self.tables();
        let members = state.members[..self.scenario.servers].iter();
        members.map(|number| tables.members.get(*number).member.raft.clone()).collect()
    }

    fn tables(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn facts<'a>(&self, tables: &'a Tables, state: &State) -> Vec<&'a Facts> {
        state.members[..self.scenario.servers]
            .iter()
            .map(|id| &tables.facts[*id as usize])
            .collect()
    }

    /// The state after a step.
    fn after(&self, tables: &mut Tables, state: &State, step: PerRoundStep) -> State {
        let takes_part = |at: usize| step.participants() >> at & 1 == 1;
        let mut key = (step, state.members);
        for at in (0..MAX_MEMBERS).filter(|at| !takes_part(*at)) {
            key.1[at] = u32::MAX;
        }
        let members = match tables.results.get(&key) {
            Some(members) => *members,
            None => {
                let members = tables.carry_out(step, &key.1, self);
                tables.results.insert(key, members);
                members
            }
        };
        let before = *tables.histories.get(state.history);
        let mut history = before;
        history.budget.spend(match step {
            PerRoundStep::Elect { .. } | PerRoundStep::StandInVain { .. } => LocalEvent::Campaign,
            PerRoundStep::Replicate { .. } => LocalEvent::Heartbeat,
            PerRoundStep::Local { event, .. } => event,
        });
        let crashes = matches!(step, PerRoundStep::Local { event: LocalEvent::Crash, .. });
        let mut reached = *state;
        for at in (0..self.scenario.servers).filter(|at| takes_part(*at)) {
            reached.members[at] = members[at];
            let [was, is] =
                [state.members[at], members[at]].map(|number| &tables.facts[number as usize]);
            history.record(at as u8, was, is, crashes);
        }
        if history != before {
            reached.history = tables.histories.add(history).0;
        }
        reached
    }

    /// Takes random steps with members that keep their whole state, and compares them with the
    /// model's members after each step.
    #[cfg(test)]
    pub(super) fn compare_with_real_members(
        &self,
        steps: usize,
        mut choose: impl FnMut(usize) -> usize,
    ) {
        let mut state = self.initial();
        let mut members: [Option<Member>; MAX_MEMBERS] = Default::default();
        for (member, founder) in members.iter_mut().zip(self.scenario.founders().0) {
            *member = Some(founder);
        }
        for _ in 0..steps {
            let mut next = Vec::new();
            self.steps(&state, &mut next);
            if next.is_empty() {
                return;
            }
            let (step, after) = next.swap_remove(choose(next.len()));
            state = after;
            let mut apart = members.clone();
            for at in (0..MAX_MEMBERS).filter(|at| step.participants() >> at & 1 == 0) {
                apart[at] = None;
            }
            let mut exchange = Exchange::of(apart, self);
            exchange.carry_out(step);
            for (member, after) in members.iter_mut().zip(exchange.members) {
                *member = after.or(member.take());
            }
            let tables = self.tables();
            for (member, number) in members.iter().flatten().zip(state.members) {
                let real = IdleMember::new(member.clone()).key;
                assert_eq!(
                    real,
                    tables.members.get(number).key,
                    "after {}",
                    self.describe_step(step)
                );
            }
        }
    }

    /// The elections that `member` can win, each with a minimal set of others.
    fn elections(
        &self,
        tables: &mut Tables,
        state: &State,
        member: u8,
        next: &mut Vec<(PerRoundStep, State)>,
    ) {
        let everybody = (1u8 << self.scenario.servers) - 1;
        let mut won: Vec<Servers> = Vec::new();
        let mut sets: Vec<Servers> =
            (0..=everybody).filter(|with| with >> member & 1 == 0).collect();
        sets.sort_by_key(|with| with.count_ones());
        for with in sets {
            if won.iter().any(|fewer| fewer & with == *fewer) {
                continue;
            }
            let step = PerRoundStep::Elect { member, with };
            let after = self.after(tables, state, step);
            if tables.facts[after.members[usize::from(member)] as usize].leads {
                won.push(with);
                next.push((step, after));
            }
        }
    }

    /// The election that `member` loses, if those who do not lead give it enough pre-votes.
    fn lost_election(
        &self,
        tables: &mut Tables,
        state: &State,
        member: u8,
    ) -> Option<(PerRoundStep, State)> {
        let facts = self.facts(tables, state);
        let term = facts[usize::from(member)].term;
        let others = (0..).zip(facts).filter(|(other, facts)| *other != member && !facts.leads);
        let with = others.fold(0, |all, (other, _)| all | 1 << other);
        let step = PerRoundStep::StandInVain { member, with };
        let after = self.after(tables, state, step);
        (self.facts(tables, &after)[usize::from(member)].term > term).then_some((step, after))
    }
}

impl Tables {
    fn add(&mut self, member: Member, groups: &Groups) -> u32 {
        let facts = Facts::of(&member, groups);
        let (number, is_new) = self.members.add(IdleMember::new(member));
        if is_new {
            self.facts.push(facts);
        }
        number
    }

    /// The members after a step; `u32::MAX` stands for members that take no part.
    fn carry_out(
        &mut self,
        step: PerRoundStep,
        members: &[u32; MAX_MEMBERS],
        model: &Rounds,
    ) -> [u32; MAX_MEMBERS] {
        let member =
            |number: u32| (number != u32::MAX).then(|| self.members.get(number).member.clone());
        let mut exchange = Exchange::of(members.map(member), model);
        exchange.carry_out(step);
        exchange.members.map(|member| match member {
            Some(member) => self.add(member, &model.scenario.environment.groups),
            None => u32::MAX,
        })
    }
}

impl Model for Rounds {
    type State = State;
    type Packed = State;
    type Step = PerRoundStep;

    fn initial(&self) -> State {
        let mut tables = self.tables();
        let mut members = [0; MAX_MEMBERS];
        for (number, member) in members.iter_mut().zip(self.scenario.founders().0) {
            *number = tables.add(member, &self.scenario.environment.groups);
        }
        State { members, history: tables.histories.add(History::new(self.scenario.budget)).0 }
    }

    fn steps(&self, state: &State, next: &mut Vec<(PerRoundStep, State)>) {
        let tables = &mut *self.tables();
        let History { budget, committed, .. } = *tables.histories.get(state.history);
        for member in 0..self.scenario.servers as u8 {
            let number = state.members[usize::from(member)];
            let Facts { leads, group, .. } = tables.facts[number as usize];
            if !leads && self.scenario.can_campaign(member, &budget) {
                self.elections(tables, state, member, next);
                if self.has_lost_elections {
                    next.extend(self.lost_election(tables, state, member));
                }
            }
            let mut steps = Vec::new();
            if leads {
                let others = (0..self.scenario.servers as u8)
                    .filter(|other| *other != member && group.members() >> other & 1 == 1);
                steps.extend(
                    others.map(|follower| PerRoundStep::Replicate { leader: member, follower }),
                );
            }
            let events =
                budget.events(committed.len()).chain(self.scenario.environment.changes(group));
            let idle = &tables.members.get(number).member;
            let possible = events.filter(|event| idle.can(*event));
            steps.extend(possible.map(|event| PerRoundStep::Local { member, event }));
            for step in steps {
                let after = self.after(tables, state, step);
                if after != *state {
                    next.push((step, after));
                }
            }
        }
    }

    /// Any behaviour can be renamed so that, among interchangeable members, its first election has
    /// the candidate first, and then the voters.
    fn is_redundant(&self, state: &State, step: PerRoundStep) -> bool {
        let (PerRoundStep::Elect { member, with } | PerRoundStep::StandInVain { member, with }) =
            step
        else {
            return false;
        };
        let Scenario { servers, budget, environment, .. } = &self.scenario;
        let part = |at: u8| (at == member, with >> at & 1 == 1);
        let is_out_of_order =
            |at: u8| environment.groups.are_interchangeable(at - 1, at) && part(at - 1) < part(at);
        self.tables().histories.get(state.history).budget.elections == budget.elections
            && (1..*servers as u8).any(is_out_of_order)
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

    fn mark(&self, before: &State, step: PerRoundStep, after: &State) -> u32 {
        let tables = self.tables();
        let (is, was) = (self.facts(&tables, after), self.facts(&tables, before));
        let crashes = matches!(step, PerRoundStep::Local { event: LocalEvent::Crash, .. });
        let pairs = was.into_iter().zip(is);
        pairs.fold(0, |all, (was, is)| all | properties::mark(was, is, crashes))
    }

    fn preface(&self) -> String {
        self.scenario.preface()
    }

    fn describe_step(&self, step: PerRoundStep) -> String {
        match step {
            PerRoundStep::Elect { member, with } => {
                let others = (0..self.scenario.servers).filter(|at| with >> at & 1 == 1);
                let others: Vec<String> = others.map(|at| format!("n{at}")).collect();
                let with = match &others[..] {
                    [] => "nobody else".to_owned(),
                    _ => others.join(" "),
                };
                format!("n{member} is elected by itself and {with}")
            }
            PerRoundStep::StandInVain { member, .. } => {
                format!("n{member} stands, and its requests for votes are lost")
            }
            PerRoundStep::Replicate { leader, follower } => {
                format!("n{leader} replicates to n{follower}")
            }
            PerRoundStep::Local { member, event } => {
                format!("n{} {}", member, self.scenario.environment.describe(event))
            }
        }
    }

    fn describe_state(&self, state: &State) -> String {
        describe(&self.facts(&self.tables(), state))
    }

    fn frames(&self, path: &Path<PerRoundStep, State>, violated: Option<&str>) -> Frames {
        path.to_frames(
            |_, state| self.cores(state).iter().map(replica::of).collect(),
            &[],
            violated,
        )
    }
}

#[cfg(test)]
impl ReportsEvents for Rounds {
    fn members(&self) -> Vec<quorate_raft::Raft> {
        self.scenario.founders().0.into_iter().map(|member| member.raft).collect()
    }

    fn member_events(&self, before: &State, step: PerRoundStep) -> Vec<MemberEvent> {
        let tables = self.tables();
        let member = |at: usize| {
            let takes_part = step.participants() >> at & 1 == 1;
            takes_part.then(|| tables.members.get(before.members[at]).member.clone())
        };
        let mut exchange = Exchange::of(std::array::from_fn(member), self);
        exchange.carry_out(step);
        exchange.member_events
    }
}
