//! What the differential areas cannot show of terminals: stopped processes, timeouts and full buffers.

use std::process::Command;

use libtest_mimic::Trial;
use quorate_testing::{need_programs, require};

use crate::processes_and_processor::compile;
use crate::simulated_linux::printed;
use crate::tests;

pub(crate) fn tests() -> Vec<Trial> {
    tests![terminals_stop_and_block_processes_as_linux_does]
}

fn terminals_stop_and_block_processes_as_linux_does() {
    require!(need_programs(&["cc"]));
    let folder = tempfile::tempdir().unwrap();
    let program = compile("terminals", folder.path());
    let native = Command::new(&program).output().unwrap();
    assert!(native.status.success(), "{native:?}");
    let expected = String::from_utf8(native.stdout).unwrap();
    for seed in 1..=3 {
        assert_eq!(printed(&format!("exec {program}"), seed), Vec::from_iter(expected.lines()));
    }
}
