//! The example finds omnipaxos's loss of decided entries, and its saved plan shows it again.

use std::process::Command;

/// Runs the example, which has to fail, and returns its report.
fn report(variable: &str, value: &str) -> String {
    let mut example = Command::new(env!("CARGO_BIN_EXE_omnipaxos-in-quorate"));
    let output = example.env_remove("QUORATE_REPLAY").env(variable, value).output();
    let output = output.expect("the example starts");
    let report = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success() && report.contains("(linearizability)"), "{report}");
    report
}

#[test]
fn a_stale_read_is_found_and_replayed() {
    let found = report("QUORATE_SEED", "1");
    assert!(!found.contains("with 0 of its"), "it needs a server that falls behind: {found}");
    let (_, command) = found.split_once("QUORATE_REPLAY=").expect("it says how to replay");
    let (plan, _) = command.split_once(" cargo run").expect("and with which command");
    let replayed = report("QUORATE_REPLAY", plan);
    let violation = found.lines().find_map(|line| Some(line.split_once(" faults: ")?.1)).expect("it names a read");
    assert!(replayed.contains(violation), "{violation} in {replayed}");
}
