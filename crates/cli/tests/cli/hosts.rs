//! quorate on hosts that lack something: real seccomp filters, limits and mounts take it away.

use std::process::Command;

use quorate_testing::seccomp::{Errno, Profile, Sysno};
use quorate_testing::{NotRun, need, require};
use serde_json::Value;

use crate::common::{Run, Workdir, finish};
use crate::run_programs::folder_with;
use crate::terminal::PROGRAM;

const FAILS_AT_ONCE: &str = r#"
length = "10ms"
fails_on = "bad"
[nodes]
command = "echo bad; sleep 99"
[faults]
"#;
/// It gives the shrinker something to remove.
const FAILS_AT_RESTART: &str = r#"
length = "1s"
fails_on = "start 1"
[nodes]
command = "echo start {start}; sleep 99"
ready = "start"
[faults.power_loss]
count = 3
down = "10ms"
"#;
const CAMPAIGN: &str = "run cluster.toml --seed 1 --no-shrink";
const REPLAY: &str = "replay out/cluster-1";

const PR_SET_SECCOMP: u64 = 22;
const PR_SET_TSC: u64 = 26;
const PR_SET_MM: u64 = 35;
const PTRACE_POKEDATA: u64 = 5;
const PTRACE_SINGLESTEP: u64 = 9;
const PTRACE_GETREGS: u64 = 12;
const PROT_READ_AND_EXEC: u64 = 5;
const MFD_CLOEXEC_AND_EXEC: u64 = 0x11;
const RLIMIT_CORE: u64 = 4;
const SIGUSR1: u64 = 10;
/// What `pthread_create` gives to `clone`. musl adds `CLONE_DETACHED`.
const FLAGS_OF_A_THREAD: u64 = if cfg!(target_env = "musl") { 0x7d_0f00 } else { 0x3d_0f00 };

fn without(call: Sysno) -> Profile {
    Profile::default().refusing(call, Errno::EPERM)
}

fn without_request(call: Sysno, request: u64) -> Profile {
    Profile::default().refusing_if(call, 0, request, Errno::EPERM)
}

/// The call seems to succeed, so only its effect shows that it has not.
fn ignoring_request(call: Sysno, request: u64) -> Profile {
    Profile::default().refusing_if(call, 0, request, Errno::new(0))
}

fn run_under(profile: &Profile, folder: &Workdir, args: &str) -> Run {
    profile.confine(|| folder.run(args))
}

/// Runs quorate in a shell that `wrapper` starts, after the commands of `setup`.
fn run_after(wrapper: &[&str], setup: &str, folder: &Workdir, args: &str) -> Run {
    let mut command = Command::new("env");
    command.args(wrapper).args(["sh", "-ec", &format!("{setup}; exec \"$0\" {args}"), PROGRAM]);
    finish(command.current_dir(folder.path()), "")
}

/// The checks in the output of `doctor` that have this status.
fn checks(doctor: &Run, status: &str) -> Vec<Value> {
    let report = doctor.json_lines().remove(0);
    let all = report["checks"].as_array().expect("a list");
    all.iter().filter(|check| check["status"] == status).cloned().collect()
}

fn has_status(folder: &Workdir, profile: &Profile, name: &str, status: &str) -> bool {
    let doctor = run_under(profile, folder, "doctor --format json");
    checks(&doctor, status).iter().any(|check| check["name"] == name)
}

fn need_facility(folder: &Workdir, name: &str) -> Result<(), NotRun> {
    need(name, has_status(folder, &Profile::default(), name, "ok"))
}

#[track_caller]
fn assert_says(run: &Run, words: &[&str]) {
    assert!(words.iter().all(|it| run.stderr.contains(it)), "expected {words:?}:\n{run}");
}

#[track_caller]
fn assert_same_trace(replay: Run) {
    let replay = replay.expect_code(1);
    let mut lines = replay.stdout.lines();
    assert!(lines.any(|it| it.starts_with("trace ") && it.contains("the same")), "{replay}");
}

#[test]
fn a_default_container_finds_shrinks_packs_and_replays_a_failure_without_a_further_warning() {
    let folder = require!(folder_with(FAILS_AT_RESTART));
    require!(need_facility(&folder, "process layout"));
    let docker = Profile::docker();
    let campaign = "run cluster.toml --seed 1";
    let outside = folder.run(&format!("{campaign} --no-shrink --out outside")).expect_code(1);
    let inside = run_under(&docker, &folder, campaign).expect_code(1);
    let warnings = |run: &Run| run.stderr.matches("warning:").count();
    assert_eq!(warnings(&inside), warnings(&outside), "{inside}");

    run_under(&docker, &folder, "pack out/cluster-1 --out bug.tar.gz").expect_code(0);
    assert_same_trace(folder.run("replay bug.tar.gz"));
    assert_same_trace(run_under(&docker, &folder, "replay outside/cluster-1"));
    run_under(&docker, &folder, "doctor").expect_code(0);
    assert!(has_status(&folder, &docker, "personality", "limited"));
}

