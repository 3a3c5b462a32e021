//! Tests what a sweep writes, and that its command does not notice.

use quorate_testing::require;

use super::fixture::{IN_PLACE, crash, project, results};

const FLAGS: [&str; 4] = ["--faults", "kill", "--check", "test -s data"];

#[test]
fn no_sweep_and_no_replay_sees_the_results() {
    let script = r#"[ "$(echo *)" = "data save.sh" ] && mkdir out && echo new > data"#;
    let folder = require!(project(script));
    let flags = [&FLAGS[..], &["--junit", "reports/crash.xml"]].concat();
    let first = results(&folder, &flags, 1);
    assert_eq!(results(&folder, &flags, 1).summary["grid"], first.summary["grid"]);
    results(&folder, &[&flags[..], &["--out", "other"]].concat(), 1);

    let replay = folder.run(&format!("replay {}", first.failures[0]["out"].as_str().unwrap()));
    assert!(replay.stdout.contains("trace    the same"), "{replay}");
}

#[test]
fn the_command_sees_a_folder_out_of_its_own() {
    let folder = require!(project(r#"[ "$(echo */*)" = out/main.js ] && echo new > data"#));
    folder.write("out/main.js", "");
    for _ in 0..2 {
        assert_eq!(results(&folder, &FLAGS, 1).summary["page"], "out/quorate-out/sweep.html");
    }
    crash(&folder, &[&FLAGS[..], &["--resume"]].concat()).expect_code(1);
}

#[test]
#[expect(clippy::disallowed_types, reason = "the output is redirected")]
fn the_command_does_not_see_the_file_that_takes_our_output() {
    let folder = require!(project("! [ -e log ] && echo new > new"));
    let mut command = folder.command("crash --jobs 1 --faults kill -- sh save.sh");
    let log = std::fs::File::create(folder.join("log")).unwrap();
    let output = command.stdout(log).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn view_draws_the_same_page_from_the_record() {
    let folder = require!(project(&format!(": > '<img>'; {IN_PLACE}")));
    crash(&folder, &FLAGS).expect_code(1);
    let page = folder.read("out/sweep.html");
    assert!(page.contains("&lt;img&gt;") && !page.contains("<img>"), "{page}");
    folder.run("view out --out out/again.html").expect_code(0);
    assert_eq!(folder.read("out/again.html"), page);
}

#[test]
fn the_command_sees_what_was_built_into_an_earlier_output_folder() {
    let folder = require!(project(IN_PLACE));
    results(&folder, &FLAGS, 1);
    folder.write("out/main.js", "built");
    folder.write("save.sh", "cat out/main.js > data");
    results(&folder, &FLAGS, 1);
}

#[test]
fn files_that_are_only_named_like_results_stay_and_are_seen() {
    for name in ["out/sweep.html", "out/campaigns.json"] {
        let folder = require!(project(&format!("cat {name} > data")));
        folder.write(name, "mine");
        results(&folder, &FLAGS, 1);
        assert_eq!(folder.read(name), "mine");
    }
}

#[test]
fn the_command_sees_its_empty_folder_out() {
    let folder = require!(project(r#"[ "$(echo out/*)" = "out/*" ] && echo new > out/new"#));
    std::fs::create_dir(folder.join("out")).unwrap();
    for _ in 0..2 {
        results(
            &folder,
            &["--faults", "kill", "--check", "test ! -s out/new || grep -q new out/new"],
            0,
        );
    }
}

#[test]
fn a_file_is_refused_as_the_output_folder() {
    let folder = require!(project("cat data > copy"));
    for out in ["data", "data/", "data/below"] {
        let run = crash(&folder, &["--out", out]).expect_refusal();
        assert!(run.stderr.contains("data: this is a file"), "{run}");
    }
}

#[test]
fn a_shrunk_failure_is_among_the_results() {
    let folder = require!(project(IN_PLACE));
    let first = results(&folder, &FLAGS, 1);
    let shrunk = folder.run(&format!("shrink {}", first.failures[0]["repro"].as_str().unwrap()));
    shrunk.expect_code(1);
    assert_eq!(results(&folder, &FLAGS, 1).summary["page"], "out/sweep.html");
}
