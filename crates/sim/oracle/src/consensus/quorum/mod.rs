//! Raft configurations ("groups") and their quorums, implemented independently for the checks.
//!
//! A checker that shared raft's configurations would share their mistakes. So this module reads
//! changes from the entries' payloads. It keeps sets of members as bits, and takes its quorums from
//! the specification.

use std::fmt;
use std::iter::successors;

use bytes::Bytes;
use prost::Message;
use quorate_proto::raftpb::{ConfChangeTransition, ConfChangeType, ConfChangeV2};
use quorate_raft::{Configuration, NodeId as RaftId};
use quorate_spec::quorum::{Tally, is_quorum, majority};
use quorate_trace::Entity;
use quorate_world::NodeId;

use crate::mention::Mention;

/// A set of members: bit n is node n.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Members([u64; WORDS]);

/// Enough bits for the nodes of the largest schedule.
const WORDS: usize = 4;

/// A Raft configuration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Group {
    pub voters: Members,
    /// The old voters of a joint configuration; otherwise empty.
    pub outgoing: Members,
    pub learners: Members,
    /// Voters of the old group that are learners once the joint one is left.
    pub learners_next: Members,
    pub auto_leave: bool,
}

impl Members {
    /// The capacity of a set.
    pub const LIMIT: usize = 64 * WORDS;

    pub fn contains(self, node: usize) -> bool {
        self.0[node / 64] >> (node % 64) & 1 == 1
    }

    pub fn has(self, id: RaftId) -> bool {
        node_of(id).is_some_and(|node| self.contains(node))
    }

    #[must_use]
    pub fn with(mut self, node: usize) -> Members {
        self.0[node / 64] |= 1 << (node % 64);
        self
    }

    #[must_use]
    pub fn and(self, other: Members) -> Members {
        self.zip(other, |one, other| one & other)
    }

    #[must_use]
    pub fn or(self, other: Members) -> Members {
        self.zip(other, |one, other| one | other)
    }

    #[must_use]
    pub fn without(self, other: Members) -> Members {
        self.zip(other, |one, other| one & !other)
    }

    pub fn is_empty(self) -> bool {
        self == Members::default()
    }

    /// The nodes in ascending order.
    pub fn nodes(self) -> impl Iterator<Item = usize> {
        self.0.into_iter().enumerate().flat_map(|(position, word)| {
            let left = |word: u64| (word > 0).then_some(word);
            let words = successors(left(word), move |word| left(word & (word - 1)));
            words.map(move |word| 64 * position + word.trailing_zeros() as usize)
        })
    }

    pub fn ids(self) -> impl Iterator<Item = RaftId> {
        self.nodes().map(|node| RaftId(node as u64 + 1))
    }

    fn zip(self, other: Members, word: impl Fn(u64, u64) -> u64) -> Members {
        Members(std::array::from_fn(|index| word(self.0[index], other.0[index])))
    }

    fn count(self) -> u32 {
        // Without the `popcnt` instruction, skipping the empty words pays.
        match self.0 {
            [word, 0, 0, 0] => word.count_ones(),
            words => words.iter().map(|word| word.count_ones()).sum(),
        }
    }

    /// How many of these members are in `some`.
    fn tally(self, some: Members) -> Tally {
        Tally { agreeing: self.and(some).count(), voters: self.count() }
    }

    fn of(ids: &[RaftId]) -> Members {
        ids.iter().copied().filter_map(node_of).collect()
    }
}

impl FromIterator<usize> for Members {
    fn from_iter<I: IntoIterator<Item = usize>>(nodes: I) -> Members {
        let mut members = Members::default();
        nodes.into_iter().for_each(|node| members.0[node / 64] |= 1 << (node % 64));
        members
    }
}

impl Group {
    /// The group that a member's configuration describes.
    pub fn of(configuration: &Configuration) -> Group {
        Group {
            voters: Members::of(&configuration.voters),
            outgoing: Members::of(&configuration.outgoing),
            learners: Members::of(&configuration.learners),
            learners_next: Members::of(&configuration.learners_next),
            auto_leave: configuration.auto_leave,
        }
    }

    /// The group after the membership change in an entry's payload; `None` if the change is
    /// invalid.
    pub fn changed_by(self, payload: &Bytes) -> Option<Group> {
        let change = ConfChangeV2::decode(payload.clone()).ok()?;
        if change.changes.is_empty() {
            return self.left();
        }
        if self.is_joint() {
            return None;
        }
        let mut next = self;
        for single in &change.changes {
            let node = node_of(RaftId(single.node_id))?;
            let one = Members::default().with(node);
            next.voters = next.voters.without(one);
            next.learners = next.learners.without(one);
            match ConfChangeType::try_from(single.r#type).ok()? {
                ConfChangeType::ConfChangeAddNode => next.voters = next.voters.or(one),
                ConfChangeType::ConfChangeAddLearnerNode => next.learners = next.learners.or(one),
                ConfChangeType::ConfChangeRemoveNode => {}
                ConfChangeType::ConfChangeUpdateNode => return None,
            }
        }
        if next.voters.is_empty() {
            return None;
        }
        let transition = ConfChangeTransition::try_from(change.transition).ok()?;
        let moved = next.voters.without(self.voters).or(self.voters.without(next.voters));
        let at_once = transition == ConfChangeTransition::Auto && moved.count() <= 1;
        if !at_once && !self.is_empty() {
            next.outgoing = self.voters;
            next.auto_leave = transition != ConfChangeTransition::JointExplicit;
            next.learners_next = next.learners.and(self.voters);
            next.learners = next.learners.without(self.voters);
        }
        Some(next)
    }

