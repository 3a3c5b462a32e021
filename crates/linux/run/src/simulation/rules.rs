//! What a front end settles before a run, for all parts to read.

use quorate_engine::Nanos;

use crate::plan::Plan;

/// A run may have this many steps, and as many more for each second in which faults strike.
const STEP_BUDGET: u64 = 5_000_000;
const STEPS_PER_SECOND: u64 = 250_000;

#[derive(Clone, Debug)]
pub struct Rules {
    pub max_steps: u64,
    /// Whether a run is of use only as far as it has had faults.
    pub needs_faults: bool,
    /// Whether the plan's times count from the very start, and not from when all is ready.
    pub begins_faults_at_once: bool,
    pub fails_on_deadlock: bool,
    /// Whether panics and error answers fail a run, or only the results of its commands do.
    pub judges_errors: bool,
    /// Whether nodes serve on their standard input and output, and not on sockets.
    pub nodes_serve_on_stdio: bool,
    /// Whether faults may take away a program that a node has executed before. Otherwise a missing
    /// one is a mistake in the command.
    pub may_lose_programs: bool,
    pub restarts_after_known_failure: bool,
    /// Whether the search is guided by basic blocks, fault points, the clients' work and the run's age.
    pub tracks_progress: bool,
    /// Whether Java and Python report their lines.
    pub reports_lines: bool,
    /// Whether the trace also has the files outside of the nodes' disks.
    pub traces_all_files: bool,
    /// Whether the trace has the text of writes. A command that works on its caller's own files and
    /// variables may write real secrets.
    pub quotes_writes: bool,
    /// Whether all lines of output are kept, and not only the last ones.
    pub keeps_output: bool,
    /// Whether messages say on which machine something has happened.
    pub names_machines: bool,
    /// Whether a failure says who waits for whom.
    pub explains_waits: bool,
    /// What the user can do if a command cannot be executed.
    pub remedy_for_command: &'static str,
    /// The same if no run gets ready.
    pub remedy_for_start: Option<&'static str>,
}

impl Rules {
    pub(super) fn usual(plan: &Plan) -> Rules {
        let time = plan.world.fault_time.saturating_add(plan.settling.time);
        Rules {
            max_steps: step_budget(time, STEPS_PER_SECOND),
            needs_faults: true,
            begins_faults_at_once: false,
            fails_on_deadlock: true,
            judges_errors: true,
            nodes_serve_on_stdio: false,
            may_lose_programs: false,
            restarts_after_known_failure: true,
            tracks_progress: true,
            reports_lines: plan.machines.coverage,
            traces_all_files: false,
            quotes_writes: true,
            keeps_output: false,
            names_machines: true,
            explains_waits: true,
            remedy_for_command: "correct the command, or install what it lacks",
            remedy_for_start: None,
        }
    }
}

pub fn step_budget(time: Nanos, steps_per_second: u64) -> u64 {
    STEP_BUDGET.saturating_add(steps_per_second.saturating_mul(time.as_millis()) / 1000)
}
