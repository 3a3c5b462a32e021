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
            assert!(stack.contains("-7ffffffff000 ") && stack.ends_with("[stack]"), "{stack}");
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

fn each_mapping_gets_the_highest_gap() {
    let folder = tempfile::tempdir().unwrap();
    let program = compile("layout", folder.path());
    assert_eq!(printed(&format!("{program} gaps"), 0), ["highest", "highest"]);
}

fn a_loop_that_only_maps_memory_is_preempted() {
    let folder = tempfile::tempdir().unwrap();
    let program = compile("layout", folder.path());
    assert_eq!(printed(&format!("{program} endless"), 0), ["ended"]);
}
