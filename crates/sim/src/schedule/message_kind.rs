//! The kinds of messages that faults may intercept.

use super::syntax::named_enum;

named_enum! {
    /// A kind of message between members, or between a client and a member.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub(crate) enum MessageKind {
        PreVote => "pre-vote",
        PreVoteReply => "pre-vote-reply",
        RequestVote => "request-vote",
        Vote => "vote",
        Append => "append",
        AppendReply => "append-reply",
        Commit => "commit",
        Heartbeat => "heartbeat",
        HeartbeatReply => "heartbeat-reply",
        ReadIndex => "read-index",
        ReadIndexReply => "read-index-reply",
        TimeoutNow => "timeout-now",
        Snapshot => "snapshot",
        Fetch => "fetch",
        Chunk => "chunk",
        WantRecord => "want-record",
        Record => "record",
        WantSnapshot => "want-snapshot",
        Offer => "offer",
        WantHash => "want-hash",
        Hash => "hash",
        Propose => "propose",
        Ask => "ask",
        Refuse => "refuse",
        LeaseQuestion => "lease-question",
        LeaseAnswer => "lease-answer",
        Request => "request",
        Reply => "reply",
        Frame => "frame",
    }
}
