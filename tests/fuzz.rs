//! Fuzzing: thousands of schedules over all shipped scenarios, on all cores.
//!
//! The first seed is a hash of the sources, so each change explores new schedules.
//! `QUORATE_SEED=random` draws a fresh one, and a number repeats an earlier run.
#![expect(clippy::disallowed_methods, reason = "a test that reads the kept schedules")]

use std::io::Write as _;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use quorate_base::program_name;
use quorate_sim::Seed;
use quorate_sim::campaign::{Batch, CampaignOptions, Ended, Failed, Finding, Shard};
use quorate_sim::cluster::FailureKind;
use quorate_sim::engine::campaign::subject::{RunFor, Schedule as _};
use quorate_sim::engine::campaign::{Program, ShrinkLimits, investigate_failure};
use quorate_sim::repro::load_steered;
use quorate_sim::scenario::Scenario;

/// The program's allocator, with which schedules take a tenth less time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The runs of `quorate sim --runs RUNS --from FROM`.
fn options(runs: u64, from: Seed) -> CampaignOptions {
    CampaignOptions {
        batches: Batch::divide(Scenario::shipped(), runs),
        from,
        jobs: std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN),
        shard: Shard::WHOLE,
        time_limit: None,
        max_failures: NonZeroUsize::new(3).expect("it is not zero"),
    }
}

#[test]
fn thousands_of_schedules_hold_every_guarantee() {
    let from = Seed(quorate_testing::seed());
    let runs = quorate_testing::size(3_000, 20_000);
    let options = options(runs, from);
    // Whoever reads a report here has a clone, and perhaps no installed program.
    program_name::set("cargo run --".to_owned());
    // The test harness does not capture this, so the user sees the progress.
    let say = |line: String| drop(writeln!(std::io::stderr(), "{line}"));
    say(format!("fuzzing {runs} schedules of the store, from seed {from} on"));
    let out = Path::new(env!("CARGO_TARGET_TMPDIR")).join("fuzz");
    let mut done = 0;
    let report = options.run(&AtomicBool::new(false), &mut |report, failed| {
        if let Some(scenario) = report.scenarios.get(done)
            && scenario.runs.seeds == options.share(done)
        {
            done += 1;
            say(format!("  {} is done, {done} of {}", scenario.name, report.scenarios.len()));
        }
        if let Some(Failed::Anew(found)) = failed {
            let told =
                investigate_failure(&found, &out, ShrinkLimits::default(), &Program::default())
                    .expect("the target directory can be written to");
            println!("\n{told}\n");
        }
    });
    let report = report.expect("generated schedules can be run");
    // A history that the checker could not decide in time says nothing against the cluster; more
    // than one in a thousand would say that the workload is no longer fit to be judged.
    let undecided = |finding: &&Finding| finding.kind == FailureKind::Undecided;
    let left_open = report.failures.iter().filter(undecided).count();
    assert_eq!(
        report.failures.len(),
        left_open,
        "schedules failed, see above. Cargo stops here; `cargo test --no-fail-fast` runs the other tests too"
    );
    assert!(left_open <= 2, "{left_open} histories were left open");
    assert_eq!(report.ended, Ended::Complete);
    let total = report.total();
    assert!(total.seeds >= runs, "only {} schedules were run", total.seeds);
    assert!(total.compared > 50, "only {} schedules were run twice", total.compared);
    assert_eq!(report.shortcomings(), [], "the campaign proves too little");
    let empty = total.empty_runs();
    assert!(empty * 50 < total.seeds, "{empty} of {} runs tested too little", total.seeds);
    for (scenario, batch) in report.scenarios.iter().zip(&options.batches) {
        assert!(scenario.runs.seeds >= batch.seeds.max(1), "{}", scenario.name);
    }
}

#[test]
fn what_was_found_and_fixed_stays_fixed() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("sim-scenarios/regressions");
    for entry in std::fs::read_dir(directory).expect("the directory is part of the repository") {
        let path = entry.expect("it can be listed").path();
        if path.extension().is_none_or(|extension| extension != "toml") {
            continue;
        }
        let (schedule, _) = load_steered(&path).unwrap_or_else(|error| panic!("{error}"));
        let outcome = Arc::new(schedule).run(RunFor::Verdict);
        let failure = outcome.unwrap_or_else(|error| panic!("{error}")).failure;
        assert_eq!(failure, None, "{}", path.display());
    }
}
