//! `--upgrade-to` and `--rollback`, from the campaign to the archive of a failure.

use quorate_testing::require;

use crate::common::Workdir;
use crate::prerequisites::need_ptrace;

/// Each version writes its format, and refuses a later one.
const APP: &str = r#"
[ ! -e /data/$((FORMAT + 1)) ] || { echo "error: unknown format"; exit 1; }
: >/data/$FORMAT
exec sleep infinity"#;

const OLD: &str = "
name: notes
services:
  app:
    command: sh app
    init: true
    deploy: {replicas: 2}
    environment: {FORMAT: 1}
    volumes: [/data]
x-quorate: {length: 1s, settle: 1s, leave_out: [stall], vary: {unused: [1, 2, 3, 4]}}";

fn folder_upgrading_to(setting: &str) -> Workdir {
    let folder = Workdir::with("compose.yaml", OLD);
    folder.write("app", APP);
    let app = format!("extends: {{file: compose.yaml, service: app}}, environment: {{{setting}}}");
    folder.write("next.yaml", &format!("services: {{app: {{{app}}}}}"));
    folder
}

const RUN: &str = "run compose.yaml --upgrade-to next.yaml --from 1 --jobs 1";

#[test]
fn a_failed_rollback_names_the_versions_and_is_shrunk_replayed_and_packed() {
    require!(need_ptrace());
    let folder = folder_upgrading_to("FORMAT: 2");
    let passed = folder.run(&format!("{RUN} --runs 3 --out forward")).expect_code(0);
    let lines = "upgrade      completed in 3 of 3 runs\n             strategy rolling: one node";
    assert!(passed.stdout.contains(lines), "{passed}");

    let failed = folder.run(&format!("{RUN} --rollback --max-failures 1")).expect_code(1);
    for part in ["unknown format", "app-1: the old version, from ", ": roll back, once the upgrade"]
    {
        assert!(failed.stdout.contains(part), "{failed}");
    }
    folder.run("replay compose.yaml --seed 1 --upgrade-to next.yaml --rollback").expect_code(1);
    folder.run("replay out/compose-1").expect_code(1);
    folder.run("pack out/compose-1 --out run.tar.gz").expect_code(0);
    folder.run("replay run.tar.gz").expect_code(1);
}

#[test]
fn the_first_runs_try_each_rollback_without_faults_and_a_resumed_campaign_keeps_its_upgrade() {
    require!(need_ptrace());
    let folder = folder_upgrading_to("COLOR: blue");
    let run = folder.run(&format!("{RUN} --rollback --runs 3")).expect_code(0);
    let counts = "completed in 2 of 3 runs, given up half way in 1, rolled back in 2";
    assert!(run.stdout.contains(counts) && run.stdout.contains("took effect: none"), "{run}");

    folder.run("run --resume out").expect_refusal();
    let resume = "run --resume out --upgrade-to next.yaml --rollback --format json";
    let summary = folder.run(resume).expect_code(0).json_lines().pop().unwrap();
    assert_eq!(summary["upgrades"]["completed"], 2);
}

#[test]
fn the_summary_and_the_report_name_the_strategy_and_a_stored_failure_keeps_it() {
    require!(need_ptrace());
    let folder = folder_upgrading_to("FORMAT: 2");
    folder.write("compose.yaml", &OLD.replace("replicas: 2", "replicas: 1"));
    let json = folder.run(&format!("{RUN} --runs 2 --out forward --format json")).expect_code(0);
    assert_eq!(json.json_lines().pop().unwrap()["upgrades"]["strategy"], "recreate");

    let failed = folder.run(&format!("{RUN} --rollback --max-failures 1")).expect_code(1);
    for part in
        ["The upgrade's strategy is recreate", "upgrade app (recreate)", "strategy recreate:"]
    {
        assert!(failed.stdout.contains(part), "{failed}");
    }
    let replayed = folder.run("replay out/compose-1").expect_code(1);
    assert!(replayed.stdout.contains("strategy is recreate"), "{replayed}");
    // The files of 0.6.0 name none.
    let repro = folder.read("out/compose-1/repro.toml");
    folder.write("older.toml", &repro.replace("strategy = \"recreate\"\n", ""));
    let replayed = folder.run("replay older.toml");
    assert!(replayed.stdout.contains("strategy is rolling"), "{replayed}");
}

#[test]
fn a_campaign_does_not_pass_if_no_run_completes_the_upgrade() {
    require!(need_ptrace());
    let folder = folder_upgrading_to("FORMAT: 0");
    let run = folder.run(&format!("{RUN} --runs 1 --known-failure *unknown*format")).expect_code(3);
    assert!(run.stdout.contains("completed in 0 of 1 run"), "{run}");
    assert!(run.stdout.contains("'the end of the upgrade' was never reached"), "{run}");
}

#[test]
fn the_flags_are_refused_where_they_have_no_meaning() {
    let folder = folder_upgrading_to("FORMAT: 2");
    folder.write("cluster.toml", "[nodes]\ncommand = 'sleep 1'");
    for (args, remedy) in [
        ("compose.yaml --rollback", "add --upgrade-to"),
        ("cluster.toml --upgrade-to next.yaml", "[nodes.upgrade]"),
    ] {
        let run = folder.run(&format!("run {args}")).expect_refusal();
        assert!(run.stderr.contains(remedy), "{run}");
    }
}

#[test]
fn a_panic_while_stopping_is_excused_only_if_all_services_stop_at_once() {
    require!(need_ptrace());
    let folder = folder_upgrading_to("COLOR: blue");
    folder.write("printed", "thread 'main' panicked at src/main.rs:9:5:\nno database\n");
    folder.write("app", "trap 'cat printed; exit 101' TERM; sleep infinity & wait");
    let run = format!("{RUN} --runs 1 --no-shrink");
    let rolling = folder.run(&run).expect_code(1);
    assert!(rolling.stdout.contains("(Panicked)"), "{rolling}");

    folder.write("compose.yaml", &OLD.replace("replicas: 2", "replicas: 1"));
    let recreated = folder.run(&run).expect_code(0);
    assert!(recreated.stdout.contains("printed, but not judged"), "{recreated}");
}
