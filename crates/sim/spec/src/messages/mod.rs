//! The specification message by message: servers that ask for votes, vote, append, acknowledge and
//! commit, a network that loses, repeats and reorders messages, slow disks, and crashes.
//!
//! In a step, one server handles one message or none. Before it answers, it writes the state that
//! the answer depends on. So a crash in the middle of a step equals a crash before it. Only a
//! leader sends its entries before it has written them itself. The rules are those of the Raft
//! paper and of Ongaro's dissertation.
//!
//! Any server may stand for election at any time. So the steps cover PreVote, which only makes
//! fewer servers stand. Servers outside the group, like learners and removed voters, receive the
//! log, vote and stand as well, but count in no quorum, not even in their own election.
//!
//! A state has all messages that were ever sent, so loss, repetition and reordering need no steps.
//! A leader's log only grows during its term, so it stands for the messages with its entries.

mod properties;
mod spent;
mod state;
mod step;

pub use properties::{ALWAYS, Always};
pub use state::{Cells, Packed, Read, Role, Sent, Server, State};
pub use step::MessageStep;

use state::Order;

use crate::atomic::{
    Change, Group, LAST_TERM, MAX_LOG_ENTRIES, MAX_SERVERS, Servers, interchangeable_runs,
};

/// A model: the groups of servers, the changes between them, and the size of the space.
#[derive(Clone, Debug)]
pub struct Messages {
    servers: usize,
    last_term: u8,
    max_entries: usize,
    crashes: u8,
    groups: Vec<Group>,
    changes: Vec<Change>,
    /// For each server the first of the neighbours that are interchangeable with it.
    class: [usize; MAX_SERVERS],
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
    /// A server votes before the vote is on its disk.
    ForgetsVote,
    /// Leaders commit entries of earlier terms by counting (figure 8).
    CommitsOlderTerm,
    /// A leader counts itself before its entries are on its disk.
    CountsUnsynced,
    /// A follower truncates its log after the entries of a message, even of an old one.
    TruncatesAlways,
    /// A follower takes over a commit index without checking that its entries are the leader's.
    CommitsUnmatched,
    /// A new leader answers reads before an entry of its own term is committed.
    ReadsBeforeOwnCommit,
    /// In a joint group the majority of the new voters is enough.
    JointOnlyNew,
}

impl Mistake {
    /// The mistakes by name.
    pub const PLANTED: [(&str, Mistake); 10] = [
        ("skips-log-check", Mistake::SkipsLogCheck),
        ("compares-length-only", Mistake::ComparesLengthOnly),
        ("votes-twice", Mistake::VotesTwice),
        ("forgets-vote", Mistake::ForgetsVote),
        ("commits-older-term", Mistake::CommitsOlderTerm),
        ("counts-unsynced", Mistake::CountsUnsynced),
        ("truncates-always", Mistake::TruncatesAlways),
        ("commits-unmatched", Mistake::CommitsUnmatched),
        ("reads-before-own-commit", Mistake::ReadsBeforeOwnCommit),
        ("joint-only-new", Mistake::JointOnlyNew),
    ];
}

impl Messages {
    /// The maximum number of crashes that a state counts.
    pub const MAX_CRASHES: u8 = 3;

    /// A model. All servers start in the first of `groups`. A change of more than one voter has to
    /// go through a joint group.
    ///
    /// # Panics
    /// If the model is larger than a state can hold.
    #[must_use]
    pub fn new(
        last_term: u8,
        max_entries: usize,
        crashes: u8,
        groups: &[Group],
        changes: &[Change],
    ) -> Messages {
        assert!(last_term <= LAST_TERM && max_entries <= MAX_LOG_ENTRIES && groups.len() <= 4);
        assert!(crashes <= Messages::MAX_CRASHES);
        let everybody = groups.iter().fold(0, |all, group| all | group.members());
        let servers = (Servers::BITS - everybody.leading_zeros()) as usize;
        assert!(servers <= MAX_SERVERS);
        let mut class = std::array::from_fn(|server| server);
        for run in interchangeable_runs(groups, servers) {
            class[run.clone()].fill(run.start);
        }
        Messages {
            servers,
            last_term,
            max_entries,
            crashes,
            groups: groups.to_vec(),
            changes: changes.to_vec(),
            class,
            mistake: Mistake::None,
        }
    }

