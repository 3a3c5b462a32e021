//! Forgets the messages that no step can read any more, so that a search has fewer states.
//!
//! A state keeps every message, and so remembers how each earlier term went. Terms never go back,
//! so a message that no server can use now stays useless. Two states that differ only in such
//! messages allow the same steps, and satisfy the same properties.

use super::state::{Read, Role, Server, State};
use super::{Messages, Mistake};
use crate::atomic::Log;

impl Messages {
    /// The state without what no later step or property depends on.
    #[doc(hidden)]
    #[must_use]
    pub fn without_spent_messages(&self, state: &State) -> State {
        let mut state = *state;
        for term in 1..=self.last_term {
            self.forget_election(&mut state, term);
            self.forget_replication(&mut state, term);
        }
        // Steps ask whether a server has voted, but never for whom.
        for (own, server) in (1..).zip(&mut state.servers).filter(|(_, server)| server.vote != 0) {
            server.vote = own;
        }
        if self.in_role(&state, Role::Leader, state.read.term) == 0 {
            state.read = Read { term: state.read.term, ..Read::default() };
        }
        state
    }

    fn forget_election(&self, state: &mut State, term: u8) {
        let votes_again = matches!(self.mistake, Mistake::VotesTwice | Mistake::ForgetsVote);
        let may_vote = |server: Server| {
            server.term < term || server.term == term && (server.vote == 0 || votes_again)
        };
        let voters = self.servers_where(|server| may_vote(state.servers[server]));
        let candidates = self.in_role(state, Role::Candidate, term);
        for server in 0..self.servers {
            if voters == 0 {
                state.sent.asked.set(term, server, 0);
            }
            if voters >> server & 1 == 0 {
                let counted = state.sent.voted.get(term, server) & candidates;
                state.sent.voted.set(term, server, counted);
            }
        }
    }

    fn forget_replication(&self, state: &mut State, term: u8) {
        if self.in_role(state, Role::Leader, term) != 0 {
            return;
        }
        let listeners = self.servers_where(|server| state.servers[server].term <= term);
        for server in (0..self.servers).filter(|server| listeners >> server & 1 == 0) {
            state.sent.accepted.set(term, server, 0);
        }
        if listeners == 0 {
            let at = usize::from(term - 1);
            state.sent.appended[at] = Log::default();
            state.sent.committed[at] = 0;
            state.sent.led &= !(1 << at);
        }
    }

    fn in_role(&self, state: &State, role: Role, term: u8) -> u8 {
        self.servers_where(|at| state.servers[at].role == role && state.servers[at].term == term)
    }
}
