//! Says who waits for whom when a traced run has failed.
//!
//! | module | job |
//! | --- | --- |
//! | this one | chooses where the chain begins |
//! | `text` | writes the chain |
//! | `chain` | follows it from thread to thread, and finds cycles |
//! | `threads` | the links of one thread, with `channels`, `retries` and `transactions` |
//! | `link` | one wait in words, and the causes that end a chain |
//! | `scene` | all that is known of the run's end |
//!
//! | a thread that | leads to |
//! | --- | --- |
//! | reads, writes or connects | whoever has the other end, or the fault that took that end |
//! | waits for a file lock or a mutex | its holder |
//! | waits for a child or a thread to end | that one |
//! | repeats a call on a file, with the same result | its holder, or the crash that left it |
//! | repeats a request, with the same answer | the last such request that got another answer |
//! | owes the answer to a statement of SQL | the idle sessions that have an open transaction |
//! | waits for anything else | its process's waiting threads, children and last requests |
//!
//! A thread that only waits for work is left out, unless somebody waits for that very thread. If a
//! check gives up after its last request got no answer, or always the same, the chain begins there.
//! No wait leads from a check that polls to the worker that should deliver the result. So a chain
//! without a cause is followed by the waits of the other services.
//!
//! # Limits
//!
//! - The chain needs a trace, which `replay --strace` and the search among variants do not keep.
//! - A loop needs four attempts with the same result, over a second or more. Loops on files in
//!   `/etc`, `/proc` or folders of programs are not recognised.
//! - Successes between the failures of `fcntl` locks, reads and writes go unnoticed.
//! - A wait of Python inside C code, such as `SimpleQueue.get`, looks like one for a lock.
//! - Nothing says on behalf of which request an event loop waits.
//! - Open transactions cannot be read under TLS.

mod chain;
mod channels;
mod link;
mod retries;
mod scene;
mod text;
mod threads;
mod transactions;

use quorate_engine::NodeId;
use quorate_engine::campaign::Outcome;
use quorate_engine::trace::{Entity, TraceEvent};
use quorate_linux::kernel::Kernel;
use quorate_linux::supervisor::Supervisor;

use self::chain::Chain;
use self::link::Suspicion;
use self::scene::Scene;
use super::agenda::Phase;
use super::jobs::{Job, Jobs, Role};
use super::rules::Rules;
use crate::failures::early_exit::{EarlyExit, Symptom, Timeout};
use crate::plan::Plan;

/// For a start in which nothing is stuck or at work, as when a server prints another line than `ready`.
const ADVICE_IF_IDLE: &str = "No fault was injected yet. If all runs fail like this, correct the \
                              command, or the condition for being ready.";

/// A failure that a wait may explain.
pub(super) struct Suspect {
    symptom: Symptom,
    /// Otherwise a command has failed by itself, perhaps at a timeout of its own.
    is_timeout: bool,
    advice_if_slow: Option<String>,
}

pub(super) struct Explanation {
    /// The beginning of the failure's message, which the lines follow.
    symptom: String,
    lines: String,
    has_known_cause: bool,
}

impl Suspect {
    pub(super) fn of(exit: &EarlyExit, phase: Phase, rules: &Rules) -> Option<Suspect> {
        let (symptom, is_timeout) = match exit {
            _ if !rules.explains_waits => return None,
            EarlyExit::NotReady(it) | EarlyExit::NoRecovery(it) => (it.clone(), true),
            // While faults last, a wait is no news.
            _ if phase == Phase::Faults => return None,
            EarlyExit::Deadlock(it) => (it.clone(), true),
            EarlyExit::Storm(text) => (Symptom::new(text.clone()), true),
            EarlyExit::CheckFailed(it)
            | EarlyExit::CommandFailed(it)
            | EarlyExit::WorkloadFailed(it)
            | EarlyExit::AssertionFailed(it) => (it.clone(), false),
            _ => return None,
        };
        let advice_if_slow = symptom.timeout.and_then(|it| advice_if_slow(it, rules));
        Some(Suspect { symptom, is_timeout, advice_if_slow })
    }

