//! What the layer above the host's files does beyond single system calls.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_run_core::Cluster;
use tempfile::TempDir;

use crate::{output, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        each_machine_has_a_layer_of_its_own_that_outlives_a_loss_of_power,
        the_layer_is_the_same_at_both_paths_of_the_project,
        links_lead_from_the_host_into_the_layer_and_back,
        a_file_of_the_host_keeps_its_hard_links_and_takes_no_space,
        only_root_writes_to_the_layer_above_the_system,
        a_lock_below_the_layer_stays_with_the_parent_of_its_taker,
        an_interpreter_may_lie_below_the_layer_in_a_temporary_folder,
        a_link_below_the_layer_climbs_out_of_a_deep_project,
        a_checkpoint_has_the_layer_and_the_readers_below_it,
    ]
}

pub(crate) fn folder_made_by(script: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let status = Command::new("/bin/sh").args(["-ec", script]).current_dir(&folder).status();
    assert!(status.unwrap().success());
    folder
}

fn printed_by_cluster(folder: &Path, text: &str) -> Vec<String> {
    let cluster = Cluster::from_text(&folder.join("test.toml"), text).unwrap();
    let outcome = run(&cluster, 1).unwrap();
    assert_eq!(outcome.failure, None);
    output(&outcome).into_iter().filter(|line| *line != "up").map(str::to_owned).collect()
}

fn printed(folder: &TempDir, settings: &str, script: &str) -> Vec<String> {
    let text = format!(
        "{settings}\nlength = '1ms'\nsetup = '''{script}'''\n\
         [nodes]\ncommand = 'echo up; exec sleep 1000'\nready = 'up'\n[faults]"
    );
    printed_by_cluster(folder.path(), &text)
}

fn each_machine_has_a_layer_of_its_own_that_outlives_a_loss_of_power() {
    let folder = folder_made_by("echo host >log");
    let text = "length = '1s'\ncheck = 'true'\n[faults.power_loss]\ncount = 1\ndown = '1ms'\n\
        [nodes]\ncount = 2\nready = 'up'\n\
        command = 'echo {start} >>log; echo $(cat log); echo up; exec sleep 1000'";
    let lines = printed_by_cluster(folder.path(), text);
    assert_eq!(lines[..3], ["host 0", "host 0", "host 0 1"]);
    assert_eq!(fs::read_to_string(folder.path().join("log")).unwrap(), "host\n");
}

fn the_layer_is_the_same_at_both_paths_of_the_project() {
    let folder = folder_made_by("mkdir d; touch d/old d/gone");
    let real = folder.path().canonicalize().unwrap().display().to_string();
    let script = format!("cd d; touch new; rm gone; mv {real}/d {real}/e; ls {real}/e; /bin/pwd");
    assert_eq!(printed(&folder, "", &script), ["new", "old", "/quorate/host/_/_/_/_/_/_/e"]);
}

fn links_lead_from_the_host_into_the_layer_and_back() {
    let folder = folder_made_by("ln -s /quorate/data data; ln -s /dev/null log; echo old >file");
    let script = "ln -s $PWD/file {data}/back; echo new >>data/back; echo lost >log; cat file log";
    assert_eq!(printed(&folder, "", script), ["old", "new"]);
}

fn a_link_below_the_layer_climbs_out_of_a_deep_project() {
    let deep = "a/".repeat(8);
    let up = "../".repeat(8);
    let folder =
        folder_made_by(&format!("echo top >file; mkdir -p {deep}; ln -s {up}file {deep}link"));
    let text = "length = '1ms'\n[faults]\n[nodes]\nready = 'top'\ncommand = 'cat link; sleep 1000'";
    assert_eq!(printed_by_cluster(&folder.path().join(deep), text), ["top"]);
}

fn a_checkpoint_has_the_layer_and_the_readers_below_it() {
    let folder = folder_made_by("seq 2 >early; seq 2 >late");
    let text = "length = '5s'\n[faults]\n[nodes]\nready = 'up'\ncommand = '''\
        exec 3<late; read line <&3; echo 3 >>early; echo up; sleep 1; \
        echo 4 >>early; echo 5 >>late; echo $(cat early - <&3); exec sleep 1000'''";
    let cluster = Cluster::from_text(&folder.path().join("test.toml"), text).unwrap();
    let whole = run(&cluster, 1).unwrap();
    assert_eq!(output(&whole), ["up", "1 2 3 4 2 5"]);
    let plan = Arc::new(cluster.schedule(Seed(1)));
    let runs = [(); 3].map(|()| plan.run(RunFor::QuickVerdict).unwrap());
    assert!(runs[2].is_from_checkpoint);
    assert_eq!(runs.map(|run| run.trace_hash), [whole.trace_hash; 3]);
}

fn only_root_writes_to_the_layer_above_the_system() {
    let folder = tempfile::tempdir().unwrap();
    let script = "mkdir /usr/made-in-a-run 2>/dev/null; echo $?";
    assert_eq!(printed(&folder, "", script), ["1"]);
    assert_eq!(printed(&folder, "user = 'root'", script), ["0"]);
    assert!(!Path::new("/usr/made-in-a-run").exists());
}

fn a_lock_below_the_layer_stays_with_the_parent_of_its_taker() {
    let folder = folder_made_by("touch lock");
    let script = "exec 8<lock 9<lock; flock 9; flock -n 8; echo $?; exec 9<&-; flock -n 8; echo $?";
    assert_eq!(printed(&folder, "", script), ["1", "0"]);
}

fn an_interpreter_may_lie_below_the_layer_in_a_temporary_folder() {
    let tools = folder_made_by("ln -s /bin/sh shell");
    let shell = tools.path().join("shell").display().to_string();
    let folder = folder_made_by(&format!("printf '#!{shell}\\necho $0' >run; chmod +x run"));
    assert_eq!(printed(&folder, "", "./run"), ["./run"]);
}

fn a_file_of_the_host_keeps_its_hard_links_and_takes_no_space() {
    let folder = folder_made_by("truncate -s 3M one; ln one two");
    let text = "length = '1ms'\nsetup = 'echo end >>one && tail -c 4 two'\n[faults]\n\
        [nodes]\ncommand = 'echo up; exec sleep 1000'\nready = 'up'\ndisk_size = '1MiB'";
    assert_eq!(printed_by_cluster(folder.path(), text), ["end"]);
}
