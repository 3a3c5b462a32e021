//! Drills of a store's files: their damage and repair, and the snapshots and exports made of them.
//!
//! One store ages under writes, compactions, snapshots and restarts, and is never damaged. Between
//! these steps come trials, each on a copy of it. So a trial knows the right content of every byte.

mod blocked_merges;
mod catching_up;
mod checks;
mod export;
mod forgery;
mod format;
mod layout;
mod ledger;
mod manifests;
mod opening;
mod repair;
mod replacing;
mod retention;
mod scrubbing;
mod transfer;

use bytes::Bytes;
use quorate_drill_kit::{Checked, Component, Drill};
use retention::AgedStore;

use crate::harness::{StoreHarness, draw_options, plain_put};

pub const FILES: Component = Component {
    name: "files",
    invariant: "StoreFiles",
    statement: "a store reports exactly the damage that its files have, and a repair, a transfer \
        or an export gives back the same history at a bounded cost",
    run: |drill| run(drill, DAMAGE_TRIALS),
};

pub const COPIES: Component =
    Component { name: "copies", run: |drill| run(drill, COPY_TRIALS), ..FILES };

type Trial = fn(&mut Drill, &AgedStore) -> Checked;

const DAMAGE_TRIALS: &[(u64, Trial)] = &[
    (4, opening::start_from_damage),
    (4, repair::damage_running_store),
    (3, blocked_merges::damage_merge),
    (2, forgery::forge_record),
    (2, forgery::forge_history),
    (1, scrubbing::scrub_busy_store),
    (2, scrubbing::scrub_snapshots),
];

const COPY_TRIALS: &[(u64, Trial)] = &[
    (4, transfer::transfer),
    (2, export::export),
    (1, export::import),
    (2, catching_up::watch_history),
    (2, manifests::decode_variants),
];

const STEPS: u32 = 20;
/// One drill in so many has files that take several reads, and keys that fill blocks.
const LARGE_ONE_IN: u64 = 24;

fn run(drill: &mut Drill, trials: &[(u64, Trial)]) -> Checked {
    let mut options = draw_options(drill);
    let is_large = drill.one_in(LARGE_ONE_IN);
    if is_large {
        options.segment_bytes = 1 << 20;
    }
    let mut aged = AgedStore::new(StoreHarness::new(drill, options));
    let mut large_writes = 0..if is_large { 3 } else { 0 };
    while drill.next_step(STEPS) {
        let harness = &mut aged.harness;
        match if harness.model.events.len() < 2 { 0 } else { drill.below(20) } {
            0..6 => {
                if large_writes.next().is_some() {
                    write_large_record(drill, harness)?;
                }
                (0..drill.within(1..=6)).try_for_each(|_| harness.write(drill))?;
            }
            6..8 => compact(drill, harness)?,
            8..11 => aged.take_snapshot(drill)?,
            11 => aged.restart(drill)?,
            _ => drill.weighted(trials)(drill, &aged)?,
        }
        aged.harness.flush();
    }
    drill.observe(aged.harness.store.digest());
    Ok(())
}

fn write_large_record(drill: &mut Drill, harness: &mut StoreHarness) -> Checked {
    let key = Bytes::from(vec![b'K'; drill.pick(&[9000, 17_000, 66_000])]);
    let put = plain_put(key, drill.pick(&[0, 140_000, 270_000]));
    harness.apply(drill, &put)
}

/// Some compactions leave their work to the trials.
fn compact(drill: &mut Drill, harness: &mut StoreHarness) -> Checked {
    harness.compact(drill)?;
    if drill.one_in(4) {
        return Ok(());
    }
    drill.note(|| "the store sweeps and merges".to_owned());
    harness.settle()
}
