//! The full description of one run. A seed draws it from a cluster file, and a repro file stores
//! it in the form of `front_ends/stored_plan.rs`.

mod actions;
mod caller_variables;
mod caller_view;
mod choice;
pub(crate) mod containers;
mod front_end;
pub(crate) mod images;
pub mod inherited_variables;
mod machines;
pub(crate) mod placeholders;
pub mod project_folder;
pub(crate) mod requests;
pub mod result_files;
pub mod run_mode;
pub(crate) mod start_fault;
pub(crate) mod strace_options;
pub mod test_control;
pub mod test_harness;
pub mod today;
mod triggers;
mod upgrades;
mod validate;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use quorate_base::Error;
use quorate_engine::campaign::RunName;
use quorate_engine::nemesis::WorldPlan;
use quorate_engine::{DiskConfig, Fault, Nanos, NetworkConfig, NodeId, Seed, WorldTime};
use quorate_history::{Consistency, Model};
use quorate_image::Image;
use quorate_linux::conditions::Conditions;
use quorate_linux::container::PublishedPort;
use quorate_linux::machine_settings::{ComputingThreads, Preemption, Scheduling, Stall};
use serde::{Deserialize, Serialize};
use time::UtcDateTime;

pub(crate) use self::actions::{
    ACTION_FAULTS, ActionStep, KILL, Kill, Operation, RESET, RESTART, ScheduledAction, StepNodes,
    name_in_group, name_of_child_kill,
};
pub use self::choice::Choice;
pub(crate) use self::choice::read_names;
use self::containers::{ContainerPlan, ServicePlan, command_line};
pub use self::front_end::{FrontEnd, Redraw, RunSetup};
pub(crate) use self::front_end::{Simulated, SimulatedClients};
use self::images::ImageRef;
pub use self::machines::Machines;
pub use self::project_folder::Project;
use self::requests::AllowedRequestFaults;
use self::start_fault::{InterruptStart, StartFault};
use self::test_control::TestControl;
pub use self::triggers::FaultTrigger;
pub(crate) use self::triggers::trigger_name;
pub(crate) use self::upgrades::{Replacement, Version};
use crate::workloads::maelstrom::{ClientWorkload, Workload};
use crate::workloads::requests::Requests;
pub use quorate_engine::upgrade::Strategy;

/// The programs of a run, and what happens to them. Its times count from the moment when nodes
/// and clients are ready.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    #[doc(hidden)]
    pub origin: Origin,
    #[doc(hidden)]
    pub front_end: Box<dyn FrontEnd>,
    #[doc(hidden)]
    pub project: Project,
    #[doc(hidden)]
    pub machines: Machines,
    /// Those of the start. A branch has its own.
    #[doc(hidden)]
    pub conditions: Conditions,
    #[doc(hidden)]
    pub tests: TestControl,
    #[doc(hidden)]
    pub nodes: Vec<NodePlan>,
    #[doc(hidden)]
    pub clients: ClientsPlan,
    #[doc(hidden)]
    pub workload: WorkloadPlan,
    #[doc(hidden)]
    pub threads: Threads,
    /// The network, the disks, the clocks and their faults.
    #[doc(hidden)]
    pub world: WorldPlan,
    #[doc(hidden)]
    pub actions: Vec<ScheduledAction>,
    #[doc(hidden)]
    pub triggers: Vec<FaultTrigger>,
    #[doc(hidden)]
    pub start_fault: Option<StartFault>,
    #[doc(hidden)]
    pub branches: Vec<Branch>,
    #[doc(hidden)]
    pub settling: Settling,
    #[doc(hidden)]
    pub criteria: Criteria,
    /// When nodes and clients were ready in the run that a report describes. No run depends on it.
    #[doc(hidden)]
    pub ready_at: Option<WorldTime>,
}

/// Where a plan comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The name of its cluster file, and the seed that drew it.
    pub scenario: String,
    pub seed: Seed,
    /// The name of its run, if that seed alone does not draw it.
    pub(crate) name: Option<RunName>,
    /// Whether the plan was read from a repro file.
    pub(crate) is_replay: bool,
}

