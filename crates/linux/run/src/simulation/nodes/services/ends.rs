//! What follows when a service ends by itself: it is done, it starts again, or the run fails.

use std::path::Path;
use std::time::Duration;

use nix::libc::{SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS};
use quorate_base::units::{Syntax, parse_duration};
use quorate_engine::{Nanos, NodeId};
use quorate_linux::kernel::ExitStatus;

use super::{STABLE_TIME, Service, Work, main_of, plan_of};
use crate::plan::containers::RestartPolicy;
use crate::simulation::agenda::Phase;
use crate::simulation::context::Context;
use crate::simulation::disturbances::has_met_faults;
use crate::simulation::jobs::Job;

/// Docker's delay before a restart doubles from the first of these to the second.
const MIN_BACKOFF: Nanos = Nanos::from_millis(100);
const MAX_BACKOFF: Nanos = Nanos::from_secs(60);
/// After an interrupted start, the operator runs `docker compose up` again this much later. That
/// starts each container that has failed, whatever its policy.
const NEXT_UP_DELAY: Nanos = Nanos::from_secs(5);
/// Nobody waits this long for a container that is meant to end.
const MIN_ENDLESS_SLEEP: Duration = Duration::from_secs(600);
/// No program ends by one of these on purpose, so a restart policy does not excuse them.
const CRASH_SIGNALS: [i32; 4] = [SIGBUS, SIGFPE, SIGILL, SIGSEGV];
/// A shell or an init exits with this plus the signal that has ended its child.
const SIGNAL_EXIT_BASE: i32 = 128;

#[derive(Clone, Copy, Debug)]
pub(in crate::simulation::nodes) enum ServiceEnd {
    Finished,
    RestartsAfter(Nanos),
    /// The run fails, with this advice.
    Failed(&'static str),
}

/// The signal that has ended a program, or the child whose end it passes on.
pub(in crate::simulation::nodes) fn ending_signal(status: ExitStatus) -> Option<i32> {
    let of_child = status.code().map(|code| code - SIGNAL_EXIT_BASE);
    status.signal().or(of_child.filter(|signal| (1..=SIGSYS).contains(signal)))
}

impl Service {
    pub(in crate::simulation::nodes) fn judge_end(
        &mut self,
        cx: &mut Context<'_>,
        job: &Job,
        status: ExitStatus,
        is_serving: bool,
    ) -> ServiceEnd {
        let plan = plan_of(cx, job.node);
        if ending_signal(status).is_some_and(|signal| CRASH_SIGNALS.contains(&signal)) {
            return ServiceEnd::Failed("That is a crash, which no `restart` policy excuses.");
        }
        let is_load = plan.is_spared || self.has_completed_setup;
        // What was still running when the faults began is meant to go on, unless it is the load.
        let is_meant_to_stay = plan.is_daemon
            || self.is_server
            || self.health.has_ever_passed
            || cx.phase() >= Phase::Faults
                && !self.has_completed()
                && !is_load
                && !self.is_unknown();
        let is_done = status.is_success() && (plan.is_job || !is_meant_to_stay);
        self.work = if is_done { Work::Completed } else { Work::Ongoing };
        let has_failed_to_start = !status.is_success() && !is_serving;
        let restarts = match plan.restart {
            RestartPolicy::Never => has_failed_to_start && self.excuse_early_start(cx, job),
            RestartPolicy::Always => true,
            RestartPolicy::OnFailure(limit) => !status.is_success() && self.restarts < limit,
        };
        // An operator repeats a deployment that has failed amid faults. But no fault reaches a start
        // that uses no network and changes no file.
        let is_exposed = cx.kernel.world.observations.last_side_effect(job.node) >= self.started
            || self.started.is_some_and(|time| cx.kernel.world.has_missed_name(job.node, time));
        let is_repeated =
            self.introduction.is_some() && !status.is_success() && has_met_faults(cx) && is_exposed;
        if restarts || is_repeated {
            return ServiceEnd::RestartsAfter(self.note_restart(cx, job, status));
        }
        if is_done {
            self.work = Work::Finished;
            return ServiceEnd::Finished;
        }
        match plan.restart {
            _ if self.has_met_interruption(cx, job) => ServiceEnd::RestartsAfter(NEXT_UP_DELAY),
            _ if status.is_success() && self.has_slept_out(cx, job.node) => {
                ServiceEnd::RestartsAfter(Nanos::ZERO)
            }
            _ if status.is_success() => ServiceEnd::Failed(
                "Nothing starts it again. If it is meant to end before the faults, give it \
                 `x-quorate: {job: true}`; a load that ends amid them needs `x-quorate: {faults: {}}`.",
            ),
            RestartPolicy::Never => {
                ServiceEnd::Failed("It has no `restart` policy, so it stays down.")
            }
            _ => ServiceEnd::Failed("It has used up the attempts of its `restart` policy."),
        }
    }

