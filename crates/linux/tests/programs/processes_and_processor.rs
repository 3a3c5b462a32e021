//! What processes see of each other and of the processor, and the limits of a run. The probes are
//! built by the C compiler that Rust links with.

use std::path::Path;
use std::process::Command;

use libtest_mimic::Trial;
use tempfile::TempDir;

use crate::simulated_linux::{printed, script};
use crate::{cluster, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        processes_wait_for_each_other_as_in_linux,
        the_processor_follows_the_seed,
        a_first_thread_that_is_killed_in_its_turn_ends_the_run,
        endless_threads_are_refused
    ]
}

/// Builds a C program of this folder into another one, and returns its path.
pub(crate) fn compile(name: &str, folder: &Path) -> String {
    compile_with(name, folder, &[])
}

pub(crate) fn compile_with(name: &str, folder: &Path, flags: &[&str]) -> String {
    let program = folder.join(name).display().to_string();
    let source = format!("{}/tests/programs/{name}.c", env!("CARGO_MANIFEST_DIR"));
    let lints =
        std::env::var_os("CI").map(|_| ["-Wall", "-Wextra", "-Werror"]).into_iter().flatten();
    let built = Command::new("cc")
        .args(["-O1", "-g", "-pthread", "-o", &program, &source])
        .args(flags)
        .args(lints)
        .status();
    assert!(built.unwrap().success());
    program
}

/// The folder, and the path of the program in it.
fn build_probes() -> (TempDir, String) {
    let folder = tempfile::tempdir().unwrap();
    let program = compile("probes", folder.path());
    (folder, program)
}

fn processes_wait_for_each_other_as_in_linux() {
    let (_folder, program) = build_probes();
    let names = [
        "dying-owner",
        "shared-futex",
        "changes-of-children",
        "thread-names",
        "stopped-wait",
        "ignored-timer",
        "processor-timers",
        "processor-limit",
        "half-mapped-buffer",
        "descriptor-numbers",
    ];
    for name in names {
        let real =
            String::from_utf8(Command::new(&program).arg(name).output().unwrap().stdout).unwrap();
        assert!(real.lines().count() > 1, "{name}: {real}");
        for seed in 0..3 {
            assert_eq!(
                printed(&format!("{program} {name}"), seed),
                Vec::from_iter(real.lines()),
                "{name}"
            );
        }
    }
}

fn the_processor_follows_the_seed() {
    let (_folder, program) = build_probes();
    let [first, again, other] =
        [1, 1, 2].map(|seed| printed(&format!("{program} processor"), seed));
    assert_eq!([&first[0], &first[2]], ["Simulated CPU, 13", "1 f0c70fa20f"]);
    assert_eq!(first, again);
    assert_ne!(first[1], other[1]);
}

fn endless_threads_are_refused() {
    let (_folder, program) = build_probes();
    let refusal = run(&script(&format!("{program} endless-threads")), 1).unwrap_err();
    assert!(refusal.contains("`probes` starts another thread"), "{refusal}");
}

fn a_first_thread_that_is_killed_in_its_turn_ends_the_run() {
    let (_folder, program) = build_probes();
    let nodes = format!("[nodes]\ncommand = '{program} growing-threads'\nmemory_size = '64MiB'");
    let refusal = run(&cluster(&format!("{nodes}\n[faults]")), 1).unwrap_err();
    assert!(refusal.contains("64 MiB"), "{refusal}");
}
