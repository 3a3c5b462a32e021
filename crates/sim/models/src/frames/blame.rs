//! Finds the members that show the violation of a property of safety.
//!
//! A model's state only records that history was contradicted, to stay small. The path knows by whom.

use std::collections::BTreeSet;

use quorate_trace::replica::{Replica, Role};

/// `clusters` has the members in each state of a path, whose last state violates `property`.
pub(super) fn members(property: &str, clusters: &[&[Replica]]) -> Vec<u32> {
    let now = &clusters[clusters.len() - 1..];
    let blamed = match property {
        "ElectionSafety" => pairs(clusters, clusters, |one, other| {
            leads(one) && leads(other) && one.term == other.term
        }),
        "LeaderCompleteness" => pairs(now, clusters, |leader, other| {
            let lacks = |index| index > last_index(leader) || differ(leader, other, index);
            leads(leader) && other.term < leader.term && (1..=other.commit).any(lacks)
        }),
        "StateMachineSafety" => pairs(now, clusters, |one, other| {
            (1..=one.commit.min(other.commit)).any(|index| differ(one, other, index))
        }),
        "LogMatching" => pairs(now, now, |one, other| {
            let indexes = 1..=last_index(one).min(last_index(other));
            let mut rest = indexes.skip_while(|index| !differ(one, other, *index));
            rest.any(|index| !differ(one, other, index))
        }),
        // The last step of a stale read is a follower's confirmation, which is not at fault.
        "ReadSafety" => return Vec::new(),
        _ => Vec::new(),
    };
    if blamed.is_empty() { only_one_changed(clusters) } else { blamed }
}

/// The members that contradict another one, each in some state of these.
fn pairs(
    ones: &[&[Replica]],
    others: &[&[Replica]],
    contradict: impl Fn(&Replica, &Replica) -> bool,
) -> Vec<u32> {
    let mut blamed = BTreeSet::new();
    for (one, first) in ones.iter().flat_map(|cluster| (0..).zip(*cluster)) {
        for (other, second) in others.iter().flat_map(|cluster| (0..).zip(*cluster)) {
            if one != other && contradict(first, second) {
                blamed.extend([one, other]);
            }
        }
    }
    blamed.into_iter().collect()
}

/// A counterexample ends at the first violation, so a member that changes alone in its last step
/// has brought that about.
fn only_one_changed(clusters: &[&[Replica]]) -> Vec<u32> {
    let [.., before, after] = clusters else { return Vec::new() };
    let members = (0..).zip(before.iter().zip(*after));
    let changed = Vec::from_iter(members.filter(|(_, (was, is))| was != is).map(|(at, _)| at));
    if changed.len() == 1 { changed } else { Vec::new() }
}

fn leads(member: &Replica) -> bool {
    member.role == Role::Leader
}

fn last_index(member: &Replica) -> u64 {
    member.terms.last().map_or(member.compacted, |(_, last)| *last)
}

/// Whether both logs have an entry at this index, and of different terms.
fn differ(one: &Replica, other: &Replica, index: u64) -> bool {
    let term = |member: &Replica| {
        let run = member.terms.iter().find(|(_, last)| member.compacted < index && index <= *last);
        run.map(|(term, _)| *term)
    };
    term(one).zip(term(other)).is_some_and(|(one, other)| one != other)
}
