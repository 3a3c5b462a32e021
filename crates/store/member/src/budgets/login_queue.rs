//! The logins that wait for a thread to hash their passwords.
//!
//! A hash takes tenths of a second, and anybody may ask for one. So the client with the fewest
//! waiting logins goes first, and a full queue refuses the client with the most. Clients are told
//! apart by their addresses, and those of one address by their connections.

use std::collections::BTreeMap;

/// Waiting logins `T`, each from an address `A` and a connection `C`.
#[derive(Debug)]
pub struct LoginQueue<A, C, T> {
    capacity: usize,
    /// The oldest first.
    waiting: Vec<(A, C, T)>,
}

impl<A: Copy + Ord, C: Copy + Ord, T> LoginQueue<A, C, T> {
    /// An empty queue for so many logins.
    #[must_use]
    pub fn new(capacity: usize) -> LoginQueue<A, C, T> {
        LoginQueue { capacity, waiting: Vec::new() }
    }

    /// Adds a login. If the queue is full, returns the one to refuse.
    pub fn push(&mut self, address: A, connection: C, login: T) -> Option<T> {
        self.waiting.push((address, connection, login));
        if self.waiting.len() <= self.capacity {
            return None;
        }
        let (.., last) = self.ranks().max()?;
        Some(self.waiting.remove(last).2)
    }

    /// Takes the login whose turn it is.
    pub fn pop(&mut self) -> Option<T> {
        let (.., first) = self.ranks().min()?;
        Some(self.waiting.remove(first).2)
    }

    /// Drops the logins whose clients have left.
    pub fn drop_abandoned(&mut self, is_abandoned: impl Fn(&T) -> bool) {
        self.waiting.retain(|(.., login)| !is_abandoned(login));
    }

    /// For each login: how many its address has, how many its connection has, and its position.
    fn ranks(&self) -> impl Iterator<Item = (usize, usize, usize)> {
        let mut of_address = BTreeMap::<A, usize>::new();
        let mut of_connection = BTreeMap::<C, usize>::new();
        for (address, connection, _) in &self.waiting {
            *of_address.entry(*address).or_default() += 1;
            *of_connection.entry(*connection).or_default() += 1;
        }
        self.waiting.iter().enumerate().map(move |(position, (address, connection, _))| {
            (of_address[address], of_connection[connection], position)
        })
    }
}