    /// Whether only a long `sleep` has kept its container up. Its author means that to last for ever,
    /// but a run can have days of simulated time.
    fn has_slept_out(&self, cx: &Context<'_>, id: NodeId) -> bool {
        let words = main_of(cx, id).arguments.iter().flat_map(|it| it.split_whitespace());
        let [.., program, time] = Vec::from_iter(words)[..] else { return false };
        let time = parse_duration(time, Syntax::Lenient)
            .or_else(|| time.parse().ok().map(Duration::from_secs));
        let slept = self.started.map(|started| cx.now().since(started).as_nanos().into());
        Path::new(program).ends_with("sleep")
            && time.is_some_and(|time| time >= MIN_ENDLESS_SLEEP && slept >= Some(time.as_nanos()))
    }

    /// Whether it starts again although it has no policy. The campaign is then in doubt, unless another
    /// fault or an image that the user cannot change is to blame.
    fn excuse_early_start(&self, cx: &mut Context<'_>, job: &Job) -> bool {
        let is_early = self.has_started_too_early(cx, job.node);
        let is_stock = self.has_started_again && plan_of(cx, job.node).is_spared_at_start;
        if is_early && !is_stock && !self.has_met_interruption(cx, job) {
            let name = cx.node(job.node).group.clone().unwrap_or_else(|| cx.plan.name_of(job.node));
            cx.checks.findings.services_needing_peers.note(name);
        }
        is_early
    }

    /// Whether its start has needed the name of a container that was down, as that of nginx does.
    /// Without a policy only quorate has chosen the time of that start, and an operator would simply
    /// try again.
    fn has_started_too_early(&self, cx: &Context<'_>, id: NodeId) -> bool {
        let Some(started) = self.started else { return false };
        let is_starting = match self.has_started_again {
            true => self.is_server || cx.now().since(started) < STABLE_TIME,
            false => cx.phase() == Phase::Starting,
        };
        is_starting && cx.kernel.world.has_missed_name(id, started)
    }

    /// Whether it may have failed only because another service's start was interrupted.
    fn has_met_interruption(&self, cx: &Context<'_>, job: &Job) -> bool {
        let Some(other) = &cx.checks.interruption else { return false };
        cx.phase() <= Phase::Setup
            && other.node != job.node
            && (other.recovered.is_none() || self.started < other.recovered)
    }

    /// Returns the delay.
    fn note_restart(&mut self, cx: &mut Context<'_>, job: &Job, status: ExitStatus) -> Nanos {
        let life = self.started.map_or(Nanos::ZERO, |time| cx.now().since(time));
        self.failed_after = if cx.phase() == Phase::Faults { Nanos::ZERO } else { life };
        let doubled = if life >= STABLE_TIME { Nanos::ZERO } else { self.backoff * 2 };
        self.backoff = doubled.clamp(MIN_BACKOFF, MAX_BACKOFF);
        self.restarts += 1;
        self.restart_loop.note_end(cx, job, status, self.started);
        self.last_failure =
            (!self.has_completed()).then(|| job.last_lines.explain(&status.to_string()));
        let entry = format!("{} ({status})", cx.plan.name_of(job.node));
        cx.checks.findings.restarted_services.note(entry);
        self.backoff
    }
}
