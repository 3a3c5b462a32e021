//! System calls are reported as strace does, and the run stays the same.

use std::ops::ControlFlow;
use std::process::Command;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_run_core::{Cluster, Plan, StraceLine, StraceOptions, run_with_strace};
use quorate_testing::{need_programs, require};
use regex_lite::Regex;

use crate::processes_and_processor::compile;
use crate::simulated_linux::script;
use crate::{cluster, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        strace_has_the_lines_of_the_real_one,
        strace_follows_children_and_shows_their_waits_and_signals,
        strace_marks_what_faults_have_done_and_follows_restarts,
        strace_ends_the_run_when_its_reader_has_gone,
    ]
}

fn options(process: Option<&str>) -> StraceOptions {
    StraceOptions { process: process.map(str::to_owned), until: None, string_limit: 32 }
}

pub(crate) fn lines_of(cluster: &Cluster, process: Option<&str>) -> Vec<StraceLine> {
    lines_of_plan(cluster.schedule(Seed(1)), process)
}

/// Also asserts that the run is the same as without them.
pub(crate) fn lines_of_plan(plan: Plan, process: Option<&str>) -> Vec<StraceLine> {
    let mut lines = Vec::new();
    let traced = run_with_strace(&plan, &options(process), |line| {
        lines.push(line);
        ControlFlow::Continue(())
    });
    let traced = traced.unwrap().unwrap();
    let plain = Arc::new(plan).run(RunFor::Verdict).unwrap();
    assert_eq!((traced.trace_hash, traced.failure), (plain.trace_hash, plain.failure));
    lines
}

fn text_of(lines: &[StraceLine]) -> String {
    Vec::from_iter(lines.iter().map(|line| line.text.as_str())).join("\n")
}

fn assert_in_order(lines: &[StraceLine], parts: &[&str]) {
    let text = text_of(lines);
    let mut rest = text.as_str();
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("no {part} in:\n{rest}")).1;
    }
}

/// The lines after the loader's, without addresses, padding and durations.
fn comparable(text: &str) -> Vec<String> {
    let filters = [
        ("0x[0-9a-f]{6,}", "ADDRESS"),
        (r"\) +=", ") ="),
        (r" <[0-9.]+>", ""),
        // Versions of strace differ in this.
        (r"data=\{u32=7, u64=7\}", "data=0x7"),
    ];
    let text = filters.iter().fold(text.to_owned(), |text, (pattern, replacement)| {
        Regex::new(pattern).unwrap().replace_all(&text, *replacement).into_owned()
    });
    text.lines().skip_while(|it| !it.contains("the comparison begins")).map(str::to_owned).collect()
}

fn strace_has_the_lines_of_the_real_one() {
    require!(need_programs(&["strace"]));
    let folder = tempfile::tempdir().unwrap();
    let program = compile("strace", env!("CARGO_TARGET_TMPDIR").as_ref());
    let real = Command::new("strace").arg(&program).current_dir(&folder).output().unwrap();
    let real = comparable(&String::from_utf8_lossy(&real.stderr));
    let ours = comparable(&text_of(&lines_of(&script(&program), Some("n0/strace"))));
    let different = Vec::from_iter(ours.iter().zip(&real).filter(|(ours, real)| ours != real));
    assert!(different.is_empty(), "ours, and the real one's: {different:#?}");
    assert_eq!(ours.len(), real.len());
    assert_eq!(ours.last().unwrap(), "+++ exited with 0 +++");
}

fn strace_follows_children_and_shows_their_waits_and_signals() {
    let cluster = script("timeout 1 sleep 5; echo outside");
    let lines = lines_of(&cluster, Some("n0/timeout"));
    assert_in_order(
        &lines,
        &[
            r#"["timeout", "1", "sleep", "5"]"#,
            "{tv_sec=5, tv_nsec=0},  <unfinished ...>",
            "<... clock_nanosleep resumed>",
            "--- SIGTERM {si_signo=SIGTERM, si_code=SI_USER, si_pid=",
            "+++ killed by SIGTERM +++",
            "[{WIFSIGNALED(s) && WTERMSIG(s) == SIGTERM}]",
            "exit_group(124) = ?\n+++ exited with 124 +++",
        ],
    );
    assert!(!text_of(&lines).contains("outside"));
    assert_in_order(&lines_of(&cluster, None), &[r#""up\n""#, r#""outside\n""#]);

    let child = lines.iter().find(|line| line.process == "n0/sleep").unwrap().pid;
    let own = lines_of(&cluster, Some(&child.to_string()));
    assert!(own.iter().all(|line| line.pid == child));
    assert_in_order(&own, &[r#"["sleep", "5"]"#, "+++ killed by SIGTERM +++"]);
}

fn strace_marks_what_faults_have_done_and_follows_restarts() {
    let under = |fault: &str| {
        let text = format!(
            "length = '1s'\nsettle = '0s'\nleave_out = ['stall']\n[nodes]\nready = 'up'\n\
             command = 'echo up; while :; do echo x >{{data}}/file; sleep 0.1; done'\n\
             {fault}\ncount = 3"
        );
        lines_of(&cluster(&text), Some("n0"))
    };
    assert_in_order(
        &under("[faults.crash]\ndown = '10ms'"),
        &["+++ killed by SIGKILL +++ (INJECTED)", r#""up\n""#],
    );
    assert_in_order(&under("[faults.write_error]"), &["= -1 EIO (", "error) (INJECTED)"]);
}

fn strace_ends_the_run_when_its_reader_has_gone() {
    let plan = script("while :; do echo x >/dev/null; done").schedule(Seed(1));
    assert!(run_with_strace(&plan, &options(None), |_| ControlFlow::Break(())).unwrap().is_none());
}
