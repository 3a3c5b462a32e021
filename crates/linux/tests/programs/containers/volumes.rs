//! Disks, bound files and memory that are mounted in containers.

use std::collections::BTreeSet;

use libtest_mimic::Trial;
use quorate_testing::{need_programs, require};
use tempfile::TempDir;

use super::roots::{printed, project_with, service, with_tools};
use super::{compose_in, output_in};
use crate::writable_layer::folder_made_by;

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        a_volume_begins_with_the_files_of_the_image,
        bound_volumes_are_shared_and_leave_the_host_alone,
        the_edges_of_volumes_have_the_errors_of_linux,
        a_restart_empties_only_the_volumes_in_memory,
        a_volume_loses_what_was_not_synced,
        a_volume_loses_nothing_that_a_running_container_may_have_seen,
        a_shared_volume_loses_data_if_its_writer_and_its_reader_lose_power,
        a_full_disk_strikes_only_the_volumes_of_its_container,
        a_shared_volume_has_locks_mappings_events_pipes_and_sockets,
    ]
}

const AFTER_FIRST: &str = "depends_on: {first: {condition: service_completed_successfully}}";
const ONE_LOSS: &str = "power_loss: {count: 1, down: 100ms, victims: all}";

fn a_volume_begins_with_the_files_of_the_image() {
    let image = with_tools()
        .folder("/data", 0o750)
        .owned_by(7, 8)
        .file("/data/f", 0o644, "1\n")
        .link("/link", "/data");
    let first = service("first", "image: ./image, volumes: ['v:/link']", "echo 2 >>/data/f");
    let second = service(
        "second",
        &format!("image: ./image, volumes: ['v:/a/b', /a/b/c], {AFTER_FIRST}"),
        "echo $(cat /a/b/f) $(cat /data/f); stat -c '%u %g %a' /a/b /a/b/c
        cd /a/b/c; echo ../*; cd -P ../..; pwd -P",
    );
    let text = format!("volumes: {{v: }}\nservices:{first}{second}");
    let output = output_in(project_with(&image, "").path(), &text);
    assert_eq!(output, ["1 2 1", "7 8 750", "0 0 755", "../c ../f", "/a"]);
}

fn bound_volumes_are_shared_and_leave_the_host_alone() {
    let folder = folder_made_by("mkdir -p a/b; echo 1 >a/b/f");
    let first = service(
        "first",
        "user: '7', volumes: ['./a/b:/b', './a/b/f:/f', './a/gone:/gone']",
        "exec 3</b/f; echo 2 >>/f; echo $(cat <&3); echo 3 >/b/new; stat -c %u /b /gone",
    );
    for volume in ["./a:/a", "./a:/a:ro"] {
        let keys = format!("volumes: ['{volume}'], {AFTER_FIRST}");
        let second = service("second", &keys, "echo /a/* $(cat /a/b/*)");
        let output = output_in(folder.path(), &format!("services:{first}{second}"));
        assert_eq!(output, ["1 2", "1000", "0", "/a/b /a/gone 1 2 3"]);
    }
    assert_eq!(std::fs::read(folder.path().join("a/b/f")).unwrap(), b"1\n");
    assert!(["a/gone", "a/b/new"].iter().all(|path| !folder.path().join(path).exists()));
}

fn the_edges_of_volumes_have_the_errors_of_linux() {
    let cases = [
        ("touch /new", "Read-only file system"),
        ("mkdir /tmp/new", "Read-only file system"),
        ("rm -f /ro/f", "Read-only file system"),
        ("mv /ro/f /ro/g", "Read-only file system"),
        ("chmod 600 /ro/f", "Read-only file system"),
        ("tee /ro/f", "Read-only file system"),
        ("ln /ro/f /rw/g", "Invalid cross-device link"),
        ("ln /rw/f /disk/f", "Invalid cross-device link"),
        ("rmdir /disk/memory", "Device or resource busy"),
        ("mv /disk/memory /disk/other", "Device or resource busy"),
        ("rm /disk/f2", "Device or resource busy"),
        ("head -c 9000 /dev/zero >/disk/memory/f", "No space left on device"),
        ("echo $(stat -f -c %t / /disk /disk/memory)", "794c7630 ef53 1021994"),
        ("stat -c %d / /disk /disk/memory /ro /rw | uniq | wc -l", "4"),
        ("echo a >/null; wc -c /null", "0 /null"),
        ("grep ' /ro ' /proc/mounts", "/ro ext4 ro,relatime 0 0"),
    ];
    let keys = "read_only: true, tmpfs: ['/disk/memory:size=8k'], \
        volumes: ['./a:/ro:ro', './a:/rw', './a/f:/disk/f2', /disk, '/dev/null:/null']";
    let output =
        printed(&folder_made_by("mkdir a; touch a/f"), keys, &cases.map(|it| it.0).join("\n"));
    assert_eq!(output.len(), cases.len(), "{output:#?}");
    for (line, (command, expected)) in output.iter().zip(cases) {
        assert!(line.ends_with(expected), "{command}: {line}");
    }
}

fn a_restart_empties_only_the_volumes_in_memory() {
    let script = "for file in /f /tmp/not-of-the-host /memory/f /memory/a/disk/f /dev/shm/f; do
            [ -f $file ] && echo $file; : >$file
        done
        grep added /etc/hosts; echo added >>/etc/hosts
        [ -f /again ] || { : >/again; exit 1; }";
    let keys = "user: root, restart: on-failure, tmpfs: [/memory], volumes: [/memory/a/disk]";
    assert_eq!(
        printed(&folder_made_by(""), keys, script),
        ["/f", "/tmp/not-of-the-host", "/memory/a/disk/f"]
    );
}

/// The different lines of several runs with these faults.
fn lines_under(faults: &str, folder: &TempDir, services: &str) -> BTreeSet<String> {
    let settings = format!("length: 3s, settle: 1s, leave_out: [stall], faults: {{{faults}}}");
    let text = format!("x-quorate: {{{settings}}}\nvolumes: {{v: }}\nservices:{services}");
    let cluster = compose_in(folder.path(), &text).unwrap();
    let outcomes = Vec::from_iter((1..=6).map(|seed| crate::run(&cluster, seed).unwrap()));
    outcomes.iter().for_each(|outcome| assert_eq!(outcome.failure, None));
    outcomes
        .iter()
        .flat_map(crate::output)
        .filter(|line| *line != "up")
        .map(str::to_owned)
        .collect()
}

fn server(name: &str, volume: &str, settings: &str, script: &str) -> String {
    let keys = format!("user: root, volumes: ['{volume}'], x-quorate: {{ready: up, {settings}}}");
    service(name, &keys, &format!("echo up; {script}; exec sleep 999"))
}

/// A service that appends to `/v/f`, notes that in its layer, and compares the two at its next start.
fn appender(volume: &str, sync: &str) -> String {
    let script = format!(
        "if [ -f /seen ]; then cmp -s /seen /v/f && echo kept || echo lost
            ! grep -q old /seen || grep -q old /v/f || echo old is gone
        else sleep 0.3; echo new >>/v/f; {sync} cp /v/f /seen; fi"
    );
    server("app", &format!("{volume}:/v"), "", &script)
}

fn spared(volume: &str, script: &str) -> String {
    server("other", volume, "faults: {}", script)
}

fn a_volume_loses_what_was_not_synced() {
    let folder = folder_made_by("mkdir a; echo old >a/f");
    let lines = |services: String| lines_under(ONE_LOSS, &folder, &services);
    assert!(lines(appender("v", "") + &spared("/own", "sleep 0.4; sync")).contains("lost"));
    assert_eq!(lines(appender("v", "sync /v/f /v;")), ["kept".to_owned()].into());
    let bound = lines(appender("./a", ""));
    assert!(bound.contains("lost") && !bound.contains("old is gone"), "{bound:?}");
}

fn a_volume_loses_nothing_that_a_running_container_may_have_seen() {
    let folder = folder_made_by("mkdir a");
    for (own, other, entered) in
        [("v", "v:/w", "/w"), ("./a", ".:/w:ro", "/w/a"), ("./a", ".:/w", "/w/a")]
    {
        let loses = |script: &str| {
            let lines =
                lines_under(ONE_LOSS, &folder, &(appender(own, "") + &spared(other, script)));
            assert!(!lines.is_empty());
            lines.contains("lost")
        };
        assert!(!loses(&format!("cd {entered}")));
        assert!(loses(":"));
    }
}

fn a_shared_volume_loses_data_if_its_writer_and_its_reader_lose_power() {
    let services =
        appender("v", "sync -f /quorate/data;") + &server("reader", "v:/w:ro", "", "cd /w");
    assert!(lines_under(ONE_LOSS, &folder_made_by(""), &services).contains("lost"));
}

fn a_full_disk_strikes_only_the_volumes_of_its_container() {
    let script = |name: &str| {
        format!(
            "for i in 1 2 3; do sleep 1
                for at in /v /tmp; do echo 2>&- >$at/{name}$i || echo {name} $at; done
            done"
        )
    };
    let app = server("app", "v:/v", "", &script("app"));
    let services = app + &spared("v:/v", &script("other"));
    let lines = lines_under("disk_full: {count: 2, lasts: 2s}", &folder_made_by(""), &services);
    assert_eq!(lines, ["app /v".to_owned()].into());
}

fn a_shared_volume_has_locks_mappings_events_pipes_and_sockets() {
    require!(need_programs(&["cc"]));
    let folder = folder_made_by("mkdir containers");
    crate::processes_and_processor::compile("containers/shared_volume", folder.path());
    let text = "volumes: {v: }
services:
  server: {command: /p/shared_volume serve, working_dir: /a, volumes: ['v:/a', './containers:/p']}
  client: {command: /p/shared_volume, working_dir: /b, volumes: ['v:/b', './containers:/p']}";
    assert_eq!(output_in(folder.path(), text), ["pipe socket mapping"]);
}