/// What the commands are given to work with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkloadPlan {
    /// The seed of the clients' operations, and the value of `{seed}`.
    pub(crate) seed: Seed,
    /// The command that runs on the first node's machine before the clients start.
    pub(crate) setup: Option<String>,
    pub(crate) variables: BTreeMap<String, String>,
}

/// When threads run, and when they stand still.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Threads {
    pub scheduling: Scheduling,
    /// The threads that are preempted without a sign of an endless loop in this very run.
    pub computing: Vec<ComputingThreads>,
    /// How stalls are drawn, beside those of the list.
    pub preemption: Option<Preemption>,
    pub stalls: Vec<Stall>,
}

/// The pause between the recovery and the last reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settling {
    /// How long the cluster is left alone after it has recovered, until the last reads.
    pub(crate) time: Nanos,
    /// Whether a campaign is content if the run passes with less settling. A replay ignores it.
    pub(crate) may_be_skipped: bool,
    /// Whether the run ends after the recovery, without settling, if an answer is wrong by then.
    pub(crate) only_if_valid: bool,
}

/// What the user adds to the verdict, and takes from it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Criteria {
    /// The command that runs on the machine of `setup` after the clients have ended, and has to succeed.
    pub check: Option<String>,
    /// A regular expression for the lines of output that fail the run.
    pub(crate) fails_on: Option<String>,
    /// The names of the triggers that the file asks for. Each is a coverage point, so a campaign
    /// tells if one has never fired.
    pub(crate) required_triggers: BTreeSet<String>,
    /// A campaign tells which of these its calls have not met. No run depends on them.
    pub(crate) allowed_request_faults: Vec<AllowedRequestFaults>,
    /// The names of the failures that are only counted.
    pub known_failures: BTreeSet<String>,
}

/// From a time on, a run has the draws and the settings of another seed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Branch {
    #[serde(rename = "at_ns")]
    pub at: WorldTime,
    pub seed: Seed,
    /// The faults end early after this many steps of the branch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub steps: Option<u64>,
    #[serde(rename = "think_ns")]
    pub think: Nanos,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub operations: Vec<String>,
    /// A template goes on with this many parallel drivers, and with the pauses of `think`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parallel: Option<u32>,
    /// The clients start again with this command.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    pub scheduling: Scheduling,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preemption: Option<Preemption>,
    pub network: NetworkConfig,
    pub disk: DiskConfig,
    #[serde(default, skip_serializing_if = "Conditions::is_default")]
    pub conditions: Conditions,
}

impl Branch {
    /// The branch with the settings of a plan.
    pub fn of(plan: &Plan, at: WorldTime) -> Branch {
        Branch {
            at,
            seed: plan.origin.seed,
            steps: None,
            parallel: None,
            think: plan.clients.think,
            operations: plan.clients.operations.clone(),
            command: None,
            scheduling: plan.threads.scheduling,
            preemption: plan.threads.preemption.clone(),
            network: plan.world.network.clone(),
            disk: plan.world.disk.clone(),
            conditions: plan.latest_conditions().clone(),
        }
    }
}

/// A moment with this prefix is a line of output. A regular expression may follow after a colon.
pub(crate) const OUTPUT: &str = "output";

/// The regular expression of a moment that is a line of output.
pub(crate) fn output_pattern(moment: &str) -> Option<&str> {
    let rest = moment.strip_prefix(OUTPUT)?;
    if rest.is_empty() { Some(rest) } else { rest.strip_prefix(':') }
}

/// The two parts of a moment that is limited to some paths, such as `rename:*.log`.
pub(crate) fn file_pattern(moment: &str) -> Option<(&str, &str)> {
    moment.split_once(':').filter(|(name, _)| *name != OUTPUT)
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodePlan {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) group: Option<String>,
    /// Its host name, unless that is `n` and its number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
    /// The root of its files, if not the host's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) image: Option<ImageRef>,
    /// The command of its main program, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// The command that runs before the first start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) prepare: Option<String>,
    /// The output that shows that the main program is ready. If no program has such a pattern, the
    /// node is ready when it listens.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ready: Option<String>,
    /// The kinds of faults that never strike it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) leave_out: Vec<String>,
    #[serde(default, skip_serializing_if = "InterruptStart::is_never")]
    pub(crate) interrupt_start: InterruptStart,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// Its other programs, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) program: BTreeMap<String, NodeProgram>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) container: Option<ContainerPlan>,
    /// If set, its only program is the main process of its container.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) service: Option<ServicePlan>,
    /// Whether this version lacks the service, so that nothing runs on its machine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_absent: bool,
    /// What an upgrade makes of it. Its name, its main address and its faults stay.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) upgraded: Option<Box<NodePlan>>,
}

