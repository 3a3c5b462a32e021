//! Simulates a campaign of 64 jobs, to show how many are busy without a machine that has so many.
//!
//! The search, its window and the dispatcher are the real ones. The runs are drawn from the
//! [logs](super::run_log) of real campaigns. `docs/internals/parallel-runs.md` says how to run it,
//! and what it leaves out.

mod machine;
mod workload;

use std::path::PathBuf;

use self::machine::{Machine, Policy, Settings, Usage};
use self::workload::Workload;
use crate::{Seed, files};

const JOBS: usize = 64;
const CAMPAIGNS: u64 = 3;
const MINUTE_US: u64 = 60_000_000;

#[test]
#[ignore = "it is a benchmark"]
fn busy_jobs_in_ten_minutes() {
    let folder = std::env::var_os("QUORATE_RUN_LOGS").map(PathBuf::from);
    let folder = folder.expect("QUORATE_RUN_LOGS names a folder of logs");
    let mut names = files::names(&folder).expect("the folder has logs");
    names.sort();
    println!(
        "| log | policy | runs | busy | in counted runs | without replays | counting thread |"
    );
    for name in names {
        let workload = Workload::of_log(&files::read(&folder.join(&name)).expect("it can be read"));
        for policy in [Policy::NarrowInOrder, Policy::WideInOrder, Policy::WideByCheckpoint] {
            let time_us = 10 * MINUTE_US;
            let settings = Settings { policy, jobs: JOBS, time_us, counting_takes_time: true };
            let simulate = |number| Machine::new(&workload, settings, Seed(number << 32)).run().0;
            let all = Vec::from_iter((0..CAMPAIGNS).map(simulate));
            let mean = |part: fn(&Usage) -> u64| all.iter().map(part).sum::<u64>() / CAMPAIGNS;
            let jobs = |part| mean(part) as f64 / time_us as f64;
            println!(
                "| {name} | {policy:?} | {} | {:.1} | {:.1} | {:.1} | {:.1} % |",
                mean(|it| it.runs),
                jobs(|it| it.busy_us),
                jobs(|it| it.counted_us),
                jobs(|it| it.new_us),
                jobs(|it| it.counting_us) * 100.0,
            );
        }
    }
}

#[test]
fn many_jobs_count_the_same_runs_as_a_few_and_more_than_with_a_narrow_window() {
    let line = |(kind, ended): (&str, u64)| {
        let run = serde_json::json!({
            "kind": kind, "began": 5_000, "last_point": ended / 2, "ended": ended, "replayed": 0,
            "cpu_us": ended * 100, "checkpoints": [30, 3], "features": { "code": 16, "work": 1 },
        });
        format!("{run}\n")
    };
    let lines =
        [("start", 60_000), ("start", 90_000), ("code", 30_000), ("code", 50_000)].map(line);
    let workload = Workload::of_log(&lines.concat());
    let runs = |policy, jobs| {
        let settings =
            Settings { policy, jobs, time_us: 5 * MINUTE_US, counting_takes_time: false };
        Machine::new(&workload, settings, Seed(1)).run().1
    };
    let many = runs(Policy::WideByCheckpoint, JOBS);
    assert!(many.starts_with(&runs(Policy::WideInOrder, 8)));
    assert!(many.len() > 2 * runs(Policy::NarrowInOrder, JOBS).len());
}
