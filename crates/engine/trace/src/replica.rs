//! A member of a Raft cluster, as the picture of the cluster shows it.

use serde::{Deserialize, Serialize};

/// What a member's step adds to the picture.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberRecord {
    /// By how many nanoseconds its clock is ahead of the world's.
    pub clock_offset: i64,
    /// Its state, unless the step has left that as it was.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica: Option<Replica>,
    /// The indexes of the entries that it has made as a leader, with their requests in words.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub requests: Vec<(u64, String)>,
}

/// The state of a member's consensus. Members are known by their nodes' numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Replica {
    /// Its role.
    pub role: Role,
    /// Its term.
    pub term: u64,
    /// Whom it has voted for in that term.
    pub vote: Option<u32>,
    /// A snapshot has replaced the entries up to this index.
    pub compacted: u64,
    /// For each term in the rest of its log, the term and the index of its last entry.
    pub terms: Vec<(u64, u64)>,
    /// Its disk has the entries up to this index.
    pub durable: u64,
    /// Its commit index.
    pub commit: u64,
    /// How many committed entries it has not applied yet.
    pub unapplied: u64,
    /// The configuration that it goes by.
    pub group: Group,
    /// If it is in doubt, the last index that it may have lost.
    pub doubt: Option<u64>,
}

/// A member's role.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// It takes entries from a leader.
    #[default]
    Follower,
    /// It asks whether it could win an election.
    PreCandidate,
    /// It stands for election.
    Candidate,
    /// It leads.
    Leader,
}

/// A configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Group {
    /// The index of the entry that has made it, or 0.
    pub index: u64,
    /// The voters; of a joint configuration the new ones.
    pub voters: Vec<u32>,
    /// The old voters of a joint configuration.
    pub outgoing: Vec<u32>,
    /// The members without a vote.
    pub learners: Vec<u32>,
}

impl Replica {
    /// Appends an entry of this term.
    pub fn append(&mut self, term: u64) {
        let index = self.terms.last().map_or(self.compacted, |(_, last)| *last) + 1;
        self.terms.pop_if(|(last_term, _)| *last_term == term);
        self.terms.push((term, index));
    }
}
