//! Finds out where a test hangs. Its programs go on for that after the run has been recorded.

use quorate_engine::campaign::{Case, Failure};
use quorate_frames::native::is_own_frame;
use quorate_frames::{ThreadStack, threads_in_dump};
use quorate_linux::kernel::Kernel;
use quorate_linux::supervisor::{NativeStack, Supervisor};
use quorate_run_core::plan::Plan;

use super::adapter_files::Reported;
use super::quoting::shown;
use crate::test_output::TestOutput;

const JAVA_DEADLOCK: &str = "Found one Java-level deadlock:";
const COMPUTES: &str = "\n  If a thread has that much to compute, raise --spin-limit.";
/// With these the stacks fit a screen.
const MAX_STACKS: usize = 6;
const MAX_FRAMES: usize = 4;
const MAX_FRAMES_OF_ALL_STACKS: usize = 12;

/// Completes the failure of a hang, whose message says only which limit was reached. `output` has
/// the command's lines so far. Returns the name of the test, if that is known.
pub(super) fn examine(
    plan: &Plan,
    supervisor: &mut Supervisor,
    kernel: &mut Kernel,
    output: &[String],
    hang: &mut Failure,
) -> Option<String> {
    let printed = TestOutput::of(output);
    let unfinished = Reported::read(kernel).complete(printed.results(), &printed).unfinished.pop();
    supervisor.breakpoints().stalls.end();
    let computes = !supervisor.stacks_of_loops(kernel).is_empty();
    let mut stacks = Vec::new();
    // A dump may end its process, which would wake the parent. So parents come first.
    let processes = supervisor.living_processes(kernel);
    for process in &processes {
        // gdb is to find the programs as they hang.
        let signal = process.dump_signal.filter(|_| !supervisor.has_debugger());
        let dump = signal.map(|signal| {
            kernel.ask_for_stacks(process.id, signal);
            supervisor.read_dump(kernel)
        });
        if dump.iter().flatten().any(|line| line == JAVA_DEADLOCK) {
            "a deadlock: threads wait for each other's locks".clone_into(&mut hang.message);
        }
        match dump.map(|lines| threads_in_dump(&lines)) {
            Some(own) if !own.is_empty() || processes.len() > 1 => stacks.extend(own),
            _ => stacks.extend(process.threads.iter().filter_map(|it| native(&process.name, it))),
        }
    }
    stacks.sort_by_key(|stack| stack.frames.is_empty());
    let in_stack = || stacks.iter().find_map(ThreadStack::test).map(str::to_owned);
    let test = unfinished.or_else(in_stack);
    let subject = shown(plan, test.as_ref().unwrap_or(&plan.origin.scenario));
    let lines =
        String::from_iter(describe(&stacks).iter().map(|it| format!("\n  {}", shown(plan, it))));
    let hint = if computes { COMPUTES } else { "" };
    hang.message = format!("{subject} hangs: {}{hint}{lines}", hang.message);
    hang.set_case(test.clone().map_or(Case::Any, Case::Assertion));
    test
}

/// `None` for a thread that only waits for a child, whose own stack says more.
fn native(program: &str, stack: &NativeStack) -> Option<ThreadStack> {
    (stack.call != Some("wait4")).then(|| ThreadStack {
        name: format!("thread {} of {program}", stack.thread),
        state: stack.call.unwrap_or("computing").to_owned(),
        frames: stack.frames.iter().filter(|it| is_own_frame(it)).cloned().collect(),
    })
}

/// Threads with equal stacks are shown once.
fn describe(stacks: &[ThreadStack]) -> Vec<String> {
    let mut distinct: Vec<(&ThreadStack, usize)> = Vec::new();
    for stack in stacks {
        match distinct
            .iter_mut()
            .find(|(it, _)| it.frames == stack.frames && it.state == stack.state)
        {
            Some((_, others)) => *others += 1,
            None => distinct.push((stack, 0)),
        }
    }
    let with_frames = distinct.iter().filter(|(stack, _)| !stack.frames.is_empty()).count();
    let depth = MAX_FRAMES.min(MAX_FRAMES_OF_ALL_STACKS / with_frames.clamp(1, MAX_STACKS));
    let mut lines = Vec::new();
    for (stack, others) in distinct.iter().take(MAX_STACKS) {
        let others = if *others > 0 { format!(" and {others} more") } else { String::new() };
        lines.push(format!("{}{others} [{}]", stack.name, stack.state));
        lines.extend(stack.frames.iter().take(depth).map(|frame| format!("    {frame}")));
    }
    if let more @ 1.. = distinct.len().saturating_sub(MAX_STACKS) {
        lines.push(format!("and {more} more, which 'quorate replay --gdb' shows"));
    }
    lines
}
