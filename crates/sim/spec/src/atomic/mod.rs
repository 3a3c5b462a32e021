//! The specification with atomic steps: an election, a replicated entry and a commit are one step
//! each.
//!
//! As long as the group stays the same, this covers all behaviours. Take a server that votes, or
//! acknowledges an entry, in one term and then enters a later term. Its later messages carry the
//! later term, so that their receivers take no further part in the earlier one. So the server could
//! as well have entered the later term after the election or the commit that counted its answer,
//! and the model has that order. For the same reason no server times out in vain, and none stops: a
//! server that does less does not allow the others to do more. The module
//! [`messages`](crate::messages) has the network and the disk.
//!
//! Any server may be elected, also one outside its own group, like a learner or a removed voter.
//! Its own vote then does not count.
//!
//! A leader knows at once what its own and earlier terms have committed. So it can propose a change
//! earlier than a real one, never later.
//!
//! While the group changes, a few behaviours are missing: a leader sends entries only to members,
//! and commits all that it can at once. The module `messages` has them.

mod configuration;
mod properties;
mod state;
mod step;

pub(crate) use configuration::interchangeable_runs;
pub use configuration::{Change, Group, Servers};
pub use properties::{ALWAYS, Always};
pub use state::{Entry, LAST_TERM, Log, MAX_LOG_ENTRIES, MAX_SERVERS, Packed, Server, State};
pub use step::AtomicStep;

/// A model: the groups of servers, the changes between them, and the size of the space.
#[derive(Clone, Debug)]
pub struct Atomic {
    servers: usize,
    last_term: u8,
    max_entries: usize,
    groups: Vec<Group>,
    changes: Vec<Change>,
    /// For each group and server, the quorums that can elect it.
    quorums: Vec<Vec<Vec<Servers>>>,
    /// Interchangeable servers: runs of neighbours.
    interchangeable: Vec<std::ops::Range<usize>>,
    mistake: Mistake,
}

/// A mistake that can be planted in the protocol. Each has to break a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mistake {
    /// The correct protocol.
    None,
    /// Voters do not compare logs (§5.4.1).
    SkipsLogCheck,
    /// Voters take the longer log for the more recent one.
    ComparesLengthOnly,
    /// Voters vote more than once a term.
    VotesTwice,
    /// Leaders commit entries of earlier terms by counting (figure 8).
    CommitsOlderTerm,
    /// In a joint group the majority of the new voters is enough.
    JointOnlyNew,
    /// In a joint group the majority of the old voters is enough.
    JointOnlyOld,
    /// A change of one voter does not wait for a commit of the leader's own term (the bug of 2015).
    ChangesBeforeOwnCommit,
    /// A change does not wait until the one before is committed.
    ChangesWhileChanging,
    /// A server that truncates a change of the group keeps the new group.
    KeepsGroupOnTruncation,
    /// The group changes by more than one voter in one step.
    SkipsJointGroup,
}

impl Mistake {
    /// The mistakes by name.
    pub const PLANTED: [(&str, Mistake); 10] = [
        ("skips-log-check", Mistake::SkipsLogCheck),
        ("compares-length-only", Mistake::ComparesLengthOnly),
        ("votes-twice", Mistake::VotesTwice),
        ("commits-older-term", Mistake::CommitsOlderTerm),
        ("joint-only-new", Mistake::JointOnlyNew),
        ("joint-only-old", Mistake::JointOnlyOld),
        ("changes-before-own-commit", Mistake::ChangesBeforeOwnCommit),
        ("changes-while-changing", Mistake::ChangesWhileChanging),
        ("keeps-group-on-truncation", Mistake::KeepsGroupOnTruncation),
        ("skips-joint-group", Mistake::SkipsJointGroup),
    ];
}

