//! Headers, patches, trees, and verdicts on scripted answers of `quorate`.

use std::path::Path;

use crate::canaries::{self, Campaign, hunt};
use crate::canary_patch::{self, Canary};
use crate::hunt::Tally;
use crate::resource_limits::{Answer, End};
use crate::results::Results;
use crate::source_tree_copy::{self, Files};
use crate::{Error, plant_canaries};

const PATCH: &str = "\
part: elections
mistake: A vote is answered
  before it is written.
source: a tired person
kind: safety
violation: MonotonicTermAndVote, ElectionSafety
scenario: crash-loop, swarm

diff --git a/vote/src/vote.rs b/vote/src/vote.rs
--- a/vote/src/vote.rs
+++ b/vote/src/vote.rs
@@ -2,4 +2,3 @@ fn vote() {
     begin();
-    persist();
     answer();
 }
";

const CONTROL: &str = "\
part: controls
mistake: none, a comment is longer
kind: control
violation: none
scenario: swarm
diff --git a/vote/src/vote.rs b/vote/src/vote.rs
--- a/vote/src/vote.rs
+++ b/vote/src/vote.rs
@@ -1,2 +1,3 @@
 fn vote() {
+    // votes
     begin();
";

fn canary() -> Canary {
    Canary::parse("vote", PATCH).expect("a canary in good form")
}

/// The source that the canaries of these tests change.
const VOTE: &str = "fn vote() {\n    begin();\n    persist();\n    answer();\n}\n";

fn files(content: &str) -> Files {
    Files::from([("vote/src/vote.rs".to_owned(), content.as_bytes().to_vec())])
}

#[test]
fn a_header_is_read_with_its_lists_and_continued_lines() {
    let canary = canary();
    assert_eq!(canary.name, "vote");
    assert_eq!(canary.mistake, "A vote is answered before it is written.");
    assert_eq!(canary.violations, ["MonotonicTermAndVote", "ElectionSafety"]);
    assert_eq!(canary.scenarios, ["crash-loop", "swarm"]);
    assert_eq!(canary.part, "elections");
    assert_eq!(canary.exit_code, 1);
    assert!(!canary.is_control());
    assert!(Canary::parse("control", CONTROL).expect("in good form").is_control());
}

#[test]
fn a_bad_header_is_refused_with_its_line() {
    let cases = [
        (PATCH.replace("source", "suorce"), "line 4: there is no key \"suorce\""),
        (PATCH.replace("source: ", ""), "line 4: this is no 'key: value'"),
        (PATCH.replace("part: elections\n", ""), "the header ends without \"part\""),
        (PATCH.replace("source", "part"), "line 4: \"part\" stands here for the second"),
        (PATCH.replace("safety", "security"), "line 5: 'kind' is safety, liveness or control"),
        (PATCH.replace("safety", "control"), "line 6: a control has no 'violation'"),
        (CONTROL.replace("control", "safety"), "'violation' names nothing"),
        (PATCH.replace("crash-loop, swarm", ","), "line 7: 'scenario' names nothing to run"),
        (PATCH.replace("diff --git", "diff"), "there is no 'diff --git' line"),
    ];
    for (text, expected) in cases {
        let error = Canary::parse("vote", &text).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
        assert!(error.starts_with("tests/canaries/vote.patch: "), "{error}");
    }
}

#[test]
fn a_patch_applies_after_lines_have_moved() {
    for prefix in ["", "// other\n// lines\n"] {
        let changed = canary().apply(&files(&format!("{prefix}{VOTE}"))).expect("it fits once");
        let without = VOTE.replace("    persist();\n", "");
        assert_eq!(changed, [("vote/src/vote.rs".to_owned(), format!("{prefix}{without}"))]);
    }
}

#[test]
fn a_patch_that_does_not_fit_exactly_once_is_stale() {
    let cases = [
        (files(&VOTE.replace("persist", "keep")), "0 times, not once"),
        (files(&[VOTE, VOTE].concat()), "2 times, not once"),
        (Files::new(), "there is no such file"),
    ];
    for (tree, expected) in cases {
        let error = canary().apply(&tree).expect_err(expected);
        assert!(matches!(error, Error::Stale { .. }), "{error}");
        let message = error.to_string();
        assert!(message.contains(expected) && message.contains("refresh"), "{message}");
        assert!(message.contains("vote/src/vote.rs"), "{message}");
    }
}

#[test]
fn writing_a_tree_removes_stray_files_and_leaves_equal_ones_untouched() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let root = folder.path();
    let mut tree = files("begin\n");
    tree.insert("Cargo.toml".to_owned(), b"[package]\n".to_vec());
    source_tree_copy::write(root, &tree).expect("the tree is written");
    let stamp = |name: &str| {
        let data = std::fs::metadata(root.join(name)).expect("the file exists");
        data.modified().expect("files have time stamps")
    };
    let before = (stamp("Cargo.toml"), stamp("vote/src/vote.rs"));
    std::fs::write(root.join("vote/src/stray.rs"), "stray").expect("a file is written");
    tree.insert("vote/src/vote.rs".to_owned(), b"answer\n".to_vec());
    source_tree_copy::write(root, &tree).expect("the tree is written again");
    assert_eq!(stamp("Cargo.toml"), before.0, "an equal file is not touched");
    assert_ne!(stamp("vote/src/vote.rs"), before.1, "a changed file is newer");
    assert!(!root.join("vote/src/stray.rs").exists(), "a stray file is removed");
    // Outside of any repository the files are found by walking.
    assert_eq!(source_tree_copy::tracked(root).expect("the tree is read"), tree);
}

