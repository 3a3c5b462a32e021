//! Models that run the shipped consensus core.
//!
//! The crate `quorate-raft` itself is the transition function, and a state holds whole
//! [`Raft`](quorate_raft::Raft)s. In [`per_message_model`], the network may deliver every message
//! that was ever sent, in any order. In [`per_round_model`], an election is one step, and so is an
//! exchange between a leader and one follower. [`liveness`] goes on from each state of that model.

mod describe_messages;
mod intern_tables;
pub(crate) mod liveness;
mod member;
#[cfg(test)]
pub(crate) mod member_events;
mod packed_log;
pub(crate) mod per_message_model;
pub(crate) mod per_round_model;
mod properties;
mod replica;
#[cfg(test)]
mod tests;

use quorate_raft::{NodeId, Options};
use quorate_spec::atomic::Servers;

use crate::raft_configurations::Groups;
use crate::run_options::Request;
use crate::size_parameter::Parameter;
use member::{Envelope, Environment, Member};
use properties::{Always, Budget, Facts};

/// The maximum number of members that a state holds.
const MAX_MEMBERS: usize = 5;

/// The part that both kinds of models share: the members, the possible events, and the properties.
struct Scenario {
    servers: usize,
    budget: Budget,
    environment: Environment,
    always: Vec<Always>,
}

impl Scenario {
    /// `may_be_slow` has no effect without crashes: slow disks would only add states.
    fn new(
        request: &Request,
        groups: Groups,
        reads: u8,
        may_be_slow: bool,
        options: Options,
    ) -> Scenario {
        let size = |parameter| request.sizes.get(&parameter).copied().unwrap_or(0);
        let budget = Budget {
            elections: size(Parameter::Elections),
            entries: size(Parameter::Entries),
            crashes: size(Parameter::Crashes),
            snapshots: size(Parameter::Snapshots),
            reads,
        };
        let everybody = groups.all.iter().fold(0, |all, group| all | group.members());
        Scenario {
            servers: (Servers::BITS - everybody.leading_zeros()) as usize,
            budget,
            environment: Environment {
                groups,
                has_slow_disks: may_be_slow && budget.crashes > 0,
                options,
            },
            always: properties::always(&budget),
        }
    }

    /// The founders of the group, the members that may join it, and their first messages.
    fn founders(&self) -> (Vec<Member>, Vec<Envelope>) {
        let founders = self.environment.groups.all[0].voters.voters;
        let mut sent = Vec::new();
        let member = |at| match founders >> at & 1 {
            1 => Member::founder(NodeId(at + 1), &self.environment, &mut sent),
            _ => Member::joiner(NodeId(at + 1), &self.environment, &mut sent),
        };
        ((0..self.servers as u64).map(member).collect(), sent)
    }

    /// Whether a member may campaign next. The first candidate is always n0 if all members are
    /// interchangeable.
    fn can_campaign(&self, member: u8, budget: &Budget) -> bool {
        let are_interchangeable =
            self.environment.groups.changes.is_empty() && budget.elections == self.budget.elections;
        budget.elections > 0 && (member == 0 || !are_interchangeable)
    }

    fn always(&self) -> Vec<&'static str> {
        self.always.iter().map(|(name, _)| *name).collect()
    }

    fn marks(&self) -> Vec<(&'static str, bool)> {
        properties::marks(&self.budget, &self.environment.groups)
    }

    fn preface(&self) -> String {
        let founders = self.environment.groups.all[0];
        format!("{founders} have [1], the entry of term 1 that founds their group")
    }
}

fn describe(members: &[&Facts]) -> String {
    let members = members.iter().enumerate().map(|(at, member)| {
        let leads = if member.leads { ", leads" } else { "" };
        let Facts { term, log, commit, .. } = member;
        format!("n{at} (term {term}{leads}) has {log}, of which {commit} committed")
    });
    members.collect::<Vec<_>>().join("; ")
}
