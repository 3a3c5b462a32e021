//! Tests `quorate replay --gdb` with the real gdb.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use quorate_testing::{NotRun, need_programs, require};
use serde_json::Value;

use crate::common::{Workdir, finish, quorate};
use crate::run_programs::folder_with;

/// Two threads count, ten times in a second each, and the process crashes at 40.
const SERVER: &str = r#"
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
int count, *nowhere;
pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
void add(int before, double share) {
    count = before + 1;
    if (count == 40) *nowhere = share;
}
void *work(void *unused) {
    sigset_t mask;
    sigemptyset(&mask);
    sigaddset(&mask, SIGTRAP);
    for (;;) {
        // The run differs if the debugger has left a trace in the flags or in the mask.
        sigset_t before;
        pthread_sigmask(SIG_BLOCK, &mask, &before);
        if (!sigismember(&before, SIGTRAP) || __builtin_ia32_readeflags_u64() & 0x100) sched_yield();
        pthread_mutex_lock(&lock);
        add(count, 0.25);
        pthread_mutex_unlock(&lock);
        usleep(100000);
    }
}
int main(void) {
    pthread_t thread;
    puts("up");
    fflush(stdout);
    pthread_create(&thread, 0, work, 0);
    work(0);
}
"#;
const CLUSTER: &str = "length = '9s'\n[faults]\n[nodes]\nready = 'up'\ncommand = 'exec ./server'";

fn project() -> Result<Workdir, NotRun> {
    project_of(SERVER)
}

fn built(source: &str) -> Result<Workdir, NotRun> {
    need_programs(&["cc", "gdb"])?;
    let folder = folder_with(CLUSTER)?;
    folder.write("server.c", source);
    let compile = ["-g", "-pthread", "server.c", "-o", "server"];
    finish(Command::new("cc").current_dir(folder.path()).args(compile), "").expect_code(0);
    Ok(folder)
}

fn project_of(source: &str) -> Result<Workdir, NotRun> {
    let folder = built(source)?;
    folder.run("replay cluster.toml --seed 1 --out failure").expect_code(1);
    Ok(folder)
}

/// Returns what gdb prints, and quorate's lines of JSON.
pub(crate) fn debug(folder: &Workdir, args: &str, commands: &[&str]) -> (String, Vec<Value>) {
    let mut replay = quorate();
    replay.current_dir(folder.path()).args(["replay", "--format", "json"]).args(args.split(' '));
    let mut replay = replay.stdout(Stdio::piped()).spawn().expect("it starts");
    let lines = BufReader::new(replay.stdout.take().expect("it is piped")).lines();
    let mut lines = lines.map(|line| serde_json::from_str(&line.expect("a line")).expect("JSON"));
    let stop: Value = lines.next().expect("it stops");
    let connect = format!("target remote {}", stop["socket"].as_str().expect("a path"));
    let mut gdb = Command::new("gdb");
    gdb.env_remove("DEBUGINFOD_URLS").args(["-nx", "-batch", "-ex", &connect]);
    let said = finish(gdb.args(commands.iter().flat_map(|command| ["-ex", command])), "");
    let lines = [stop].into_iter().chain(lines).collect();
    replay.wait().expect("it ends");
    (said.stdout + &said.stderr, lines)
}

/// The values that gdb has printed.
fn values(said: &str) -> Vec<&str> {
    said.lines().filter_map(|line| Some(line.rsplit_once('$')?.1.split_once(" = ")?.1)).collect()
}

