//! What a store keeps in memory: its index with many or long keys, and its cache.

mod bulk;
mod cache;
mod index;
mod loading;

use quorate_drill_kit::{Checked, Component, Drill};

pub const STORE_MEMORY: Component = Component {
    name: "store-memory",
    invariant: "StoreMemory",
    statement: "a store's index holds the readable history in little memory and visits only the \
        keys that it has to, and its cache keeps the records in use within its limit",
    run,
};

type Variant = fn(&mut Drill) -> Checked;

fn run(drill: &mut Drill) -> Checked {
    let variants: [(u64, Variant); 4] =
        [(14, index::run), (7, cache::run), (4, loading::run), (2, bulk::run)];
    drill.weighted(&variants)(drill)
}