/// One of the programs that run side by side on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeProgram {
    /// The command that runs the program.
    pub(crate) command: String,
    /// A regular expression for the line of output that shows that the program is ready. Set it if
    /// the clients have to wait for this program.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ready: Option<String>,
}

/// The name of the program in a node's `command`.
pub(crate) const MAIN_PROGRAM: &str = "main";

impl NodePlan {
    pub(crate) fn programs(&self) -> Vec<(String, NodeProgram)> {
        let of_service = self.service.as_ref().and(self.container.as_ref());
        let of_service = of_service.map(|container| command_line(&container.main.arguments));
        let main = self.command.clone().or(of_service).map(|command| {
            (MAIN_PROGRAM.to_owned(), NodeProgram { command, ready: self.ready.clone() })
        });
        main.into_iter().chain(self.program.clone()).collect()
    }

    pub(crate) fn is_spared(&self, kind: &str) -> bool {
        self.leave_out.iter().any(|name| name == kind)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClientsPlan {
    /// Without a model there is no history, and commands are judged by their exit codes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) model: Option<Model>,
    /// What takes the place of `operations`, and the level that transactions have to keep.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) workload: Option<ClientWorkload>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) consistency: Option<Consistency>,
    /// The root of their files, if not the host's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) image: Option<ImageRef>,
    /// It is empty if the clients have none.
    pub(crate) command: String,
    /// Whether that is a suite of tests, which may fail while faults strike.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_suite: bool,
    /// What the first client sends, without any command.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) requests: Option<Arc<Requests>>,
    /// The paths of the test template's commands that this run uses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) template: Vec<String>,
    /// The nodes that have each of those commands, if they are part of images.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) template_nodes: BTreeMap<String, Vec<NodeId>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) container: Option<ContainerPlan>,
    /// Whether `setup` and `check` run on the first client's machine, and not on the first node's.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) run_checks: bool,
    /// How many of the template's parallel drivers run at once, or how many `requests` are under way.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) parallel: u32,
    /// Whether the clients' machines have their files in common.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) share_files: bool,
    /// How long the faults wait for each client's first answer.
    #[serde(default, rename = "warm_up_ns")]
    pub(crate) warm_up: Nanos,
    /// A run is empty if fewer operations are answered while faults strike.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) floor: u32,
    pub(crate) protocol: Protocol,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) environment: BTreeMap<String, String>,
    /// The clients that run. The others have only a machine.
    pub(crate) running: Vec<u32>,
    /// The kinds of operations, each as often as its weight says.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) operations: Vec<String>,
    pub(crate) keys: u32,
    /// The longest pause between two operations.
    #[serde(rename = "think_ns")]
    pub(crate) think: Nanos,
    #[serde(rename = "timeout_ns")]
    pub(crate) timeout: Nanos,
}

/// How a client talks to the supervisor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Protocol {
    /// quorate sends the client each operation, and the client prints the answer.
    #[default]
    Operations,
    /// The client chooses its own operations, and prints them as the events of a history, without
    /// `time`, until it reads `finish`.
    Events,
}

impl Plan {
    /// Each image once, with a name of it.
    pub(crate) fn images(&self) -> Result<Vec<(&str, Arc<Image>)>, Error> {
        let nodes = self.nodes.iter().flat_map(NodePlan::versions);
        let all = nodes.flat_map(|node| &node.image).chain(&self.clients.image);
        let distinct = BTreeMap::from_iter(all.map(|image| (&image.digest, image)));
        distinct
            .into_values()
            .map(|it| Ok((&*it.name, it.open(&self.project.directory)?)))
            .collect()
    }