    /// The same model with a mistake.
    #[must_use]
    pub fn with(self, mistake: Mistake) -> Messages {
        Messages { mistake, ..self }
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

    /// The initial state: all logs are empty, and the first group is in force.
    #[must_use]
    pub fn initial(&self) -> State {
        State::default()
    }

    /// The packed state, the same for all that differ only by a permutation of interchangeable
    /// servers.
    #[must_use]
    pub fn canonical(&self, state: &State) -> Packed {
        // The part of a server's state that names no server, and so does not depend on their order.
        let nameless = |server: usize| {
            let Server { log, synced, term, vote, role, commit } = state.servers[server];
            let Sent { asked, voted, accepted, .. } = state.sent;
            let sent = (1..=self.last_term).fold(0_u64, |all, term| {
                let votes = voted.get(term, server).count_ones() as u8;
                let sent = [asked.get(term, server), accepted.get(term, server), votes];
                sent.into_iter().fold(all, |all, bits| all << 5 | u64::from(bits))
            });
            (self.class[server], term, role as u8, log, commit, synced, vote == 0, sent)
        };
        let mut order = std::array::from_fn(|server| server);
        order.sort_by_key(|server| nameless(*server));
        let same = order.map(nameless);
        if same.windows(2).all(|pair| pair[0] != pair[1]) {
            return state.in_order(&order).pack();
        }
        // Servers with equal keys are tried in every order; the least packed state represents all
        // of them.
        let mut least = None;
        arrange(&mut order, &same, 0, &mut |order| {
            let packed = state.in_order(order).pack();
            least = Some(least.map_or(packed, |least: Packed| least.min(packed)));
        });
        least.expect("there is one order at least")
    }

    /// The kinds of steps, in the order of [`MessageStep::mark`], each with whether a search has to
    /// reach it: a model without steps would keep every property.
    #[must_use]
    pub fn marks(&self) -> [(&'static str, bool); 14] {
        let has_joint_group = self.groups.iter().any(|group| group.is_joint());
        [
            ("a server asks for votes", true),
            ("a vote is granted", true),
            ("a leader is elected", true),
            ("a joint group elects a leader", has_joint_group),
            ("an entry is appended", true),
            ("the group is changed", !self.changes.is_empty()),
            ("a leader's entries are written", true),
            ("entries are accepted", true),
            ("a follower gives up entries", true),
            ("a follower learns of a commit", true),
            ("entries are committed", true),
            ("a read index is asked for", true),
            ("a leader is confirmed", true),
            ("a server crashes", self.crashes > 0),
        ]
    }

    /// The state as text: terms, roles and logs.
    #[must_use]
    pub fn describe(&self, state: &State) -> String {
        let servers = state.servers[..self.servers].iter().enumerate().map(|(at, server)| {
            let role = match server.role {
                Role::Follower => "",
                Role::Candidate => ", stands",
                Role::Leader => ", leads",
            };
            let unsynced = server.log.len() - usize::from(server.synced);
            let unsynced =
                if unsynced > 0 { format!(", {unsynced} not written") } else { String::new() };
            format!("n{} (term {}{role}) has {}{unsynced}", at, server.term, server.log)
        });
        let servers: Vec<String> = servers.collect();
        format!("{}; committed: {}", servers.join(", "), state.committed)
    }

    /// The group whose quorums decide: a mistake may ignore the old half of a joint group.
    fn deciding(&self, group: Group) -> Group {
        if self.mistake == Mistake::JointOnlyNew { Group::of(group.voters) } else { group }
    }
}

/// Calls `each` with every order that permutes only servers with equal keys.
fn arrange<T: PartialEq>(
    order: &mut Order,
    same: &[T; MAX_SERVERS],
    from: usize,
    each: &mut impl FnMut(&Order),
) {
    if from == MAX_SERVERS {
        return each(order);
    }
    for at in (from..MAX_SERVERS).take_while(|at| same[*at] == same[from]) {
        order.swap(from, at);
        arrange(order, same, from + 1, each);
        order.swap(from, at);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The states of a random walk.
    fn states(model: &Messages, seed: u64) -> impl Iterator<Item = State> + '_ {
        let (mut state, mut random) = (model.initial(), seed);
        std::iter::from_fn(move || {
            let mut next = Vec::new();
            model.steps(&state, |_, after| next.push(after));
            random = random.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
            state = *next.get((random >> 33) as usize % next.len().max(1))?;
            Some(state)
        })
    }

    #[test]
    fn spent_messages_change_no_step_and_no_property() {
        let joint = Group { voters: 0b110, outgoing: 0b001 };
        let handover = [Group::of(0b001), joint, Group::of(0b110)];
        let models = [
            Messages::new(4, 2, 2, &[Group::of(0b111)], &[]),
            Messages::new(4, 3, 2, &handover, &[(0, 1), (1, 2)]),
        ];
        let mistakes = Mistake::PLANTED.map(|(_, mistake)| mistake);
        for mistake in mistakes.into_iter().chain([Mistake::None]) {
            for model in models.clone().map(|model| model.with(mistake)) {
                let holding = |state: &State| -> Vec<bool> {
                    ALWAYS.iter().map(|(_, holds)| holds(&model, state)).collect()
                };
                let future = |state: &State| {
                    let mut next = Vec::new();
                    model.steps(state, |step, after| {
                        next.push((step, model.without_spent_messages(&after)));
                    });
                    (holding(state), next)
                };
                for seed in 0..25 {
                    // A search ends at the first violation.
                    let walk = states(&model, seed).take(100);
                    for state in walk.take_while(|state| !state.second_leader) {
                        let forgetful = model.without_spent_messages(&state);
                        assert_eq!(future(&forgetful), future(&state), "{mistake:?}");
                    }
                }
            }
        }
    }

    #[test]
    fn packing_keeps_the_state_and_ignores_the_order_of_interchangeable_servers() {
        let joint = Group { voters: 0b11100, outgoing: 0b00111 };
        let groups = [Group::of(0b00111), joint, Group::of(0b11100)];
        let model = Messages::new(4, 3, 3, &groups, &[(0, 1), (1, 2)]);
        for seed in 0..100 {
            for state in states(&model, seed).take(100) {
                assert_eq!(state.pack().unpack(), state);
                let order = [4, 2, 0, 1, 3];
                let back = [2, 3, 1, 4, 0];
                assert_eq!(state.in_order(&order).in_order(&back), state);
                let traded = state.in_order(&[1, 0, 2, 4, 3]);
                assert_eq!(model.canonical(&traded), model.canonical(&state));
            }
        }
    }
}
