//! Gathers the [`Anomalies`] of a run, and judges the crashes that a node has outlived.

use nix::libc::{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV};
use quorate_linux::kernel::ProcessEnd;

use super::context::{Context, RunResult};
use super::nodes::failed_processes::{entities_of_end, may_stay_down};
use crate::Anomalies;
use crate::failures::early_exit::{EarlyExit, Symptom, quote};

/// A program gets these for its own mistakes, and the others from somebody else.
const FATAL_SIGNALS: [i32; 5] = [SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT];

/// A crash on a node becomes a failure, unless an error of its disk explains it. Any other is only
/// noted.
pub(super) fn note_process_end(cx: &mut Context<'_>, end: &ProcessEnd) {
    let ProcessEnd { job, program, status, .. } = end;
    if !status.signal().is_some_and(|signal| FATAL_SIGNALS.contains(&signal)) {
        return;
    }
    let is_excused =
        |node| cx.kernel.storage.disk(node).excuses_end(cx.now()) || may_stay_down(cx, node);
    let node = cx.jobs.program_of(*job).map(|(node, _)| node);
    match node.filter(|node| cx.rules.judges_errors && !is_excused(*node)) {
        Some(node) => {
            let name = cx.plan.within_group(node, &program.name.replace(char::is_numeric, ""));
            let output = &cx.jobs.get(*job).expect("the job goes on").last_lines;
            let machine = cx.plan.name_of(node);
            let ended =
                format!("the process `{}` of {machine} has crashed with {status}", program.name);
            let text = format!(
                "{}
  That was at {}.",
                output.explain(&ended),
                cx.now()
            );
            let mut symptom = Symptom::of_exit(text, &name, status.signal(), output).on([node]);
            symptom.about.extend(entities_of_end(program));
            cx.checks.crashes_on_nodes.entry(name).or_insert(symptom);
        }
        None => _ = cx.checks.crashes.insert(quote(&format!("`{}` ({status})", program.name))),
    }
}

/// Comes when a run is over, since the end of a server has a failure of its own.
pub(super) fn judge_crashes(cx: &mut Context<'_>) -> RunResult {
    let mut crashes = std::mem::take(&mut cx.checks.crashes_on_nodes).into_values();
    crashes.try_for_each(|symptom| cx.fail_unless_known(EarlyExit::ChildCrashed(symptom)))
}

impl Context<'_> {
    /// Those of the run so far.
    pub fn anomalies(&self) -> Anomalies {
        let mut anomalies = Anomalies::default();
        self.checks.crashes.iter().for_each(|crash| anomalies.crashes.note(crash.clone()));
        let services = self.plan.services();
        let is_published = |port: u16| self.plan.published_ports().any(|it| it.port == port);
        let tried = self.kernel.world.requests.tried_ports.iter();
        for ((machines, port), has_accepted) in tried {
            let callee = match services.get(machines.callee.index()) {
                // A client that finds a service down tries the other address of `localhost`.
                _ if machines.caller == machines.callee && is_published(*port) => continue,
                _ if machines.caller == machines.callee => "the caller's own machine".to_owned(),
                Some(service) => self.plan.name_of_service(*service),
                // The summary lists the hosts outside the simulation apart.
                None => continue,
            };
            let name = format!("port {port} of {callee}");
            match has_accepted {
                true => _ = anomalies.open_ports.insert(name),
                false => anomalies.closed_ports.note(name),
            }
        }
        anomalies
    }
}
