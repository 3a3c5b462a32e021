//! The rules on small sources, and the choice of mutants.

mod hunts;

use std::collections::BTreeMap;
use std::process::Command;

use quorate_testing::{need_programs, require};

use super::building::errors;
use super::equivalent;
use super::mutation_operators::{Mutant, mutants};
use super::runtime_switches::Switched;
use super::selection::{Half, added_lines, fits, in_diff, sample};

fn find(source: &str) -> Vec<Mutant> {
    mutants("vote.rs", source).expect("it is Rust")
}

/// The source with a mutant in it.
fn apply(source: &str, Mutant { place, code, .. }: &Mutant) -> String {
    [&source[..place.start], code, &source[place.end..]].concat()
}

#[test]
fn each_rule_makes_its_change() {
    let cases: &[(&str, &[&str])] = &[
        ("let _ = a < b;", &["let _ = a <= b;"]),
        ("let _ = a.b() + c;", &["let _ = a.b() - c;"]),
        ("a += b;", &["a -= b;"]),
        ("let _ = x.is_some();", &["let _ = x.is_none();"]),
        ("let _ = x.min(y);", &["let _ = x.max(y);"]),
        ("let _ = true;", &["let _ = false;"]),
        ("let _ = !x;", &["let _ = x;"]),
        ("let _ = matches!(x, 1 | 2);", &["let _ = !(matches!(x, 1 | 2));"]),
        ("let _ = f(a, b);", &["let _ = f(b, a);"]),
        ("if x {}", &["if !(x) {}"]),
        ("if a == b {}", &["if a != b {}"]),
        ("if let Some(x) = y && x {}", &["if let Some(x) = y && !(x) {}"]),
        ("while x() {}", &["while !(x()) {}"]),
        ("x(); {}", &["  {}"]),
        ("x.y()?; {}", &["  {}"]),
        ("x = y; {}", &["  {}"]),
        (
            "match x { y if z => {} _ => {} }",
            &["match x { y if true => {} _ => {} }", "match x { y if false => {} _ => {} }"],
        ),
        ("let _ = |x: [u8; 1 + 1]| A::<{ 1 + 1 }>(x);", &[]),
        ("assert!(a < b); debug!(\"{}\", a + b);", &[]),
        ("const X: u8 = 1 + 1;", &[]),
    ];
    for (statement, expected) in cases {
        let source = format!("fn new() {{ {statement} }}");
        let changed: Vec<String> = find(&source).iter().map(|one| apply(&source, one)).collect();
        let expected = expected.iter().map(|one| format!("fn new() {{ {} }}", one.trim_start()));
        let normal = |text: String| text.split_whitespace().collect::<Vec<_>>().join(" ");
        let changed: Vec<String> = changed.into_iter().map(normal).collect();
        assert_eq!(changed, expected.map(normal).collect::<Vec<_>>(), "{statement}");
    }
}

#[test]
fn a_function_returns_a_simple_value_at_once() {
    let cases: &[(&str, &[&str])] = &[
        ("", &["return ;"]),
        ("-> bool", &["return true;", "return false;"]),
        ("-> Option<u8>", &["return None;"]),
        ("-> Result<(), Error>", &["return Ok(());"]),
        ("-> Result<bool, Error>", &["return Ok(true);", "return Ok(false);"]),
        ("-> Vec<u8>", &["return Default::default();"]),
        ("-> impl Iterator<Item = u8>", &[]),
        ("-> !", &[]),
    ];
    for (output, expected) in cases {
        let found = find(&format!("fn vote() {output} {{ let x = y; x }}"));
        let codes: Vec<&str> = found.iter().map(|mutant| mutant.code.as_str()).collect();
        assert_eq!(codes, *expected, "{output}");
    }
    assert!(find("fn vote() -> Option<u8> { None }").is_empty(), "it does so already");
}

#[test]
fn tests_and_printing_code_have_no_mutants() {
    let cases = [
        "#[cfg(test)] mod tests { fn f() { x(); y() } }",
        "#[test] fn f() { x(); y() }",
        "impl fmt::Display for Vote { fn fmt(&self) { x(); y() } }",
        "const fn f() -> bool { a < b }",
    ];
    for source in cases {
        assert_eq!(find(source), [], "{source}");
    }
}

#[test]
fn each_change_has_a_unique_description_within_its_function() {
    let source = "impl<'a> Window<'a> {\n fn new() {\n  a(b < c);\n  let _ = b  <  c;\n }\n}";
    let named: Vec<_> =
        find(source).into_iter().map(|one| (one.function, one.line, one.change)).collect();
    let named: Vec<_> =
        named.iter().map(|(function, line, change)| (&function[..], *line, &change[..])).collect();
    assert_eq!(
        named,
        [
            ("Window::new", 3, "a(b < c); is dropped"),
            ("Window::new", 3, "b < c becomes b <= c"),
            ("Window::new", 4, "b < c becomes b <= c (no. 2)"),
        ]
    );
}

const NESTED: &str = "fn new() { f(a < b); }";
const SWITCHED: &str = "fn new() { if mutant_switches::is_mutated(0) {  } else { \
                        f((if mutant_switches::is_mutated(1) { a <= b } else { \
                        match (&(a ), &( b)) { (x, y) => { \
                        if *x == *y { mutant_switches::note_tie(1); } *x < *y } } })); } }";

fn switched(source: &str) -> Switched {
    let found = find(source);
    Switched::new(source, &found.iter().enumerate().collect::<Vec<_>>())
}

