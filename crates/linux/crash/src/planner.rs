//! The cluster of a command, and its plans. They differ only in their triggers, so all repeat the
//! undisturbed run until their fault strikes.

use std::any::Any;
use std::path::Path;
use std::sync::Arc;

use quorate_base::Error;
use quorate_engine::quantity::Choices;
use quorate_engine::{Nanos, Seed};
use quorate_linux::fault_points::PointFault;
use quorate_linux::machine_settings::Scheduling;
use quorate_run_core::cluster::{Cluster, Description, Exploration, MachinesSpec, Planner};
use quorate_run_core::front_ends::caller::{self, file_name, folder_name, shell_line};
use quorate_run_core::plan::inherited_variables::InheritedVariables;
use quorate_run_core::plan::today::Today;
use quorate_run_core::plan::{Plan, Project};

use super::crash_plan::CrashPlan;
use super::grid::{Grid, Scope};
use super::settings::Settings;

/// An idle machine: a sweep asks about faults, and not about races.
const SCHEDULING: Scheduling = Scheduling {
    slice: caller::LONG_SLICE,
    stall_ppm: 0,
    longest_stall: Nanos::ZERO,
    slack: caller::SLACK_OF_LINUX,
    lateness: None,
    preempt_ppm: 0,
    has_priorities: false,
    delays_idle_threads: true,
};

#[derive(Clone, Debug)]
pub(super) struct CrashPlanner {
    pub(super) crash: CrashPlan,
    pub(super) today: Today,
    pub(super) scope: Scope,
    /// It is empty until the undisturbed run is known.
    pub(super) grid: Arc<Grid>,
}

/// One machine on which a command runs in the present folder, for a sweep.
///
/// # Errors
/// If there is no command, or no such folder.
pub fn cluster_of(settings: &Settings) -> Result<Cluster, Error> {
    let Some(program) = settings.command.first() else {
        return Err(Error::with_remedy("there is no command", "give one after --"));
    };
    let directory = std::env::current_dir().map_err(|error| {
        Error::with_remedy(format!("cannot use the current folder: {error}"), "change to another")
    })?;
    let machines = MachinesSpec {
        processors: Choices::new(vec![settings.processors]),
        file_system: settings.file_system,
        memory_bytes: settings.memory_bytes,
        environment: settings.environment.clone(),
        coverage: false,
        ..MachinesSpec::default()
    };
    let description = Description {
        // A fault can strike the command, and then its recovery.
        length: settings.timeout.saturating_add(settings.timeout),
        spin_limit: settings.spin_limit,
        check: settings.check.clone(),
        ..caller::description(shell_line(&settings.command), machines)
    };
    let planner = Arc::new(CrashPlanner::new(settings));
    // A campaign may be resumed on another day.
    let source = format!("{:?}", Settings { today: Today::default(), ..settings.clone() });
    let mut cluster = Cluster::new(description, planner, &source, directory, Path::new(""));
    cluster.name = folder_name(file_name(program)).unwrap_or_else(|| "command".to_owned());
    // The user may have an `out` of their own, so only the real output folder is hidden.
    cluster.project.unlisted.clear();
    Ok(cluster)
}

impl CrashPlanner {
    fn new(settings: &Settings) -> CrashPlanner {
        let crash = CrashPlan {
            command: settings.command.clone(),
            read: settings.read.clone(),
            has_terminal: false,
            tries_ctrl_c: settings.faults.contains(&PointFault::Interrupt),
            timeout: settings.timeout,
            samples: settings.samples,
            max_states: settings.max_states,
            inherited: InheritedVariables::of_caller(&settings.environment),
        };
        let scope = Scope {
            faults: settings.faults.clone(),
            interrupts_recovery: settings.interrupts_recovery,
            is_after_output: settings.is_after_output,
        };
        CrashPlanner { crash, today: settings.today, scope, grid: Arc::default() }
    }

    pub(super) fn of(cluster: &Cluster) -> Option<&CrashPlanner> {
        (&*cluster.planner as &dyn Any).downcast_ref()
    }

    pub(super) fn undisturbed_plan(&self, cluster: &Cluster) -> Plan {
        let mut plan =
            caller::plain_plan(cluster, Seed(0), Box::new(self.crash.clone()), self.today);
        plan.machines.has_host_on_disk = true;
        plan.threads.scheduling = SCHEDULING;
        plan.threads.preemption = None;
        plan
    }
}

impl Planner for CrashPlanner {
    /// A seed that has no pair gives the undisturbed run.
    fn draw(&self, cluster: &Cluster, seed: Seed) -> Plan {
        let mut plan = self.undisturbed_plan(cluster);
        plan.origin.seed = seed;
        match self.grid.pairs.binary_search_by_key(&seed, |pair| pair.seed) {
            Ok(position) => self.grid.plan_of(&self.grid.pairs[position], &plan),
            Err(_) => plan,
        }
    }

    fn exploration(&self) -> Exploration {
        Exploration::Finite
    }

    /// A tool may work on all that it finds in a folder, so it must miss none of the user's files.
    fn unlist(&self, project: &mut Project, folder: &Path) {
        project.unlist_only(folder);
    }
}
