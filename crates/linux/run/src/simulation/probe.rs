//! A run that a front end makes for itself, to look into it. It has no outcome and no checkpoints, and
//! a thread of its own, so another run can wait for it.

use std::any::Any;

use quorate_base::Error;
use quorate_engine::WorldTime;

use super::context::Context;
use super::launch::{NEVER, SharedTurns, attempts, begin, cannot_begin};
use super::lifecycle::Lifecycle;
use super::outcome::cancelled;
use super::threads::on_own_thread;
use super::{RunResult, Simulation};
use crate::plan::Plan;

pub struct Probed<L, T> {
    pub lifecycle: L,
    pub at_times: Vec<T>,
    pub at_end: T,
}

/// Runs a plan with this lifecycle in the place of its own. `look` is called at each of the ascending
/// `times`, before any call of that time, and at the end. A failure of the run is an error too.
pub fn probe<L: Lifecycle + Clone + Send, T: Send + 'static>(
    plan: &Plan,
    lifecycle: L,
    times: Vec<WorldTime>,
    look: impl FnMut(&mut Context<'_>) -> T + Clone + Send + 'static,
) -> Result<Probed<L, T>, Error> {
    let plan = plan.clone();
    let probed = on_own_thread(move || {
        let turns = SharedTurns::default();
        attempts(&turns, |_| {
            let mut run = begin(&plan, false, &turns)?;
            run.state.phases.lifecycle = Box::new(lifecycle.clone());
            let probed = run_and_look(&mut run, &times, look.clone());
            if run.supervisor.is_cancelled() {
                return Err(cancelled());
            }
            probed.or_else(|exit| {
                let message = exit.into_failure()?.map(|it| it.message).unwrap_or_default();
                Err(Error::with_remedy(message, "make the command work without faults first"))
            })
        })
    });
    probed.map_err(cannot_begin)?
}

fn run_and_look<L: Lifecycle + Clone, T>(
    run: &mut Simulation<'_>,
    times: &[WorldTime],
    mut look: impl FnMut(&mut Context<'_>) -> T,
) -> RunResult<Probed<L, T>> {
    let mut at_times = Vec::new();
    for time in times {
        run.go_until(*time, &mut |_, _| {})?;
        at_times.push(look(&mut run.dispatcher().cx));
    }
    run.go_until(NEVER, &mut |_, _| {})?;
    let at_end = look(&mut run.dispatcher().cx);
    let lifecycle = (&*run.state.phases.lifecycle as &dyn Any).downcast_ref::<L>();
    Ok(Probed { lifecycle: lifecycle.expect("it is the given one").clone(), at_times, at_end })
}
