//! `quorate replay --strace`: prints the system calls of a run of `quorate run`.
//!
//! The notation is that of `strace -f`. If a closed pipe or `--until` stops the run early, there is
//! no verdict, and the exit code is 0.
//!
//! # Limits
//!
//! The structures of `getdents64`, `uname`, `statfs`, `waitid` and `sendmmsg` appear as addresses,
//! and most refused calls as six numbers. Control messages, `SIGSTOP` and the address of a
//! `SIGSEGV` are left out. An interrupted sleep or poll shows the `EINTR` that the program gets. A
//! container's process 1 is labeled with its ID in the whole run.

use std::ops::ControlFlow;

use quorate_base::Error;
use quorate_cli_core::interrupt::Interrupt;
use quorate_cli_core::output::Output;
use quorate_engine::campaign::Outcome;
use quorate_run_core::{Plan, StraceLine, StraceOptions};

/// Returns the run's outcome, unless `--until`, ^C or a closed pipe has stopped it.
pub(super) fn run(
    plan: &Plan,
    options: &StraceOptions,
    interrupt: &Interrupt,
    output: &Output,
) -> Result<Option<Outcome>, Error> {
    let result = quorate_run_core::run_with_strace(plan, options, |line| {
        match output.is_json() {
            true => output.json(&line),
            false => output.data(format_text(&line)),
        }
        if output.reader_gone() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    if interrupt.is_raised() || output.reader_gone() { Ok(None) } else { result }
}

/// The time has the form of `output.log`, so that `sort` can merge the two.
fn format_text(StraceLine { time, process, tid, text, .. }: &StraceLine) -> String {
    let micros = time.as_nanos() / 1000;
    let process = process.escape_debug();
    format!("{:4}.{:06} {process} [pid {tid}] {text}", micros / 1_000_000, micros % 1_000_000)
}
