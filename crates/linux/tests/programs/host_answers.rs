//! Nothing that a program sees depends on the host's kernel or on quorate's caller, and the host's
//! own troubles are errors, never failures.

use std::fs::File;
use std::process::Command;

use libtest_mimic::Trial;
use nix::libc;
use quorate_testing::seccomp::{Errno, Profile, Sysno};
use quorate_testing::{need, need_programs, require};
use tempfile::TempDir;

use crate::outer_profiles::assert_same_under;
use crate::processes_and_processor::compile;
use crate::simulated_linux::{printed, script};
use crate::{output, run, tests};

/// These are compared with Linux here. With random arguments, hosts would disagree among themselves.
pub(crate) const COMPARED_CALLS: [Sysno; 2] = [Sysno::madvise, Sysno::membarrier];
const WRITES_A_PROGRAM: &str = "cp /bin/sh sh && ./sh -c 'echo ran'; true";

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        answers_that_all_hosts_share_are_those_of_linux,
        answers_that_differ_between_hosts_are_fixed,
        copies_of_a_hosts_descriptor_keep_one_offset_in_a_container,
        a_written_program_runs_on_a_host_without_the_flag_for_that,
        a_host_that_executes_no_memfd_refuses_only_written_programs,
        a_host_without_room_for_a_process_ends_the_run,
        the_hosts_limits_and_descriptors_do_not_show,
        a_host_with_too_few_descriptors_ends_the_run,
        a_kill_by_the_host_ends_the_run,
        the_hosts_shell_may_be_busybox_or_bash,
    ]
}

/// Prints the trace hash and the output of a script, or why it cannot run.
pub(crate) fn simulate(text: &str) {
    match run(&script(text), 1) {
        Ok(outcome) => println!("{} {:?}", outcome.trace_hash, output(&outcome)),
        Err(error) => println!("error: {error}"),
    }
}

