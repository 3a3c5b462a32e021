//! The samples are what the real frameworks printed for small tests, with shorter paths and stacks.

use super::*;

macro_rules! samples {
    ($($name:ident)*) => {
        &[$((stringify!($name), include_str!(concat!("samples/", stringify!($name), ".txt")))),*]
    };
}

const SAMPLES: &[(&str, &str)] = samples! {
    ctest ctest_output go go_fatal go_hang go_panic go_race go_testify go_timeout go_verbose
    go_worker googletest googletest_abort jest junit_4 junit_console libtest libtest_hang
    libtest_nocapture libtest_quiet mocha nextest node_spec node_tap plain_c plain_java
    plain_node plain_python pytest pytest_hang pytest_line pytest_native pytest_no
    pytest_verbose surefire surefire_2 tape unittest vitest
};

fn lines(text: &str) -> Vec<String> {
    text.lines().map(str::to_owned).collect()
}

fn read(lines: &[String]) -> TestResults {
    TestOutput::of(lines).results()
}

#[test]
fn a_format_finds_nothing_in_lines_without_its_words() {
    for Format { words, read } in FORMATS {
        for (name, text) in SAMPLES {
            let others = text
                .lines()
                .map(str::trim_end)
                .filter(|line| !words.iter().any(|it| line.contains(it)));
            assert_eq!(read(&Vec::from_iter(others)), TestResults::default(), "{name} {words:?}");
        }
    }
}

#[test]
fn each_format_gives_its_tests_and_their_messages() {
    let mut report = Vec::new();
    let quoted = |message: Vec<String>| message.into_iter().map(|line| format!("  | {line}"));
    for (name, text) in SAMPLES {
        let lines = lines(text);
        let results = read(&lines);
        report.push(format!("\n# {name}"));
        if results == TestResults::default() {
            report.extend(quoted(TestOutput::of(&lines).plain_message()));
        }
        report.extend(results.passed.iter().map(|name| format!("passed: {name}")));
        report.extend(read(&lines).unfinished.iter().map(|name| format!("unfinished: {name}")));
        for FailedTest { name, message } in results.failed {
            report.push(format!("failed: {name}"));
            report.extend(quoted(message));
        }
    }
    insta::assert_snapshot!("samples", report.join("\n").trim_start());
}

#[test]
fn colours_and_carriage_returns_change_nothing() {
    for (name, text) in SAMPLES {
        let coloured = Vec::from_iter(text.lines().map(|it| format!("\x1b[1;31m{it}\x1b[m\r")));
        assert_eq!(read(&coloured), read(&lines(text)), "{name}");
    }
}

#[test]
fn an_output_that_is_cut_anywhere_blames_no_test_that_passed() {
    for (name, text) in SAMPLES {
        let lines = lines(text);
        let passed = read(&lines).passed;
        for part in (0..lines.len()).flat_map(|cut| [&lines[..cut], &lines[cut..]]) {
            assert!(read(part).failed.iter().all(|test| !passed.contains(&test.name)), "{name}");
            assert!(
                TestOutput::of(part).plain_message().len() <= text::MAX_MESSAGE_LINES,
                "{name}"
            );
        }
    }
}

#[test]
fn a_repeated_test_has_the_log_of_the_repetition_that_failed() {
    let repetition = |log, verdict| {
        format!("=== RUN   TestA\n    a.go:1: {log}\n--- {verdict}: TestA (0.00s)\n")
    };
    let results = read(&lines(&(repetition("early", "PASS") + &repetition("late", "FAIL"))));
    assert_eq!(results.failed[0].message, ["a.go:1: late"]);
    assert!(results.passed.is_empty());
}

#[test]
fn an_ordinary_log_has_no_tests() {
    let log = lines("Running setup\nERROR: no seat (row.1)\n  1) retry\nFAILED twice\nok then");
    assert_eq!(read(&log), TestResults::default());
}

#[test]
fn the_total_of_each_format_is_read_once() {
    #[rustfmt::skip]
    let totals = [
        ("googletest", 1), ("jest", 1), ("junit_console", 1), ("nextest", 1), ("node_tap", 1),
        ("plain_c", 0), ("pytest", 1), ("surefire", 4), ("tape", 2), ("unittest", 3), ("vitest", 1),
    ];
    for (name, expected) in totals {
        let (_, text) = SAMPLES.iter().find(|it| it.0 == name).unwrap();
        assert_eq!(TestOutput::of(lines(text)).total(), expected, "{name}");
    }
}
