//! The properties of the shipped core, and the data that they check: facts about each member, and
//! the history.

use quorate_raft::Role;

use super::MAX_MEMBERS;
use super::member::{LocalEvent, Member, group_of};
use super::packed_log::Entries;
use crate::raft_configurations::{Groups, Roster};

/// The last term that [`History`] can store.
const LAST_TERM: usize = 15;

/// The part of a member's state that the properties check.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Facts {
    pub(crate) term: u8,
    pub(crate) leads: bool,
    pub(crate) log: Entries,
    pub(crate) commit: usize,
    /// The log on its disk.
    pub(crate) durable: Entries,
    /// As a leader, the match index of each member.
    matched: [usize; MAX_MEMBERS],
    /// The index of its snapshot.
    snapshot: usize,
    /// The group in force at the member.
    pub(crate) group: Roster,
    /// Whether it is in that group itself.
    belongs: bool,
    /// Whether that group is the latest one in its log.
    has_group_of_log: bool,
    /// Whether its snapshot has the term and the group of its last entry.
    has_sound_snapshot: bool,
    /// For an answered read: whether its index covers all commits before the request.
    read: Option<bool>,
}

impl Facts {
    pub(crate) fn of(member: &Member, groups: &Groups) -> Facts {
        let view = member.raft.view();
        let log = member.entries();
        let snapshot = log.first(view.snapshot.index.0 as usize);
        let group = group_of(view.configuration);
        let mut matched = [0; MAX_MEMBERS];
        for peer in view.progress {
            matched[usize::from(member_index(peer.id))] = peer.matched.0 as usize;
        }
        Facts {
            term: view.term.0 as u8,
            leads: view.role == Role::Leader,
            log,
            commit: view.commit.0 as usize,
            durable: member.disk.entries(),
            matched,
            snapshot: snapshot.len(),
            group,
            belongs: group.members() >> member_index(view.id) & 1 == 1,
            has_group_of_log: group == log.group(groups),
            has_sound_snapshot: view.snapshot.term.0 == u64::from(snapshot.last_term())
                && group_of(&view.snapshot.configuration) == snapshot.group(groups),
            read: member.read,
        }
    }
}

