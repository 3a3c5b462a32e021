//! The clients' command beside a test template, which prepares their machines.
//!
//! At Antithesis a container has to keep running, so its entrypoint often ends in `sleep infinity`,
//! and another container calls `setup_complete`. The test must not wait for such a command.
//!
//! The test begins when each of these commands has exited, called `setup_complete`, or become idle.
//! If a node has called `setup_complete`, it begins after `start_timeout` at the latest.

use quorate_engine::Nanos;
use quorate_linux::kernel::Execution;

use crate::simulation::agenda::{ClientEvent, Phase};
use crate::simulation::context::Context;
use crate::simulation::jobs::Role;

pub(super) const PREPARING: Role = Role::Entrypoint { is_ready: false };
const WATCH_INTERVAL: Nanos = Nanos::from_millis(500);
/// A sleep of this many times `start_timeout` is not meant to end.
const ENDLESS_SLEEP_FACTOR: u64 = 10;

pub(super) fn are_preparing(cx: &Context<'_>) -> bool {
    cx.jobs.find(|job| job.role == PREPARING).is_some()
}

/// Takes those as ready that only keep their machines running, and looks at the others again later.
pub(super) fn watch(cx: &mut Context<'_>) {
    let endless = cx.plan.machines.start_timeout.as_nanos().saturating_mul(ENDLESS_SLEEP_FACTOR);
    let preparing = cx.jobs.iter().filter(|(_, job)| job.role == PREPARING).map(|(id, _)| id);
    for id in Vec::from_iter(preparing) {
        let mut programs = cx.kernel.processes.innermost_programs_of(id);
        if programs.all(|program| is_idle(program, Nanos::from_nanos(endless))) {
            cx.jobs.get_mut(id).expect("the job runs").role = Role::Entrypoint { is_ready: true };
        }
    }
    if cx.phase() == Phase::WarmUp && are_preparing(cx) {
        cx.after(WATCH_INTERVAL, ClientEvent::WatchEntrypoints);
    }
}

pub(super) fn take_all_as_ready(cx: &mut Context<'_>) {
    let preparing = cx.jobs.iter().filter(|(_, job)| job.role == PREPARING).map(|(id, _)| id);
    for id in Vec::from_iter(preparing) {
        cx.jobs.get_mut(id).expect("the job runs").role = Role::Entrypoint { is_ready: true };
    }
}

/// Whether a program is one of the two by which containers are usually kept running.
fn is_idle(program: &Execution, endless: Nanos) -> bool {
    let line = String::from_utf8_lossy(&program.arguments);
    let arguments = Vec::from_iter(line.split_terminator('\0').skip(1));
    match (program.name.as_str(), &arguments[..]) {
        ("sleep", [time]) => sleep_time(time).is_some_and(|time| time >= endless),
        ("tail", [_, .., "/dev/null"]) => true,
        _ => false,
    }
}

/// Reads the argument of `sleep`. Like `sleep`, Rust takes `infinity` and `inf` for numbers.
fn sleep_time(text: &str) -> Option<Nanos> {
    let units = [('s', 1.0), ('m', 60.0), ('h', 3600.0), ('d', 86_400.0)];
    let with_unit = |(unit, seconds)| Some((text.strip_suffix(unit)?, seconds));
    let (number, seconds) = units.into_iter().find_map(with_unit).unwrap_or((text, 1.0));
    Some(Nanos::from_nanos((number.parse::<f64>().ok()? * seconds * 1e9) as u64))
}