    /// `None` if the run is not traced. Otherwise its programs are of no use afterwards.
    pub(super) fn explain(
        self,
        plan: &Plan,
        supervisor: &mut Supervisor,
        kernel: &mut Kernel,
        jobs: &Jobs,
        trace: &[TraceEvent],
    ) -> Option<Explanation> {
        let scene = Scene::examine(plan, supervisor, kernel, jobs, trace)?;
        let chain = self.chain(&scene);
        let advice = match chain.cause() {
            Some(cause) => Some(cause.advice()),
            None if chain.may_end() => self.advice_if_slow.as_deref(),
            None => (self.symptom.timeout == Some(Timeout::Start)).then_some(ADVICE_IF_IDLE),
        };
        let mut lines = text::describe(&scene, &chain);
        lines.extend(advice.map(|advice| format!("\n  {advice}")));
        // A stuck thread elsewhere does not explain a check that got a wrong answer at once.
        let has_waited = self.is_timeout || chain.entries.iter().any(|it| !it.is_aside);
        let has_known_cause = has_waited && !chain.has_loose_end();
        Some(Explanation { symptom: self.symptom.message, lines, has_known_cause })
    }

    fn chain<'a>(&self, scene: &'a Scene<'a>) -> Chain<'a> {
        let mut chain = Chain::new(scene);
        let machine = self.machine().unwrap_or(scene.plan.machine_of_checks());
        if self.is_timeout {
            chain.follow_jobs(is_awaited);
        }
        if chain.entries.is_empty()
            && let Some(link) = retries::given_up(scene, machine)
        {
            chain.follow_ended(machine, link);
        }
        let mut threads = chain.entries.iter().filter_map(|entry| entry.thread);
        let has_service = threads.any(|it| it.node == machine && !scene.is_command(it));
        if self.is_timeout && self.machine().is_some() && !has_service {
            chain.follow_jobs(|job| job.node == machine && matches!(job.role, Role::Program(_)));
        }
        // No wait leads from a check that polls for a result to the worker that should deliver it.
        let has_waited = !chain.entries.is_empty();
        if chain.has_loose_end() {
            chain.add_others(Suspicion::Stuck);
        }
        if has_waited && chain.has_loose_end() {
            chain.add_others(Suspicion::Waiting);
        }
        chain
    }

    fn machine(&self) -> Option<NodeId> {
        self.symptom.about.iter().find_map(|entity| match entity {
            Entity::Node(node) => Some(NodeId(*node)),
            _ => None,
        })
    }
}

fn advice_if_slow(timeout: Timeout, rules: &Rules) -> Option<String> {
    let advice = match timeout {
        Timeout::Start => &format!(
            "No fault was injected yet. If all runs fail like this, {}.",
            rules.remedy_for_start?
        ),
        Timeout::HealthChecks => {
            "No fault was injected yet. If it only needs more time, raise the check's `retries` \
             or `start_period`."
        }
        Timeout::Command => {
            "If it only takes longer, raise `command_timeout`, which is ten times \
             `recovery_timeout` by default."
        }
        Timeout::Recovery => "If it only takes longer, raise `recovery_timeout`.",
    };
    Some(advice.to_owned())
}

/// Whether the run cannot go on before the job does.
fn is_awaited(job: &Job) -> bool {
    !matches!(job.role, Role::Program(_) | Role::HealthCheck | Role::Entrypoint { is_ready: true })
}

impl Explanation {
    /// Comes last, since all else in the message has to be as in a run without a trace.
    pub(super) fn add_to(self, outcome: &mut Outcome) {
        let Some(failure) = &mut outcome.failure else { return };
        let Some(rest) = failure.message.strip_prefix(&self.symptom) else { return };
        failure.untraced_message = Some(failure.message.clone());
        failure.has_known_cause = self.has_known_cause;
        failure.message = format!("{}{}{rest}", self.symptom, self.lines);
    }
}
