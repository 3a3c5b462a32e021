//! A test skips only through `quorate_testing::need`, which says so, and fails with `CI=true`.
//!
//! This reads lines, and relies on rustfmt's indentation.

use std::fs;

use quorate_testing::{repository, rust_files};

/// The one way to skip, and the samples of the others.
const EXEMPT_FILES: [&str; 2] = ["testing/src/needs.rs", "repository/skipped_tests.rs"];

/// What test code may not have even in its helpers, and what is wrong with it.
const FORBIDDEN: [(&[&str], &str); 3] = [
    (&["NOT RUN"], "it does the work of `need`"),
    (
        &["#[ignore]", ", ignore)]", ", ignore = "],
        "it is ignored on a condition or without a reason",
    ),
    (
        &[".output().ok()", ".status().ok()", ".output() else", ".status() else"],
        "it excuses a missing program",
    ),
];

/// A `return` with another value than these belongs to a closure.
const RETURNS: [&str; 6] =
    ["return;", "return,", "return }", "return Ok(())", "return print", "return eprint"];

#[test]
fn no_test_skips_in_a_way_of_its_own() {
    let folders = ["benches", "crates", "examples", "tests", "xtask"];
    let mut files = folders.map(|folder| rust_files(&repository().join(folder))).concat();
    files.retain(|file| !EXEMPT_FILES.iter().any(|exempt| file.ends_with(exempt)));
    assert!(files.len() > 100, "the test found only {} files", files.len());
    let mut problems = Vec::new();
    for file in files {
        let source = fs::read_to_string(&file).expect("a source file is readable");
        let path = file.strip_prefix(repository()).expect("it is in there").to_string_lossy();
        for (line, problem) in skips(&path, &source) {
            problems.push(format!("{path}:{line}: {problem}"));
        }
    }
    assert!(problems.is_empty(), "use `require!(need(…))`:\n{}", problems.join("\n"));
}

#[test]
fn each_way_to_skip_is_found_at_its_line() {
    for (source, line) in [
        ("#[test]\nfn a() {\n    let Some(go) = go() else { return };\n}", 3),
        (
            "#[tokio::test]\nasync fn a() {\n    if !go() {\n        return Ok(());\n    }\n    b();\n}",
            4,
        ),
        ("#[test]\n#[cfg(unix)]\nfn a() {\n    if is_root() {\n        b();\n    }\n}", 4),
        ("use libtest_mimic::Trial;\nfn a() {\n    return eprintln!(\"no go\");\n}", 3),
        ("#[test]\n#[cfg_attr(unix, ignore)]\nfn a() {}", 2),
        ("fn go() -> Option<Output> {\n    Command::new(\"go\").output().ok()\n}", 2),
    ] {
        let lines = Vec::from_iter(skips("tests/a.rs", source).into_iter().map(|(line, _)| line));
        assert_eq!(lines, [line], "{source}");
    }
    let proper = "#[test]\nfn a() {\n    require!(go());\n    b(\"\nreturn;\");\n}\nfn b() {\n    return;\n}";
    assert_eq!(skips("tests/a.rs", proper), []);
}

/// A line with its number.
type Line<'a> = (usize, &'a str);

/// The number of each line that skips, and what is wrong with it.
fn skips(path: &str, source: &str) -> Vec<(usize, &'static str)> {
    let is_before_tests =
        |(_, text): &Line<'_>| !path.contains("tests") && !text.contains("cfg(test)");
    let lines = Vec::from_iter((1..).zip(source.lines()).skip_while(is_before_tests));
    let mut skips = Vec::new();
    for (forms, problem) in FORBIDDEN {
        let found = lines.iter().filter(|(_, text)| forms.iter().any(|form| text.contains(form)));
        skips.extend(found.map(|(number, _)| (*number, problem)));
    }
    for body in bodies_of_tests(&lines) {
        skips.extend(
            early_returns(body).into_iter().map(|number| (number, "the test returns early")),
        );
        skips.extend(
            last_if_without_else(body).map(|number| (number, "the test's end is optional")),
        );
    }
    skips
}

fn bodies_of_tests<'a>(lines: &'a [Line<'a>]) -> Vec<&'a [Line<'a>]> {
    // With this harness tests have no attribute, so any function without a result may be one.
    let has_own_harness = lines.iter().any(|(_, text)| text.starts_with("use libtest_mimic"));
    let mut bodies = Vec::new();
    let mut is_test = false;
    for (index, (_, text)) in lines.iter().enumerate() {
        let code = text.trim_start();
        is_test |= code == "#[test]" || code.starts_with("#[") && code.contains("::test");
        is_test |= has_own_harness && text.starts_with("fn ") && text.ends_with(") {");
        if is_test && code.trim_start_matches("async ").starts_with("fn ") {
            let end = format!("{}}}", indentation(text));
            bodies.extend(lines[index + 1..].split(|(_, text)| *text == end).next());
            is_test = false;
        }
    }
    bodies
}

/// The numbers of the lines that have one of [`RETURNS`] outside of strings and comments.
fn early_returns(body: &[Line<'_>]) -> Vec<usize> {
    let mut numbers = Vec::new();
    let mut quotes = 0;
    for (number, text) in body.iter().filter(|(_, text)| !text.trim_start().starts_with("//")) {
        let text = text.replace(r"\\", "").replace(r#"\""#, "").replace(r#"'"'"#, "");
        let mut outside_of_strings = text.split('"').skip(quotes % 2).step_by(2);
        if outside_of_strings.any(|code| RETURNS.iter().any(|form| code.contains(form))) {
            numbers.push(*number);
        }
        quotes += text.matches('"').count();
    }
    numbers
}

/// The line of a body's last statement, if that is an `if` without `else` and nothing before it asserts.
fn last_if_without_else(body: &[Line<'_>]) -> Option<usize> {
    let ((_, end), rest) = body.split_last()?;
    let start = rest.iter().rposition(|(_, text)| indentation(text) == indentation(end))?;
    let (number, statement) = rest[start];
    let has_asserted = rest[..start].iter().any(|(_, text)| text.contains("assert"));
    (end.trim() == "}" && statement.trim().starts_with("if ") && !has_asserted).then_some(number)
}

fn indentation(line: &str) -> &str {
    &line[..line.len() - line.trim_start().len()]
}
