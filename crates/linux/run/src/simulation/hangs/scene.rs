//! All that is known of a run's end: the kernel's waits, the stacks, and the trace.

use std::collections::BTreeMap;

use quorate_base::user_text::printable;
use quorate_engine::trace::{Answer, Exchange, Kind, TraceEvent};
use quorate_engine::{NodeId, WorldTime};
use quorate_linux::kernel::Kernel;
use quorate_linux::kernel::ids::ThreadId;
use quorate_linux::kernel::waits::{MIN_WAIT, ThreadState, Waits};
use quorate_linux::supervisor::{Stacks, Supervisor};

use crate::plan::Plan;
use crate::simulation::jobs::Jobs;

/// Enough for an interpreter and its script.
const MAX_COMMAND_WORDS: usize = 2;
const MAX_WORD_CHARACTERS: usize = 40;
/// A dot alone does not tell a script from a password or a token.
const SCRIPT_ENDINGS: [&str; 10] =
    [".cjs", ".jar", ".js", ".mjs", ".php", ".pl", ".py", ".rb", ".sh", ".ts"];

pub(super) struct Scene<'a> {
    pub(super) plan: &'a Plan,
    pub(super) jobs: &'a Jobs,
    pub(super) now: WorldTime,
    pub(super) waits: Waits,
    pub(super) stacks: Stacks,
    /// In the order of time.
    pub(super) requests: Vec<Request<'a>>,
    by_connection: BTreeMap<u64, Vec<Request<'a>>>,
    trace: &'a [TraceEvent],
}

#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub(super) at: WorldTime,
    pub(super) from: NodeId,
    /// `None` if its job has ended.
    pub(super) client: Option<ThreadId>,
    pub(super) exchange: &'a Exchange,
}

impl<'a> Scene<'a> {
    pub(super) fn examine(
        plan: &'a Plan,
        supervisor: &mut Supervisor,
        kernel: &mut Kernel,
        jobs: &'a Jobs,
        trace: &'a [TraceEvent],
    ) -> Option<Scene<'a>> {
        let now = kernel.now();
        let waits = supervisor.waits(kernel)?;
        let stacks = supervisor.dump_stacks(kernel);
        let mut requests = Vec::new();
        let mut by_connection = BTreeMap::<u64, Vec<_>>::new();
        for event in trace {
            let Some(from) = event.node.map(NodeId) else { continue };
            for exchange in &event.exchanges {
                let client = waits.clients.get(&exchange.connection).copied();
                let request = Request { at: time_of(event), from, client, exchange };
                requests.push(request);
                by_connection.entry(exchange.connection).or_default().push(request);
            }
        }
        Some(Scene { plan, jobs, now, waits, stacks, requests, by_connection, trace })
    }

    pub(super) fn thread(&self, id: ThreadId) -> &ThreadState {
        &self.waits.threads[&id]
    }

    pub(super) fn threads(&self) -> impl Iterator<Item = &ThreadState> {
        self.waits.threads.values()
    }

    pub(super) fn is_main(&self, thread: &ThreadState) -> bool {
        self.threads().find(|it| it.process == thread.process).is_some_and(|it| it.id == thread.id)
    }

    /// Whether it belongs to a check, a client or the like, and not to a service.
    pub(super) fn is_command(&self, thread: &ThreadState) -> bool {
        self.jobs.program_of(thread.job).is_none()
    }

    pub(super) fn is_long_ago(&self, time: WorldTime) -> bool {
        self.now.since(time) >= MIN_WAIT
    }

    pub(super) fn requests_on(&self, connection: Option<u64>) -> &[Request<'a>] {
        connection.and_then(|it| self.by_connection.get(&it)).map_or(&[], Vec::as_slice)
    }

    pub(super) fn server_of(&self, request: &Request<'_>) -> Option<ThreadId> {
        self.waits.servers.get(&request.exchange.connection).copied()
    }

    /// What one thread's sentence calls the first of some others.
    pub(super) fn name_for(&self, speaker: &ThreadState, others: &[ThreadId]) -> String {
        match others.first().map(|id| self.thread(*id)) {
            None => "nobody".to_owned(),
            Some(other) if other.id == speaker.id => "this very thread".to_owned(),
            Some(other) if other.node != speaker.node => self.plan.name_of(other.node),
            Some(other) if other.program == speaker.program => self.number_of(other),
            Some(other) => format!("`{}`", command(other)),
        }
    }

    pub(super) fn number_of(&self, thread: &ThreadState) -> String {
        let count = self.threads().filter(|it| it.process == thread.process).count();
        format!("{} {}", if count == 1 { "process" } else { "thread" }, thread.number)
    }

    /// How a machine's programs have first ended after a time, such as `its crash at 2.100 s`.
    pub(super) fn end_after(&self, node: NodeId, time: WorldTime) -> Option<String> {
        let mut later =
            self.trace.iter().filter(|it| it.node == Some(node.0) && time_of(it) >= time);
        later.find_map(|event| {
            let end = match event.kind {
                Kind::PowerLoss => "power loss",
                Kind::Crash => "crash",
                Kind::Halt => "exit",
                _ => return None,
            };
            Some(format!("its {end} at {}", shown(time_of(event))))
        })
    }

    /// Zero if they have not begun.
    pub(super) fn end_of_faults(&self) -> WorldTime {
        let healed = self.trace.iter().rfind(|event| matches!(event.kind, Kind::Healed { .. }));
        healed.map_or(WorldTime::ZERO, time_of)
    }

    pub(super) fn fault_before(&self, time: WorldTime) -> Option<(WorldTime, &str)> {
        self.trace.iter().rev().find_map(|event| match &event.kind {
            Kind::Fault { text, .. } if time_of(event) <= time => Some((time_of(event), &**text)),
            _ => None,
        })
    }
}

