//! Counts in which roles, and with which features of a run, members have been in each transient state.
//!
//! A state is often dangerous only with one feature, as a new leader is with lease reads. If no
//! scenario has both, a campaign reaches the state and the feature, and still cannot find the mistake.
//!
//! Each combination is the coverage point `during:STATE/ROLE:FEATURE`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use quorate_engine::Fault;
use quorate_engine::campaign::MarkKind;
use quorate_member::Member;

use crate::schedule::Schedule;
use crate::schedule::holds::STATES;
use crate::schedule::syntax::named_enum;

named_enum! {
    #[derive(Clone, Copy)]
    enum Role {
        Leader => "leader",
        Voter => "voter",
        Learner => "learner",
    }
}

impl Role {
    /// A member outside the configuration counts as a learner, since it has no vote either.
    fn of(member: &Member) -> Role {
        let view = member.view();
        match view.role {
            quorate_raft::Role::Leader => Role::Leader,
            _ if view.configuration.is_voter(view.id) => Role::Voter,
            _ => Role::Learner,
        }
    }
}

named_enum! {
    #[derive(Clone, Copy)]
    enum Feature {
        Auth => "auth",
        LeaseReads => "lease-reads",
        Locks => "locks",
        Watches => "watches",
        Quota => "quota",
        AutoCompaction => "auto-compaction",
        Priorities => "priorities",
        ClockJumps => "clock-jumps",
        Damage => "damage",
    }
}

impl Feature {
    fn is_in(self, schedule: &Schedule) -> bool {
        let Schedule { cluster, clients, lockers, watchers, faults, .. } = schedule;
        match self {
            Feature::Auth => clients.iter().any(|client| client.user.is_some()),
            Feature::LeaseReads => cluster.lease.is_some(),
            Feature::Locks => !lockers.is_empty(),
            Feature::Watches => !watchers.is_empty(),
            Feature::Quota => cluster.quota.is_some(),
            Feature::AutoCompaction => cluster.retention.is_some(),
            Feature::Priorities => !cluster.priorities.is_empty(),
            Feature::ClockJumps => {
                faults.iter().any(|it| matches!(it.fault, Fault::ClockJump { .. }))
            }
            Feature::Damage => schedule.damages_disks(),
        }
    }
}

/// A transient state of a member in one role.
struct Situation {
    /// Such as `compacting/leader`.
    name: String,
    role: Role,
    state_bit: u32,
    marks: [String; Feature::ALL.len()],
}

static SITUATIONS: LazyLock<Vec<Situation>> = LazyLock::new(|| {
    let mut all = Vec::new();
    for (number, (state, ..)) in STATES.iter().enumerate() {
        for role in Role::ALL {
            let name = format!("{state}/{}", role.name());
            let marks =
                Feature::ALL.map(|it| MarkKind::Pair.key_of(&format!("{name}:{}", it.name())));
            all.push(Situation { name, role, state_bit: 1 << number, marks });
        }
    }
    all
});

/// For each role, the states that members have had in it during a run.
#[derive(Debug, Default)]
pub(crate) struct StatesByRole([u32; Role::ALL.len()]);

impl StatesByRole {
    pub(crate) fn note(&mut self, states: u32, member: &Member) {
        if states != 0 {
            self.0[Role::of(member) as usize] |= states;
        }
    }

    /// A mark for each state, role and feature that the run has combined.
    pub(crate) fn marks(&self, schedule: &Schedule) -> impl Iterator<Item = (&'static str, u64)> {
        let features = Feature::ALL.map(|feature| feature.is_in(schedule));
        let met = SITUATIONS.iter().filter(|it| self.0[it.role as usize] & it.state_bit != 0);
        let marks = met.flat_map(move |situation| situation.marks.iter().zip(features));
        marks.filter(|(_, is_on)| *is_on).map(|(mark, _)| (mark.as_str(), 1))
    }
}

/// Each feature for each state and role, with the number of runs that have combined them. It leaves
/// out a state in a role that never came, since many cannot. `reached` has a campaign's marks.
pub fn feature_pairs(reached: &BTreeMap<String, u64>) -> Vec<(&'static str, &'static str, u64)> {
    let runs = |mark: &String| reached.get(mark).copied().unwrap_or(0);
    let mut pairs = Vec::new();
    for situation in SITUATIONS.iter().filter(|it| it.marks.iter().any(|mark| runs(mark) > 0)) {
        for (feature, mark) in Feature::ALL.into_iter().zip(&situation.marks) {
            pairs.push((situation.name.as_str(), feature.name(), runs(mark)));
        }
    }
    pairs
}
