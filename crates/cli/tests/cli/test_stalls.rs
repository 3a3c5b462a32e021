//! Tests the simple schedules of `quorate test`, and the margin up to which its stalls last.

use quorate_testing::{NotRun, need_programs, require};

use crate::common::Workdir;
use crate::prerequisites::need_ptrace;
use crate::test_command::summary;

const CHECK_THEN_ACT: &str = "
import contextlib, sys, threading
lock = threading.Lock() if 'locked' in sys.argv else contextlib.nullcontext()
sold = []
def issue():
    return object()
def buy():
    with lock:
        if not sold:
            sold.append(issue())
buyers = [threading.Thread(target=buy) for _ in range(2)]
for buyer in buyers:
    buyer.start()
for buyer in buyers:
    buyer.join()
assert len(sold) == 1
";

/// It waits for its thread for as many milliseconds as its argument says, or else joins it.
const SLEEPER: &str = "
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>
static _Atomic int done;
static void *work(void *nothing) { done = 1; return nothing; }
int main(int count, char **arguments) {
    pthread_t thread;
    pthread_create(&thread, 0, work, 0);
    count > 1 ? usleep(atoi(arguments[1]) * 1000) : pthread_join(thread, 0);
    return !done;
}
";

/// Its thread counts up to the first argument. It waits two seconds for the second.
const COUNTER: &str = "
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>
static volatile long count, end;
static void *work(void *nothing) { while (count != end) count++; return nothing; }
int main(int length, char **arguments) {
    pthread_t thread;
    end = atol(arguments[1]);
    pthread_create(&thread, 0, work, 0);
    for (int polls = 0; polls < 200 && count < atol(arguments[2]); polls++) usleep(10000);
    return count < atol(arguments[2]);
}
";

fn sleeper() -> Result<Workdir, NotRun> {
    compiled("sleeper", SLEEPER)
}

fn compiled(name: &str, source: &str) -> Result<Workdir, NotRun> {
    need_ptrace()?;
    need_programs(&["cc"])?;
    let file = format!("{name}.c");
    let folder = Workdir::with(&file, source);
    let mut compiler = std::process::Command::new("cc");
    compiler.current_dir(folder.path()).args(["-g", "-pthread", &file, "-o", name]);
    crate::common::finish(&mut compiler, "").expect_code(0);
    Ok(folder)
}

#[test]
fn a_worker_that_is_preempted_misses_only_a_deadline_that_it_would_really_miss() {
    let folder = require!(compiled("counter", COUNTER));
    let test = "--seed 1 --no-shrink --spin-limit 20ms -- ./counter -1";
    summary(&folder, &format!("{test} 20000000"), 0);
    summary(&folder, &format!("{test} 90000000000"), 1);
}

#[test]
fn a_check_then_act_is_among_the_first_runs_from_any_seed() {
    require!(need_ptrace());
    require!(need_programs(&["/usr/bin/python3"]));
    let folder = Workdir::with("buy.py", CHECK_THEN_ACT);
    for from in [1, 1000, 2000] {
        summary(
            &folder,
            &format!("--no-shrink --from {from} --runs 20 -- /usr/bin/python3 buy.py"),
            1,
        );
    }
    let sound =
        summary(&folder, "--no-shrink --from 1 --runs 20 -- /usr/bin/python3 buy.py locked", 0);
    assert!(sound["simple_schedules"]["tried"].as_u64() > Some(0), "{sound}");
}

#[test]
fn a_pass_says_when_all_simple_schedules_are_tried() {
    let folder = require!(sleeper());
    let run = folder.run("test --from 1 --runs 150 -- ./sleeper").expect_code(0);
    assert!(run.stdout.contains("\ntried    all ") && !run.stdout.contains("\nmargin"), "{run}");
}

#[test]
fn a_sleep_fails_within_the_margin_and_is_only_listed_beyond_it() {
    let folder = require!(sleeper());
    summary(&folder, "--no-shrink --from 1 --runs 200 -- ./sleeper 500", 1);
    summary(&folder, "--no-shrink --from 1 --runs 200 --margin 5s -- ./sleeper 2000", 1);
    let beyond = summary(&folder, "--no-shrink --from 1 --runs 600 -- ./sleeper 2000", 0);
    let millis = beyond["margins"][0]["stall_ns"].as_u64().expect("it has one") / 1_000_000;
    assert!((2000..2400).contains(&millis), "{beyond}");
}