    pub(crate) fn images_mut(&mut self) -> impl Iterator<Item = &mut ImageRef> {
        let of_nodes = self.nodes.iter_mut().flat_map(|node| {
            node.image.iter_mut().chain(node.upgraded.iter_mut().flat_map(|new| &mut new.image))
        });
        of_nodes.chain(&mut self.clients.image)
    }

    pub(crate) fn image_of(&self, machine: NodeId) -> Option<&ImageRef> {
        self.nodes.get(machine.0 as usize).map_or(&self.clients.image, |node| &node.image).as_ref()
    }

    /// Whether threads stall at instructions, which another build of a program has elsewhere.
    pub fn has_stalls(&self) -> bool {
        self.draws_stalls() || !self.threads.stalls.is_empty()
    }

    /// What a perfect clock shows at the start.
    #[doc(hidden)]
    pub fn start_time(&self) -> UtcDateTime {
        UtcDateTime::UNIX_EPOCH
            .saturating_add(time::Duration::seconds(self.machines.start_date as i64))
    }

    #[doc(hidden)]
    pub fn set_start_time(&mut self, time: UtcDateTime) {
        self.machines.start_date = time.unix_timestamp() as u64;
    }

    /// Those from the last branch on.
    #[doc(hidden)]
    pub fn latest_conditions(&self) -> &Conditions {
        self.branches.last().map_or(&self.conditions, |it| &it.conditions)
    }

    #[doc(hidden)]
    pub fn latest_conditions_mut(&mut self) -> &mut Conditions {
        self.branches.last_mut().map_or(&mut self.conditions, |it| &mut it.conditions)
    }

    /// Whether something holds for those of the start, or of any branch.
    pub(crate) fn has_condition(&self, holds: impl Fn(&Conditions) -> bool) -> bool {
        holds(&self.conditions) || self.branches.iter().any(|it| holds(&it.conditions))
    }

    /// Changes those of the start, and of each branch.
    #[doc(hidden)]
    pub fn change_conditions(&mut self, change: impl FnMut(&mut Conditions)) {
        let later = self.branches.iter_mut().map(|it| &mut it.conditions);
        std::iter::once(&mut self.conditions).chain(later).for_each(change);
    }

    #[doc(hidden)]
    pub fn change_scheduling(&mut self, change: impl FnMut(&mut Scheduling)) {
        let later = self.branches.iter_mut().map(|it| &mut it.scheduling);
        std::iter::once(&mut self.threads.scheduling).chain(later).for_each(change);
    }

    /// Gives it a branch at time zero with the settings of its start, unless it has one there.
    #[doc(hidden)]
    pub fn branch_at_zero(&mut self) {
        if self.branches.first().is_none_or(|it| it.at > WorldTime::ZERO) {
            let conditions = self.conditions.clone();
            self.branches.insert(0, Branch { conditions, ..Branch::of(self, WorldTime::ZERO) });
        }
    }

    #[doc(hidden)]
    pub fn latest_preemption(&self) -> Option<&Preemption> {
        self.branches.last().map_or(&self.threads.preemption, |it| &it.preemption).as_ref()
    }

    #[doc(hidden)]
    pub fn latest_preemption_mut(&mut self) -> &mut Option<Preemption> {
        self.branches.last_mut().map_or(&mut self.threads.preemption, |it| &mut it.preemption)
    }

    /// Gives it these stalls, and lets it draw no others.
    #[doc(hidden)]
    pub fn set_stalls(&mut self, stalls: Vec<Stall>) {
        self.threads.stalls = stalls;
        self.threads.preemption = None;
        self.branches.iter_mut().for_each(|it| it.preemption = None);
    }

    #[doc(hidden)]
    pub fn draws_stalls(&self) -> bool {
        self.threads.preemption.is_some() || self.branches.iter().any(|it| it.preemption.is_some())
    }

    /// Leaves out all that comes from a time on.
    #[doc(hidden)]
    pub fn end_after(&mut self, time: Nanos) {
        let end = WorldTime::ZERO + time;
        self.world.fault_time = time;
        self.world.faults.retain(|fault| fault.at < end);
        self.actions.retain(|action| action.at < end);
        self.triggers.retain(|trigger| trigger.at < end);
        self.threads.stalls.retain(|stall| stall.from < end);
        self.branches.retain(|branch| branch.at < end);
        self.threads.preemption.take_if(|_| time == Nanos::ZERO);
    }

