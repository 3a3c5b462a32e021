//! The cost and the progress of a store's writes, sweeps and merges.
//!
//! Writes, compactions, single steps of work, batches of the disk, long reads and restarts come in
//! any order. A `ledger` says from the model's events and the written bytes what each segment holds
//! and what is dead. The store's figures and decisions are compared with that, from both sides.

mod disk;
mod ledger;
mod long_writes;
mod merges;
mod sweeps;
mod writes;

use ledger::Ledger;
use quorate_drill::Checked;
use quorate_mvcc::{SegmentId, Store};

use super::store_harness::{StoreHarness, tiny_options};
use quorate_drill::Component;
use quorate_drill::Drill;

const STEPS: u32 = 170;

pub(super) const COMPONENT: Component = Component {
    name: "store",
    invariant: "StoreCost",
    statement: "a store writes, sweeps and merges what its limits call for and no more, in bounded \
        steps, and reports its sizes and its work truly",
    run,
};

struct StoreDrill {
    harness: StoreHarness,
    /// A store in memory that takes each request in one step, and meets no fault.
    twin: Store,
    ledger: Ledger,
    shape: writes::Shape,
    /// The last segment, unless the store has had a reason to end it.
    open_tail: Option<SegmentId>,
    /// The bytes that one step of a merge may write.
    budget: usize,
    sweeps: sweeps::Sweeps,
    merges: merges::Merges,
}

type Action = fn(&mut StoreDrill, &mut Drill) -> Checked;

fn run(drill: &mut Drill) -> Checked {
    let mut store = StoreDrill::new(drill);
    let actions: [(u64, Action); 13] = [
        (drill.pick(&[3, 40, 40]), StoreDrill::write),
        (drill.pick(&[1, 6, 25]), StoreDrill::write_lasting_key),
        (drill.pick(&[0, 3, 8]), StoreDrill::long_write),
        (drill.pick(&[2, 5, 12]), StoreDrill::compact),
        (drill.pick(&[4, 20]), StoreDrill::advance_disk),
        (drill.pick(&[5, 25]), StoreDrill::work_a_while),
        (drill.pick(&[0, 4]), StoreDrill::work_until_idle),
        (drill.pick(&[0, 0, 10]), StoreDrill::work_with_failing_read),
        (2, StoreDrill::recheck_damage),
        (drill.pick(&[0, 1, 5]), StoreDrill::change_demand_for_space),
        (drill.pick(&[0, 0, 10]), StoreDrill::change_pins),
        (1, StoreDrill::checkpoint),
        (drill.pick(&[0, 1, 3]), StoreDrill::restart),
    ];
    while drill.next_step(STEPS) {
        drill.weighted(&actions)(&mut store, drill)?;
        store.check_unwritten()?;
        store.check_sweeps()?;
        store.check_segments()?;
    }
    store.work_until_idle(drill)?;
    store.checkpoint(drill)?;
    store.restart(drill)?;
    store.check_segments()
}

impl StoreDrill {
    fn new(drill: &mut Drill) -> StoreDrill {
        let shape = writes::Shape::draw(drill);
        let mut options = tiny_options(drill);
        options.segment_bytes *= shape.segment_factor();
        StoreDrill {
            harness: StoreHarness::new(drill, options),
            twin: Store::new(),
            ledger: Ledger::default(),
            shape,
            open_tail: None,
            budget: drill.pick(&[1, 128, 512, 1 << 16]),
            sweeps: sweeps::Sweeps::default(),
            merges: merges::Merges::default(),
        }
    }
}
