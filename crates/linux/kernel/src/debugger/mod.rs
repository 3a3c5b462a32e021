//! Serves gdb's remote protocol for one process of a run, which can go forward and back.
//!
//! The run has a thread of its own, where a probe (`supervisor::probe`) halts it. `replay`
//! moves it to any instruction, and `remote_target` and `process_files` answer gdb.

mod connection;
mod process_files;
mod registers;
mod remote_target;
mod replay;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::os::unix::net::UnixStream;
use std::sync::{Arc, mpsc};

use quorate_base::{Cancellation, Error};
use quorate_world::{NodeId, WorldTime};

use self::replay::Replay;
pub use crate::supervisor::probe::Link;
use crate::supervisor::probe::{Debuggee, Image, Shared, Turns};

/// Stops a run at `time` or at its end, and serves gdb for a process: `NODE`, `NODE/PROGRAM` or its
/// id, by default the busiest program of the first node. Returns whether gdb has let the run go on
/// to its end.
///
/// `run` is called on another thread, and repeats the run for as long as [`Link::end_run`] asks for
/// that. `connect` gets the time of the stop, and the names of the process and then of others.
pub fn serve(
    run: impl FnOnce(Link) + Send,
    name_of: impl Fn(NodeId) -> String,
    time: Option<WorldTime>,
    process: Option<&str>,
    connect: impl FnOnce(WorldTime, &[String]) -> Result<UnixStream, Error>,
) -> Result<bool, Error> {
    let (to_run, requests) = mpsc::channel();
    let (replies, from_run) = mpsc::channel();
    let shared = Arc::<Shared>::default();
    let link = Link {
        requests,
        replies,
        shared: Arc::clone(&shared),
        heading_for: Cell::new(None),
        restart: Cell::new(None),
    };
    let cancellation = Cancellation::current();
    std::thread::scope(|scope| {
        scope.spawn(move || cancellation.scope(|| run(link)));
        let mut replay = Replay::start(to_run, from_run, Arc::clone(&shared), time)?;
        let processes = processes(name_of, &shared.turns(), replay.step());
        let chosen = choose(&processes, process)?;
        replay.attach(chosen.debuggee)?;
        let others = processes.iter().filter(|it| it.name != chosen.name);
        let names = Vec::from_iter([chosen].into_iter().chain(others).map(|it| it.name.clone()));
        let stream = connect(
            time.map_or(replay.time(), |it| it.min(replay.time())),
            &without_repeats(names),
        )?;
        remote_target::serve(replay, stream)
    })
}

struct Process {
    /// `NODE/PROGRAM`.
    name: String,
    pid: u32,
    debuggee: Debuggee,
}

/// The processes that have run before a step: by their nodes, the busiest programs first, and of
/// these the one that has run last. A program that another has replaced, such as the shell of a
/// command, comes after all others.
fn processes(name_of: impl Fn(NodeId) -> String, turns: &Turns, step: u64) -> Vec<Process> {
    let (mut spans, mut counts) = (BTreeMap::<Image, (u64, u64)>::new(), BTreeMap::new());
    let process_of = |image: &Image| (turns.names[image].0, turns.pids[image]);
    let mut latest = BTreeMap::new();
    for ((_, image), step) in turns.by_step.iter().zip(0..step) {
        latest.insert(process_of(image), *image);
        spans.entry(*image).or_insert((step, step)).1 = step;
        *counts.entry(&turns.names[image]).or_insert(0_u64) += 1;
    }
    let mut spans = Vec::from_iter(spans);
    spans.sort_by_key(|(image, (_, last))| {
        let program = &turns.names[image];
        let is_replaced = latest[&process_of(image)] != *image;
        (program.0, is_replaced, std::cmp::Reverse((counts[program], *last)))
    });
    let describe = |(image, (first, _)): (Image, (u64, u64))| {
        let (node, program) = &turns.names[&image];
        Process {
            name: format!("{}/{program}", name_of(*node)),
            pid: turns.pids[&image],
            debuggee: Debuggee { image, first },
        }
    };
    spans.into_iter().map(describe).collect()
}

fn choose<'a>(processes: &'a [Process], wanted: Option<&str>) -> Result<&'a Process, Error> {
    let is_meant = |process: &&Process| {
        wanted.is_none_or(|wanted| {
            let node = process.name.split('/').next().unwrap_or_default();
            [&process.name, node, &process.pid.to_string()].contains(&wanted)
        })
    };
    processes.iter().find(is_meant).ok_or_else(|| {
        match &without_repeats(processes.iter().map(|it| it.name.clone()).collect())[..] {
            [] => {
                Error::with_remedy("no process has run by then", "name a later time with --until")
            }
            names => Error::with_remedy(
                format!(
                    "'{}' is not a node or process that has run by then",
                    wanted.unwrap_or_default()
                ),
                format!("name a node, a process's id, or one of {}", names.join(", ")),
            ),
        }
    })
}

fn without_repeats(mut names: Vec<String>) -> Vec<String> {
    let mut seen = std::collections::BTreeSet::new();
    names.retain(|name| seen.insert(name.clone()));
    names
}
