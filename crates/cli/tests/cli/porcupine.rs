//! Tests `quorate check` against Porcupine's test data, which is other people's and not in this
//! repository. So `cargo test` ignores these tests, and `.ci/public-histories` runs them with the
//! data's folder in `QUORATE_PORCUPINE_DATA`.
#![expect(clippy::disallowed_methods, reason = "the environment names the folder of the data")]

use crate::check_explanations::expect_small_drawings;
use crate::common::{run, run_with_input};

/// The numbers of the Jepsen logs that Porcupine finds linearizable.
const VALID_LOGS: [u32; 23] =
    [2, 5, 7, 18, 25, 31, 38, 45, 48, 49, 51, 53, 56, 67, 75, 76, 80, 87, 92, 98, 100, 101, 102];
/// The file of this number is empty.
const EMPTY_LOG: u32 = 95;

fn path(name: &str) -> String {
    let folder = std::env::var("QUORATE_PORCUPINE_DATA")
        .expect("QUORATE_PORCUPINE_DATA names the folder of Porcupine's test data");
    format!("{folder}/{name}")
}

fn log(number: u32) -> String {
    path(&format!("jepsen/etcd_{number:03}.log"))
}

/// Each file, and whether Porcupine finds it linearizable.
fn files() -> Vec<(String, bool)> {
    let numbers = (0..=102).filter(|number| *number != EMPTY_LOG);
    let logs = numbers.map(|number| (log(number), VALID_LOGS.contains(&number)));
    let texts = ["c01", "c10", "c50"].into_iter().flat_map(|name| {
        [(path(&format!("kv/{name}-ok.txt")), true), (path(&format!("kv/{name}-bad.txt")), false)]
    });
    logs.chain(texts).collect()
}

#[test]
#[ignore = "needs Porcupine's test data: .ci/public-histories"]
fn each_history_gets_porcupines_verdict_also_after_conversion() {
    for (file, is_valid) in files() {
        let code = i32::from(!is_valid);
        run(["check", &file]).expect_code(code);
        let converted = run(["convert", &file]).expect_code(0).stdout;
        assert_eq!(run_with_input(["check", "-"], &converted).code, code, "{file}, converted");
    }
}

#[test]
#[ignore = "needs Porcupine's test data: .ci/public-histories"]
fn each_invalid_history_has_its_wrong_answer_in_a_drawing_of_80_columns() {
    let invalid = files().into_iter().filter(|(_, is_valid)| !is_valid).map(|(file, _)| file);
    // This log's report draws the last twelve of 58 operations.
    let (long, short): (Vec<_>, Vec<_>) = invalid.partition(|file| *file == log(99));
    expect_small_drawings(&short, 16);
    expect_small_drawings(&long, 23);
}

#[test]
#[ignore = "needs Porcupine's test data: .ci/public-histories"]
fn stale_reads_are_explained_and_minimized() {
    for (number, told) in [
        (8, "\n  Line 62: client 0 read 2, but it can only have been 3.\n"),
        (8, "\n  Client 9 had read 3 before (line 60), and nobody wrote 2 after that.\n"),
        (4, "\n  Line 63: client 4 read 2, but it can only have been 4.\n"),
        (4, "\n  Client 3's write 2 (line 43, no answer) had taken effect before: client 0 had\n"),
        (0, "\n  refuted by the answers of 7 of 85, whatever"),
    ] {
        let shown = run(["check", "--minimize", &log(number)]).expect_code(1).stdout;
        assert!(shown.contains(told), "{shown}");
    }
}
