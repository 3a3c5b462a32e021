//! A state of the specification with messages: every server, and all messages that were ever sent.

use crate::atomic::{LAST_TERM, Log, MAX_LOG_ENTRIES, MAX_SERVERS, Servers};

/// The role of a server in its term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// Answers requests.
    #[default]
    Follower,
    /// Asks for votes.
    Candidate,
    /// Replicates its log.
    Leader,
}

/// A server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Server {
    /// Its log.
    pub log: Log,
    /// How many of its entries are on its disk.
    pub synced: u8,
    /// Its term; 0 before any election.
    pub term: u8,
    /// The server that it voted for in `term`, counted from 1; 0 for none.
    pub vote: u8,
    /// Its role in `term`.
    pub role: Role,
    /// Its commit index.
    pub commit: u8,
}

/// Five bits for each pair of a term and a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cells(u128);

impl Cells {
    const BITS: u32 = 5;

    const fn shift(term: u8, server: usize) -> u32 {
        ((term as u32 - 1) * MAX_SERVERS as u32 + server as u32) * Cells::BITS
    }

    /// The bits of a term, from 1, and a server.
    #[must_use]
    pub const fn get(self, term: u8, server: usize) -> u8 {
        (self.0 >> Cells::shift(term, server)) as u8 & 31
    }

    /// Replaces the bits of a term and a server.
    pub const fn set(&mut self, term: u8, server: usize, bits: u8) {
        let shift = Cells::shift(term, server);
        self.0 = self.0 & !(31 << shift) | (bits as u128) << shift;
    }
}

/// Every message that was ever sent. It may arrive never, once or many times, at any later time: so
/// loss, repetition and reordering need no steps of their own. If later messages include the
/// contents of earlier ones, only the last is stored, since its receiver may as well have received
/// the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sent {
    /// The requests for votes, each with the end of the candidate's log: 0 for no request,
    /// otherwise 1 + 4 * the last term of its [`Log`] + the log's length.
    pub asked: Cells,
    /// The candidates that a server voted for, a bit for each.
    pub voted: Cells,
    /// The number of entries that a server acknowledged to the leader.
    pub accepted: Cells,
    /// The log that each term's leader sent. It only grows, so the latest one is enough.
    pub appended: [Log; LAST_TERM as usize],
    /// The commit index that each term's leader sent.
    pub committed: [u8; LAST_TERM as usize],
    /// A bit for each term that has had a leader.
    pub led: u8,
}

/// A read index that a leader took, and that no quorum has confirmed yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Read {
    /// The leader's term; 0 if there is no such read.
    pub term: u8,
    /// The leader's commit index.
    pub index: u8,
    /// The number of committed entries at the time of the request.
    pub least: u8,
    /// The servers that have confirmed the leadership since.
    pub confirmed: Servers,
}

/// All servers and messages, and the history that no server may contradict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct State {
    /// By number. Those beyond the model's number of servers never change.
    pub servers: [Server; MAX_SERVERS],
    /// The network.
    pub sent: Sent,
    /// The latest read.
    pub read: Read,
    /// All entries that were ever committed.
    pub committed: Log,
    /// For each of these entries the term of the leader that committed it.
    pub committed_in: [u8; MAX_LOG_ENTRIES],
    /// Crashes so far.
    pub crashes: u8,
    /// A term had a second leader.
    pub second_leader: bool,
    /// Two different entries were committed at one index.
    pub contradiction: bool,
    /// A quorum confirmed a read index below the commits before the request.
    pub stale_read: bool,
}

/// For each new position, the old position of the server.
pub(super) type Order = [usize; MAX_SERVERS];

impl Cells {
    fn in_order(self, order: &Order, rename: impl Fn(u8) -> u8) -> Cells {
        let mut cells = Cells::default();
        if self.0 != 0 {
            for term in 1..=LAST_TERM {
                for (new, &old) in order.iter().enumerate() {
                    cells.set(term, new, rename(self.get(term, old)));
                }
            }
        }
        cells
    }
}

impl State {
    /// The same state with the servers in another order.
    pub(super) fn in_order(&self, order: &Order) -> State {
        let position_of = |old: usize| order.iter().position(|other| *other == old);
        let position_of = |old: usize| position_of(old).expect("every server has a place");
        let set = |servers: Servers| {
            let members = (0..MAX_SERVERS).filter(|old| servers >> old & 1 == 1);
            members.fold(0, |all, old| all | 1 << position_of(old))
        };
        let servers = order.map(|old| {
            let server = self.servers[old];
            let vote = match server.vote {
                0 => 0,
                vote => position_of(usize::from(vote) - 1) as u8 + 1,
            };
            Server { vote, ..server }
        });
        let Sent { asked, voted, accepted, .. } = self.sent;
        State {
            servers,
            sent: Sent {
                asked: asked.in_order(order, |end| end),
                voted: voted.in_order(order, set),
                accepted: accepted.in_order(order, |length| length),
                ..self.sent
            },
            read: Read { confirmed: set(self.read.confirmed), ..self.read },
            ..*self
        }
    }
}