/// Calls [`simulate`] in another process, whose command line follows this beginning of a shell's line.
fn simulate_after(beginning: &str, text: &str) -> String {
    let line = format!(r#"{beginning} "$0" @simulate "$1""#);
    let own = std::env::current_exe().unwrap();
    let said = Command::new("sh").args(["-c", &line]).arg(own).arg(text).output().unwrap();
    String::from_utf8([said.stdout, said.stderr].concat()).unwrap()
}

/// A folder, and the command line of the probe in it.
fn probe(name: &str) -> (TempDir, String) {
    let folder = tempfile::tempdir().unwrap();
    let program = compile("host_answers", folder.path());
    File::create(format!("{program}.hole")).unwrap().set_len(100_000).unwrap();
    (folder, format!("{program} {name} {program}.hole"))
}

fn printed_natively(line: &str) -> Vec<String> {
    let said = Command::new("sh").args(["-c", line]).output().unwrap().stdout;
    String::from_utf8(said).unwrap().lines().map(str::to_owned).collect()
}

fn host_without_optional_calls() -> Profile {
    let calls = [Sysno::close_range, Sysno::membarrier, Sysno::mincore, Sysno::pkey_mprotect];
    calls.into_iter().fold(Profile::docker(), |profile, call| profile.refusing(call, Errno::ENOSYS))
}

fn answers_that_all_hosts_share_are_those_of_linux() {
    let (_folder, line) = probe("common");
    let real = printed_natively(&line);
    require!(need("Linux 5.18 or later", real[0].ends_with("= 0")));
    let outcome = assert_same_under(&host_without_optional_calls(), &script(&line));
    assert_eq!(output(&outcome)[1..], real);
}

fn answers_that_differ_between_hosts_are_fixed() {
    let (_folder, line) = probe("varying");
    let expected = [
        "madvise(page, PAGE, GUARD) = -22",
        "madvise(page, PAGE, MADV_HUGEPAGE) | madvise(page, PAGE, MADV_MERGEABLE) = 0",
        "madvise(page, PAGE, MADV_FREE) + madvise(page, PAGE, PAGEOUT) = 0",
        "*page = 7",
        "mincore(page, 2 * PAGE, resident) = 0",
        "resident[1] = 1",
        "syscall(SYS_membarrier, 0, 0, 0) = 127",
        "syscall(SYS_pkey_mprotect, page, PAGE, PROT_WRITE, 0) = -22",
        "sched_get_priority_max(POLICY_EXT) = -22",
        "lseek(file, 0, SEEK_HOLE) = 100000",
        "lseek(file, 5, SEEK_DATA) = 5",
        "read(open(path, O_RDONLY | O_DIRECT), page + 1, 3) = 3",
        "preadv2(file, &byte, 1, 0, NOAPPEND) = -95",
        "lseek(open(\"/bin/sh\", O_RDONLY), 1L << 50, SEEK_SET) >> 50 = 1",
    ];
    assert_eq!(printed(&line, 1), expected);
}

fn copies_of_a_hosts_descriptor_keep_one_offset_in_a_container() {
    let (_folder, line) = probe("offsets");
    let real = printed_natively(&line);
    assert_eq!(real[2], "lseek(copy, 0, SEEK_CUR) = 5");
    for seed in 0..6 {
        assert_eq!(Profile::docker().confine(|| printed(&line, seed)), real);
    }
}

fn failing_executable_memfds(error: Errno) -> Profile {
    let flags = libc::MFD_CLOEXEC | libc::MFD_EXEC;
    Profile::default().refusing_if(Sysno::memfd_create, 1, flags.into(), error)
}

fn a_written_program_runs_on_a_host_without_the_flag_for_that() {
    let host = failing_executable_memfds(Errno::EINVAL);
    assert_eq!(host.confine(|| printed(WRITES_A_PROGRAM, 1)), ["ran"]);
}

fn a_host_that_executes_no_memfd_refuses_only_written_programs() {
    let host = failing_executable_memfds(Errno::EACCES);
    assert_same_under(&host, &script("ls /proc/self/fd"));
    let error = host.confine(|| run(&script(WRITES_A_PROGRAM), 1)).unwrap_err();
    assert!(error.contains("vm.memfd_noexec"), "{error}");
}

/// Root has no limit of processes, so a filter fails the call by which a simulated `fork` is made.
fn a_host_without_room_for_a_process_ends_the_run() {
    let flags = (libc::CLONE_PARENT | libc::SIGCHLD) as u64;
    let host = Profile::default().refusing_if(Sysno::clone, 0, flags, Errno::EAGAIN);
    let error = host.confine(|| run(&script("true | true"), 1)).unwrap_err();
    assert!(error.contains("the host has no room"), "{error}");
}

fn the_hosts_limits_and_descriptors_do_not_show() {
    let trial = Command::new("setarch").args(["x86_64", "-L", "-Z", "true"]).output();
    require!(need("setarch and personality", trial.is_ok_and(|it| it.status.success())));
    let text = "ulimit -a; ulimit -Ha; umask; nice; ls /proc/self/fd; cat /proc/self/status; \
        dd if=/dev/null bs=3G 2>&1; cut -c-30 /proc/self/maps";
    let caller = "ulimit -n 300; ulimit -Sd 2000000; umask 77; trap '' USR1 SEGV; exec 7</dev/null; \
        nice setarch x86_64 -L -Z";
    let plain = simulate_after("", text);
    assert!(plain.contains("16384"), "{plain}");
    assert_eq!(simulate_after(caller, text), plain);
}

fn a_host_with_too_few_descriptors_ends_the_run() {
    require!(need_programs(&["bash"]));
    for opens in ["exec 400</dev/null", "paste $(yes /bin/sh | head -n 400) >/dev/null"] {
        let said = simulate_after("ulimit -n 300;", &format!("bash -c '{opens}'; true"));
        assert!(said.contains("needs more open files than the host allows"), "{said}");
    }
}

/// Linux kills a process at its hard limit of processor time.
fn a_kill_by_the_host_ends_the_run() {
    let said = simulate_after("ulimit -t 1;", "while :; do i=$((i + 1)); done");
    assert!(said.contains("was killed from outside of the simulation"), "{said}");
}

fn the_hosts_shell_may_be_busybox_or_bash() {
    require!(need_programs(&["busybox", "bash", "unshare", "mount"]));
    require!(need("a mount namespace", printed_natively("unshare -rm echo yes") == ["yes"]));
    for shell in ["busybox", "bash"] {
        let replaced = format!(
            r#"unshare -rm bash -c 'mount --bind "$(type -P {shell})" /bin/sh && exec "$@"' -"#
        );
        for host in [Profile::default(), failing_executable_memfds(Errno::EACCES)] {
            let said =
                host.confine(|| simulate_after(&replaced, "$ANTITHESIS_STOP_FAULTS 1 && echo ran"));
            assert!(said.contains(r#""ran""#), "{shell}: {said}");
        }
    }
}
