//! Only a member that damage has blocked for a while asks for a snapshot. It asks its peers in turn,
//! and each offers its newest one if that helps.

use quorate_drill::Checked;
use quorate_member::StoreMessage;
use quorate_raft::NodeId;

use super::step::{Step, snapshot_in};

/// The retries of a record's request that come before the far more costly snapshot.
const MIN_RETRIES: u64 = 4;

pub(super) struct Offers {
    /// Since when the member has neither got further nor asked.
    waits_since: u64,
    last_asked: Option<NodeId>,
}

impl Offers {
    pub(super) fn new(now: u64) -> Offers {
        Offers { waits_since: now, last_asked: None }
    }

    pub(super) fn judge(&mut self, step: &Step<'_>) -> Checked {
        let Step { before, .. } = step;
        for (to, message) in step.sent_by_store() {
            let StoreMessage::WantSnapshot { after } = message else { continue };
            let due = self.waits_since + MIN_RETRIES * step.machine.config.read_retry_ns;
            let is_due = before.is_behind() && !step.after.is_fetching && step.now >= due;
            step.require(is_due, "snapshot-early", "asks for a snapshot before that is due")?;
            let helps = (before.applied..before.commit).contains(after);
            step.require(helps, "snapshot-index", "asks for a snapshot of the wrong entries")?;
            let is_other = self.last_asked.replace(to) != Some(to);
            step.require(is_other, "snapshot-peer", "asks the same peer for a snapshot again")?;
            self.waits_since = step.now;
        }
        if !before.is_behind() || before.applied != step.after.applied {
            self.waits_since = step.now;
        }
        match step.received_by_store() {
            Some(StoreMessage::WantSnapshot { after }) if !before.is_installing() => {
                let offered = step.sent.iter().find_map(snapshot_in).map(|(index, _)| index);
                let newest = Some(before.snapshot).filter(|newest| newest > after);
                step.require(offered == newest, "offer", "does not offer just a helpful snapshot")
            }
            Some(StoreMessage::Offer { index, .. }) if !before.is_fetching => {
                let helps = before.is_behind() && *index > before.applied;
                step.require(
                    helps || !step.after.is_fetching,
                    "offer-taken",
                    "takes a useless offer",
                )
            }
            _ => Ok(()),
        }
    }
}
