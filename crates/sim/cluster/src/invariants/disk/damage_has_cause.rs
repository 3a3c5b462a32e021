//! DamageHasCause: a member reports damage only to files that a fault has struck.
//!
//! A member repairs what it takes for damaged. So one that writes wrong bytes, or misjudges sound
//! ones, would hide its own mistake, and send its operator looking for a broken disk.

use quorate_engine::{Fault, FileKind, ScheduledFault};
use quorate_member::{Health, Recovery, Timer};
pub(crate) use quorate_oracle::damage_counts::NAME;
use quorate_oracle::damage_counts::check_counts;
use quorate_oracle::disk_layout::directory;

use crate::check_exceptions::Exception;
use crate::invariants::shadow_logs::ShadowMember;
use crate::invariants::{Checked, ClusterEvent, Context, Invariant, MemberStep, ensure};

pub(crate) const STATEMENT: &str = "a member reports damage only to files that a fault has \
    struck, and counts no more repairs than damage";

pub(crate) struct DamageHasCause;

impl Invariant for DamageHasCause {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        // The counts only rise, so it is enough to look when the scrubbers have run.
        if step.node.activity.timer != Some(Timer::Upkeep) {
            return Ok(());
        }
        let member = &step.node.member;
        check_counts(run.member(), member.health(), member.damage().count())?;
        check_reports(run, &reported_while_running(member.health())).or_else(|breach| {
            let is_sync_error = |it: &ScheduledFault| matches!(it.fault, Fault::SyncError { .. });
            let may_have_failed = step.node.disk.store_batch.is_some()
                && run.schedule.faults.iter().any(is_sync_error);
            let is_open = run.shadow.exceptions.allow(Exception::SyncUnderWay, may_have_failed);
            if is_open { Ok(()) } else { Err(breach) }
        })
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        let ClusterEvent::Started(node) = event else { return Ok(()) };
        let Some(report) = &node.activity.recovery else { return Ok(()) };
        check_reports(run, &reported_at_start(report))
    }
}

/// Whether a member has reported something, the files that it concerns, and its name.
type Report = (bool, FileKind, &'static str);

fn reported_while_running(health: Health) -> [Report; 4] {
    [
        (health.found > 0, FileKind::Store, "damaged-store"),
        (health.fetched > 0, FileKind::Store, "replaced-store"),
        (health.logs_damaged > 0, FileKind::Log, "damaged-log"),
        (health.snapshots_rewritten > 0, FileKind::Snapshot, "rewritten-snapshot"),
    ]
}

/// A flipped bit needs no cause: a torn write may leave a seal that lacks just one.
fn reported_at_start(report: &Recovery) -> [Report; 4] {
    [
        (!report.store.rebuilt.is_empty(), FileKind::Store, "rebuilt-keys"),
        (!report.store.emptied.is_empty(), FileKind::Store, "missing-data"),
        (!report.damaged_stores.is_empty(), FileKind::Store, "lost-store"),
        (!report.log_damage.is_empty(), FileKind::Log, "lost-batch"),
    ]
}

fn check_reports(run: &Context<'_>, reports: &[Report]) -> Checked {
    let member = run.member();
    reports.iter().filter(|(is_reported, ..)| *is_reported).try_for_each(|(_, files, case)| {
        let was_misread = || run.cluster.disk(run.step.node).has_misread(directory(*files));
        let has_cause = was_struck(&run.shadow.members[member], *files)
            || run.shadow.exceptions.allow(Exception::MisreadTakenForDamage, was_misread());
        ensure(has_cause, NAME, case, &[&member], || {
            format!("n{member} reports '{case}', though no fault has damaged its {files}")
        })
    })
}

fn was_struck(replica: &ShadowMember, files: FileKind) -> bool {
    match files {
        // After other damage a start may try an old snapshot, whose files were being removed.
        FileKind::Store => replica.was_damaged,
        FileKind::Snapshot => replica.had_damaged_snapshots,
        FileKind::Log | FileKind::LogEnd | FileKind::LogSeal => replica.had_damaged_log,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::ShadowCluster;

    #[test]
    fn damage_to_the_store_explains_none_to_the_log() {
        let mut shadow = ShadowCluster::new(1);
        assert!(!was_struck(&shadow.members[0], FileKind::Store));
        shadow.damage(0, FileKind::Store);
        assert!(!was_struck(&shadow.members[0], FileKind::Log));
        shadow.damage(0, FileKind::LogSeal);
        assert!(was_struck(&shadow.members[0], FileKind::Log));
    }
}