    /// The part that decides how the run goes until its faults begin.
    #[doc(hidden)]
    pub fn start(&self) -> Plan {
        let mut start = self.clone();
        start.end_after(Nanos::ZERO);
        start.origin.seed = Seed(0);
        start.origin.name = None;
        // A trial has a lower limit, but ends when a turn reaches it.
        start.machines.spin_limit = Nanos::ZERO;
        if self.start_fault.is_none() {
            start.machines.loss_seed = 0;
        }
        start.settling.time = Nanos::ZERO;
        start.settling.may_be_skipped = false;
        start.clients.floor = 0;
        start.tests.keep_only_start();
        start
    }

    /// The part that decides how the run goes until its start is interrupted.
    pub(crate) fn undisturbed_start(&self) -> Plan {
        Plan { start_fault: None, ..self.clone() }.start()
    }

    pub(crate) fn trigger(&self, number: usize) -> &FaultTrigger {
        match &self.start_fault {
            Some(fault) if number == StartFault::TRIGGER_NUMBER => &fault.trigger,
            _ => &self.triggers[number],
        }
    }

    /// Whether two plans with the same start have the same entries before a time.
    pub(crate) fn agrees_until(&self, other: &Plan, end: WorldTime) -> bool {
        fn agree<T: PartialEq>(lists: [&[T]; 2], is_before: impl Fn(&T) -> bool) -> bool {
            let [one, other] =
                lists.map(|list| list.iter().enumerate().filter(|it| is_before(it.1)));
            one.eq(other)
        }
        WorldTime::ZERO + self.world.fault_time.min(other.world.fault_time) >= end
            && (self.machines.loss_seed == other.machines.loss_seed
                || self.first_power_loss().is_none_or(|at| at >= end))
            && (self.threads.preemption == other.threads.preemption || end == WorldTime::ZERO)
            && (self.tests.order == other.tests.order || end == WorldTime::ZERO)
            && agree([&self.branches, &other.branches], |it| it.at < end)
            && agree([&self.world.faults, &other.world.faults], |it| it.at < end)
            && agree([&self.triggers, &other.triggers], |it| it.at < end)
            && agree([&self.actions, &other.actions], |it| it.at < end)
            && agree([&self.threads.stalls, &other.threads.stalls], |it| it.from < end)
    }

    /// The time before which no machine loses power, if any does.
    pub(crate) fn first_power_loss(&self) -> Option<WorldTime> {
        let faults =
            self.world.faults.iter().filter(|it| matches!(it.fault, Fault::PowerLoss { .. }));
        let triggers = self.triggers.iter().filter(|it| it.fault.is_power_loss());
        faults.map(|it| it.at).chain(triggers.map(|it| it.at)).min()
    }

    /// The times of its faults, triggers, actions and stalls.
    pub(crate) fn times(&self) -> BTreeSet<WorldTime> {
        (self.world.faults.iter().map(|it| it.at))
            .chain(self.actions.iter().map(|it| it.at))
            .chain(self.triggers.iter().map(|it| it.at))
            .chain(self.threads.stalls.iter().map(|it| it.from))
            .collect()
    }

    /// The time of the first entry that the other plan lacks.
    pub(crate) fn parts_from(&self, other: &Plan) -> WorldTime {
        let times = Vec::from_iter(self.times());
        let agreeing = times.partition_point(|time| self.agrees_until(other, *time));
        times[..agreeing].last().copied().unwrap_or(WorldTime::ZERO)
    }

