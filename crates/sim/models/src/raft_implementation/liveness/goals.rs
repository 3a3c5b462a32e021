//! What a fair run has to achieve, and how soon.
//!
//! Terms and logs grow without bound, so no search can follow a run for ever. "Eventually, and from
//! then on" therefore has two bounds: [`TIMEOUTS_TO_RECOVER`] and [`TIMEOUTS_TO_LAST`].
//!
//! | goal | a mistake that breaks it |
//! | --- | --- |
//! | LeaderIsElected | `only-voters-stand`, `skips-pre-vote` |
//! | LeaderStays | `skips-pre-vote` |
//! | EntryIsCommitted | `skips-check-quorum` |
//! | JointGroupIsLeft | `drops-auto-leave` |

use std::collections::BTreeSet;
use std::fmt;

use quorate_raft::{LogIndex, Term};

use super::network::FLAP_TIMEOUTS;

/// The election timeouts that may pass before the goals have to be met.
const TIMEOUTS_TO_RECOVER: usize = 8;
/// The election timeouts in a row for which they have to be met. They span two periods of a
/// flapping server, so that it is cut off from a leader and comes back, whenever they begin.
const TIMEOUTS_TO_LAST: usize = 2 * (FLAP_TIMEOUTS as usize + 1) + 1;

/// The goals. Each makes sense only if those before it are met.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Goal {
    LeaderIsElected,
    /// The same leader, in the same term.
    LeaderStays,
    /// The leader commits each entry, and the members that are linked to it learn that.
    EntryIsCommitted,
    JointGroupIsLeft,
}

impl Goal {
    pub(super) const ALL: [Goal; 4] =
        [Goal::LeaderIsElected, Goal::LeaderStays, Goal::EntryIsCommitted, Goal::JointGroupIsLeft];

    pub(super) fn name(self) -> &'static str {
        match self {
            Goal::LeaderIsElected => "LeaderIsElected",
            Goal::LeaderStays => "LeaderStays",
            Goal::EntryIsCommitted => "EntryIsCommitted",
            Goal::JointGroupIsLeft => "JointGroupIsLeft",
        }
    }

    fn is_met(self, timeouts: &[Timeout]) -> bool {
        let leadership = |timeout: &Timeout| timeout.map(|leader| (leader.member, leader.term));
        let mut leaders = timeouts.iter().flatten();
        match self {
            Goal::LeaderIsElected => leaders.next().is_some(),
            Goal::LeaderStays => {
                timeouts.windows(2).all(|pair| leadership(&pair[0]) == leadership(&pair[1]))
            }
            Goal::EntryIsCommitted => {
                // A leader that refuses all entries has nothing uncommitted either.
                leaders.clone().is_sorted_by(|earlier, later| earlier.commit < later.commit)
                    && leaders.all(|leader| leader.has_committed_all && leader.lagging.is_none())
            }
            Goal::JointGroupIsLeft => leaders.all(|leader| !leader.is_joint),
        }
    }
}

/// The end of an election timeout: the leader of the latest term, if anybody leads.
pub(super) type Timeout = Option<Leader>;

#[derive(Clone, Copy, Debug)]
pub(super) struct Leader {
    pub(super) member: u8,
    pub(super) term: Term,
    pub(super) commit: LogIndex,
    pub(super) has_committed_all: bool,
    /// A member of its group that is linked to it, and lacks its commit index.
    pub(super) lagging: Option<u8>,
    pub(super) is_joint: bool,
}

/// The election timeouts of a fair run.
pub(super) struct Record(Vec<Timeout>);

impl Record {
    /// Follows a run until it has met all goals, or its time is over.
    pub(super) fn of(mut next_timeout: impl FnMut() -> Timeout) -> Record {
        let mut record = Record((0..TIMEOUTS_TO_LAST).map(|_| next_timeout()).collect());
        while record.missed().is_some() && record.0.len() < TIMEOUTS_TO_RECOVER + TIMEOUTS_TO_LAST {
            record.0.push(next_timeout());
        }
        record
    }

    /// The first goal that the last timeouts do not meet.
    pub(super) fn missed(&self) -> Option<Goal> {
        Goal::ALL.into_iter().find(|goal| !goal.is_met(self.last()))
    }

    /// The leaders of the last timeouts, and the members that lag behind them.
    pub(super) fn blamed(&self) -> Vec<u32> {
        let members = self.last().iter().flatten().flat_map(|it| [Some(it.member), it.lagging]);
        BTreeSet::from_iter(members.flatten()).into_iter().map(u32::from).collect()
    }

    fn last(&self) -> &[Timeout] {
        &self.0[self.0.len() - TIMEOUTS_TO_LAST..]
    }
}

pub(super) fn describe(timeout: &Timeout) -> String {
    timeout.map_or_else(|| "nobody leads".to_owned(), |leader| leader.to_string())
}

impl fmt::Display for Record {
    /// A line for each stretch of timeouts that end alike.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let timeouts: Vec<(usize, String)> = (1..).zip(self.0.iter().map(describe)).collect();
        let stretches = timeouts.chunk_by(|(_, one), (_, other)| one == other);
        let lines = stretches.map(|stretch| match stretch {
            [(first, text), .., (last, _)] => format!("timeouts {first} to {last}: {text}"),
            [(only, text)] => format!("timeout {only}: {text}"),
            [] => unreachable!("a stretch is not empty"),
        });
        f.write_str(&lines.collect::<Vec<_>>().join("\n"))
    }
}

impl fmt::Display for Leader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let group = if self.is_joint { " a joint group" } else { "" };
        write!(f, "n{} leads{group} in term {}, ", self.member, self.term)?;
        match (self.has_committed_all, self.lagging) {
            (false, _) => write!(f, "and commits nothing after entry {}", self.commit),
            (true, Some(lagging)) => write!(f, "and n{lagging} lacks what it commits"),
            (true, None) => f.write_str("and has committed all its entries"),
        }
    }
}
