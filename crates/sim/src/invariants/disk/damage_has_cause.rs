//! DamageHasCause: a member reports damage only to files that a fault has struck.
//!
//! A member repairs what it takes for damaged. So one that writes wrong bytes, or misjudges sound
//! ones, would hide its own mistake, and send its operator looking for a broken disk.

use quorate_member::{Health, Recovery, Timer};

use crate::engine::{Fault, FileKind};
use crate::invariants::shadow_logs::ShadowMember;
use crate::invariants::{Checked, Context, Event, Invariant, MemberStep, ensure};
use crate::nodes::directory;
use crate::schedule::Schedule;

pub(crate) const NAME: &str = "DamageHasCause";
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
        check_reports(run, &reported_while_running(member.health()))
    }

    fn on(&mut self, event: Event<'_>, run: &Context<'_>) -> Checked {
        let Event::Started(node) = event else { return Ok(()) };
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
        let has_cause =
            was_struck(&run.shadow.members[member], *files) || may_misread(run.schedule, *files);
        ensure(has_cause, NAME, case, &[&member], || {
            format!("n{member} reports '{case}', though no fault was injected into its {files}")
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

/// Whether the schedule misdirects a read of such files. No step shows when and where that happens.
pub(super) fn may_misread(schedule: &Schedule, kind: FileKind) -> bool {
    let planned = schedule.faults.iter().map(|scheduled| &scheduled.fault);
    planned.chain(&schedule.phases.at_rest).any(|fault| {
        matches!(fault, Fault::MisdirectedRead { files, .. } if directory(*files) == directory(kind))
    })
}

/// Each damage that was found is repaired, is still `pending`, or has gone with a replaced store.
pub(crate) fn check_counts(member: usize, health: Health, pending: usize) -> Checked {
    let adds_up = health.repaired.saturating_add(pending as u64) <= health.found
        && health.found_by_scrubbing <= health.found
        && matches!(health.logs_damaged.checked_sub(health.logs_renewed), Some(0 | 1));
    ensure(adds_up, NAME, "counts", &[&member], || {
        format!("n{member} has {pending} parts to repair, and counts {health:?}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::ShadowCluster;

    #[test]
    fn a_repair_needs_damage_that_was_found() {
        let health = Health { found: 2, repaired: 1, logs_damaged: 1, ..Health::default() };
        assert!(check_counts(0, health, 1).is_ok());
        assert!(check_counts(0, health, 2).is_err());
        assert!(check_counts(0, Health { logs_renewed: 2, ..health }, 0).is_err());
        assert!(check_counts(0, Health { found_by_scrubbing: 3, ..health }, 0).is_err());
    }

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
