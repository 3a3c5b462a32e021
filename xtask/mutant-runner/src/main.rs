//! Runs the schedules that its arguments name as `SCENARIO:SEED`, as `quorate sim` does, and prints a
//! line of JSON for each. With a mutant it stops at the first failure.
//!
//! A hunt needs single schedules of different scenarios, and their hashes. A campaign offers neither.
#![expect(clippy::disallowed_methods, clippy::print_stdout, reason = "it is a program")]

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_base::stopwatch::CpuStopwatch;
use quorate_sim::Seed;
use quorate_sim::engine::campaign::FailureKind;
use quorate_sim::engine::campaign::subject::{RunFor, Schedule as _};
use quorate_sim::scenario::Scenario;
use serde_json::json;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The scenario whose runs are little more than their drills.
const DRILLS_SCENARIO: &str = "components";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut scenarios = BTreeMap::new();
    for argument in std::env::args().skip(1) {
        let (name, seed) = argument.split_once(':').ok_or("expected SCENARIO:SEED")?;
        let seed = seed.parse()?;
        if !scenarios.contains_key(name) {
            scenarios.insert(name.to_owned(), Scenario::find(name)?);
        }
        let scenario = &scenarios[name];
        let cpu = CpuStopwatch::start();
        let schedule = Arc::new(quorate_sim::generate(scenario, Seed(seed)));
        let outcome = schedule.run(RunFor::Verdict)?;
        let failure = outcome.failure.filter(|it| it.kind != FailureKind::Undecided);
        let mut line = json!({
            "scenario": name,
            "seed": seed,
            "component": quorate_sim::drilled_component(&schedule).filter(|_| name == DRILLS_SCENARIO),
            "hash": outcome.trace_hash.to_string(),
            "violation": failure.as_ref().map(|it| &it.violation),
            "cpu_us": cpu.elapsed().as_micros() as u64,
        });
        let counts = mutant_switches::take_counts();
        if let Some([hits, ties]) = &counts {
            line["hits"] = json!(hits);
            line["ties"] = json!(ties);
        }
        println!("{line}");
        if failure.is_some() && counts.is_none() {
            break;
        }
    }
    Ok(())
}