#[test]
fn planting_puts_the_canaries_bodies_beside_the_original() {
    let mut tree = files(VOTE);
    tree.insert("vote/src/lib.rs".to_owned(), b"mod vote;\n".to_vec());
    let late =
        PATCH.replace("     begin();\n-    persist();\n", "-    begin();\n     persist();\n");
    let late = Canary::parse("late", &late).expect("in good form");
    plant_canaries::plant(&mut tree, &[canary(), late]).expect("both fit");
    let merged = "fn vote() { \
        if crate::is_planted(0) {\n    begin();\n    answer();\n} \
        else if crate::is_planted(1) {\n    persist();\n    answer();\n} \
        else {\n    begin();\n    persist();\n    answer();\n} }\n";
    assert_eq!(String::from_utf8_lossy(&tree["vote/src/vote.rs"]), merged);
    let root = String::from_utf8_lossy(&tree["vote/src/lib.rs"]);
    assert!(root.starts_with("mod vote;\n") && root.contains(r#"["vote", "late"]"#), "{root}");
}

#[test]
fn a_canary_that_changes_more_than_bodies_is_refused() {
    let (header, _) = PATCH.split_once("@@").expect("it has a hunk");
    let patch =
        format!("{header}@@ -1,2 +1,2 @@\n-fn vote() {{\n+fn vote(_: u8) {{\n     begin();\n");
    let wrong = Canary::parse("vote", &patch).expect("in good form");
    let error =
        plant_canaries::plant(&mut files(VOTE), &[wrong]).expect_err("a signature is changed");
    assert!(error.to_string().contains("more than the bodies of functions"), "{error}");
}

/// Hunts `patch`. `answer` plays `quorate`: it gets the number of the call and the arguments.
fn judge(
    patch: &str,
    mut answer: impl FnMut(usize, &[String]) -> (i32, String),
) -> Result<(Canary, Campaign, Vec<String>), Error> {
    let canary = Canary::parse("vote", patch).expect("a canary in good form");
    let mut calls = Vec::new();
    let mut quorate = |arguments: &[String]| {
        let (code, stdout) = answer(calls.len(), arguments);
        calls.push(arguments.join(" "));
        Ok(Answer { end: End::Code(code), stdout, stderr: String::new() })
    };
    let campaign = hunt(&canary, 2, Path::new("out"), &mut quorate)?;
    Ok((canary, campaign, calls))
}

/// The output of a campaign of 7 runs and 1.5 seconds that ends with this violation, at this seed.
fn campaign(violation: Option<(&str, u64)>) -> (i32, String) {
    let failure = violation.map_or(String::new(), |(violation, seed)| {
        format!(
            "{{\"scenario\":\"swarm\",\"seed\":\"{seed}\",\"violation\":\"{violation}\",\
             \"repro\":\"o/repro.toml\"}}\n"
        )
    });
    let summary = "{\"summary\":true,\"seeds\":7,\"cpu_ns\":1500000000}\n";
    (i32::from(violation.is_some()), failure + summary)
}

fn replay(violation: &str, same: bool) -> (i32, String) {
    (1, format!("{{\"violation\":\"{violation}\",\"same_trace\":{same}}}\n"))
}

#[test]
fn a_campaign_continues_after_reports_that_the_canary_does_not_accept() {
    let (canary, caught, calls) = judge(PATCH, |call, _| match call {
        0 => campaign(Some(("panic", 2_000_003))),
        1 => campaign(Some(("ElectionSafety", 2_000_009))),
        _ => replay("ElectionSafety", true),
    })
    .expect("the contract is kept");
    assert!(caught.is_right(&canary), "{caught:?}");
    assert_eq!(caught.others, ["panic"]);
    assert_eq!((caught.tally.runs, caught.tally.cpu_ns), (14, 3_000_000_000));
    let options = "--jobs 1 --max-failures 1 --no-shrink --out out";
    assert_eq!(
        calls,
        [
            format!(
                "sim crash-loop swarm --format json --from 2000001 --runs-per-scenario 5000 {options}"
            ),
            format!(
                "sim crash-loop swarm --format json --from 2000004 --runs-per-scenario 4997 {options}"
            ),
            "replay o/repro.toml --format json".to_owned(),
        ]
    );
}

#[test]
fn an_unreported_mistake_or_a_different_replay_fails_the_canary() {
    let missed = judge(PATCH, |_, _| campaign(None)).expect("the contract is kept");
    assert!(!missed.1.is_right(&missed.0));
    let cases = [
        (replay("ElectionSafety", false), "another trace hash"),
        (replay("LogMatching", true), "the replay reports \"LogMatching\""),
        ((0, replay("ElectionSafety", true).1), "exit code 0"),
    ];
    for (answer, expected) in cases {
        let (canary, caught, _) = judge(PATCH, |call, _| match call {
            0 => campaign(Some(("ElectionSafety", 2_000_001))),
            _ => answer.clone(),
        })
        .expect("the contract is kept");
        assert!(!caught.is_right(&canary));
        assert_eq!(caught.not_replayed.as_deref(), Some(expected));
    }
}

#[test]
fn a_control_must_stay_silent() {
    let (canary, silent, _) = judge(CONTROL, |_, _| campaign(None)).expect("the contract is kept");
    assert!(silent.is_right(&canary));
    let (_, alarm, _) = judge(CONTROL, |call, _| match call {
        0 => campaign(Some(("panic", 2_000_001))),
        _ => campaign(None),
    })
    .expect("the contract is kept");
    assert!(!alarm.is_right(&canary));
}

#[test]
fn unexpected_output_of_a_campaign_is_an_error_and_no_miss() {
    let cases = [
        ((0, String::new()), "ends without a summary"),
        ((0, "Segmentation fault\n".to_owned()), "prints \"Segmentation fault\""),
        ((1, campaign(None).1), "ends with exit code 1 and 0 failures"),
        ((2, campaign(None).1), "ends with exit code 2 and 0 failures"),
    ];
    for (answer, expected) in cases {
        let error = judge(PATCH, |_, _| answer.clone()).expect_err(expected);
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn the_shards_cover_all_canaries_and_each_has_the_controls() {
    let named = |name: &str, violations: Vec<String>| {
        let mut canary = canary();
        (canary.name, canary.violations) = (name.to_owned(), violations);
        canary
    };
    let mistake = |name: &str| named(name, vec!["ElectionSafety".to_owned()]);
    let all =
        vec![mistake("a"), named("control", vec![]), mistake("b"), mistake("c"), mistake("d")];
    let names = |text: &str| {
        let mut chosen = all.clone();
        canaries::keep_shard(&mut chosen, text.parse().expect("it is one"));
        chosen.into_iter().map(|canary| canary.name).collect::<Vec<_>>()
    };
    assert_eq!(names("1/3"), ["a", "control", "d"]);
    assert_eq!(names("2/3"), ["control", "b"]);
    assert_eq!(names("3/3"), ["control", "c"]);
    assert_eq!(names("1/1").len(), all.len());
    assert!(["4/3", "0/3"].iter().all(|text| text.parse::<crate::shard::Shard>().is_err()));
}

#[test]
fn a_recorded_row_has_the_maxima_and_keeps_the_other_rows() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = [(
        "tests/canaries/results/canaries.tsv".to_owned(),
        b"canary\tby\nother\tPanic\n".to_vec(),
    )];
    source_tree_copy::write(folder.path(), &file.into()).expect("the file is written");
    let caught = |(runs, cpu_ns)| {
        let (_, mut campaign, _) = judge(PATCH, |call, _| match call {
            0 => campaign(Some(("ElectionSafety", 2_000_001))),
            _ => replay("ElectionSafety", true),
        })
        .expect("the contract is kept");
        campaign.tally = Tally { runs, cpu_ns };
        campaign
    };
    let campaigns = [(7, 5_000_000), (1, 1), (40, 1_500_000_000)].map(caught);
    let row = canaries::row(&canary(), &campaigns);
    assert_eq!(row, ["ElectionSafety", "swarm", "3", "3", "40", "1500"]);
    assert!(
        !canaries::is_quick(&row) && canaries::is_quick(&canaries::row(&canary(), &campaigns[..2]))
    );
    let read = || Results::read(folder.path(), "canaries").expect("the file is there");
    read().record("vote", row.clone()).expect("it is written");
    assert_eq!(Vec::from_iter(read().rows.into_values()), [vec!["Panic".to_owned()], row]);
}

#[test]
fn each_canary_of_the_core_has_been_measured_and_no_other() {
    let mut canaries = canary_patch::load(&crate::root()).expect("all are in good form");
    canaries.retain(|canary| !canary.is_of_server());
    let results = Results::read(&crate::root(), "canaries").expect("the file is there");
    assert_eq!(
        Vec::from_iter(canaries.iter().map(|it| &it.name)),
        Vec::from_iter(results.rows.keys())
    );
}

#[test]
fn patches_are_found_in_any_folder_and_refused_if_they_repeat_another() {
    let check = |file: &str, text: &str| {
        let root = tempfile::tempdir().expect("a temporary folder");
        let patches = [("vote.patch".to_owned(), PATCH.into()), (file.to_owned(), text.into())];
        source_tree_copy::write(&root.path().join("tests/canaries"), &patches.into())
            .expect("they are written");
        let all = canary_patch::load_all(root.path()).expect("both are in good form");
        canary_patch::refuse_repeats(&all, &files(VOTE)).map_err(|error| error.to_string())
    };
    assert_eq!(check("controls/other.patch", CONTROL), Ok(()));
    assert!(check("controls/vote.patch", CONTROL).is_err_and(|it| it.contains("the same name")));
    let (_, diff) = PATCH.split_once("\n\n").expect("it has a header");
    let diff = diff.replace("+2,3", "+2,4").replace("persist();\n", "persist();\n+    // later\n");
    let error = check("independent/again.patch", &format!("part: log\nmistake: No write.\n{diff}"));
    let expected = "independent/again.patch and vote.patch make the same change";
    assert!(error.is_err_and(|it| it.contains(expected)));
}

#[test]
fn every_canary_of_the_project_is_in_good_form_and_can_be_planted() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("xtask lies in the project");
    let tree = source_tree_copy::tracked(root).expect("the tree is readable");
    let canaries = canary_patch::load_all(root).expect("all are in good form");
    let stale = |canary: &Canary| canary.apply(&tree).err();
    let wrong: Vec<String> =
        canaries.iter().filter_map(stale).map(|error| error.to_string()).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    canary_patch::refuse_repeats(&canaries, &tree).unwrap_or_else(|error| panic!("{error}"));
    plant_canaries::plant(&mut tree.clone(), &canaries).unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn packages_of_a_changed_tree_have_versions_of_their_own() {
    let manifest = "[workspace.package]\nversion = \"0.1.0\"\nedition = \"2024\"\n\
                    [workspace.dependencies]\nvote = { path = \"vote\", version = \"0.1.0\" }\n";
    let lock = "version = 4\n\n[[package]]\nname = \"rand\"\nversion = \"0.9.0\"\nsource = \"r\"\n\n\
                [[package]]\nname = \"vote\"\nversion = \"0.1.0\"\ndependencies = [\n \"rand\",\n]\n";
    let mut tree = Files::new();
    tree.insert("Cargo.toml".to_owned(), manifest.into());
    tree.insert("Cargo.lock".to_owned(), lock.into());
    source_tree_copy::rename_versions(&mut tree, "mutants");
    let changed =
        |text: &str, before: &str| text.replacen(before, "version = \"0.1.0+mutants\"\n", 1);
    assert_eq!(tree["Cargo.toml"], changed(manifest, "version = \"0.1.0\"\n").into_bytes());
    assert_eq!(tree["Cargo.lock"], changed(lock, "version = \"0.1.0\"\n").into_bytes());
}

#[test]
fn the_list_of_all_tasks_has_each_of_ours() {
    let script = include_str!("../../.ci/run");
    let listed =
        script.lines().filter_map(|line| line.strip_prefix("  .ci/xtask ")?.split(' ').next());
    let tasks = <crate::Task as clap::CommandFactory>::command();
    let names = tasks.get_subcommands().map(clap::Command::get_name);
    assert_eq!(Vec::from_iter(listed), Vec::from_iter(names));
}
