//! Scrubs and repairs the log and the snapshot files.
//!
//! A running member needs no peer for this, since its memory or its store has their content. It
//! rewrites a damaged snapshot file. It leaves a damaged log unchanged, continues it in a new
//! segment, and takes snapshots until it no longer needs the older segments. A crash during a
//! repair loses nothing further.

use quorate_vfs::{Disk, Uncached};
use quorate_wal::{LogScrubber, Rot};

use super::scrub_pace::ScrubPace;
use crate::api::damage_counters::Health;
use crate::core::Core;
use crate::features::snapshots::Snapshots;

/// The log scrubber's position and findings.
#[derive(Debug, Default)]
pub(crate) struct LogRepair {
    scrubber: LogScrubber,
    pace: ScrubPace,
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

    /// Scrubs the next part of the log, and checks the snapshot files after each full pass.
    pub(crate) fn run_periodic_tasks(
        &mut self,
        core: &mut Core,
        snapshots: &Snapshots,
        disk: &dyn Disk,
    ) {
        let LogRepair { scrubber, pace, is_damaged, last, health } = self;
        let disk = &Uncached(disk);
        let is_due = pace.is_due(scrubber.rounds(), core);
        let journal = &mut core.consensus.journal;
        let rounds = scrubber.rounds();
        let budget = core.config.scrub_bytes as u64;
        let rot = if is_due { journal.scrub(scrubber, disk, budget) } else { None };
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
        if scrubber.rounds() > rounds {
            for state in snapshots.kept() {
                if !journal.has_file(state, disk) {
                    journal.write_file(state);
                    health.snapshots_rewritten += 1;
                }
            }
        }
    }
}
