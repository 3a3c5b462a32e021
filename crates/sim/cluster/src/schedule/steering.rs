//! A schedule with what a person has done to its run.
//!
//! An entry of a schedule can change a run from its start: members are configured for the faults
//! that will come, and a further client renumbers the nodes. An [`Intervention`] is known to nobody
//! before its time, so all earlier steps stay as they were.

use quorate_engine::{NodeId, ScheduledFault, WorldTime};
use serde::{Deserialize, Serialize};

use super::{LockerPlan, OperatorAction, PlannedChange, PlannedOperation, Schedule};

/// Each request has a client of its own, and the links between all nodes take memory.
const MAX_INTERVENTIONS: usize = 200;

/// A schedule, and the interventions in its run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Steered {
    /// In the order in which they were made, which need not be that of their times.
    #[serde(default, rename = "intervention")]
    pub interventions: Vec<Intervention>,
    /// The schedule.
    pub plan: Schedule,
}

/// Something that a person does to a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum Intervention {
    /// A fault.
    Fault(ScheduledFault),
    /// The loss of a message that is in flight.
    Drop {
        /// When it is lost.
        #[serde(rename = "at_ns")]
        at: WorldTime,
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// Its number among the messages of that link.
        number: u64,
    },
    /// A new client's request. Its time counts from the start of the run.
    Request(PlannedOperation),
    /// An action of the operator, as soon as that has finished the present one.
    Change(PlannedChange),
    /// A new client asks one member for a change of the membership, once, and waits for nothing.
    Proposal {
        /// The member that is asked.
        member: NodeId,
        /// The change, and its time.
        change: PlannedChange,
    },
    /// A new client that takes a lock.
    Locker(LockerPlan),
}

impl Intervention {
    /// When it happens.
    pub fn at(&self) -> WorldTime {
        match self {
            Intervention::Fault(ScheduledFault { at, .. }) | Intervention::Drop { at, .. } => *at,
            Intervention::Request(request) => WorldTime::ZERO + request.think,
            Intervention::Change(change) | Intervention::Proposal { change, .. } => {
                WorldTime::ZERO + change.not_before
            }
            Intervention::Locker(locker) => WorldTime::ZERO + locker.begin_at,
        }
    }

    /// What happens, with the nodes that `name` names.
    pub fn describe(&self, name: &dyn Fn(NodeId) -> String) -> String {
        match self {
            Intervention::Fault(scheduled) => scheduled.fault.describe(name),
            Intervention::Drop { from, to, .. } => {
                format!("drop a message from {} to {}", name(*from), name(*to))
            }
            Intervention::Request(request) => format!("ask {}: {}", request.member, request.action),
            Intervention::Change(change) => format!("the operator: {}", change.action.in_words()),
            Intervention::Proposal { member, change } => format!("ask {member}: {}", change.action),
            Intervention::Locker(locker) => {
                format!("ask {} for lock {}", locker.member, locker.name)
            }
        }
    }

    /// `nodes` is the number of all nodes of the run.
    fn check(&self, plan: &Schedule, nodes: usize) -> Result<(), String> {
        let heal_at = plan.phases.heal_at;
        if self.at() >= WorldTime::ZERO + heal_at {
            return Err(format!("from {heal_at} on, the cluster has to recover: act before that"));
        }
        let members = plan.cluster.member_nodes() as usize;
        let (named, limit) = match self {
            Intervention::Fault(ScheduledFault { on: Some(_), .. }) => {
                return Err("it cannot wait for a moment: leave out 'on'".to_owned());
            }
            Intervention::Fault(scheduled) => {
                super::check_names(scheduled)?;
                let has_disk = vec![true; members];
                return scheduled.check(WorldTime::ZERO, &has_disk).map_err(|it| it.to_string());
            }
            Intervention::Change(PlannedChange {
                action: OperatorAction::ReplaceDisk(_), ..
            }) => return Err("only the plan's operator can replace a disk".to_owned()),
            Intervention::Drop { from, to, .. } => (vec![*from, *to], nodes),
            Intervention::Request(request) => (vec![request.member], members),
            Intervention::Change(change) => (change.action.members(), members),
            Intervention::Proposal { change: PlannedChange { action, .. }, .. }
                if action.changes().is_empty() && *action != OperatorAction::Leave =>
            {
                return Err("that changes no membership: leave it to the operator".to_owned());
            }
            Intervention::Proposal { member, change } => {
                ([vec![*member], change.action.members()].concat(), members)
            }
            Intervention::Locker(locker) => {
                locker.check()?;
                (vec![locker.member], members)
            }
        };
        match named.into_iter().find(|node| node.index() >= limit) {
            Some(node) => Err(format!("there is no {node}: name one of n0 to n{}", limit - 1)),
            None => Ok(()),
        }
    }
}

impl From<Schedule> for Steered {
    fn from(plan: Schedule) -> Steered {
        Steered { interventions: Vec::new(), plan }
    }
}

/// Checks interventions in a valid schedule, whose run has so many `nodes`.
pub(crate) fn check(
    plan: &Schedule,
    interventions: &[Intervention],
    nodes: usize,
) -> Result<(), String> {
    if interventions.len() > MAX_INTERVENTIONS {
        return Err(format!("a run can have at most {MAX_INTERVENTIONS} interventions"));
    }
    interventions.iter().try_for_each(|it| {
        let described = || it.describe(&|node| node.to_string());
        it.check(plan, nodes).map_err(|why| format!("'{}' at {}: {why}", described(), it.at()))
    })
}
