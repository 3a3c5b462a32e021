//! The protocol's messages, with logs as lists of their entries' terms.

use std::fmt;

/// A message between servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender's term.
    pub term: u64,
    /// Its contents.
    pub body: Body,
}

/// The end of a log, or of a part of it: an entry by term and index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct End {
    /// Its term; 0 before the first entry.
    pub term: u64,
    /// Its index, from 1.
    pub index: u64,
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {} of term {}", self.index, self.term)
    }
}

/// The contents of a message. Other kinds of messages do not matter to the specification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// The sender stands for election.
    RequestVote {
        /// The end of its log.
        end: End,
    },
    /// The answer to a request for a vote.
    Vote {
        /// Whether the vote is granted.
        granted: bool,
    },
    /// A leader's entries.
    Append {
        /// The entry before them.
        previous: End,
        /// Their terms.
        terms: Vec<u64>,
        /// The leader's commit index.
        commit: u64,
    },
    /// The sender has the leader's log up to an index.
    Accepted {
        /// The index.
        matched: u64,
    },
    /// A leader's snapshot, instead of entries.
    Snapshot {
        /// The last entry that it replaces.
        end: End,
    },
    /// A leader announces its commit index.
    Commit {
        /// The commit index.
        commit: u64,
    },
    /// A leader's heartbeat.
    Heartbeat {
        /// Its commit index.
        commit: u64,
    },
    /// A leader answers with a read index.
    ReadIndex {
        /// The index.
        index: u64,
    },
    /// Anything else.
    Other,
}

/// The fields of a message that its [`Body`] lacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Detail {
    /// The body is all.
    #[default]
    None,
    /// The sender asks for pre-votes, and its log has this end.
    PreVote(End),
    /// The answer to a request for a pre-vote.
    PreVoteReply {
        /// The term in which the receiver would stand.
        campaign: u64,
        /// Whether it would get the vote.
        granted: bool,
    },
    /// Of a [`Body::RequestVote`]: the leader has asked the sender to stand.
    Transfer,
    /// The leader asks the receiver to stand.
    TimeoutNow,
    /// The sender lacks the entry before those of an append.
    Rejected {
        /// That entry's index.
        previous: u64,
        /// The sender's last entry that may be the leader's.
        hint: End,
    },
    /// The sender's disk has lost entries.
    Lost {
        /// The sender's commit index.
        committed: u64,
    },
    /// Of a [`Body::Heartbeat`]: the number of its round.
    Round(u64),
    /// The sender has followed the receiver since this round began.
    Confirms(u64),
    /// The sender asks for a read index, under this id.
    Asks(u64),
    /// Of a [`Body::ReadIndex`]: the id of the request.
    Answers(u64),
}