impl Atomic {
    /// A model. All servers start in the first of `groups`. A change of more than one voter has to
    /// go through a joint group, unless that is the mistake to look for.
    ///
    /// # Panics
    /// If the model is larger than a state can hold.
    #[must_use]
    pub fn new(last_term: u8, max_entries: usize, groups: &[Group], changes: &[Change]) -> Atomic {
        assert!(last_term <= LAST_TERM && max_entries <= MAX_LOG_ENTRIES && groups.len() <= 4);
        let everybody = groups.iter().fold(0, |all, group| all | group.members());
        let servers = (Servers::BITS - everybody.leading_zeros()) as usize;
        assert!(servers <= MAX_SERVERS);
        let mut model = Atomic {
            servers,
            last_term,
            max_entries,
            quorums: Vec::new(),
            groups: groups.to_vec(),
            changes: changes.to_vec(),
            interchangeable: Vec::new(),
            mistake: Mistake::None,
        };
        model.interchangeable = interchangeable_runs(groups, servers);
        model.with(Mistake::None)
    }

    /// The same model with a mistake.
    #[must_use]
    pub fn with(self, mistake: Mistake) -> Atomic {
        let mut model = Atomic { mistake, ..self };
        if mistake == Mistake::SkipsJointGroup {
            let through = |(from, joint): &Change| {
                let onwards = model.changes.iter().filter(move |(between, _)| between == joint);
                onwards.map(|(_, to)| (*from, *to)).collect::<Vec<_>>()
            };
            model.changes = model.changes.iter().flat_map(through).collect();
        }
        let of_group = |group| {
            let deciding = model.deciding(group);
            (0..model.servers).map(|server| deciding.quorums_with(server)).collect()
        };
        model.quorums = (0..model.groups.len() as u8).map(of_group).collect();
        model
    }

    /// The kinds of steps, in the order of [`AtomicStep::mark`], each with whether a search has to
    /// reach it: a model without steps would keep every property.
    #[must_use]
    pub fn marks(&self) -> [(&'static str, bool); 9] {
        let has_joint_group = self.groups.iter().any(|group| group.is_joint());
        let leaves_out =
            |(from, to): &Change| self.group(*from).members() & !self.group(*to).members() != 0;
        [
            ("a leader is elected", true),
            ("a joint group elects a leader", has_joint_group),
            ("an entry is appended", true),
            ("the group is changed", !self.changes.is_empty()),
            ("an entry is replicated", true),
            ("a follower gives up entries", true),
            ("a follower that lacks nothing learns of a term", true),
            ("entries are committed", true),
            ("a leader leaves its group", self.changes.iter().any(leaves_out)),
        ]
    }

    /// How many servers there are.
    #[must_use]
    pub fn servers(&self) -> usize {
        self.servers
    }

    /// Its groups, by their numbers.
    #[must_use]
    pub fn groups(&self) -> &[Group] {
        &self.groups
    }

    /// The group with this number.
    #[must_use]
    pub fn group(&self, number: u8) -> Group {
        self.groups[usize::from(number)]
    }

    /// The initial state: all logs are empty, and the first group is in force.
    #[must_use]
    pub fn initial(&self) -> State {
        State::default()
    }

    /// The representative of all states that differ only by a permutation of interchangeable
    /// servers.
    #[must_use]
    pub fn canonical(&self, mut state: State) -> State {
        for run in &self.interchangeable {
            state.servers[run.clone()].sort_unstable();
        }
        state
    }

    /// The groups with their members, as text.
    #[must_use]
    pub fn describe_groups(&self) -> String {
        let groups = self.groups.iter().enumerate();
        let groups: Vec<String> =
            groups.map(|(number, group)| format!("g{number} is {group}")).collect();
        groups.join(", ")
    }

    /// The state as text: terms, leaders and logs.
    #[must_use]
    pub fn describe(&self, state: &State) -> String {
        let servers = state.servers[..self.servers].iter().enumerate().map(|(at, server)| {
            let leads = if server.leads { ", leads" } else { "" };
            format!("n{} (term {}{leads}) has {}", at, server.term, server.log)
        });
        let servers: Vec<String> = servers.collect();
        format!("{}; committed: {}", servers.join(", "), state.committed)
    }

    /// The group whose quorums decide: a mistake may ignore one half of a joint group.
    fn deciding(&self, number: u8) -> Group {
        let group = self.group(number);
        match self.mistake {
            Mistake::JointOnlyNew if group.is_joint() => Group::of(group.voters),
            Mistake::JointOnlyOld if group.is_joint() => Group::of(group.outgoing),
            _ => group,
        }
    }
}
