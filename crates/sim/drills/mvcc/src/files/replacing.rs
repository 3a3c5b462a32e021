//! Replaces a running store by a snapshot that it has received.

use quorate_drill_kit::verdict::{at_most, failed, require_of, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{Manifest, Replacement};

use super::checks::{check_content, check_whole, put};
use crate::harness::{ITEM_WORK, SLACK, StoreHarness};

/// What loading one record or attaching one key may cost.
const MAX_ITEM_WORK: u64 = SLACK * ITEM_WORK;

/// Loads the snapshot in bounded steps while the old store goes on writing, and replaces that.
pub(super) fn install(
    drill: &mut Drill,
    mut receiver: StoreHarness,
    sender: &StoreHarness,
    manifest: Manifest,
) -> Checked {
    let work = drill.pick(&[0, 1, 3000, 1 << 30]);
    drill.note(|| format!("the receiver loads the snapshot with {work} units of work a step"));
    if let Some(info) = drill.any(&manifest.segments).filter(|_| drill.one_in(3)) {
        drill.note(|| format!("one read of the keys of segment {} goes wrong", info.id));
        receiver.disk.misread(&info.id.keys_file(&receiver.dir), 0);
    }
    let records: u64 = manifest.segments.iter().map(|info| info.records).sum();
    // Each record is loaded, once more after a wrong read, and its key is attached.
    let max_work = 3 * records * MAX_ITEM_WORK + 2 * manifest.total_bytes();
    let max_steps =
        SLACK * (2 + manifest.segments.len() as u64 + records.min(max_work / work.max(1)));
    let mut next = Replacement::new(manifest);
    let mut steps = 0;
    let mut counted = 0;
    let mut is_ready = false;
    while !is_ready {
        let before = receiver.store.work_done();
        let prepared = receiver.store.prepare(&mut next, &receiver.disk, work);
        is_ready = prepared.map_err(failed)?;
        at_most("loading-step", receiver.store.work_done() - before, 2 * work + MAX_ITEM_WORK)?;
        counted += receiver.store.work_done() - before;
        steps += 1;
        at_most("loading-steps", steps, max_steps)?;
        if steps < 5 {
            put(drill, &mut receiver)?;
            receiver.flush();
        }
    }
    require_of(counted >= records, "loading-is-metered", &counted)?;
    let before = receiver.store.work_done();
    same("replaced", receiver.store.replace_by(next, &receiver.disk), Ok(()))?;
    at_most("meter-goes-on", before, receiver.store.work_done())?;
    same("digest-kept", receiver.store.digest(), sender.store.digest())?;
    same("leases-kept", receiver.store.leases(), sender.store.leases())?;
    receiver.model = sender.model.clone();
    check_content(&receiver)?;
    (0..4).try_for_each(|_| receiver.write(drill))?;
    check_whole(drill, receiver)
}
