//! Each start of a container has new namespaces for process ids and the network.

use std::path::Path;
use std::process::Command;

use libtest_mimic::Trial;
use quorate_testing::{need, need_programs, require};

use super::{assert_fails, output_in, output_of};
use crate::processes_and_processor::compile;

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        each_start_sees_what_it_would_in_new_namespaces_of_linux,
        a_stale_pid_file_names_a_running_process,
        proc_has_the_process_ids_of_the_container,
        a_process_from_before_the_start_keeps_its_id,
    ]
}

const ONE_CRASH: &str = "x-quorate: {length: 1s, settle: 1s, leave_out: stall, \
    faults: {crash: {count: 1, down: 100ms}}}";

/// The lines of a script that succeeds as process 1 of real namespaces.
fn printed_in_namespaces(folder: &Path, script: &str) -> Option<Vec<String>> {
    let output = Command::new("unshare")
        .args(["--map-root-user", "--net", "sh", "-c"])
        .args([r#"./probe loopback && unshare --pid --fork sh -c "$0""#, script])
        .current_dir(folder)
        .output()
        .ok()
        .filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect())
}

fn each_start_sees_what_it_would_in_new_namespaces_of_linux() {
    require!(need_programs(&["cc", "unshare"]));
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    std::fs::create_dir(folder.join("containers")).unwrap();
    std::fs::rename(compile("containers/namespaces", folder), folder.join("probe")).unwrap();
    require!(need("PID and network namespaces", printed_in_namespaces(folder, "true").is_some()));

    let script = "./probe port; ./probe port; ./probe ids; true";
    let real = [script; 2].map(|it| printed_in_namespaces(folder, it).unwrap());
    assert_eq!(real[1][..3], ["free", "taken", "getpid() = 4"]);
    let text = format!("services: {{app: {{command: sh -c '{script}; sleep 999'}}}}\n{ONE_CRASH}");
    assert_eq!(output_in(folder, &text), real.concat());
}

fn a_stale_pid_file_names_a_running_process() {
    let text = |is_running: &str| {
        format!(
            "services:
  app:
    init: true
    command: sh -c 'read old </pid && {is_running} && echo runs as $$old && exit 1;
      echo $$$$ >/pid; exec sleep 999'
{ONE_CRASH}"
        )
    };
    assert_fails(&text("kill -0 $$old"), &["runs as 2"]);
    output_of(&text("[ $$old != $$$$ ] && kill -0 $$old"));
}

fn proc_has_the_process_ids_of_the_container() {
    let output = output_of(
        "services:
  app:
    scale: 2
    command: sh -c 'sleep 9 & cd /proc; read child <1/task/1/children; echo [0-9]* / $$child'",
    );
    assert_eq!(output, ["1 2 / 2"; 2]);
}

fn a_process_from_before_the_start_keeps_its_id() {
    let output = output_of(
        "services:
  app:
    command: sh -c 'kill $$(cat /pid) && echo $$$$'
    x-quorate: {prepare: 'sleep 999 & echo $$! >/pid'}",
    );
    assert_eq!(output, ["1"]);
}
