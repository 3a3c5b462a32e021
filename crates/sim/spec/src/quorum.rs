//! What a quorum is, for every check: the specification, the models, the proof's tie, the
//! simulator's invariants and the drills.
//!
//! The store has a definition of its own, so that a mistake in it is none in the checks.

/// How many voters a group has, and how many of them agree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tally {
    /// The voters that agree.
    pub agreeing: u32,
    /// All voters.
    pub voters: u32,
}

impl Tally {
    /// Counts the voters for which `agrees` is true.
    pub fn of<T>(voters: impl IntoIterator<Item = T>, agrees: impl Fn(T) -> bool) -> Tally {
        let count = |Tally { agreeing, voters }, voter| Tally {
            agreeing: agreeing + u32::from(agrees(voter)),
            voters: voters + 1,
        };
        voters.into_iter().fold(Tally { agreeing: 0, voters: 0 }, count)
    }

    /// Counts in sets that have a bit for each server.
    #[must_use]
    pub const fn of_bits(voters: u64, agreeing: u64) -> Tally {
        Tally { agreeing: (voters & agreeing).count_ones(), voters: voters.count_ones() }
    }

    /// Whether enough agree. Without voters, nobody does.
    #[must_use]
    pub const fn is_majority(self) -> bool {
        self.agreeing >= majority(self.voters)
    }
}

/// The size of the smallest majority of so many voters.
#[must_use]
pub const fn majority(voters: u32) -> u32 {
    voters / 2 + 1
}

/// A quorum is a majority of the voters, and in a joint group also one of the `outgoing` voters.
#[must_use]
pub const fn is_quorum(voters: Tally, outgoing: Tally) -> bool {
    voters.is_majority() && (outgoing.voters == 0 || outgoing.is_majority())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_two_majorities_meet_and_no_smaller_sets_have_to() {
        for voters in 1..=9 {
            assert!(2 * majority(voters) > voters && 2 * (majority(voters) - 1) <= voters);
        }
    }

    #[test]
    fn a_joint_group_needs_both_of_its_halves() {
        let agree = |voters, outgoing, agreeing| {
            is_quorum(Tally::of_bits(voters, agreeing), Tally::of_bits(outgoing, agreeing))
        };
        assert!(agree(0b11100, 0, 0b01100));
        assert!(!agree(0b11100, 0b00111, 0b01100));
        assert!(!agree(0b11100, 0b00111, 0b00110));
        assert!(agree(0b11100, 0b00111, 0b01110));
        assert!(!agree(0, 0, 0b11111));
    }
}
