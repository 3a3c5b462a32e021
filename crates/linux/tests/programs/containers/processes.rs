//! Users, process 1, and the files that describe a machine and its processes.

use libtest_mimic::Trial;

use super::{compose_in, output_of};

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        a_container_has_its_user_and_its_capabilities,
        a_container_has_its_ulimits,
        an_entrypoint_drops_its_privileges,
        a_set_user_id_program_runs_as_its_owner,
        process_one_gets_only_the_signals_that_it_handles,
        docker_init_forwards_signals_and_has_the_output,
        orphans_stay_zombies_unless_process_one_reaps_them,
        a_container_ends_with_its_main_process,
        a_health_check_ends_with_its_first_process,
        every_listed_file_of_the_kernel_can_be_read,
        the_files_of_the_kernel_agree_and_cannot_be_changed,
        a_pipe_gets_a_new_end_through_dev_fd,
        an_open_file_of_proc_shows_the_present,
    ]
}

/// What a script prints as the command of a service with further keys.
fn printed(keys: &str, script: &str) -> Vec<String> {
    let script = script.replace('$', "$$");
    output_of(&format!(
        "services: {{app: {{command: [sh, -c, {script:?}], {keys}}}}}
x-quorate: {{length: 10s, settle: 100ms, faults: {{}}, leave_out: [stall]}}"
    ))
}

fn a_container_has_its_user_and_its_capabilities() {
    let script = "id -G; grep CapEff /proc/1/status | cut -f2; touch /tmp/not-of-the-host
        chown 5 /tmp/not-of-the-host 2>/dev/null; stat -c %u /tmp/not-of-the-host >/dev/stdout";
    for (keys, expected) in [
        ("", ["0", "00000000a80425fb", "5"]),
        ("user: '7:8', group_add: ['9']", ["8 9", "0000000000000000", "7"]),
        ("cap_drop: [chown], cap_add: [CAP_NET_ADMIN]", ["0", "00000000a80435fa", "0"]),
        ("cap_drop: [ALL], cap_add: [CHOWN]", ["0", "0000000000000001", "5"]),
    ] {
        assert_eq!(printed(keys, script), expected, "{keys}");
    }
}

fn a_container_has_its_ulimits() {
    let script = "ulimit -l; ulimit -n 65536 2>/dev/null; ulimit -Hn
        paste $(yes /etc/hosts | head -30) >/dev/null 2>&1; echo $?";
    assert_eq!(printed("", script), ["8192", "65536", "0"]);
    let keys = "ulimits: {memlock: -1, nofile: {soft: 20, hard: 99}}";
    assert_eq!(printed(keys, script), ["unlimited", "99", "1"]);
    for (wrong, expected) in [
        ("files: 1", "no limit 'files'"),
        ("core: {soft: -1, hard: 1}", "above the hard one"),
        ("core: many", "a whole number"),
    ] {
        let text = format!("services: {{app: {{command: id, ulimits: {{{wrong}}}}}}}");
        let error = compose_in(tempfile::tempdir().unwrap().path(), &text).map(drop).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

fn an_entrypoint_drops_its_privileges() {
    let script = "exec 2>/dev/null; PATH=$PATH:/usr/sbin
        chroot --userspec=7:8 / sh -c 'id -u; kill -0 1' || echo denied
        setpriv --reuid 7 --inh-caps +kill --ambient-caps +kill sh -c 'kill -0 1 && id -u'; true";
    assert_eq!(printed("", script), ["7", "denied", "7"]);
    assert_eq!(printed("cap_drop: [SETUID]", script), ["denied"]);
}

fn a_set_user_id_program_runs_as_its_owner() {
    let script = "cp /usr/bin/id /id; setpriv --reuid 7 /id -u; chmod u+s /id
        setpriv --reuid 7 /id -u; setpriv --reuid 7 --nnp /id -u";
    assert_eq!(printed("", script), ["7", "0", "7"]);
}

fn process_one_gets_only_the_signals_that_it_handles() {
    let script = "echo $$ $PPID; sh -c 'echo $PPID; kill 1; kill -KILL 1; kill -STOP 1'; cat
        trap 'echo handled' TERM; kill 1";
    assert_eq!(printed("", script), ["1 0", "1", "handled"]);
}

fn docker_init_forwards_signals_and_has_the_output() {
    let script = "[ $$ != 1 ] && taskset -p 1 >/dev/null && echo $PPID
        trap 'echo handled' TERM; kill -KILL 1; kill 1
        exec >/dev/null; cat /proc/1/comm >/proc/1/fd/1";
    assert_eq!(printed("init: true", script), ["1", "handled", "docker-init"]);
}

fn orphans_stay_zombies_unless_process_one_reaps_them() {
    let script = "(sleep 1 & echo $! >/tmp/pid)
        (sleep 2; cut -d' ' -f3,4 /proc/$(cat /tmp/pid)/stat 2>/dev/null || echo gone) &
        exec sleep 3";
    assert_eq!(printed("", script), ["Z 1"]);
    assert_eq!(printed("init: true", script), ["gone"]);
}

fn a_container_ends_with_its_main_process() {
    let script =
        "ipcmk -S 1; [ -f /pid ] && { kill -0 $(cat /pid) 2>/dev/null || echo gone; exit; }
        (sleep 1; echo late) & echo $! >/pid; exit 1";
    for keys in ["restart: on-failure", "restart: on-failure, init: true"] {
        assert_eq!(printed(keys, script), ["Semaphore id: 0", "Semaphore id: 0", "gone"]);
    }
}

fn a_health_check_ends_with_its_first_process() {
    let keys = "healthcheck: {timeout: 1s, interval: 1s, \
        test: 'mkdir /once || exit 0; (sleep 2; echo unseen; echo $$PPID >/proc/1/fd/1) &'}";
    assert_eq!(printed(keys, "exec sleep 999"), ["0"]);
}

fn every_listed_file_of_the_kernel_can_be_read() {
    let script = "find /proc /sys /dev -path '/proc/[2-9]' -prune -o -type f -print >/tmp/all
        grep -v fdinfo /tmp/all | xargs cat >/dev/null; grep -c 'cpu0/topology/core_id$' /tmp/all";
    assert_eq!(printed("", script), ["1"]);
    assert_eq!(printed("init: true", script), ["1"]);
}

fn the_files_of_the_kernel_agree_and_cannot_be_changed() {
    let script = "cd /sys/fs/cgroup; stat -fc %t .; grep -c cgroup2 /proc/self/mountinfo
        read quota period <cpu.max; echo $((quota / period - $(nproc)))
        read name size unit </proc/meminfo; echo $((size * 1024 - $(cat memory.max)))
        cd /proc/sys/kernel/random; cat uuid uuid boot_id boot_id | uniq | wc -l
        tee /proc/sys/vm/swappiness /sys/new 2>&1 | grep -c Read-only
        echo 5 >/proc/self/oom_score_adj";
    assert_eq!(printed("", script), ["63677270", "1", "0", "0", "3", "2"]);
}

fn a_pipe_gets_a_new_end_through_dev_fd() {
    let script = "echo one | { sleep 1; echo two >/dev/fd/0; cat /dev/stdin; }";
    assert_eq!(printed("user: '7'", script), ["one", "two"]);
}

fn an_open_file_of_proc_shows_the_present() {
    let script = "exec 3</proc/uptime; IFS=. read old rest </proc/uptime; sleep 3
        IFS=. read new rest <&3; echo $((new - old >= 2))";
    assert_eq!(printed("", script), ["1"]);
}
