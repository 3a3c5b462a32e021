//! The tables of guarantees and of pitfalls name tests and canaries that exist.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// What stands between backticks.
fn names(cell: &str) -> Vec<String> {
    cell.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

/// The names of all functions in the Rust sources below a folder.
fn functions(folder: &Path, found: &mut BTreeSet<String>) {
    for entry in fs::read_dir(folder).expect("a folder of the workspace") {
        let path = entry.expect("an entry of it").path();
        if path.is_dir() {
            functions(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let source = fs::read_to_string(&path).expect("a source is text");
            let names = source.lines().filter_map(|line| line.trim_start().strip_prefix("fn "));
            found.extend(names.filter_map(|rest| rest.split(['(', '<']).next()).map(str::to_owned));
        }
    }
}

fn page(name: &str) -> String {
    let path = quorate_testing::repository().join("docs").join(name);
    fs::read_to_string(path).expect("the page is there")
}

/// The names of all functions, tests among them.
fn tests() -> BTreeSet<String> {
    let root = quorate_testing::repository();
    let mut known = BTreeSet::new();
    functions(&root.join("crates"), &mut known);
    functions(&root.join("tests"), &mut known);
    functions(&root.join("xtask/tests"), &mut known);
    known
}

fn is_canary(name: &str) -> bool {
    let root = quorate_testing::repository();
    let (top, file) = (root.join("tests/canaries"), format!("{name}.patch"));
    let parts = std::fs::read_dir(&top).expect("the folder is part of the repository").flatten();
    let mut folders = parts.map(|part| part.path()).chain([top]);
    folders.any(|folder| !folder.ends_with("independent") && folder.join(&file).is_file())
}

#[test]
fn every_pitfall_of_simulators_has_a_test_or_a_canary() {
    let (page, known) = (page("internals/pitfalls.md"), tests());
    let mut pitfalls = 0;
    for line in page.lines() {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let ["", pitfall, shown, ""] = cells.as_slice() else { continue };
        if ["pitfall", "---"].contains(pitfall) {
            continue;
        }
        pitfalls += 1;
        assert!(!names(shown).is_empty(), "nothing shows that it is not so: {pitfall}");
        for name in names(shown) {
            let exists = known.contains(&name) || is_canary(&name);
            assert!(exists, "{pitfall}: there is neither a test nor a canary {name}");
        }
    }
    assert!(pitfalls > 0, "the test has not found the table");
}

#[test]
fn every_guarantee_has_a_test_with_its_number_and_the_tests_and_canaries_of_its_row() {
    let (manual, table, known) = (page("guarantees.md"), page("guarantees.tsv"), tests());
    let numbers = |text: &str, end| -> Vec<u32> {
        text.lines().filter_map(|line| line.split(end).next()?.parse().ok()).collect()
    };
    let last = numbers(&manual, '.').pop().expect("the page has guarantees");
    assert_eq!(numbers(&manual, '.'), Vec::from_iter(1..=last));
    assert_eq!(numbers(&table, '\t'), numbers(&manual, '.'), "each guarantee has a row");
    for number in numbers(&manual, '.') {
        let named = format!("guarantee_{number:02}_");
        assert!(known.iter().any(|test| test.starts_with(&named)), "no test begins with {named}");
    }
    for row in table.lines().skip(1) {
        let [_, tests, _, canaries] = row.split('\t').collect::<Vec<_>>()[..] else {
            panic!("{row}")
        };
        assert!(
            tests.split(' ').all(|it| it == "-" || known.contains(it)),
            "a test is missing: {row}"
        );
        assert!(canaries.split(' ').all(is_canary), "a canary is missing: {row}");
    }
}
