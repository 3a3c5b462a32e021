//! Tests `quorate check` and `quorate verify` under the system's limits of memory.
#![cfg(target_os = "linux")]

use std::process::Command;

use crate::common::{Run, finish, run, write};

fn limited(option: &str, mib: u32, args: &[&str]) -> Run {
    let script = format!("ulimit {option} {} && exec \"$@\"", mib * 1024);
    let mut command = Command::new("sh");
    finish(command.args(["-c", &script, "sh", env!("CARGO_BIN_EXE_quorate")]).args(args), "")
}

/// A short, valid history. Its long comment costs no time, and counts for the budget of memory.
fn history(comment_mib: usize) -> String {
    let event =
        |kind| format!("{{:process 0 :type :{kind} :f :txn :value [[:w 1 1] [:r 2 nil]]}}\n");
    event("invoke") + &event("ok") + ";" + &"x".repeat(comment_mib << 20)
}

#[test]
fn a_higher_limit_never_decides_less_and_a_true_proof_is_never_called_false() {
    let folder = tempfile::tempdir().expect("there is room for a folder");
    let file = write(folder.path(), "history.edn", &history(6));
    let proof = folder.path().join("proof.jsonl");
    let [file, proof] = [&file, &proof].map(|path| path.to_str().expect("it is UTF-8"));
    run(["check", file, "--certificate", proof]).expect_code(0);
    for args in [["check", file], ["verify", proof]] {
        limited("-d", 80, &args).expect_code(3);
        limited("-d", 900, &args).expect_code(0);
        // Between these limits, the allocator begins to reserve a GiB at once.
        for mib in [900, 1250, 1350] {
            limited("-v", mib, &args).expect_code(0);
        }
    }
}

/// The limit leaves room for the program itself and its threads, whichever build it is.
#[test]
fn a_history_beyond_the_address_space_is_undecided() {
    let folder = tempfile::tempdir().expect("there is room for a folder");
    let file = write(folder.path(), "history.edn", &history(64));
    limited("-v", 900, &["check", file.to_str().expect("it is UTF-8")]).expect_code(3);
}