#[test]
fn a_switch_contains_the_switches_of_nested_mutants() {
    assert_eq!(switched(NESTED).text, SWITCHED);
    let both = "fn vote() -> bool { a }";
    let early = "fn vote() -> bool {if mutant_switches::is_mutated(0) { return true; } else \
                 if mutant_switches::is_mutated(1) { return false; } else {  } a }";
    assert_eq!(switched(both).text, early);
}

#[test]
fn an_error_is_blamed_on_the_mutant_whose_code_it_names() {
    let switched = switched(NESTED);
    let cases = [
        ("a <= b", vec![1]),
        // The original suffers from the switch around it.
        ("*x < *y", vec![1]),
        ("f((if", vec![0]),
        ("fn new", vec![]),
    ];
    for (part, expected) in cases {
        let start = SWITCHED.find(part).expect("it is there");
        let end = start + part.len();
        let line = format!(
            r#"{{"message":{{"level":"error","rendered":"no","spans":[
            {{"file_name":"vote.rs","byte_start":{start},"byte_end":{end}}}]}}}}"#
        );
        let errors = errors(&line.replace('\n', ""));
        let files = BTreeMap::from([("vote.rs".to_owned(), self::switched(NESTED))]);
        assert_eq!(errors[0].blamed(&files), expected, "{part}");
    }
    assert!(switched.blamed(&[]).is_empty());
}

#[test]
fn globs_select_files_and_a_diff_selects_lines() {
    for (form, is_chosen) in [
        ("crates/store/raft/src/vote.rs", true),
        ("crates/*/vote.rs", true),
        ("*vote*", true),
        ("crates/store/raft", false),
        ("crates/*/vot", false),
    ] {
        assert_eq!(fits(form, "crates/store/raft/src/vote.rs"), is_chosen, "{form}");
    }
    let diff = "diff --git a/vote.rs b/vote.rs\n--- a/vote.rs\n+++ b/vote.rs\n\
                @@ -3,3 +3,4 @@ fn f() {\n a\n-b\n+c\n+d\n e\n";
    let lines = added_lines("the diff", diff).expect("it is one");
    assert_eq!(lines["vote.rs"].iter().copied().collect::<Vec<_>>(), [4, 5]);
    assert!(added_lines("the diff", "").expect("nothing has changed").is_empty());
    assert!(added_lines("the diff", "a letter").is_err());
}

#[test]
fn a_diff_with_the_working_tree_has_the_files_that_git_does_not_track_yet() {
    require!(need_programs(&["git"]));
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path();
    let commit = "-c user.name=test -c user.email= commit --allow-empty --no-gpg-sign -m empty";
    for arguments in ["init", commit] {
        let mut git = Command::new("git");
        // In a hook of git, variables would lead it to our own repository.
        git.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        let output = git.args(arguments.split(' ')).current_dir(root).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
    let source = "fn new() { a(); b(); }";
    std::fs::write(root.join("vote.rs"), source).unwrap();
    let chosen = |diff| in_diff(root, diff, &find(source)).expect("git knows it");
    assert_eq!(chosen("HEAD"), [0, 1].into());
    assert_eq!(chosen("HEAD..HEAD"), [].into());
}

#[test]
fn a_seed_draws_the_same_sample_after_lines_have_moved() {
    let source = "fn new() { f(a < b, a > b, a + b, a * b, a == b, a != c); }";
    let drawn = |source: &str, seed| {
        let found = find(source);
        let numbers = sample(&found, (0..found.len()).collect(), 4, seed);
        numbers.iter().map(|&number| found[number].change.clone()).collect::<Vec<_>>()
    };
    assert_eq!(drawn(source, 1).len(), 4);
    assert_eq!(drawn(source, 1), drawn(&format!("fn g() {{}}\n{source}"), 1));
    assert!((2..9).any(|seed| drawn(source, seed) != drawn(source, 1)));
}

#[test]
fn an_equivalent_mutant_is_identified_by_its_description() {
    let text = "[[mutant]]\nfile = \"vote.rs\"\nfunction = \"new\"\n\
                change = \"a < b becomes a <= b\"\nreason = \"they are never equal\"\n";
    let known = equivalent::parse(text).expect("in good form");
    let found = find(&format!("// moved\n{NESTED}"));
    let hits: Vec<bool> = found.iter().map(|mutant| known.contains(&mutant.name())).collect();
    assert_eq!(hits, [false, true]);
    assert!(equivalent::parse(&text.replace("reason", "why")).is_err(), "a reason is required");
}

#[test]
fn the_halves_never_change() {
    let halves =
        Vec::from_iter(find("fn new() { a(); b(); c(); d(); e(); f(); }").iter().map(Half::of));
    assert_eq!(
        halves,
        [Half::HeldOut, Half::HeldOut, Half::HeldOut, Half::Working, Half::HeldOut, Half::Working]
    );
}

#[test]
fn a_change_of_the_core_or_the_simulator_starts_the_nightly_workflow() {
    let workflow = include_str!("../../../../.github/workflows/nightly.yml");
    for name in super::CORE.iter().chain(&super::SIMULATOR) {
        assert!(workflow.contains(&format!("- crates/{name}/**/src/**")), "its paths lack {name}");
    }
}

#[test]
fn the_drills_of_a_crate_of_the_core_get_no_mutants() {
    let count = |path: &str| {
        let files = [(path.to_owned(), b"fn less(a: u8) -> bool { a < 7 }".to_vec())].into();
        super::of_core(&files).unwrap().len()
    };
    assert_ne!(count("crates/store/raft/src/a.rs"), 0);
    assert_eq!(count("crates/sim/drills/raft/src/a.rs"), 0);
}