#[test]
fn a_missing_facility_is_named_by_the_doctor_and_stops_a_campaign() {
    let folder = require!(folder_with(FAILS_AT_ONCE));
    let no_code =
        Profile::default().refusing_if(Sysno::mprotect, 2, PROT_READ_AND_EXEC, Errno::EPERM);
    let no_layout = Profile::docker().refusing_if(Sysno::prctl, 0, PR_SET_MM, Errno::EINVAL);
    let mut errors = String::new();
    for (name, profile) in [
        ("/proc", without(Sysno::readlink)),
        ("ptrace", without(Sysno::ptrace)),
        ("ptrace", without_request(Sysno::ptrace, PTRACE_GETREGS)),
        ("process_vm_*", without(Sysno::process_vm_readv)),
        ("process_vm_*", without(Sysno::process_vm_writev)),
        ("prlimit", Profile::default().refusing_if(Sysno::prlimit64, 1, RLIMIT_CORE, Errno::EPERM)),
        ("seccomp", without_request(Sysno::prctl, PR_SET_SECCOMP)),
        ("seccomp", ignoring_request(Sysno::prctl, PR_SET_SECCOMP)),
        ("system calls", without(Sysno::eventfd2).refusing(Sysno::tkill, Errno::ENOSYS)),
        ("memfd_create", without(Sysno::memfd_create)),
        ("executable memory", no_code),
        ("breakpoints", ignoring_request(Sysno::ptrace, PTRACE_POKEDATA)),
        ("single steps", without_request(Sysno::ptrace, PTRACE_SINGLESTEP)),
        ("rdtsc", without_request(Sysno::prctl, PR_SET_TSC)),
        ("rdtsc", ignoring_request(Sysno::prctl, PR_SET_TSC)),
        (
            "signal handlers",
            Profile::default().refusing_if(Sysno::tkill, 1, SIGUSR1, Errno::new(0)),
        ),
        ("process layout", no_layout),
    ] {
        let doctor = run_under(&profile, &folder, "doctor --format json").expect_code(2);
        assert_eq!(checks(&doctor, "missing")[0]["name"], name, "{doctor}");
        errors += &run_under(&profile, &folder, CAMPAIGN).expect_refusal().stderr;
    }
    insta::assert_snapshot!(errors);
}

#[test]
fn the_doctor_goes_on_after_a_missing_facility() {
    let folder = require!(folder_with(FAILS_AT_ONCE));
    let profile = without(Sysno::getpid);
    assert!(has_status(&folder, &profile, "messages", "missing"));
    assert!(has_status(&folder, &profile, "memfd_create", "ok"));
    assert!(has_status(&folder, &profile, "checkpoints", "untried"));
}

#[test]
fn every_command_that_runs_programs_tries_the_host_first() {
    let folder = require!(folder_with(FAILS_AT_ONCE));
    folder.run(CAMPAIGN).expect_code(1);
    folder.run("pack out/cluster-1 --out bug.tar.gz").expect_code(0);
    let profile = ignoring_request(Sysno::prctl, PR_SET_TSC);
    for args in [
        "test -- true",
        "maelstrom test -w echo --bin /bin/cat",
        REPLAY,
        "replay out/cluster-1 --strace",
        "replay out/cluster-1 --gdb",
        "replay bug.tar.gz",
        "shrink out/cluster-1",
        "pack out/cluster-1",
    ] {
        assert_says(&run_under(&profile, &folder, args).expect_code(2), &["PR_SET_TSC"]);
    }
}

#[test]
fn new_runs_fall_back_to_the_layout_of_the_host_and_stored_ones_need_their_own() {
    let folder = require!(folder_with(FAILS_AT_ONCE));
    require!(need_facility(&folder, "process layout"));
    require!(need_facility(&folder, "personality"));
    let no_layout = without_request(Sysno::prctl, PR_SET_MM);
    let found = run_under(&no_layout, &folder, CAMPAIGN).expect_code(1);
    assert_says(&found, &["warning: ", "new runs get the host's layout"]);
    assert!(!folder.read("out/cluster-1/repro.toml").contains("hides_host"));
    assert_same_trace(run_under(&no_layout, &folder, REPLAY));
    assert_same_trace(folder.run(REPLAY));
    let ignored = Profile::default().refusing(Sysno::personality, Errno::new(0));
    for profile in [Profile::docker(), ignored] {
        let refused = run_under(&profile, &folder, REPLAY).expect_refusal();
        assert_says(&refused, &["recorded with the host's layout", "ADDR_NO_RANDOMIZE"]);
    }

    folder.run(&format!("{CAMPAIGN} --out own")).expect_code(1);
    let refused = run_under(&no_layout, &folder, "replay own/cluster-1").expect_refusal();
    assert_says(&refused, &["recorded with quorate's own layout", "PR_SET_MM"]);
}

