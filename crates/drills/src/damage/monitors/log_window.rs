//! After a snapshot of its own, a member keeps as many of the entries before it as its limits allow.
//! Followers that are receiving an earlier snapshot raise the limit on their number.

use std::collections::BTreeMap;

use quorate_drill::Checked;
use quorate_raft::LogIndex;

use super::step::Step;

/// The sizes of the committed entries that the member has had.
#[derive(Default)]
pub(super) struct LogWindow(BTreeMap<u64, u64>);

impl LogWindow {
    pub(super) fn judge(&mut self, step: &Step<'_>) -> Checked {
        let Step { before, after, member, .. } = step;
        let size = |index| member.entry(LogIndex(index)).map(|entry| entry.payload.len() as u64);
        let committed = before.commit.0 + 1..=after.commit.0;
        self.0.extend(committed.filter_map(|index| Some((index, size(index)?))));
        if after.snapshot == before.snapshot || after.is_installing() {
            return Ok(());
        }
        let config = &step.machine.config;
        let needed = before.receivers.iter().map(|(_, index)| after.snapshot.0 - index.0);
        let max_count = needed.fold(config.snapshot_keep, u64::max);
        let fits = |count, bytes| count <= max_count && bytes <= config.snapshot_bytes / 2;
        let count = after.snapshot.0 - after.base.0;
        let bytes: u64 = (after.base.0 + 1..=after.snapshot.0).filter_map(size).sum();
        step.require(fits(count, bytes), "log-long", "keeps too many entries before its snapshot")?;
        let dropped = self.0.get(&after.base.0).filter(|_| after.base > before.base);
        let had_room = dropped.is_some_and(|size| fits(count + 1, bytes + size));
        step.require(!had_room, "log-short", "keeps too few entries before its snapshot")
    }
}
