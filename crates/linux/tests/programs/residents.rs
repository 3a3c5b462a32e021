//! A run with resident processes is the run under ptrace, even if its programs write wildly.

use std::process::Command;
use std::sync::{Arc, LazyLock};

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_linux::host_check::{self, Status};
use quorate_run_core::plan::run_mode::{RunMode, Stage};
use quorate_run_core::simulation::simulate;
use quorate_testing::need;

use crate::processes_and_processor::compile;
use crate::{cluster, ignored_if, tests};

/// A static is never dropped, so the program lies in the build's folder.
static PROGRAM: LazyLock<String> =
    LazyLock::new(|| compile("residents", env!("CARGO_TARGET_TMPDIR").as_ref()));

pub(crate) fn tests() -> Vec<Trial> {
    let findings = host_check::findings();
    let works =
        findings.iter().any(|it| it.name == "resident processes" && it.status == Status::Ok);
    let tests = tests![
        a_resident_does_what_its_real_process_would,
        a_run_that_loses_a_resident_is_repeated_under_ptrace,
        the_mapped_files_of_a_resident_count_as_its_memory,
        a_wild_write_is_the_programs_failure,
        a_resident_cannot_write_to_another,
    ];
    ignored_if(need("resident processes", works).is_err(), tests)
}

/// Prints how a run ends, if it does so in the same way from the start, from checkpoints and under
/// ptrace. The first of its two nodes only stays busy.
pub(crate) fn compare(program: &str, arguments: &str) {
    let cluster = cluster(&format!(
        "length = '300ms'\nsettle = '0s'\ncontrol = 'skip'\n[faults]\n[nodes]\ncount = 2\nready = 'ready'\n\
         memory_size = '100MiB'\n\
         command = 'cd {{data}}; [ {{id}} = 0 ] && exec {program} idle; sleep 0.02; exec {program} {arguments}'"
    ));
    let plan = Arc::new(cluster.schedule(Seed(1)));
    let saving = RunMode::Candidate { best: Arc::clone(&plan), last_stage: Stage::Checks };
    let modes = [RunMode::Unconfirmed, saving.clone(), saving];
    let quick = modes.map(|mode| simulate(&plan, mode).map(|run| run.outcome));
    if let [Err(error), Err(_), Err(_)] = &quick {
        return println!("refused: {}", error.what);
    }
    let quick = quick.map(Result::unwrap);
    let judged = plan.run(RunFor::Verdict).unwrap();
    assert!(!judged.had_residents);
    for run in &quick {
        assert_eq!((run.trace_hash, &run.failure), (judged.trace_hash, &judged.failure));
    }
    let way = if quick[0].had_residents { "resident" } else { "traced" };
    println!("{way}: {}", judged.failure.map_or("passes".to_owned(), |it| it.message));
}

/// Calls [`compare`] in another process, since only one thread of each can have residents.
fn compared(arguments: &str) -> String {
    let mut own = Command::new(std::env::current_exe().unwrap());
    let said = own.args(["@residents", &PROGRAM, arguments]).output().unwrap();
    String::from_utf8([said.stdout, said.stderr].concat()).unwrap()
}

fn a_resident_does_what_its_real_process_would() {
    for name in
        ["mappings", "files", "private-pages", "registers", "threads", "children", "traps", "spins"]
    {
        assert_eq!(compared(name), "resident: passes\n", "{name}");
    }
}

fn a_run_that_loses_a_resident_is_repeated_under_ptrace() {
    assert_eq!(compared("steps"), "traced: passes\n");
}

fn the_mapped_files_of_a_resident_count_as_its_memory() {
    let said = compared("shared-memory");
    assert!(said.starts_with("refused: ") && said.contains("100 MiB of memory"), "{said}");
}

fn assert_faults(place: &str) {
    let said = compared(&format!("wild {place}"));
    assert!(said.starts_with("resident: ") && said.contains("SIGSEGV"), "{place}: {said}");
}

fn a_wild_write_is_the_programs_failure() {
    let places = ["null", "freed", "code", "beyond-heap", "beyond-stack", "overrun", "recursion"];
    places.into_iter().for_each(assert_faults);
}

fn a_resident_cannot_write_to_another() {
    assert_faults("first-machine");
}
