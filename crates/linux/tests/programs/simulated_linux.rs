//! What programs see of the simulated Linux.

use std::collections::BTreeSet;
use std::process::Command;

use libtest_mimic::Trial;
use quorate_engine::campaign::subject::Subject as _;
use quorate_engine::{Seed, WorldTime};
use quorate_run_core::Cluster;

use crate::{cluster, output, run, test, tests};

pub(crate) fn tests() -> Vec<Trial> {
    let as_linux = ["files", "sockets", "children"]
        .map(|name| test(&format!("{name} are as in Linux"), || is_as_in_linux(name)));
    let others = tests![
        the_seed_chooses_among_threads,
        all_chance_follows_the_seed,
        idle_time_passes_at_once,
        a_process_shows_its_signals_and_the_host_has_used_space,
        a_named_pipe_is_opened_when_both_sides_are_there,
        a_copied_program_runs_and_knows_its_path,
        commands_run_as_an_ordinary_user_unless_the_file_names_root,
        a_thread_that_spins_lets_others_run_and_repeats,
        nothing_outside_can_be_reached,
        datagrams_are_lost_repeated_and_reordered,
        each_machine_has_its_own_files_name_and_clock,
        a_fault_waits_for_a_line_of_output,
        a_write_fails_only_between_sectors,
        an_action_lets_one_read_fail,
        a_run_can_stop_and_leave_files_and_cores,
    ];
    as_linux.into_iter().chain(others).collect()
}

/// A cluster that only runs a script.
pub(crate) fn script(script: &str) -> Cluster {
    script_with(script, "")
}

/// The same, with further settings.
pub(crate) fn script_with(script: &str, settings: &str) -> Cluster {
    cluster(&format!(
        "{settings}\nlength = '1ms'\nspin_limit = '2s'\nsetup = '''cd {{data}}; {script}'''\n\
         [nodes]\ncommand = 'echo up; exec sleep 1000'\nready = 'up'\n[faults]"
    ))
}

pub(crate) fn printed(text: &str, seed: u64) -> Vec<String> {
    let outcome = run(&script(text), seed).unwrap();
    assert_eq!(outcome.failure, None);
    output(&outcome).into_iter().skip(1).map(str::to_owned).collect()
}

fn probe(name: &str, seed: u64) -> Vec<String> {
    printed(&format!("{{quorate}} @probe {name}"), seed)
}

fn is_as_in_linux(name: &str) {
    let folder = tempfile::tempdir().unwrap();
    let real = Command::new(std::env::current_exe().unwrap())
        .args(["@probe", name])
        .current_dir(&folder)
        .output()
        .unwrap();
    assert!(real.status.success(), "{real:?}");
    for seed in 0..3 {
        assert_eq!(
            probe(name, seed),
            String::from_utf8_lossy(&real.stdout).lines().collect::<Vec<_>>()
        );
    }
}

fn the_seed_chooses_among_threads() {
    let orders: BTreeSet<_> = (0..6).map(|seed| probe("threads", seed)).collect();
    assert!(orders.len() > 3, "{orders:?}");
    assert!(orders.contains(&probe("threads", 0)));
}

fn all_chance_follows_the_seed() {
    assert_eq!(probe("chance", 1), probe("chance", 1));
    assert_ne!(probe("chance", 1), probe("chance", 2));
}

fn a_process_shows_its_signals_and_the_host_has_used_space() {
    let text = "trap '' HUP; grep SigIgn /proc/self/status; stat -fc '%b %f' /bin/sh";
    assert_eq!(printed(text, 1), ["SigIgn:\t0000000000000001", "524288 262144"]);
}

fn idle_time_passes_at_once() {
    assert_eq!(probe("sleeps", 1), ["31 s"]);
}

fn commands_run_as_an_ordinary_user_unless_the_file_names_root() {
    let command = "echo $(id -un) $(id -g) $(stat -c %U {data} /bin/sh)";
    assert_eq!(printed(command, 1), ["quorate 1000 quorate root"]);
    let as_root = cluster(&format!(
        "user = 'root'\nlength = '1ms'\n[nodes]\ncommand = '{command}; exec sleep 1000'\n\
         ready = 'root'\n[faults]"
    ));
    assert_eq!(output(&run(&as_root, 1).unwrap()), ["root 0 root root"]);
}

fn a_named_pipe_is_opened_when_both_sides_are_there() {
    let text = "mkfifo p; (sleep 1; echo late > p) & cat p; wait; (sleep 1; cat p) & echo early > p; \
                wait; timeout 1 cat p; echo $?; (sleep 1; : > p) & cat p; echo $?";
    assert_eq!(printed(text, 1), ["late", "early", "124", "0"]);
}

fn a_copied_program_runs_and_knows_its_path() {
    let text = "cp /bin/sh /tmp/sh; /tmp/sh -c 'readlink /proc/$$/exe; cat /proc/$$/comm; \
                true 2>/dev/null >> /tmp/sh || echo busy'";
    assert_eq!(printed(text, 1), ["/tmp/sh", "sh", "busy"]);
}

