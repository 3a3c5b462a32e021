//! What a model or the real code shows of one server.

/// A set of servers, with a bit for each.
pub type Servers = u64;

/// The voters of a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Group {
    /// In a joint group the new voters.
    pub voters: Servers,
    /// In a joint group the old voters; otherwise none.
    pub outgoing: Servers,
}

/// The last entry of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct End {
    /// Its term.
    pub term: u64,
    /// Its index, from 1.
    pub index: u64,
}

/// A server's role in its term. During PreVote it counts as a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Answers requests.
    Follower,
    /// Asks for votes.
    Candidate,
    /// Replicates its log.
    Leader,
}

/// A term, and a server's vote in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ballot {
    /// The term.
    pub term: u64,
    /// The candidate.
    pub vote: Option<usize>,
}

/// A server after an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Observation {
    /// Its number, below 64.
    pub server: usize,
    /// Its term and vote in memory.
    pub ballot: Ballot,
    /// Its role.
    pub role: Role,
    /// The end of its log in memory.
    pub end: End,
    /// Its commit index.
    pub commit: u64,
    /// The term and the vote on its disk.
    pub saved: Ballot,
    /// Up to here, the log on its disk equals that in memory.
    pub saved_index: u64,
    /// Whether its election timeout has not passed since it heard a leader, or started.
    pub is_loyal: bool,
    /// Whether its election timeout may have passed, in this event or before.
    pub may_time_out: bool,
    /// While it is in doubt, a term and an index that no lost entry exceeds.
    pub doubt: Option<End>,
}

/// A server's log in memory.
pub trait Log {
    /// The term of an entry, unless a snapshot has replaced that.
    fn term(&self, index: u64) -> Option<u64>;

    /// The group that an entry brings, if it is a change.
    fn change(&self, index: u64) -> Option<Group>;

    /// The group by which the server goes, unless it has none yet.
    fn group(&self) -> Option<Group>;
}

/// A message on which its receiver may rely. The tie judges a leader's other messages by what they
/// make their receivers do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Promise {
    /// A vote in a term. A request for votes is one for its sender.
    Vote(u64, usize),
    /// The sender has the log of this term's leader up to this index.
    Acknowledgement(u64, u64),
    /// The leader of this term asks a successor to stand.
    Handover(u64),
    /// The leader of this term gives a follower a read index.
    ReadIndex(u64),
}