/// A property: its name, and whether it holds for these members and this history.
pub(super) type Always = (&'static str, fn(&[&Facts], &History) -> bool);

/// The properties of every state that a space of this size can break.
pub(super) fn always(budget: &Budget) -> Vec<Always> {
    let applies = |(name, _): &&Always| match *name {
        "ReadSafety" => budget.reads > 0,
        "SnapshotConsistent" => budget.snapshots > 0,
        _ => true,
    };
    ALWAYS.iter().filter(applies).copied().collect()
}

/// The names are those of the simulator's invariants.
const ALWAYS: &[Always] = &[
    ("ElectionSafety", |_, history| !history.second_leader),
    ("LogMatching", |members, _| logs_match(members)),
    ("LeaderCompleteness", |members, history| {
        members.iter().all(|member| history.has_earlier_commits(member))
    }),
    ("StateMachineSafety", |_, history| !history.contradiction),
    ("MonotonicLog", |members, _| {
        members.iter().all(|member| member.log.terms().chain([member.term]).is_sorted())
    }),
    ("CommittedIsDurable", committed_is_durable),
    ("ReadSafety", |members, _| members.iter().all(|member| member.read != Some(false))),
    ("ConfigurationFromLog", |members, _| members.iter().all(|member| member.has_group_of_log)),
    ("OnePendingConfiguration", |members, history| {
        let pending = |log: Entries| log.changes_after(log.common(history.committed));
        members.iter().all(|member| pending(member.log) <= 1)
    }),
    ("SnapshotConsistent", |members, _| members.iter().all(|member| member.has_sound_snapshot)),
    ("MonotonicMatch", |members, history| {
        !history.has_broken(Rule::MonotonicMatch) && matches_are_durable(members)
    }),
    ("LeaderAppendOnly", |_, history| !history.has_broken(Rule::LeaderAppendOnly)),
    ("CommittedAppendOnly", |_, history| !history.has_broken(Rule::CommittedAppendOnly)),
    ("CommitCurrentTerm", |_, history| !history.has_broken(Rule::CommitCurrentTerm)),
];

/// The violated properties, a bit for each.
pub(super) fn violations(always: &[Always], members: &[&Facts], history: &History) -> u32 {
    let broken = always.iter().enumerate().filter(|(_, (_, holds))| !holds(members, history));
    broken.fold(0, |all, (property, _)| all | 1 << property)
}

/// Two logs with an entry of the same index and term are equal up to it.
fn logs_match(members: &[&Facts]) -> bool {
    members.iter().enumerate().all(|(at, one)| {
        members[at + 1..].iter().all(|other| {
            let same = one.log.common(other.log);
            let rest = one.log.terms().zip(other.log.terms()).skip(same);
            rest.into_iter().all(|(one, other)| one != other)
        })
    })
}

/// Every quorum of a member's group includes a member whose disk has the same committed entries. So
/// no quorum can elect a leader that lacks them, whichever members crash.
fn committed_is_durable(members: &[&Facts], history: &History) -> bool {
    members.iter().all(|member| {
        let lacks = |other: &Facts| other.durable.common(history.committed) < member.commit;
        let lacking = members.iter().enumerate().filter(|(_, other)| lacks(other));
        !member.group.voters.has_quorum(lacking.fold(0, |all, (at, _)| all | 1 << at))
    })
}

/// The disk of each member has the entries up to its match index, unless a later leader has
/// replaced them.
fn matches_are_durable(members: &[&Facts]) -> bool {
    members.iter().filter(|leader| leader.leads).all(|leader| {
        let is_durable = |(member, matched): (&&Facts, &usize)| {
            member.term > leader.term || member.durable.common(leader.log) >= *matched
        };
        members.iter().zip(&leader.matched).all(is_durable)
    })
}

/// Properties of a single step of one member.
#[derive(Clone, Copy, Debug)]
enum Rule {
    MonotonicMatch,
    LeaderAppendOnly,
    CommittedAppendOnly,
    CommitCurrentTerm,
}

impl Rule {
    /// The rules that the step from `was` to `is` breaks, a bit for each.
    fn broken(was: &Facts, is: &Facts, crashes: bool) -> u8 {
        let leads_on = was.leads && is.leads && was.term == is.term;
        let same = was.log.common(is.log);
        // A leader has no match index for members that have left the group.
        let mut matched = was.matched.iter().zip(&is.matched).enumerate();
        let decreases =
            matched.any(|(at, (was, now))| now < was && is.group.members() >> at & 1 == 1);
        let breaks = [
            (Rule::MonotonicMatch, leads_on && decreases),
            // A new leader must not truncate either.
            (Rule::LeaderAppendOnly, is.leads && same < was.log.len()),
            // A crash may lose a commit index that the member had not announced.
            (Rule::CommittedAppendOnly, !crashes && (is.commit < was.commit || same < was.commit)),
            (
                Rule::CommitCurrentTerm,
                leads_on
                    && is.commit > was.commit
                    && is.log.first(is.commit).last_term() != is.term,
            ),
        ];
        breaks.into_iter().fold(0, |all, (rule, is_broken)| all | u8::from(is_broken) << rule as u8)
    }
}

/// The kinds of steps, each with whether a search of a space of this size has to reach it.
pub(super) fn marks(budget: &Budget, groups: &Groups) -> Vec<(&'static str, bool)> {
    let change =
        |(from, to): &(u8, u8)| (groups.all[usize::from(*from)], groups.all[usize::from(*to)]);
    let mut changes = groups.changes.iter().map(change);
    let leaves = changes.any(|(from, to)| from.members() & !to.members() != 0);
    vec![
        ("a leader is elected", true),
        ("an entry is committed", true),
        ("a follower gives up entries", budget.elections > 1 && groups.changes.is_empty()),
        ("a member comes back", budget.crashes > 0),
        ("a follower takes a snapshot over", budget.snapshots > 0),
        ("the group has changed", !groups.changes.is_empty()),
        ("a leader leaves its group", leaves),
        ("a read is answered", budget.reads > 0),
    ]
}

/// The kinds of the step from `was` to `is`, a bit for each.
pub(super) fn mark(was: &Facts, is: &Facts, crashes: bool) -> u32 {
    let marks = [
        is.leads && !was.leads,
        is.commit > was.commit,
        is.log.common(was.log) < was.log.len(),
        crashes,
        is.snapshot > was.snapshot && is.snapshot > was.commit,
        was.group.members() != 0 && is.group != was.group && !is.group.voters.is_joint(),
        was.leads && !is.leads && !is.belongs,
        was.read.is_none() && is.read.is_some(),
    ];
    marks.into_iter().enumerate().fold(0, |all, (mark, is_of)| all | u32::from(is_of) << mark)
}

/// The history that no member may contradict, and the events that are left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct History {
    /// All entries that were ever committed.
    pub(crate) committed: Entries,
    /// For each of these entries, the term of the member that committed it first.
    committed_in: [u8; 16],
    /// The leader of each term, counted from 1; 0 for none.
    leaders: [u8; LAST_TERM],
    second_leader: bool,
    contradiction: bool,
    /// The rules that an earlier step has broken, a bit for each.
    broken: u8,
    pub(crate) budget: Budget,
}