fn a_thread_that_spins_lets_others_run_and_repeats() {
    let cluster = script("{quorate} @probe waits-by-spinning");
    for seed in 0..2 {
        let [first, second] = [(); 2].map(|()| run(&cluster, seed).unwrap());
        assert_eq!(output(&first), ["up", "done"]);
        assert_eq!(first.trace_hash, second.trace_hash, "seed {seed}");
    }
}

fn nothing_outside_can_be_reached() {
    assert_eq!(probe("escapes", 1), ["NetworkUnreachable"]);
}

fn datagrams_are_lost_repeated_and_reordered() {
    let cluster = cluster(
        "length = '1s'\n[nodes]\ncount = 2\ncommand = '{quorate} @probe receives-datagrams'\n\
         [node.1]\ncommand = 'sleep 1; {quorate} @probe sends-datagrams; echo sent; sleep 1000'\nready = 'sent'\n\
         [faults]\n[network]\nloss = '10%'\nduplicate = '10%'",
    );
    let outcome = run(&cluster, 1).unwrap();
    let numbers: Vec<u8> = output(&outcome).iter().filter_map(|line| line.parse().ok()).collect();
    let distinct = numbers.iter().collect::<BTreeSet<_>>().len();
    assert!(
        (150..200).contains(&distinct) && distinct < numbers.len() && !numbers.is_sorted(),
        "{numbers:?}"
    );
}

fn each_machine_has_its_own_files_name_and_clock() {
    let cluster = cluster(
        "start_timeout = '2m'\nlength = '1ms'\nyear = 2040\n[nodes]\ncount = 2\nready = 'UTC'\nprepare = 'touch /tmp/t{id} {data}/d{id}'\n\
         command = 'sleep 60; echo $(uname -n) $(ls /tmp | grep ^t.$) $(ls {data}) $(date +%F_%Z) $WORD; exec sleep 1000'\n\
         environment.WORD = '{word}'\n[vary]\nword = ['hello']\n[faults]",
    );
    let outcome = run(&cluster, 1).unwrap();
    let lines = BTreeSet::from_iter(output(&outcome));
    assert_eq!(lines, ["n0 t0 d0 2040-01-01_UTC hello", "n1 t1 d1 2040-01-01_UTC hello"].into());
}

fn a_fault_waits_for_a_line_of_output() {
    let cluster = cluster(
        "length = '3s'\n[nodes]\nready = 'start'\n\
         command = 'echo start {start}; sleep 1; [ {start} = 0 ] && seq 5 | while read n; do echo step $n; done; sleep 1000'\n\
         [[triggered]]\nfault = 'crash'\non = 'output:^step [2-9]'\ntimes = 2",
    );
    assert_eq!(
        output(&run(&cluster, 1).unwrap()),
        ["start 0", "step 1", "step 2", "step 3", "start 1"]
    );
}

fn a_write_fails_only_between_sectors() {
    let cluster = cluster(
        "length = '500ms'\n[nodes]\nready = 'up'\n\
         command = 'echo up; while printf %777s >> {data}/log; do sleep 0.1; done; wc -c < {data}/log; sleep 1000'\n\
         [faults.write_error]\ncount = 1",
    );
    let length = |seed| output(&run(&cluster, seed).unwrap()).last()?.parse::<u64>().ok();
    let torn: Vec<u64> = (0..20).filter_map(length).filter(|length| length % 777 != 0).collect();
    assert!(!torn.is_empty() && torn.iter().all(|length| length % 512 == 0), "{torn:?}");
}

fn an_action_lets_one_read_fail() {
    let cluster = cluster(
        "length = '1s'\nsettle = '1s'\n[nodes]\nready = 'up'\n\
         command = 'echo up; echo x > {data}/file; while sleep 0.02; do head -c 1 {data}/file > /dev/null; done'\n\
         [faults]\n[actions.unreadable]\ncount = 1\nfails_read = 2",
    );
    let outcome = run(&cluster, 1).unwrap();
    let lines = output(&outcome);
    assert!(
        matches!(lines[..], ["up", error] if error.contains("Input/output error")),
        "{lines:?}"
    );
}

fn a_run_can_stop_and_leave_files_and_cores() {
    let cluster = cluster(
        "[nodes]\nready = 'up'\ncommand = 'echo up; for n in 1 2 3 4 5; do echo $n >> {data}/log; sleep 1; done'\n\
         [faults]",
    );
    let folder = tempfile::tempdir().unwrap();
    let (_, cores) =
        cluster.schedule(Seed(1)).run_until(WorldTime::from_millis(2500), folder.path()).unwrap();
    assert_eq!(std::fs::read_to_string(folder.path().join("n0/data/log")).unwrap(), "1\n2\n3\n");
    assert_eq!(cores.len(), 2, "the shell and its sleep: {cores:?}");
    for (program, core) in cores {
        assert!(program.is_file() && std::fs::read(core).unwrap().starts_with(b"\x7fELF"));
    }
}
