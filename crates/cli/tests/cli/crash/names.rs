//! Tests the names of failures, and that no name of a file excuses its loss.

use quorate_testing::require;

use super::fixture::{IN_PLACE, project, results};

#[test]
fn a_check_names_its_failure_or_tells_unexplained_ones_apart() {
    let name_of = |script: &str, given: &str, more: &[&str], code| {
        let check = format!(
            "test $QUORATE_FAULT = none || {{ cat data; echo quorate-failure: {given}; false; }}"
        );
        let flags = [&["--faults", "kill", "--check", &check], more].concat();
        let folder = project(script).ok()?;
        let found = results(&folder, &flags, code);
        Some(Vec::from_iter(found.failures.iter().map(|it| it["report"]["known_failure"].clone())))
    };
    require!(project(IN_PLACE));
    assert_eq!(name_of(IN_PLACE, "empty", &[], 1).unwrap(), ["empty"]);
    let names = name_of(IN_PLACE, "unexplained:empty", &[], 1).unwrap();
    assert_eq!(names, ["unexplained:empty", "truncate-in-place:sh"]);
    let names = name_of(IN_PLACE, "unexplained:empty", &["--known-failure", "unexplained"], 1);
    assert_eq!(names.unwrap(), ["truncate-in-place:sh"]);
}

#[test]
fn a_log_whose_lines_are_written_again_is_data_but_a_cache_is_not() {
    for (file, code) in [("work-log.txt", 1), ("cache.txt", 3)] {
        let script = format!("old=$(cat {file}); printf '%s\\nthree apples\\n' \"$old\" > {file}");
        let folder = require!(project(&script));
        folder.write(file, "one pear\ntwo plums\n");
        results(&folder, &["--faults", "kill"], code);
    }
}

#[test]
fn a_check_can_name_a_file_after_any_sign() {
    let folder = require!(project("echo 1 > first; echo 2 > second; sync ."));
    let check =
        "cat first > /dev/null; test ! -e second || test -s second || ! echo '[file=second]'";
    let found = results(&folder, &["--faults", "power-loss", "--check", check], 1);
    assert!(
        found.failures.iter().all(|it| it["report"]["files"][0]["path"] == "second"),
        "{found:?}"
    );
}
