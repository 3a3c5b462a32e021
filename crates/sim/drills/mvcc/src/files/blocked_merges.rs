//! Lets a merge meet damage that lasts, that the page cache hides, or that was only a wrong read.

use quorate_drill_kit::verdict::{failed, require_of};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::DamagedPart;

use super::checks::{check_whole, compact_all, has_segment};
use super::layout::{Checkpointed, Segment, set_content};
use super::ledger::{self, Cause, Ledger};
use super::repair::check_gone;
use super::retention::AgedStore;
use crate::harness::StoreHarness;

/// Where damage turns out to be when the store looks again.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Remains {
    Everywhere,
    BelowPageCache,
    Nowhere,
}

/// A merge that has met damage goes on after each kind of remedy, without another compaction.
pub(super) fn damage_merge(drill: &mut Drill, aged: &AgedStore) -> Checked {
    drill.note(|| "trial: a copy merges damaged files".to_owned());
    let Checkpointed { mut harness, segments, .. } = Checkpointed::copy_of(&aged.harness)?;
    let Some(segment) = drill.any(&segments) else { return Ok(()) };
    ledger::damage_one_file(drill, &mut harness.disk.inner, segment);
    let causes = Ledger::of(segment, &harness.disk.inner).along_keys();
    compact_all(drill, &mut harness)?;
    harness.store.save_space(true);
    let reports = harness.work_until_idle()?;
    let met = causes.iter().find(|cause| reports.iter().any(|report| cause.explains(report)));
    let is_real = |report| causes.iter().any(|cause| cause.explains(report));
    require_of(reports.iter().all(is_real), "false-damage", &reports)?;
    if !has_segment(&harness, segment.id) {
        return causes.iter().try_for_each(|cause| check_gone(&mut harness, cause));
    }
    let remains = drill.pick(&[Remains::Everywhere, Remains::BelowPageCache, Remains::Nowhere]);
    drill.note(|| format!("the damage remains: {remains:?}"));
    remedy(&mut harness, segment, &causes, remains)?;
    if let Some(cause) = met {
        drill.mark("files-drill:merge-resumed");
        harness.settle()?;
        check_gone(&mut harness, cause)?;
    }
    check_whole(drill, harness)
}

fn remedy(
    harness: &mut StoreHarness,
    segment: &Segment,
    causes: &[Cause],
    remains: Remains,
) -> Checked {
    let StoreHarness { store, disk, .. } = harness;
    disk.medium = (remains == Remains::BelowPageCache).then(|| disk.inner.clone());
    if remains != Remains::Everywhere {
        set_content(&mut disk.inner, &segment.data_file, &segment.data);
        set_content(&mut disk.inner, &segment.keys_file, &segment.keys);
    }
    for cause in causes {
        if cause.part == DamagedPart::Keys || remains == Remains::Everywhere {
            let copy = segment.body(&segment.frames[cause.frame]);
            let mut repair = || store.repair(&cause.report(), copy, disk);
            // The first call may only end the tail.
            repair().or_else(|_| repair()).map_err(failed)?;
        } else {
            require_of(
                store.recheck_record(segment.id, cause.offset as u32, disk),
                "recheck",
                cause,
            )?;
        }
    }
    if let Some(medium) = disk.medium.take() {
        disk.inner = medium;
    }
    harness.flush();
    Ok(())
}
