//! Tests that quorate, and not the host, decides the addresses within a process.

use std::process::Command;

use libtest_mimic::Trial;

use crate::processes_and_processor::{compile, compile_with};
use crate::simulated_linux::printed;
use crate::tests;

const KINDS_OF_PROGRAMS: [&[&str]; 3] = [&["-pie"], &["-no-pie"], &["-Wl,-z,execstack"]];

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        addresses_repeat_for_each_kind_of_program_and_limit_of_the_stack,
        a_moved_process_behaves_as_in_linux,
        each_mapping_gets_the_highest_gap,
        a_program_starts_with_very_many_arguments,
        the_hosts_memory_does_not_limit_a_mapping,
        a_loop_that_only_maps_memory_is_preempted,
    ]
}

fn addresses_repeat_for_each_kind_of_program_and_limit_of_the_stack() {
    let folder = tempfile::tempdir().unwrap();
    for flags in KINDS_OF_PROGRAMS {
        let program = compile_with("layout", folder.path(), flags);
        for limit in ["8192", "$(ulimit -Hs)"] {
            let command = format!("ulimit -Ss {limit}; {program} addresses");
            let lines = printed(&command, 0);
            assert_eq!(lines, printed(&command, 1), "{flags:?}");
            let stack = lines.last().unwrap();
            assert!(stack.contains("-7efebffff000 ") && stack.ends_with("[stack]"), "{stack}");
        }
    }
}

fn a_moved_process_behaves_as_in_linux() {
    let folder = tempfile::tempdir().unwrap();
    for flags in KINDS_OF_PROGRAMS {
        let program = compile_with("layout", folder.path(), flags);
        let real = Command::new(&program).arg("behaviour").output().unwrap();
        assert!(real.status.success(), "{real:?}");
        let real = String::from_utf8(real.stdout).unwrap();
        let simulated = printed(&format!("{program} behaviour"), 0);
        assert_eq!(simulated, Vec::from_iter(real.lines()), "{flags:?}");
    }
}

fn probe(name: &str) -> Vec<String> {
    let folder = tempfile::tempdir().unwrap();
    printed(&format!("{} {name}", compile("layout", folder.path())), 0)
}

fn each_mapping_gets_the_highest_gap() {
    assert_eq!(probe("gaps"), ["highest", "highest"]);
}

fn a_program_starts_with_very_many_arguments() {
    assert_eq!(probe("many-arguments"), ["started"]);
}

fn the_hosts_memory_does_not_limit_a_mapping() {
    let are_mapped = Vec::from_iter(probe("sizes").iter().map(|line| line.ends_with("mapped")));
    assert_eq!(are_mapped, [true, false]);
}

fn a_loop_that_only_maps_memory_is_preempted() {
    assert_eq!(probe("endless"), ["ended"]);
}
