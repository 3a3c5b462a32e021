//! Taking a log that was pieced together from damaged ones (protocol-aware recovery, Alagappan et
//! al. 2018).
//!
//! Members in doubt elect only a log that is as up to date as those that they have lost. If all logs
//! are damaged, there is none, although each entry may be intact somewhere. The driver then collects
//! the entries, and the member takes the log that they make. Any log of a leader will do that is more
//! up to date than its own: what it lacks of that, a later leader has dropped (`repair` in the proof).

use crate::configuration::MembershipChange;
use crate::events_effects_messages::EntryMeta;
use crate::newtypes::LogIndex;
use crate::raft::Raft;

impl Raft {
    pub(crate) fn handle_repair(
        &mut self,
        entries: &[EntryMeta],
        changes: Vec<(LogIndex, MembershipChange)>,
    ) {
        let last_term = entries.last().expect("a repair has entries").term;
        let end = (last_term, LogIndex(self.commit.0 + entries.len() as u64));
        assert!(end > self.log.end(), "a repair makes the log more up to date");
        // The leader of the present term may count on entries that go now.
        self.enter_term(self.term.max(last_term).next());
        self.append_from_leader(self.commit, entries, changes);
    }
}
