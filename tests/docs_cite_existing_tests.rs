//! The tables of guarantees and of pitfalls name tests and canaries that exist.
#![expect(clippy::disallowed_methods, reason = "a test that reads the sources from their folders")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// A line of a table in `docs/guarantees.md`.
struct Row {
    number: u32,
    tests: Vec<String>,
    canaries: Vec<String>,
}

/// What stands between backticks.
fn names(cell: &str) -> Vec<String> {
    cell.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

fn rows(page: &str) -> Vec<Row> {
    let cells = page.lines().map(|line| line.split('|').map(str::trim).collect::<Vec<_>>());
    let rows = cells.filter_map(|cells| match cells.as_slice() {
        ["", number, _, tests, watched_by, canaries, ""] => {
            let number = number.parse().ok()?;
            assert!(!watched_by.is_empty(), "nothing watches guarantee {number}");
            Some(Row { number, tests: names(tests), canaries: names(canaries) })
        }
        _ => None,
    });
    rows.collect()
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
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs").join(name);
    fs::read_to_string(path).expect("the page is there")
}

/// The names of all functions, tests among them.
fn tests() -> BTreeSet<String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut known = BTreeSet::new();
    functions(&root.join("crates"), &mut known);
    functions(&root.join("tests"), &mut known);
    known
}

fn is_canary(name: &str) -> bool {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let (top, file) = (root.join("canaries"), format!("{name}.patch"));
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
    assert_eq!(pitfalls, 18, "the list of pitfalls is complete");
}

#[test]
fn every_test_and_canary_that_the_table_names_exists() {
    let (page, known) = (page("guarantees.md"), tests());
    let rows = rows(&page);
    assert!(!rows.is_empty(), "the page has a table");
    let numbers: Vec<u32> = rows.iter().map(|row| row.number).collect();
    assert_eq!(numbers, (1..=rows.len() as u32).collect::<Vec<_>>(), "each guarantee has a row");
    for Row { number, tests, canaries } in rows {
        let named = format!("guarantee_{number:02}_");
        assert!(
            tests.iter().any(|test| test.starts_with(&named)),
            "no test of guarantee {number} has its number"
        );
        for test in tests {
            assert!(
                known.contains(&test),
                "guarantee {number} names the test {test}: there is none"
            );
        }
        for canary in canaries {
            assert!(
                is_canary(&canary),
                "guarantee {number} names {canary}: there is no such canary"
            );
        }
    }
}
