//! Gathers the [`Anomalies`] of a run.

use nix::libc::{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV};
use quorate_linux::kernel::ProcessEnd;

use super::context::Context;
use crate::Anomalies;
use crate::failures::early_exit::quote;

/// A program gets these for its own mistakes, and the others from somebody else.
const FATAL_SIGNALS: [i32; 5] = [SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT];

pub(super) fn note_process_end(cx: &mut Context<'_>, end: &ProcessEnd) {
    if end.status.signal().is_some_and(|signal| FATAL_SIGNALS.contains(&signal)) {
        cx.checks.crashes.insert(quote(&format!("`{}` ({})", end.program.name, end.status)));
    }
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
