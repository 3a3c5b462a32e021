//! The states of a member at which the faults end early, so that what lasts begins in them.

use quorate_engine::{Nanos, NodeId};
use quorate_member::Member;
use serde::{Deserialize, Serialize};

use super::is_default;

/// The state in which the store's queue has a batch. It decides whether a hang takes effect at once.
const STORE_WRITING: &str = "store-writing";

/// More faults than these leave nothing of a simulated store.
const MAX_ROT: u32 = 1_000;

/// Ends the faults at a step of a member, which then suffers the [aftermath](super::Aftermath): its
/// disk hangs if the schedule has a hung disk, and otherwise it is absent if the schedule has absent
/// members. If no step meets the aim, the run ends like one without it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Aim {
    /// Whether the member leads.
    pub at_leader: bool,
    /// The transient states that the member is in. Without any, it is in a pair of states that no
    /// member of its role has been in before. What is still new late in a run is rare.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub states: Vec<String>,
    /// The earliest time.
    #[serde(rename = "after_ns")]
    pub after: Nanos,
    /// How many such steps pass first. Otherwise a state would hide those that always follow it.
    #[serde(skip_serializing_if = "is_default")]
    pub skips: u32,
    /// In how many places the member's store rots then.
    #[serde(skip_serializing_if = "is_default")]
    pub rot: u32,
    /// For how long it is cut off from its peers then, unless it has a fault that lasts. Its states
    /// would otherwise be over before it finds the rot.
    #[serde(rename = "cut_off_ns", skip_serializing_if = "is_default")]
    pub cut_off: Nanos,
    /// The record that rots then in all stores but one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_copy: Option<LastCopy>,
}

/// A record of which only one disk keeps a copy, as far as the fault model allows the damage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LastCopy {
    /// The member whose disk keeps it.
    pub keeper: NodeId,
    /// How many newer records that disk has, counted round if it has fewer.
    pub age: u32,
}

impl Aim {
    /// The states that an aim can name: a member's own, in their order, and last one of its disk.
    #[doc(hidden)]
    pub fn known_states() -> impl Iterator<Item = &'static str> {
        Member::TRANSIENT_STATES.iter().copied().chain([STORE_WRITING])
    }

    pub(crate) fn damages_disks(&self) -> bool {
        self.rot > 0 || self.last_copy.is_some()
    }

    pub(super) fn check(&self) -> Result<(), String> {
        if self.rot > MAX_ROT {
            return Err(format!("aftermath.aim.rot is {}: give at most {MAX_ROT}", self.rot));
        }
        let known = Vec::from_iter(Aim::known_states());
        match self.states.iter().find(|state| !known.contains(&state.as_str())) {
            Some(state) => Err(format!(
                "aftermath.aim: there is no state '{state}': name some of {}",
                known.join(", ")
            )),
            None => Ok(()),
        }
    }

    /// The aim as a line of a report.
    pub(crate) fn describe(&self) -> String {
        let role = if self.at_leader { "a leader" } else { "a follower" };
        let states = match self.states.is_empty() {
            true => "a new pair of states".to_owned(),
            false => self.states.join(" and "),
        };
        let mut text = format!("from {} on, the faults end once {role} is in {states}", self.after);
        if self.rot > 0 {
            text += ", and its store rots";
        }
        if self.cut_off > Nanos::ZERO {
            text += &format!(", and it is cut off for {} unless worse lasts", self.cut_off);
        }
        if let Some(LastCopy { keeper, .. }) = self.last_copy {
            text += &format!(", and a record rots everywhere but at {keeper}");
        }
        text
    }
}
