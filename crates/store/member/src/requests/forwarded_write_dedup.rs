//! Lets the leader accept each forwarded write at most once.
//!
//! The network may duplicate a message, even much later. Raft tolerates that, but a client's write
//! must not happen twice. A follower numbers each write and addresses it to the leader of one term.
//! Within that term the leader remembers the newest number and a window below it, which bounds its
//! memory. It drops a write below the window, whose client then gets a timeout. A restart loses
//! nothing that matters, since the member can lead again only in a later term.

use std::collections::BTreeMap;

use quorate_raft::{NodeId, Term};

use crate::api::inputs_and_outputs::Ticket;

/// The tickets that the leader of `term` has accepted.
#[derive(Debug, Default)]
pub(crate) struct AcceptedTickets {
    term: Term,
    windows: BTreeMap<(NodeId, u64), Window>,
}

#[derive(Debug)]
struct Window {
    newest: u64,
    /// Bit n is set if `newest - n` was accepted.
    taken: u128,
}

impl AcceptedTickets {
    /// Records a ticket, and returns whether it is new in this term.
    pub(crate) fn accept(&mut self, term: Term, from: NodeId, ticket: Ticket) -> bool {
        if term != self.term {
            *self = AcceptedTickets { term, windows: BTreeMap::new() };
        }
        match self.windows.get_mut(&(from, ticket.process)) {
            Some(window) => window.accept(ticket.number),
            None => {
                let window = Window { newest: ticket.number, taken: 1 };
                self.windows.insert((from, ticket.process), window);
                true
            }
        }
    }
}

impl Window {
    fn accept(&mut self, number: u64) -> bool {
        if number > self.newest {
            let shift = u32::try_from(number - self.newest).unwrap_or(u32::MAX);
            self.taken = self.taken.checked_shl(shift).unwrap_or(0) | 1;
            self.newest = number;
            return true;
        }
        let Ok(age @ 0..128) = u32::try_from(self.newest - number) else { return false };
        let bit = 1 << age;
        let fresh = self.taken & bit == 0;
        self.taken |= bit;
        fresh
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FOLLOWER: NodeId = NodeId(2);

    fn ticket(number: u64) -> Ticket {
        Ticket { process: 7, number }
    }

    #[test]
    fn each_number_is_taken_once_in_whatever_order_they_come() {
        let mut accepted_tickets = AcceptedTickets::default();
        for number in [10, 12, 11, 200, 73] {
            assert!(accepted_tickets.accept(Term(3), FOLLOWER, ticket(number)), "{number} is new");
        }
        for number in [12, 73, 200, 10] {
            assert!(
                !accepted_tickets.accept(Term(3), FOLLOWER, ticket(number)),
                "{number} was taken"
            );
        }
    }

    #[test]
    fn a_number_below_the_window_is_refused() {
        let mut accepted_tickets = AcceptedTickets::default();
        assert!(accepted_tickets.accept(Term(3), FOLLOWER, ticket(1_000)));
        assert!(accepted_tickets.accept(Term(3), FOLLOWER, ticket(1_000 - 127)));
        assert!(!accepted_tickets.accept(Term(3), FOLLOWER, ticket(1_000 - 128)));
        assert!(accepted_tickets.accept(Term(3), FOLLOWER, ticket(u64::MAX)));
        assert!(!accepted_tickets.accept(Term(3), FOLLOWER, ticket(1_000)));
    }

    #[test]
    fn a_new_term_frees_the_windows_of_the_last() {
        let mut accepted_tickets = AcceptedTickets::default();
        assert!(accepted_tickets.accept(Term(3), FOLLOWER, ticket(5)));
        assert!(accepted_tickets.accept(Term(4), NodeId(3), ticket(5)));
        assert_eq!(accepted_tickets.windows.len(), 1);
    }

    #[test]
    fn processes_and_followers_count_apart() {
        let mut accepted_tickets = AcceptedTickets::default();
        assert!(accepted_tickets.accept(Term(3), FOLLOWER, ticket(5)));
        assert!(accepted_tickets.accept(Term(3), NodeId(3), ticket(5)));
        assert!(accepted_tickets.accept(Term(3), FOLLOWER, Ticket { process: 8, number: 5 }));
        assert!(!accepted_tickets.accept(Term(3), FOLLOWER, ticket(5)));
    }
}