impl Request<'_> {
    pub(super) fn to(&self) -> NodeId {
        NodeId(self.exchange.to)
    }

    pub(super) fn is_answered(&self) -> bool {
        self.exchange.answered_in.is_some()
    }

    pub(super) fn is_pending(&self) -> bool {
        self.exchange.answer == Answer::Pending
    }

    pub(super) fn is_unanswered(&self) -> bool {
        matches!(self.exchange.answer, Answer::Pending | Answer::Missing(_))
    }

    pub(super) fn has_failed(&self) -> bool {
        matches!(self.exchange.answer, Answer::Error(_) | Answer::Missing(_))
    }

    pub(super) fn with_answer(&self) -> String {
        let request = &self.exchange.request;
        match &self.exchange.answer {
            Answer::NotExpected => request.clone(),
            Answer::Ok(answer) | Answer::Error(answer) => format!("{request} → {answer}"),
            Answer::Missing(reason) => format!("{request} → no answer: {reason}"),
            Answer::Pending => format!("{request} → no answer"),
        }
    }
}

/// A program with its script or subcommand. The other arguments are long, and may be passwords.
pub(super) fn command(thread: &ThreadState) -> String {
    let arguments = String::from_utf8_lossy(&thread.program.arguments);
    let mut all = arguments.split('\0');
    // The kernel has not seen the arguments of the shell that runs a command line.
    let program = all.next().filter(|it| !it.is_empty()).unwrap_or(quorate_linux::SHELL);
    let operands = all.enumerate().filter(|(index, it)| {
        let is_plain = it.chars().all(|it| it.is_alphanumeric() || "/._-".contains(it));
        is_plain
            && it.contains(char::is_alphanumeric)
            && !it.starts_with('-')
            && (*index == 0 || SCRIPT_ENDINGS.iter().any(|ending| it.ends_with(ending)))
    });
    let words = std::iter::once(program).chain(operands.map(|(_, it)| it));
    let names = words.filter_map(|it| it.rsplit('/').next()).take(MAX_COMMAND_WORDS);
    let names = names.map(|it| String::from_iter(it.chars().take(MAX_WORD_CHARACTERS)));
    printable(&Vec::from_iter(names).join(" ")).into_owned()
}

/// In whole milliseconds.
pub(super) fn shown(time: WorldTime) -> WorldTime {
    WorldTime::from_millis(time.since(WorldTime::ZERO).as_millis())
}

fn time_of(event: &TraceEvent) -> WorldTime {
    WorldTime::from_nanos(event.time)
}
