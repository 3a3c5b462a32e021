//! Runs consecutive seeds on all cores, until one fails.
//!
//! Each gets a process, since tokio derives its random choices from a counter of the process. So a
//! seed that runs alone does what it did in the campaign.

use std::num::NonZeroUsize;
use std::process::{Command, ExitCode, Output};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::Instant;

use crate::ONE_SEED;

/// Of this many runs that pass, the first is repeated. Each that fails is.
const REPEAT_EVERY: u64 = 16;

pub(crate) fn run(runs: u64) -> ExitCode {
    let first_seed = quorate_testing::seed();
    let began = Instant::now();
    let next = AtomicU64::new(0);
    let failure = OnceLock::new();
    let work = || {
        while failure.get().is_none() {
            let number = next.fetch_add(1, Relaxed);
            if number >= runs {
                return;
            }
            let repeats = number.is_multiple_of(REPEAT_EVERY);
            if let Err(report) = judge(first_seed.wrapping_add(number), repeats) {
                failure.get_or_init(|| (number, report));
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, NonZeroUsize::get) {
            scope.spawn(work);
        }
    });
    let Some((number, report)) = failure.get() else {
        println!("passed: {runs} runs of the server in madsim, in {:.1?}", began.elapsed());
        return ExitCode::SUCCESS;
    };
    println!("FAILED in run {}\n{report}", number + 1);
    println!("to repeat it: QUORATE_SEED={:#x} .ci/madsim 1", first_seed.wrapping_add(*number));
    ExitCode::FAILURE
}

/// The error is the report of a failure.
fn judge(seed: u64, repeats: bool) -> Result<(), String> {
    let output = run_in_process(seed);
    let has_passed = output.status.success();
    let report = report_of(&output);
    if repeats || !has_passed {
        // The output has a checksum of the history, which has the members' logs in it.
        let again = run_in_process(seed);
        if again.stdout != output.stdout {
            let again = report_of(&again);
            return Err(format!("violated: Determinism: two runs differ\n{report}\n{again}"));
        }
    }
    if has_passed { Ok(()) } else { Err(report) }
}

fn run_in_process(seed: u64) -> Output {
    let program = std::env::current_exe().expect("the campaign has a program");
    Command::new(program).args([ONE_SEED, &seed.to_string()]).output().expect("it starts")
}

fn report_of(output: &Output) -> String {
    let mut report = String::from_utf8_lossy(&output.stdout).into_owned();
    // A run that has aborted has no verdict, but maybe last words.
    if report.is_empty() {
        report = format!("{}{}", String::from_utf8_lossy(&output.stderr), output.status);
    }
    report.trim_end().to_owned()
}