    fn left(self) -> Option<Group> {
        self.is_joint().then(|| Group {
            voters: self.voters,
            learners: self.learners.or(self.learners_next),
            ..Group::default()
        })
    }

    /// The group once these members have left, one after the other.
    pub fn after_leaving(self, leaving: Members) -> Group {
        let (voters, outgoing) = (self.voters.without(leaving), self.outgoing.without(leaving));
        Group { voters, outgoing, ..self }
    }

    /// Whether the group has no voters, as at a member with an empty log.
    pub fn is_empty(self) -> bool {
        self.voters.is_empty()
    }

    pub fn is_joint(self) -> bool {
        !self.outgoing.is_empty()
    }

    pub fn contains(self, node: usize) -> bool {
        self.electorate().or(self.learners).contains(node)
    }

    pub fn is_only(self, node: usize) -> bool {
        self.electorate().or(self.learners) == Members::default().with(node)
    }

    /// All members whose vote counts.
    pub fn electorate(self) -> Members {
        self.voters.or(self.outgoing)
    }

    /// Whether the voters that `counts` accepts are a quorum.
    pub fn has_quorum_where(self, counts: impl Fn(RaftId) -> bool) -> bool {
        self.has_quorum(
            self.electorate().ids().filter(|id| counts(*id)).filter_map(node_of).collect(),
        )
    }

    /// Whether `some` are a quorum. An empty group has none.
    pub fn has_quorum(self, some: Members) -> bool {
        is_quorum(self.voters.tally(some), self.outgoing.tally(some))
    }
}

/// Whether two groups have disjoint quorums, each drawn from the members that are paired with it.
pub fn can_be_disjoint(one: (Group, Members), other: (Group, Members)) -> bool {
    let halves = [one.0.voters, one.0.outgoing, other.0.voters, other.0.outgoing];
    let (mine, theirs) = (one.0.electorate().and(one.1), other.0.electorate().and(other.1));
    let contested = mine.and(theirs);
    // The votes that each majority still lacks once both sides have their uncontested members.
    let sure = [mine, mine, theirs, theirs].map(|side| side.without(contested));
    let missing = std::array::from_fn(|half| {
        let needed = if halves[half].is_empty() { 0 } else { majority(halves[half].count()) };
        needed.saturating_sub(halves[half].and(sure[half]).count())
    });
    if one.0.is_empty() || other.0.is_empty() {
        return false;
    }
    // Members that belong to the same halves are interchangeable: only the number of each kind that
    // goes to each side counts.
    let mut kinds = [0; 16];
    for node in contested.nodes() {
        let belongs = |half: usize| usize::from(halves[half].contains(node)) << half;
        kinds[(0..4).map(belongs).sum::<usize>()] += 1;
    }
    can_share(&kinds, 0, missing)
}

/// Whether the members of the kinds from `kind` on can be split to supply all `missing` votes.
fn can_share(kinds: &[u32; 16], kind: usize, missing: [u32; 4]) -> bool {
    let Some(kind) = (kind..16).find(|kind| kinds[*kind] > 0) else { return missing == [0; 4] };
    let count = kinds[kind];
    (0..=count).any(|taken| {
        let shares = [taken, taken, count - taken, count - taken];
        let left = std::array::from_fn(|half| {
            let share = if kind >> half & 1 == 1 { shares[half] } else { 0 };
            missing[half].saturating_sub(share)
        });
        can_share(kinds, kind + 1, left)
    })
}

fn node_of(id: RaftId) -> Option<usize> {
    let node = usize::try_from(id.0.checked_sub(1)?).ok()?;
    (node < Members::LIMIT).then_some(node)
}

impl Mention for Members {
    fn entities(&self) -> Vec<Entity> {
        self.nodes().flat_map(|node| node.entities()).collect()
    }
}

impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, node) in self.nodes().enumerate() {
            let separator = if position > 0 { " " } else { "" };
            write!(f, "{separator}{}", NodeId(node as u32))?;
        }
        Ok(())
    }
}

impl fmt::Display for Group {
    /// `n0 n1 n3 | n0 n1 n2 + n4`: voters, the old voters of a joint group, learners.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() {
            return f.write_str("nobody");
        }
        self.voters.fmt(f)?;
        if self.is_joint() {
            write!(f, " | {}", self.outgoing)?;
        }
        if !self.learners.is_empty() {
            write!(f, " + {}", self.learners)?;
        }
        if !self.learners_next.is_empty() {
            write!(f, " then {}", self.learners_next)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
