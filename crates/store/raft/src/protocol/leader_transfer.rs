//! Transfer of leadership (dissertation 3.10).
//!
//! The leader brings its successor up to date, takes no proposals meanwhile, and asks it to stand
//! for election at once. Members that still hear the leader may vote for that successor. Therefore
//! the leader gives up its lease when it sends the request, for the rest of its term: it does not
//! know when the request arrives.

use crate::events_effects_messages::Body;
use crate::leader_state::ActiveTransfer;
use crate::newtypes::NodeId;
use crate::pending_writes::Need;
use crate::raft::{Raft, RoleState};

impl Raft {
    pub(crate) fn handle_transfer(&mut self, to: NodeId) {
        let possible = to != self.id && self.configuration().is_voter(to);
        let RoleState::Leader(leadership) = &mut self.role else {
            return;
        };
        let transfer = &mut leadership.transfer;
        if !possible || transfer.to() == Some(to) {
            return;
        }
        transfer.active = Some(ActiveTransfer { to, asked: false, ticked: false });
        if !self.hand_over_if_ready(to)
            && let Some(position) = self.position_of(to)
        {
            self.send_append(position, true);
        }
    }

    /// Asks the successor to stand if it has the whole log. Returns whether it did.
    pub(crate) fn hand_over_if_ready(&mut self, to: NodeId) -> bool {
        let last_index = self.log.last_index();
        let RoleState::Leader(leadership) = &mut self.role else {
            return false;
        };
        let ready =
            leadership.progress.iter().any(|peer| peer.id == to && peer.matched == last_index);
        let transfer = &mut leadership.transfer;
        let Some(active) = transfer.active.as_mut().filter(|active| active.to == to) else {
            return false;
        };
        if !ready || active.asked {
            return false;
        }
        active.asked = true;
        transfer.asked = true;
        self.send(to, Need::Term, Body::TimeoutNow);
        true
    }

    /// The leader asks this member to stand for election at once.
    pub(crate) fn handle_timeout_now(&mut self, leader: NodeId) {
        let may_lead = self.configuration().is_voter(self.id) && self.own_log_covers_doubt();
        if matches!(self.role, RoleState::Leader(_)) || !may_lead {
            return;
        }
        assert_ne!(leader, self.id, "a leader does not transfer leadership to itself");
        self.campaign(true);
    }
}
