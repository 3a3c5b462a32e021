//! Runs the drills of `quorate sim components` that need only a store.

use quorate_mvcc_drills::{COPIES, FILES, READS, STORE, STORE_MEMORY, WATCHES};
use quorate_testing::{seed, size};

#[test]
fn a_store_survives_crashes_and_frees_its_space_at_a_bounded_cost() {
    STORE.test(seed(), size(200, 4_000));
}

#[test]
fn the_index_and_the_cache_take_bounded_memory() {
    STORE_MEMORY.test(seed(), size(200, 4_000));
}

#[test]
fn store_and_model_answer_alike() {
    READS.test(seed(), size(200, 4_000));
}

#[test]
fn guarantees_15_to_24_each_watch_is_sent_exactly_the_events_it_asked_for() {
    WATCHES.test(seed(), size(200, 4_000));
}

#[test]
fn all_damage_to_files_is_reported_and_repaired() {
    FILES.test(seed(), size(300, 6_000));
}

#[test]
fn transfers_and_exports_give_back_the_same_history() {
    COPIES.test(seed(), size(300, 6_000));
}
