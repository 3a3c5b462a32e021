//! Finds the step that meets a schedule's [aim](Aim).
//!
//! The run itself shows what is rare: common pairs of states occur soon after the start, so one that
//! is new later on is a rare one. That needs no table of rates, and no knowledge of other runs.

use quorate_engine::{Nanos, NodeId};

use crate::schedule::Aim;
use crate::schedule::holds::STATES;

/// The bit of the state that follows those of the member.
pub(super) const STORE_WRITING: u32 = 1 << STATES.len();

/// A set of states has a bit for each of [`Aim::known_states`].
#[derive(Debug)]
pub(super) struct AimWatch {
    pub(super) at_leader: bool,
    after: Nanos,
    wanted: u32,
    skips_left: u32,
    /// For each state, the states that a member has been in at the same time.
    met: [u32; u32::BITS as usize],
    /// Each member's states after its last step.
    last: Vec<u32>,
}

impl AimWatch {
    pub(super) fn new(aim: &Aim, members: usize) -> AimWatch {
        let known = Aim::known_states().enumerate();
        let wanted = known.filter(|(_, name)| aim.states.iter().any(|state| state == name));
        AimWatch {
            at_leader: aim.at_leader,
            after: aim.after,
            wanted: wanted.map(|(bit, _)| 1 << bit).sum(),
            skips_left: aim.skips,
            met: Default::default(),
            last: vec![0; members],
        }
    }

    /// Whether a member's step meets the aim. A step in which the fault model does not allow the
    /// ending counts for nothing, so its states stay new.
    pub(super) fn is_met(
        &mut self,
        node: NodeId,
        states: u32,
        now: Nanos,
        is_allowed: impl FnOnce() -> bool,
    ) -> bool {
        let has_changed = std::mem::replace(&mut self.last[node.index()], states) != states;
        if !has_changed || !self.fits(states) || !is_allowed() {
            return false;
        }
        bits(states).for_each(|bit| self.met[bit] |= states);
        if now < self.after {
            return false;
        }
        let is_met = self.skips_left == 0;
        self.skips_left = self.skips_left.saturating_sub(1);
        is_met
    }

    fn fits(&self, states: u32) -> bool {
        match self.wanted {
            0 => bits(states).any(|bit| states & !self.met[bit] != 0),
            wanted => states & wanted == wanted,
        }
    }
}

pub(super) fn names(states: u32) -> Vec<String> {
    let known = Vec::from_iter(Aim::known_states());
    bits(states).map(|bit| known[bit].to_owned()).collect()
}

fn bits(states: u32) -> impl Iterator<Item = usize> {
    (0..u32::BITS as usize).filter(move |bit| states >> bit & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first of these steps, a second apart and of two members in turn, that meets the aim.
    fn first_met(aim: &Aim, steps: &[u32], allowed_from: u32) -> Option<u32> {
        let mut watch = AimWatch::new(aim, 2);
        (0..steps.len() as u32).find(|at| {
            let now = Nanos::from_secs((*at).into());
            watch.is_met(NodeId(at % 2), steps[*at as usize], now, || *at >= allowed_from)
        })
    }

    const STEPS: [u32; 7] = [0b011, 0b100, 0b001, 0b011, 0b101, 0b010, 0b111];

    #[test]
    fn an_aim_without_states_waits_for_a_pair_that_no_member_has_been_in() {
        let aim = Aim { after: Nanos::from_secs(2), ..Aim::default() };
        assert_eq!(first_met(&aim, &STEPS, 0), Some(4));
        assert_eq!(first_met(&Aim { skips: 1, ..aim.clone() }, &STEPS, 0), Some(6));
        assert_eq!(first_met(&Aim { skips: 2, ..aim.clone() }, &STEPS, 0), None);
        assert_eq!(first_met(&aim, &STEPS, 3), Some(3));
    }

    #[test]
    fn an_aim_with_states_waits_for_all_of_them() {
        let aim = Aim { states: names(0b011), after: Nanos::from_secs(1), ..Aim::default() };
        assert_eq!(first_met(&aim, &STEPS, 0), Some(3));
        assert_eq!(first_met(&aim, &STEPS, 4), Some(6));
    }
}
