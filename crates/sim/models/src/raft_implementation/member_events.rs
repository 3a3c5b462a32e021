//! What the models of the shipped core show to the tests of the tie to the proof.

use quorate_raft::{Message, Raft};

/// One event of one member.
pub(crate) struct MemberEvent {
    pub(crate) after: Raft,
    pub(crate) sent: Vec<Message>,
    pub(crate) is_crash: bool,
}

/// A model of `quorate-raft` that can tell the events of which its steps consist.
pub(crate) trait ReportsEvents: crate::search::Model {
    /// All members at the start. The first is a founder.
    fn members(&self) -> Vec<Raft>;
    fn member_events(&self, before: &Self::State, step: Self::Step) -> Vec<MemberEvent>;
}
