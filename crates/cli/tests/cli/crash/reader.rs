//! Tests `--read`, and which lines count as acknowledgements.

use quorate_testing::{need_programs, require};
use serde_json::json;

use super::fixture::{ATOMIC, IN_PLACE, UNJUDGED, crash, project, results};

const SAVE: &str = "set -e; save() { cat > t; sync t; mv t data; }";

#[test]
fn old_data_has_to_stay_however_the_reader_prints_them() {
    let sound = format!("{SAVE}; {{ cat data; echo plum; }} | save");
    let faulty = "rest=$(tail -n 1 data); echo pear > data; echo $rest >> data; echo plum >> data";
    for reader in ["cat data", "paste -s -d, data", "date +%N; sort -r data; echo read >&2"] {
        for (script, exit_code) in [(&*sound, 0), (faulty, 1)] {
            let folder = require!(project(script));
            folder.write("data", "pear\nfig\n");
            results(&folder, &["--faults", "kill", "--read", reader], exit_code);
        }
    }
}

#[test]
fn a_record_that_changes_has_to_be_there_in_one_form() {
    let flags = ["--faults", "kill", "--read", "cat data"];
    results(&require!(project(ATOMIC)), &flags, 0);
    let folder = require!(project(IN_PLACE));
    let run = crash(&folder, &flags).expect_code(1);
    insta::assert_snapshot!(run.stdout.split_once("\nreplay ").unwrap().0);
    let replay = folder.run("replay out/sh-2").expect_code(1);
    assert!(replay.stdout.contains("trace    the same"), "{replay}");
}

#[test]
fn an_addition_an_overwrite_and_a_removal_count_once_their_key_is_printed() {
    for (edit, key, line) in [
        ("\\$a kiwi 3", "kiwi", "kiwi 3"),
        ("s/fig 2/fig 5/", "fig", "fig 5"),
        ("/fig/d", "fig", "fig 2"),
    ] {
        for (sync, exit_code) in [("true", 1), ("sync .", 0)] {
            let change = format!("sed \"{edit}\" data | save");
            let script = format!("{SAVE}; echo doing {key}; {change}; {sync}; echo did {key}");
            let folder = require!(project(&script));
            folder.write("data", "pear 1\nfig 2\n");
            let found =
                results(&folder, &["--faults", "power-loss", "--read", "cat data"], exit_code);
            for failure in &found.failures {
                let expected = json!([{
                    "line": line,
                    "is_back": edit == "/fig/d",
                    "acknowledged_by": format!("did {key}"),
                }]);
                assert_eq!(failure["report"]["wrong_lines"], expected);
            }
        }
    }
}

#[test]
fn an_error_message_acknowledges_nothing_and_exit_code_0_everything() {
    for (at_error, exit_code) in [("echo no kiwi; exit 1", 0), ("exit 0", 1)] {
        let folder =
            require!(project(&format!("echo kiwi >> data || {{ {at_error}; }}; echo kiwi")));
        results(&folder, &["--faults", "io-error", "--read", "cat data"], exit_code);
    }
}

#[test]
fn a_reader_may_fail_only_until_its_files_exist() {
    let flags = ["--faults", "kill", "--read", "grep . fresh"];
    let found = results(&require!(project("echo key > t && mv t fresh")), &flags, 0);
    assert!(found.assurance("judged", "caveat").contains("shows no old data"), "{found:?}");
    results(&require!(project("test -e fresh || echo key > fresh")), &flags, 1);
    let found =
        results(&require!(project(IN_PLACE)), &["--faults", "kill", "--read", "grep . data"], 1);
    assert_eq!(found.failures[0]["message"], "a kill leaves data empty, and the reader fails");
}

#[test]
fn a_default_that_stands_in_for_lost_data_is_left_to_the_default_check() {
    let folder = require!(project("n=$(cat count); echo $((n + 1)) > count"));
    folder.write("count", "41\n");
    results(&folder, &["--faults", "kill", "--read", "echo $(($(cat count) + 0))"], 1);
}

#[test]
fn lines_that_only_a_pipe_holds_back_are_acknowledgements() {
    require!(need_programs(&["perl"]));
    let check = "for key in $QUORATE_OUTPUT; do grep -q $key data || exit 1; done";
    let flags = ["--faults", "power-loss", "--check", check];
    let store =
        r#"open F, ">>data"; for (qw(fig kiwi)) { syswrite F, "$_\n"; print "$_\n" } F->sync"#;
    let folder = require!(project(&format!("exec perl -e '{store}'")));
    let found = results(&folder, &flags, 1);
    let replay = folder.run(&format!("replay {}", found.failures[0]["repro"].as_str().unwrap()));
    assert!(replay.stdout.contains("trace    the same"), "{replay}");

    folder.write("save.sh", &format!("perl -e '{store}' | cat"));
    let found = results(&folder, &flags, 0);
    assert!(found.assurance("judged", "caveat").contains("flush each one"), "{found:?}");
}

#[test]
fn a_command_that_prints_other_lines_on_a_terminal_gets_none() {
    let script =
        "if [ -t 1 ]; then echo fancy; echo new >> data; else echo new >> data; echo plain; fi";
    let check = r#"test -s data && test "$QUORATE_OUTPUT" != fancy"#;
    results(&require!(project(script)), &["--faults", "kill", "--check", check], 0);
}

#[test]
fn the_reader_gets_no_terminal_even_if_the_command_does() {
    require!(need_programs(&["perl"]));
    // The first line comes early only on a terminal, and the old line is gone for a moment.
    let store = r#"print "begun\n"; open F, ">data"; syswrite F, "old\nnew\n""#;
    let folder = require!(project(&format!("exec perl -e '{store}'")));
    folder.write("data", "old\n");
    let reader = "if test -t 1; then echo coloured; else cat data; fi";
    results(&folder, &["--faults", "kill", "--read", reader], 1);
}

#[test]
fn a_line_that_names_a_file_before_its_first_operation_leaves_its_loss_undecided() {
    let copy = "cp data copies/$name";
    for (steps, exit_code) in [
        (format!("echo $name; {copy}"), 3),
        (format!("{copy}; echo $name"), 1),
        (format!("echo $name; {copy}; sync copies/$name copies; echo saved $name"), 0),
    ] {
        let folder = require!(project(&format!("for name in fig kiwi; do {steps}; done")));
        folder.write("copies/old", "old\n");
        let flags = ["--faults", "power-loss", "--read", "ls copies"];
        let found = results(&folder, &flags, exit_code);
        if exit_code == 3 {
            assert_eq!(found.summary["unjudged_files"], json!(["copies/fig", "copies/kiwi"]));
            assert!(found.assurance("judged", "missing").contains("a promise"), "{found:?}");
            results(&folder, &[&flags[..], &[UNJUDGED]].concat(), 0);
        }
    }
}

#[test]
fn a_later_file_with_a_key_in_its_name_cancels_no_acknowledgement() {
    let folder =
        require!(project("echo plums >> data; echo added plums; sync data; : > plums.done"));
    results(&folder, &["--faults", "power-loss", "--read", "grep -a '^[a-z]' data"], 1);
}
