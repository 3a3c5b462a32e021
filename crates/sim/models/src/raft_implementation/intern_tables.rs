//! Stores each member, message and set of messages once, under a small number.

use super::member::{Envelope, Environment, LocalEvent, Member};
use super::properties::member_index;
use super::properties::{Facts, History};
use crate::interner::{FoldMap, Interner};
use crate::raft_configurations::Groups;

/// An event at a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum InternedEvent {
    Message(u32),
    /// A message that arrives after an election timeout without a message from a leader.
    AfterTimeout(u32),
    Local(LocalEvent),
}

/// Sender and receiver of a message, and whether it asks for a vote.
#[derive(Clone, Copy, Debug)]
pub(super) struct Address {
    pub(super) from: u8,
    pub(super) to: u8,
    pub(super) asks_for_vote: bool,
}

pub(super) struct Tables {
    pub(super) members: Interner<Member>,
    /// For each member the facts that the properties check.
    pub(super) facts: Vec<Facts>,
    pub(super) envelopes: Interner<Envelope>,
    pub(super) addresses: Vec<Address>,
    /// Sets of messages, each in ascending order.
    pub(super) networks: Interner<Box<[u32]>>,
    pub(super) histories: Interner<History>,
    /// For a member and an event: the member after it, and the set of messages that it sends.
    transitions: FoldMap<(u32, InternedEvent), (u32, u32)>,
    /// The union of two sets of messages.
    unions: FoldMap<(u32, u32), u32>,
}

impl Tables {
    pub(super) fn new() -> Tables {
        let mut tables = Tables {
            members: Interner::new(),
            facts: Vec::new(),
            envelopes: Interner::new(),
            addresses: Vec::new(),
            networks: Interner::new(),
            histories: Interner::new(),
            transitions: FoldMap::default(),
            unions: FoldMap::default(),
        };
        tables.networks.add(Box::default());
        tables
    }

    pub(super) fn add_member(&mut self, member: Member, groups: &Groups) -> u32 {
        let facts = Facts::of(&member, groups);
        let (number, is_new) = self.members.add(member);
        if is_new {
            self.facts.push(facts);
        }
        number
    }

    pub(super) fn add_envelopes(&mut self, envelopes: Vec<Envelope>) -> u32 {
        let mut numbers: Vec<u32> =
            envelopes.into_iter().map(|envelope| self.add_envelope(envelope)).collect();
        numbers.sort_unstable();
        numbers.dedup();
        self.networks.add(numbers.into()).0
    }

    fn add_envelope(&mut self, envelope: Envelope) -> u32 {
        let message = &envelope.message;
        let address = Address {
            from: member_index(message.from),
            to: member_index(message.to),
            asks_for_vote: envelope.asks_for_vote(),
        };
        let (number, is_new) = self.envelopes.add(envelope);
        if is_new {
            self.addresses.push(address);
        }
        number
    }

    /// The member after an event, and the set of messages that it sends.
    pub(super) fn after(
        &mut self,
        member: u32,
        event: InternedEvent,
        environment: &Environment,
    ) -> (u32, u32) {
        if let Some(known) = self.transitions.get(&(member, event)) {
            return *known;
        }
        let mut sent = Vec::new();
        let mut after = self.members.get(member).clone();
        match event {
            InternedEvent::Message(envelope) | InternedEvent::AfterTimeout(envelope) => {
                let is_after_timeout = matches!(event, InternedEvent::AfterTimeout(_));
                after.receive(
                    self.envelopes.get(envelope),
                    is_after_timeout,
                    environment,
                    &mut sent,
                );
            }
            InternedEvent::Local(event) => after.handle(event, environment, &mut sent),
        }
        let made = (self.add_member(after, &environment.groups), self.add_envelopes(sent));
        self.transitions.insert((member, event), made);
        made
    }

    pub(super) fn union(&mut self, one: u32, other: u32) -> u32 {
        if other == 0 {
            return one;
        }
        if let Some(known) = self.unions.get(&(one, other)) {
            return *known;
        }
        let mut all = [&self.networks.get(one)[..], self.networks.get(other)].concat();
        all.sort_unstable();
        all.dedup();
        let union = self.networks.add(all.into()).0;
        self.unions.insert((one, other), union);
        union
    }
}