#[test]
fn without_checkpoints_a_campaign_warns_and_shrinks_to_the_same_failure() {
    let folder = require!(folder_with(FAILS_AT_RESTART));
    let campaign = "run cluster.toml --seed 1";
    let slow = run_under(&without(Sysno::sched_setaffinity), &folder, campaign).expect_code(1);
    assert_says(&slow, &["warning: ", "each run begins at its start"]);
    folder.run(&format!("{campaign} --out fast")).expect_code(1);
    let trace_of = |out: &str| {
        let repro = folder.read(&format!("{out}/cluster-1/repro.toml"));
        repro.lines().find(|line| line.starts_with("trace_hash")).unwrap().to_owned()
    };
    assert_eq!(trace_of("out"), trace_of("fast"));
}

#[test]
fn a_facility_with_a_fallback_is_a_warning() {
    let folder = require!(folder_with(FAILS_AT_ONCE));
    folder.run(CAMPAIGN).expect_code(1);
    // A page has eight bytes in `pagemap`.
    for (call, index, value, name) in [
        (Sysno::memfd_create, 1, MFD_CLOEXEC_AND_EXEC, "(executable memfd: "),
        (Sysno::pread64, 2, 8, "(/proc/PID/pagemap: "),
    ] {
        let profile = Profile::default().refusing_if(call, index, value, Errno::EACCES);
        let replay = run_under(&profile, &folder, REPLAY);
        assert_says(&replay, &["warning: ", name]);
        assert_same_trace(replay);
    }
}

#[test]
fn a_low_limit_is_a_warning_and_one_that_stops_the_trial_is_named_in_the_remedy() {
    let folder = require!(folder_with(FAILS_AT_ONCE));
    for (setup, code, words) in [
        ("ulimit -v 8388608", 0, "warning: ulimit -Hv is 8192 MiB"),
        ("ulimit -d 8388608", 0, "warning: ulimit -Hd is 8192 MiB"),
        ("ulimit -s 4096", 0, "warning: ulimit -Hs is 4 MiB"),
        ("ulimit -n 256", 0, "warning: ulimit -Hn is 256 files"),
        ("ulimit -n 5", 2, "raise ulimit -n"),
        ("ulimit -v 500000", 2, "ulimit -v is 488 MiB, which is too little"),
    ] {
        let run = run_after(&[], setup, &folder, "test --from 1 --runs 1 -- true");
        assert_says(&run.expect_code(code), &[words]);
    }
    // A full cgroup answers so.
    let full = Profile::docker().refusing_if(Sysno::clone, 0, FLAGS_OF_A_THREAD, Errno::EAGAIN);
    assert_says(&run_under(&full, &folder, CAMPAIGN).expect_refusal(), &["pids.max"]);
}

#[test]
fn a_hardened_mount_gets_its_own_remedy() {
    let unshare = ["unshare", "--map-root-user", "--mount"];
    let tried = Command::new("env").args(unshare).arg("true").output();
    require!(need("a mount namespace", tried.is_ok_and(|it| it.status.success())));
    let folder = require!(folder_with(FAILS_AT_ONCE));
    folder.run(CAMPAIGN).expect_code(1);
    folder.run("pack out/cluster-1 --out bug.tar.gz").expect_code(0);
    std::fs::create_dir(folder.join("hard")).unwrap();
    let noexec = "mount -t tmpfs -o noexec none hard; export TMPDIR=\"$PWD/hard\"";
    for (setup, args, code, words) in [
        (noexec, "replay bug.tar.gz", 2, "noexec\nhelp:  set TMPDIR"),
        (noexec, "pack out/cluster-1", 2, "noexec\nhelp:  set TMPDIR"),
        (noexec, "replay bug.tar.gz --until 1ms --out hard/files", 2, "noexec\nhelp:  set --out"),
        ("mount -t tmpfs none /proc", REPLAY, 2, "mount the proc file system"),
        ("mount -o remount,bind,ro /proc", REPLAY, 1, "sets breakpoints more slowly"),
        ("mount --bind cluster.toml /bin/sh", REPLAY, 2, "help:  install dash"),
        (
            "mount --bind cluster.toml /bin/sh",
            "replay bug.tar.gz",
            1,
            "only the programs of images",
        ),
    ] {
        let run = run_after(&unshare, setup, &folder, args);
        assert_says(&run.expect_code(code), &[words]);
    }
}