const WORDS: usize = 22;

/// A [`State`] in 88 bytes, for a search that stores many.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Packed([u32; WORDS]);

/// Puts numbers into words, each in as many bits as it needs.
struct BitWriter {
    words: [u32; WORDS],
    at: usize,
    free: u32,
}

impl BitWriter {
    fn put(&mut self, bits: u32, value: u32) {
        assert!(u64::from(value) < 1 << bits);
        if self.free < bits {
            self.at += 1;
            self.free = u32::BITS;
        }
        self.free -= bits;
        self.words[self.at] |= value << self.free;
    }
}

/// Reads numbers in the order in which [`BitWriter`] has put them.
struct BitReader {
    words: [u32; WORDS],
    at: usize,
    left: u32,
}

impl BitReader {
    fn get(&mut self, bits: u32) -> u32 {
        if self.left < bits {
            self.at += 1;
            self.left = u32::BITS;
        }
        self.left -= bits;
        self.words[self.at] >> self.left & (u32::MAX >> (u32::BITS - bits))
    }

    fn byte(&mut self, bits: u32) -> u8 {
        self.get(bits) as u8
    }
}

impl State {
    /// The state in 88 bytes.
    #[must_use]
    pub fn pack(&self) -> Packed {
        let mut to = BitWriter { words: [0; WORDS], at: 0, free: u32::BITS };
        for server in &self.servers {
            to.put(15, server.log.bits().into());
            to.put(2, server.synced.into());
            to.put(3, server.term.into());
            to.put(3, server.vote.into());
            to.put(2, server.role as u32);
            to.put(2, server.commit.into());
        }
        let Sent { asked, voted, accepted, appended, committed, led } = self.sent;
        for cells in [asked, voted, accepted] {
            for word in 0..4 {
                to.put(32, (cells.0 >> (32 * word)) as u32);
            }
        }
        for (log, committed) in appended.iter().zip(committed) {
            to.put(15, log.bits().into());
            to.put(2, committed.into());
        }
        to.put(4, led.into());
        to.put(3, self.read.term.into());
        to.put(2, self.read.index.into());
        to.put(2, self.read.least.into());
        to.put(5, self.read.confirmed.into());
        to.put(15, self.committed.bits().into());
        self.committed_in.iter().for_each(|term| to.put(3, (*term).into()));
        to.put(2, self.crashes.into());
        for flag in [self.second_leader, self.contradiction, self.stale_read] {
            to.put(1, flag.into());
        }
        Packed(to.words)
    }
}

impl Packed {
    /// The state that was packed.
    #[must_use]
    pub fn unpack(self) -> State {
        let mut from = BitReader { words: self.0, at: 0, left: u32::BITS };
        let mut state = State::default();
        for server in &mut state.servers {
            *server = Server {
                log: Log::from_bits(from.get(15) as u16),
                synced: from.byte(2),
                term: from.byte(3),
                vote: from.byte(3),
                role: [Role::Follower, Role::Candidate, Role::Leader][from.get(2) as usize],
                commit: from.byte(2),
            };
        }
        let sent = &mut state.sent;
        for cells in [&mut sent.asked, &mut sent.voted, &mut sent.accepted] {
            for word in 0..4 {
                cells.0 |= u128::from(from.get(32)) << (32 * word);
            }
        }
        for (log, committed) in sent.appended.iter_mut().zip(&mut sent.committed) {
            *log = Log::from_bits(from.get(15) as u16);
            *committed = from.byte(2);
        }
        sent.led = from.byte(4);
        state.read = Read {
            term: from.byte(3),
            index: from.byte(2),
            least: from.byte(2),
            confirmed: from.byte(5),
        };
        state.committed = Log::from_bits(from.get(15) as u16);
        state.committed_in.iter_mut().for_each(|term| *term = from.byte(3));
        state.crashes = from.byte(2);
        state.second_leader = from.get(1) == 1;
        state.contradiction = from.get(1) == 1;
        state.stale_read = from.get(1) == 1;
        state
    }
}
