//! What a store keeps in memory: its index with many or long keys, and its cache.

mod cache;
mod chunks;
mod index;
mod loading;

use quorate_drill::Checked;

use quorate_drill::Component;
use quorate_drill::Drill;

pub(super) const COMPONENT: Component = Component {
    name: "store-memory",
    invariant: "StoreMemory",
    statement: "a store's index holds the readable history in little memory and visits only the \
        keys that it has to, and its cache keeps the records in use within its limit",
    run,
};

type Variant = fn(&mut Drill) -> Checked;

fn run(drill: &mut Drill) -> Checked {
    let variants: [(u64, Variant); 3] = [(3, index::run), (2, cache::run), (1, loading::run)];
    drill.weighted(&variants)(drill)
}
