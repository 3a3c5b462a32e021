//! The cost and the progress of a store's writes, sweeps and merges.
//!
//! Writes, compactions, steps of work, batches of the disk, long reads, wrong reads and crashes all
//! meet one store, in any order. It has to stay like a twin in memory that meets none of that.

mod disk;
mod long_writes;
mod merges;
mod space;
mod sweeps;
mod writes;

use quorate_drill_kit::{Checked, Component, Drill};
use quorate_mvcc::{Manifest, Scrubber, Store};

use crate::harness::{Request, StoreHarness, draw_options, mostly};

const STEPS: u32 = 170;

pub const STORE: Component = Component {
    name: "store",
    invariant: "StoreCost",
    statement: "a store survives crashes, frees dead space in bounded steps and at a bounded cost, \
                and reports its sizes and its work truly",
    run,
};

struct StoreDrill {
    harness: StoreHarness,
    twin: Store,
    /// The last durable checkpoint and the requests since, as a member would have them.
    snapshot: Manifest,
    log: Vec<Request>,
    /// What each put adds to its key. A few long keys fill a block of a keys file.
    key_padding: usize,
    /// The bytes that one step of a merge may write.
    budget: u64,
    sweeps: sweeps::Sweeps,
    merges: merges::Merges,
    scrubber: Scrubber,
}

type Action = fn(&mut StoreDrill, &mut Drill) -> Checked;

fn run(drill: &mut Drill) -> Checked {
    let mut store = StoreDrill::new(drill);
    let actions: &[(u64, Action)] = &[
        (drill.pick(&[3, 40, 40]), StoreDrill::write),
        (drill.pick(&[1, 6, 25]), StoreDrill::write_lasting_key),
        (drill.pick(&[0, 3, 8]), StoreDrill::long_write),
        (drill.pick(&[2, 5, 12]), StoreDrill::compact),
        (drill.pick(&[4, 20]), StoreDrill::advance_disk),
        (drill.pick(&[5, 25]), StoreDrill::work_a_while),
        (drill.pick(&[0, 4]), StoreDrill::work_until_idle),
        (drill.pick(&[0, 0, 1]), StoreDrill::work_under_load),
        (drill.pick(&[0, 0, 10]), StoreDrill::work_with_wrong_read),
        (drill.pick(&[0, 2]), StoreDrill::compact_within_merge),
        (2, StoreDrill::recheck_damage),
        (drill.pick(&[0, 1, 5]), StoreDrill::change_demand_for_space),
        (drill.pick(&[0, 0, 10]), StoreDrill::change_pins),
        (drill.pick(&[1, 4]), StoreDrill::checkpoint),
        (drill.pick(&[0, 1, 3]), StoreDrill::crash),
    ];
    while drill.next_step(STEPS) {
        drill.weighted(actions)(&mut store, drill)?;
        store.check_unwritten()?;
        store.check_sweeps()?;
    }
    store.work_until_idle(drill)?;
    store.check_history()?;
    if drill.one_in(2) {
        store.free_all_space(drill)?;
    } else if drill.one_in(2) {
        store.enlarge_segments(drill)?;
    }
    store.checkpoint(drill)?;
    store.crash(drill)
}

impl StoreDrill {
    fn new(drill: &mut Drill) -> StoreDrill {
        let mut options = draw_options(drill);
        let key_padding = if drill.one_in(12) { drill.magnitude(250..=8000) } else { 0 };
        options.segment_bytes = options.segment_bytes.max(20 * key_padding as u32);
        let mut harness = StoreHarness::new(drill, options);
        StoreDrill {
            twin: harness.restored(Store::new()),
            snapshot: harness.checkpoint(),
            harness,
            log: Vec::new(),
            key_padding: key_padding as usize,
            budget: mostly(drill, &[1, 128, 512, 1 << 16], 1..=1 << 40),
            sweeps: sweeps::Sweeps::default(),
            merges: merges::Merges::default(),
            scrubber: Scrubber::default(),
        }
    }
}