/// The number of events of each kind that may still happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Budget {
    pub(crate) elections: u8,
    pub(crate) entries: u8,
    pub(crate) crashes: u8,
    pub(crate) snapshots: u8,
    pub(crate) reads: u8,
}

impl Budget {
    /// The local events that are left, except elections and changes of the group. `committed` is
    /// the number of committed entries.
    pub(crate) fn events(self, committed: usize) -> impl Iterator<Item = LocalEvent> {
        let all = [
            (self.entries, LocalEvent::Propose),
            (self.reads, LocalEvent::Read(committed as u8)),
            (u8::MAX, LocalEvent::Write),
            (self.snapshots, LocalEvent::Compact),
            (self.crashes, LocalEvent::Crash),
        ];
        all.into_iter().filter(|(left, _)| *left > 0).map(|(_, event)| event)
    }

    /// Takes one event from the budget.
    pub(crate) fn spend(&mut self, event: LocalEvent) {
        match event {
            LocalEvent::Campaign => self.elections -= 1,
            LocalEvent::Propose => self.entries -= 1,
            LocalEvent::Read(_) => self.reads -= 1,
            LocalEvent::Compact => self.snapshots -= 1,
            LocalEvent::Crash => self.crashes -= 1,
            LocalEvent::Heartbeat | LocalEvent::Change(_) | LocalEvent::Write => {}
        }
    }
}

impl History {
    pub(crate) fn new(budget: Budget) -> History {
        let mut committed_in = [0; 16];
        committed_in[0] = 1;
        History {
            committed: Entries::FOUNDING,
            committed_in,
            leaders: [0; LAST_TERM],
            second_leader: false,
            contradiction: false,
            broken: 0,
            budget,
        }
    }

    /// Records the step of a member from `was` to `facts`.
    pub(crate) fn record(&mut self, member: u8, was: &Facts, facts: &Facts, crashes: bool) {
        self.broken |= Rule::broken(was, facts, crashes);
        if facts.leads {
            let leader = &mut self.leaders[usize::from(facts.term) - 1];
            self.second_leader |= *leader != 0 && *leader != member + 1;
            *leader = member + 1;
        }
        let known = facts.log.first(facts.commit);
        let same = known.common(self.committed);
        self.contradiction |= same < known.len().min(self.committed.len());
        if known.len() > self.committed.len() {
            self.committed_in[self.committed.len()..known.len()].fill(facts.term);
            self.committed = known;
        }
    }

    fn has_broken(&self, rule: Rule) -> bool {
        self.broken >> rule as u8 & 1 == 1
    }

    /// Whether a leader has all entries that were committed in earlier terms. True for other
    /// members.
    fn has_earlier_commits(&self, member: &Facts) -> bool {
        let terms = &self.committed_in[..self.committed.len()];
        let earlier = terms.iter().take_while(|term| **term < member.term).count();
        !member.leads || member.log.common(self.committed) >= earlier
    }
}

/// The index of a member in a state. Ids count from 1.
pub(super) fn member_index(id: quorate_raft::NodeId) -> u8 {
    id.0 as u8 - 1
}
