//! LogGoesFirst: a put waits for no housekeeping.
//!
//! A put waits for the log, and then to be applied. TimeBounds allows the second no time for the
//! disk, so this check is about the first: the log's batch begins at once, and holds nothing else.
//! Only the entries after a leader's snapshot wait for other files, which they continue.

use quorate_vfs::DiskOp;

use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure};

pub(crate) const NAME: &str = "LogGoesFirst";
pub(crate) const STATEMENT: &str =
    "a write to the log waits neither for the store's files nor for the removal of a file";

pub(crate) struct LogGoesFirst;

impl Invariant for LogGoesFirst {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let node = step.node;
        // A start hands out all of its own writes as one batch.
        if step.change.booted || node.activity.halted.is_some() {
            return Ok(());
        }
        let replica = &run.shadow.members[run.member()];
        let is_installing = step.change.after.applied < step.change.after.snapshot;
        let waits = replica.has_unsubmitted_changes() && node.disk.log_batch.is_none();
        let is_held = waits && node.disk.store_batch.is_some() && !is_installing;
        judge(run.member(), node.activity.housekeeping_in_log.as_ref(), is_held)
    }
}

fn judge(member: usize, housekeeping: Option<&DiskOp>, is_held: bool) -> Checked {
    ensure(housekeeping.is_none(), NAME, "shares-its-queue", &[&member], || {
        let path = housekeeping.map_or("", |operation| operation.path().as_str());
        format!("the log of n{member} waits in its own queue for housekeeping of {path}")
    })?;
    ensure(!is_held, NAME, "waits-for-the-store", &[&member], || {
        format!("n{member} does not write its log while the store's queue is at work")
    })
}

#[cfg(test)]
mod tests {
    use quorate_engine::FileKind;
    use quorate_oracle::disk_layout::directory;

    use super::*;
    use crate::invariants::tests::assert_reports;
    use crate::nodes::member_disk::is_housekeeping;

    #[test]
    fn the_log_may_neither_share_its_queue_nor_wait_for_the_other() {
        let log = directory(FileKind::Log);
        let segment = log.join("1.wal");
        assert!(!is_housekeeping(&DiskOp::Sync { file: segment.clone() }));
        assert!(!is_housekeeping(&DiskOp::SyncDir { dir: log.clone() }));
        assert!(is_housekeeping(&DiskOp::Sync { file: directory(FileKind::Store).join("1.data") }));
        let removal = DiskOp::Remove { file: segment };
        assert!(is_housekeeping(&removal));

        assert_eq!(judge(0, None, false), Ok(()));
        assert_reports(judge(0, Some(&removal), false), NAME, "1.wal");
        assert_reports(judge(0, None, true), NAME, "while the store's queue is at work");
    }
}