#[test]
fn gdb_goes_forward_and_back_and_the_run_stays_the_same() {
    let folder = require!(project());
    let commands = [
        "thread apply all backtrace",
        "break add if before == 30",
        "continue",
        "print count",
        "print $xmm0.v2_double[0]",
        "next",
        "print count",
        "reverse-next",
        "print count",
        "set var count = 7",
        "condition 1 before < 30",
        "reverse-continue",
        "print before",
        "reverse-continue",
        "print before",
        "continue",
        "print before",
        "delete",
        // The thread sleeps on the way, and the other one takes turns.
        "set $start = $pc",
        "stepi 300",
        "print $pc == $start",
        "reverse-stepi 300",
        "print $pc == $start",
        "print count",
        "continue",
        "print count",
        "break main",
        "reverse-continue",
        "print count",
        "monitor time",
    ];
    let (said, lines) = debug(&folder, "failure --until 1s --gdb", &commands);
    assert_eq!(
        values(&said),
        ["30", "0.25", "31", "30", "29", "28", "29", "0", "1", "29", "40", "0"],
        "{said}"
    );
    assert!(said.matches(" in work (").count() >= 2 && said.contains("Thread 2"), "{said}");
    assert!(said.contains("Cannot access memory") && said.contains("SIGSEGV"), "{said}");
    assert_eq!(lines[0]["process"], "n0/server");
    assert_eq!(lines[1]["same_trace"], true, "{}", lines[1]);
}

/// Its handler leaves unless it gets the details of the bad access.
const RECOVERING_SERVER: &str = r#"
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>
void handle(int number, siginfo_t *info, void *context) {
    if (info->si_addr != (void *)24 || info->si_code != SEGV_MAPERR) _exit(3);
    abort();
}
void store(double *address, double share) { *address = share; }
int main(void) {
    sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = handle, .sa_flags = SA_SIGINFO}, 0);
    write(1, "up\n", 3);
    sleep(2);
    store((double *)24, 0.5);
}
"#;

#[test]
fn a_thread_still_gets_its_trap_after_gdb_has_read_its_vector_registers() {
    let folder = require!(project_of(RECOVERING_SERVER));
    let commands = ["continue", "print $xmm0.v2_double[0]", "print/x $mxcsr", "print/x $fctrl"];
    // The shell that the server has replaced was busier.
    let (said, lines) = debug(&folder, "failure --until 1s --gdb n0", &commands);
    assert_eq!(values(&said), ["0.5", "0x1f80", "0x37f"], "{said}");
    assert_eq!(lines[1]["same_trace"], true, "{}", lines[1]);
}

#[test]
fn without_a_time_gdb_finds_an_archive_at_its_crash_and_goes_back_to_its_start() {
    let folder = require!(project());
    folder.run("pack failure").expect_code(0);
    std::fs::remove_file(folder.join("server")).expect("it is there");
    let commands = ["backtrace", "print count", "reverse-continue", "print 'server.c'::count"];
    let (said, lines) = debug(&folder, "failure.tar.gz --gdb n0/server", &commands);
    assert!(said.contains("add (before=39"), "{said}");
    assert_eq!(values(&said), ["40", "0"], "{said}");
    assert!(said.contains("No more reverse-execution history"), "{said}");
    assert_eq!(lines[1]["same_trace"], true, "{}", lines[1]);

    let said = folder.run("replay failure.tar.gz --gdb n7").expect_code(2).stderr;
    assert!(said.contains("n0/server"), "{said}");
}

/// It computes for so long before its first thread that a checkpoint is due when the stalls begin.
const SLOW_STARTER: &str = r#"
#include <pthread.h>
#include <unistd.h>
int count;
void *add(void *unused) {
    count++;
    return 0;
}
int main(void) {
    pthread_t thread;
    for (int call = 0; call < 100; call++) getppid();
    __asm__ volatile("mov $400000000, %%ecx; 1: dec %%ecx; jnz 1b" ::: "rcx");
    pthread_create(&thread, 0, add, 0);
    add(0);
    pthread_join(thread, 0);
    return count != 2;
}
"#;

#[test]
fn going_back_to_where_the_stalls_begin_keeps_them() {
    let folder = require!(built(SLOW_STARTER));
    let found = folder.run("test --from 1 --no-shrink -- ./server").expect_code(1).stdout;
    let replay = found.lines().find_map(|line| line.split_once("quorate replay ")).expect(&found).1;
    let (said, lines) = debug(&folder, &format!("{replay} --gdb"), &["print 'server.c'::count"]);
    assert_eq!(values(&said), ["1"], "{said}");
    assert_eq!(lines[1]["same_trace"], true, "{}", lines[1]);
}