    pub(crate) fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes.len() as u32).map(NodeId)
    }

    /// How many machines, from the first on, have programs under test. Commands of the user's own
    /// may have the system in them, as a library.
    pub(crate) fn tested_machines(&self) -> u32 {
        match self.clients.has_history() {
            true => self.nodes.len() as u32,
            false => self.world.nodes.len() as u32,
        }
    }

    /// The clients' machines come after those of the nodes.
    pub(crate) fn machine(&self, node: NodeId) -> Machine {
        node.0.checked_sub(self.nodes.len() as u32).map_or(Machine::Node(node.0), Machine::Client)
    }

    /// The workload of the clients, if it is one of Maelstrom's.
    pub(crate) fn maelstrom_workload(&self) -> Option<Workload> {
        let of_programs = self.clients.workload.and_then(ClientWorkload::of_maelstrom);
        self.front_end.simulated_clients().map(|it| it.workload).or(of_programs)
    }

    #[doc(hidden)]
    pub fn name_of(&self, node: NodeId) -> String {
        self.machine(node).name(&self.nodes)
    }

    /// For each machine, the first one of its group or of the clients, which stands for them all.
    pub(crate) fn services(&self) -> Vec<NodeId> {
        let firsts = (0..self.world.nodes.len()).map(|machine| {
            let group = self.nodes.get(machine).map(|node| &node.group);
            self.nodes.iter().take_while(|node| Some(&node.group) != group).count()
        });
        firsts.map(|first| NodeId(first as u32)).collect()
    }

    /// What to call any machine of a service.
    pub(crate) fn name_of_service(&self, first: NodeId) -> String {
        match self.nodes.get(first.index()) {
            Some(node) => node.group.clone().unwrap_or_else(|| "a node".to_owned()),
            None => "a client".to_owned(),
        }
    }

    pub(crate) fn address_of(&self, node: NodeId) -> Ipv4Addr {
        self.machine(node).address(&self.nodes)
    }

    pub(crate) fn container_of(&self, node: NodeId) -> Option<&ContainerPlan> {
        self.nodes.get(node.index()).map_or(&self.clients.container, |it| &it.container).as_ref()
    }

    /// Those of all versions.
    pub(crate) fn published_ports(&self) -> impl Iterator<Item = &PublishedPort> {
        let containers =
            self.nodes.iter().flat_map(NodePlan::versions).flat_map(|it| &it.container);
        containers.flat_map(|it| &it.machine.published)
    }

    /// Where `setup` and `check` run.
    pub(crate) fn machine_of_checks(&self) -> NodeId {
        NodeId(if self.clients.run_checks { self.nodes.len() as u32 } else { 0 })
    }

    /// Puts the name of a node's group, if it has one, before a part of a failure's signature. So
    /// the nodes of one group share their bugs, and two groups do not.
    pub(crate) fn within_group(&self, node: NodeId, part: &str) -> String {
        match self.nodes.get(node.index()).and_then(|node| node.group.as_ref()) {
            Some(group) => format!("{group}/{part}"),
            None => part.to_owned(),
        }
    }
}

impl ClientsPlan {
    /// Whether the user has given them any work.
    pub(crate) fn has_commands(&self) -> bool {
        !self.command.is_empty() || !self.template.is_empty() || self.requests.is_some()
    }

    /// Whether they work both before and after the faults, and compare the two.
    pub(crate) fn has_own_check(&self) -> bool {
        self.is_suite || self.requests.is_some()
    }

    pub(crate) fn has_history(&self) -> bool {
        self.model.is_some() || self.workload.is_some()
    }

    /// The model of the history, if there is one. A workload needs none to be named.
    pub(crate) fn model(&self) -> Model {
        self.model.unwrap_or(Model::Kv)
    }

    pub(crate) fn lacks_operations(&self) -> bool {
        self.has_history()
            && self.protocol == Protocol::Operations
            && self.operations.is_empty()
            && self.workload.is_none()
    }
}

/// A machine by its role and its number in that role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Machine {
    Node(u32),
    Client(u32),
}

impl Machine {
    pub(crate) fn name(self, nodes: &[NodePlan]) -> String {
        match self {
            Machine::Node(id) => {
                nodes[id as usize].name.clone().unwrap_or_else(|| format!("n{id}"))
            }
            Machine::Client(id) => format!("c{id}"),
        }
    }

    pub(crate) fn address(self, nodes: &[NodePlan]) -> Ipv4Addr {
        match self {
            Machine::Node(id) => {
                let container = nodes[id as usize].container.as_ref();
                let main = container.and_then(|it| it.machine.networks.first());
                main.map_or(Ipv4Addr::new(10, 0, 0, id as u8 + 1), |it| it.address)
            }
            Machine::Client(id) => Ipv4Addr::new(10, 0, 1, id as u8 + 1),
        }
    }
}
