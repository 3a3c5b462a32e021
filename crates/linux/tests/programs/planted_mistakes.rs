//! Each kind of fault shows a mistake that is planted in a store, and none shows in the sound
//! store.

use std::collections::BTreeSet;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Shrink as _, Subject as _};
use quorate_engine::campaign::{FailureKind, shrink_schedule};
use quorate_run_core::Cluster;

use crate::{assert_replays_from_its_file, cluster, run, test, tests};

/// Which seeds fail depends on how this program was compiled, and some faults show their mistake in
/// only one seed of twenty.
const MAX_SEEDS: u64 = 200;
const CRASH: &str = "[faults.crash]\ncount = 2\ndown = '50ms'";
const POWER_LOSS: &str = "[faults.power_loss]\ncount = 3\ndown = '50ms'\nvictims = 'all'";

/// A mistake, and the tables of the faults that show it.
const PLANTED: [(&str, &str); 19] = [
    ("buffers", CRASH),
    ("buffers", "[faults]\n[actions.restart]\ncount = 2\ndown = '50ms'"),
    ("buffers", "[[triggered]]\nfault = 'crash'\non = 'send'\ntimes = '30..60'"),
    ("no-sync", POWER_LOSS),
    ("no-directory-sync", POWER_LOSS),
    ("no-sync", "[[triggered]]\nfault = 'power_loss'\non = 'rename'\ntimes = '5..9'"),
    ("ignores-errors", "[faults.write_error]\ncount = 3"),
    ("ignores-errors", "[faults.disk_full]\ncount = 1\nlasts = '200ms'"),
    ("repeats-sync", "[faults.sync_error]\ncount = 4"),
    ("gives-up", "[faults.partition]\ncount = 2\nlasts = '300ms'\nwith_clients = '0%'"),
    ("gives-up", "[faults.one_way]\ncount = 2\nlasts = '300ms'"),
    ("gives-up", "[faults.slow_link]\ncount = 2\nlasts = '300ms'\nextra = '300ms'"),
    ("gives-up", "[faults.noise]\ncount = 2\nlasts = '300ms'\nloss = '20%'"),
    ("gives-up", "[faults.pause]\ncount = 3\nlasts = '300ms'"),
    ("counts-on-speed", "[faults.slow_disk]\ncount = 3\nlasts = '400ms'\nfactor = 100"),
    ("compares-clocks", "[faults.clock_jump]\ncount = 1\nby = '1s'"),
    ("compares-clocks", "[faults.clock_drift]\ncount = 1\nlasts = '1s'\ndrift = '20%'"),
    ("trusts-tcp", "[faults]\n[actions.reset]\ncount = 3\nresets = true"),
    ("trusts-tcp", "[faults.power_loss]\ncount = 3\ndown = '20ms'"),
];

/// Without faults of their own, the network, the disks and the clocks give no mistake away.
const CALM: &str =
    "[network]\nloss = '0%'\ntails = '0%'\n[disk]\ntails = '0%'\n[clocks]\noffset = '0ms'\n";

fn store(mistake: &str, faults: &str) -> Cluster {
    // A stall would show some mistakes as well as the fault that is meant to.
    let stalls = if mistake == "none" { "" } else { "leave_out = ['stall']" };
    cluster(&format!(
        "length = '1s'\ntime_unit = '100ms'\n{stalls}\n\
         [nodes]\ncount = 2\ncommand = '{{quorate}} @store {{id}} {mistake}'\n\
         [clients]\nmodel = 'register'\ncommand = '{{quorate}} @client'\noperations = ['read', 'write']\n\
         think = '40ms'\nkeys = 2\n{faults}"
    ))
}

pub(crate) fn tests() -> Vec<Trial> {
    let planted = PLANTED.into_iter().map(|(mistake, faults)| {
        let fault =
            faults.lines().take(3).filter(|line| line.starts_with(['[', 'o'])).collect::<String>();
        test(&format!("{mistake} is found by {fault}"), move || is_found(mistake, faults))
    });
    let others = tests![
        the_sound_store_passes_all_faults_and_repeats,
        no_mistake_shows_without_a_fault,
        a_failure_shrinks_and_replays_from_its_file,
    ];
    planted.chain(others).collect()
}

fn is_found(mistake: &str, faults: &str) {
    let cluster = store(mistake, &format!("{CALM}{faults}"));
    let failure =
        (0..MAX_SEEDS).find_map(|seed| run(&cluster, seed).unwrap().failure).expect("a seed fails");
    assert_eq!(failure.kind, FailureKind::History, "{failure}");
}

fn no_mistake_shows_without_a_fault() {
    for mistake in BTreeSet::from(PLANTED.map(|(mistake, _)| mistake)) {
        let outcome = run(&store(mistake, &format!("{CALM}[faults]")), 1).unwrap();
        assert_eq!((outcome.failure, outcome.empty), (None, None), "{mistake}");
    }
}

fn the_sound_store_passes_all_faults_and_repeats() {
    let cluster = store("none", "");
    let mut hashes = BTreeSet::new();
    let mut empty_runs = Vec::new();
    for seed in 0..12 {
        let traced = run(&cluster, seed).unwrap();
        assert_eq!(traced.failure, None, "seed {seed}");
        empty_runs.extend(traced.empty.map(|why| (seed, why)));
        let again = Arc::new(cluster.schedule(Seed(seed))).run(RunFor::Verdict).unwrap();
        assert_eq!(
            (traced.trace_hash, traced.history),
            (again.trace_hash, again.history),
            "seed {seed}"
        );
        assert!(hashes.insert(again.trace_hash.value()));
    }
    // The faults of seed 9 begin at once. Whether a client gets an answer depends on the host's libraries.
    assert!(empty_runs.iter().all(|(seed, _)| *seed == 9), "{empty_runs:?}");
}

fn a_failure_shrinks_and_replays_from_its_file() {
    let noise = "[faults.slow_disk]\ncount = 4\nlasts = '100ms'\nfactor = 2\n[faults.clock_jump]\ncount = 4\nby = '1s'";
    let cluster = store("buffers", &format!("{CRASH}\n{noise}"));
    let (seed, failure) = (0..MAX_SEEDS)
        .find_map(|seed| Some((seed, run(&cluster, seed).unwrap().failure?)))
        .unwrap();
    let shrunk =
        shrink_schedule(&cluster.schedule(Seed(seed)), &failure, cluster.limits().shrink).unwrap();
    let kinds: Vec<_> =
        shrunk.schedule.faults().iter().map(|planned| planned.fault.kind()).collect();
    assert!(kinds.contains(&"crash") && kinds.len() <= 3, "{kinds:?}");
    assert_replays_from_its_file(&shrunk);
}
