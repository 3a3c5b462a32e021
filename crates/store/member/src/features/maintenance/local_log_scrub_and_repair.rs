//! Scrubs and repairs the log and the snapshot files.
//!
//! A running member needs no peer for this, since its memory or its store has their content. It
//! rewrites a damaged snapshot file. It leaves a damaged log unchanged, continues it in a new
//! segment, and takes snapshots until it no longer needs the older segments. A crash during a
//! repair loses nothing further.

use quorate_vfs::{Disk, Uncached};
use quorate_wal::{LogEnd, LogScrubber, Rot};

use super::scrub_pace::ScrubPace;
use crate::api::damage_counters::Health;
use crate::api::disk_reads::Reader;
use crate::core::Core;
use crate::features::snapshots::Snapshots;

/// The log scrubber's position and findings.
#[derive(Debug, Default)]
pub(crate) struct LogRepair {
    scrubber: LogScrubber,
    pace: ScrubPace,
    /// The end of the log when a step began that has lacked a read. Later bytes may have been
    /// written after its other reads.
    step_end: Option<LogEnd>,
    /// Whether the log was damaged at the last check.
    is_damaged: bool,
    last: Option<Rot>,
    health: Health,
}

impl LogRepair {
    /// The last damage that was found, repaired or not.
    pub(crate) fn damage(&self) -> Option<&Rot> {
        self.last.as_ref()
    }

    /// How often the log and the snapshots' files were damaged, and repaired.
    pub(crate) fn health(&self) -> Health {
        self.health
    }

    /// Scrubs the next part of the log, and checks the snapshot files after each full pass. A step
    /// that has lacked a read is repeated.
    pub(crate) fn scrub_log(&mut self, core: &mut Core, snapshots: &Snapshots, disk: &dyn Disk) {
        let rounds = self.scrubber.rounds();
        let is_due = self.pace.is_due(rounds, core);
        let rot = if is_due { self.attempt_step(core, disk) } else { None };
        let LogRepair { pace, is_damaged, last, health, .. } = self;
        let journal = &mut core.consensus.journal;
        if rot.is_some() {
            pace.repeat_round();
        }
        let was_damaged = std::mem::replace(is_damaged, journal.is_log_damaged());
        if was_damaged && !*is_damaged {
            health.logs_renewed += 1;
        }
        if let Some(rot) = rot
            && !*is_damaged
        {
            // Further damage makes no difference until these segments are released.
            health.logs_damaged += 1;
            journal.renew_log();
            (*is_damaged, *last) = (true, Some(rot));
        }
        if self.scrubber.rounds() > rounds {
            self.scrub_snapshots(core, snapshots, disk);
        }
    }

    fn attempt_step(&mut self, core: &Core, disk: &dyn Disk) -> Option<Rot> {
        let journal = &core.consensus.journal;
        let end = *self.step_end.get_or_insert(journal.durable_end());
        let budget = core.config.scrub_bytes as u64;
        // The scrubber takes any failed read for damage, so a copy of it makes the attempt.
        let mut scrubber = self.scrubber.clone();
        let rot = core.disk_reads.try_with(Reader::LogScrubber, disk, |disk| {
            journal.scrub(&mut scrubber, end, &Uncached(disk), budget)
        })?;
        self.scrubber = scrubber;
        self.step_end = None;
        rot
    }

    /// Writes the snapshot files again that are missing or damaged.
    pub(crate) fn scrub_snapshots(
        &mut self,
        core: &mut Core,
        snapshots: &Snapshots,
        disk: &dyn Disk,
    ) {
        let journal = &mut core.consensus.journal;
        let damaged = core.disk_reads.try_with(Reader::SnapshotScrubber, disk, |disk| {
            let disk = &Uncached(disk);
            Vec::from_iter(snapshots.kept().filter(|state| !journal.has_file(state, disk)))
        });
        for state in damaged.unwrap_or_default() {
            journal.write_file(state);
            self.health.snapshots_rewritten += 1;
        }
    }
}
