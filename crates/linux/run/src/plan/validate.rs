//! Refuses plans that cannot be run.

use quorate_base::Error;
use quorate_engine::{Fault, Nanos, WorldConfig};
use quorate_history::Model;

use super::containers::is_service_name;
use super::{NodePlan, Plan, Protocol, ScheduledAction};
use crate::workloads::test_template::CommandKind;

const MAX_PARALLEL: u32 = 64;
const MAX_STALL: Nanos = Nanos::from_secs(1 << 20);
/// A cluster file allows a day, to which stalls and further futures add.
const MAX_PHASE: Nanos = Nanos::from_secs(365 * 24 * 3600);

impl NodePlan {
    fn is_consistent(&self) -> bool {
        let mut networks = self.container.iter().flat_map(|it| &it.machine.networks);
        (self.service.is_none() || self.container.is_some() && self.program.is_empty())
            && (self.service.is_some() || !self.is_absent)
            && self.fits_upgrade()
            && networks.all(|network| network.prefix <= 32)
    }
}

impl ScheduledAction {
    fn fits(&self, node_count: usize) -> bool {
        let mut nodes = self.replacements().map(|it| it.node).chain([self.node]);
        !self.steps.is_empty() && nodes.all(|node| node.index() < node_count)
    }
}

impl Plan {
    fn has_machine_for_each_command(&self) -> bool {
        let has_clients = !self.clients.running.is_empty();
        let has_machine = |path: &String| match self.clients.template_nodes.get(path) {
            Some(ids) => !ids.is_empty() && ids.iter().all(|id| id.index() < self.nodes.len()),
            None => has_clients,
        };
        let needs_client = self.clients.run_checks || self.clients.has_own_check();
        self.clients.template.iter().all(has_machine) && (has_clients || !needs_client)
    }

    /// Validates a repro file, which a user may have edited.
    #[doc(hidden)]
    pub fn check(&self) -> Result<(), Error> {
        let (nodes, machines) = (self.nodes.len(), self.world.nodes.len());
        let mistake = |what: &str| Err(Error::with_remedy(what, "correct it in the file"));
        let programs = self.nodes.iter().flat_map(NodePlan::versions).flat_map(NodePlan::programs);
        let mut patterns =
            programs.filter_map(|it| it.1.ready).chain(self.criteria.fails_on.clone());
        let is_client = |id: &u32| nodes + (*id as usize) < machines;
        let is_wrong = |fault: &Fault| {
            let is_of_links = matches!(
                fault,
                Fault::Partition { .. } | Fault::OneWay { .. } | Fault::SlowLink { .. }
            );
            fault
                .nodes()
                .iter()
                .any(|node| node.index() >= if is_of_links { machines } else { nodes })
                || matches!(fault, Fault::SlowDisk { factor: 0, .. })
        };
        self.world.config(0).check().or_else(|error| mistake(&error.to_string()))?;
        for branch in &self.branches {
            let (network, disk) = (branch.network.clone(), branch.disk.clone());
            WorldConfig { network, disk, ..self.world.config(0) }
                .check()
                .or_else(|error| mistake(&error.to_string()))?;
            let is_known = |kind| self.clients.operations.contains(kind);
            let operations = &branch.operations;
            if branch.scheduling.slice == 0
                || operations.is_empty() != self.clients.operations.is_empty()
                || !operations.iter().all(is_known)
            {
                return mistake(&format!(
                    "the branch at {} needs a slice, and operations that the clients have",
                    branch.at
                ));
            }
        }
        if let Some(stall) = self.threads.stalls.iter().find(|stall| stall.node.index() >= machines)
        {
            let stall = stall.describe(&stall.node.to_string());
            return mistake(&format!("the stall '{stall}' does not fit the nodes"));
        }
        if self.start_fault.as_ref().is_some_and(|it| !it.is_valid()) {
            return mistake(
                "the `start_fault` needs a node and `at_ns = 0`; with `at_exit` it needs \
                 `times = 1`, and a kill or a power loss; at a request, `caller_crash_after`",
            );
        }
        for trigger in self.triggers.iter().chain(self.start_fault.iter().map(|it| &it.trigger)) {
            if !trigger.has_fitting_request(nodes) {
                return mistake(&format!(
                    "the trigger at {} has a fault and a `request` that do not fit each other or the nodes",
                    trigger.at
                ));
            }
            if trigger.times == 0 || trigger.node.is_some_and(|node| node.index() >= nodes) {
                return mistake(&format!(
                    "the trigger at {} needs one of the nodes, and `times` from 1",
                    trigger.at
                ));
            }
        }
        #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
        for call in self.threads.stalls.iter().flat_map(|stall| &stall.call) {
            if ![crate::WAKE_UP, crate::CLOCK_READING].contains(&call.as_str())
                && !quorate_linux::supervisor::is_system_call(call)
            {
                return mistake(&format!("a stall names '{call}', which is no system call"));
            }
        }
        let drawn = self
            .branches
            .iter()
            .flat_map(|it| &it.preemption)
            .chain(&self.threads.preemption)
            .map(|it| it.longest);
        if drawn.chain(self.threads.stalls.iter().map(|it| it.lasts)).any(|lasts| lasts > MAX_STALL)
        {
            return mistake(&format!("a stall is longer than {MAX_STALL}"));
        }
        if self.world.fault_time.max(self.settling.time).max(self.clients.warm_up) > MAX_PHASE {
            return mistake("the faults, the warm-up or the settling last for more than a year");
        }
        if !self.project.host.locate(self.project.directory.clone()).is_dir() {
            let folder = self.project.directory.display();
            Err(Error::with_remedy(
                format!("there is no folder {folder}, in which the commands start"),
                "name the folder of the cluster file with --directory",
            ))
        } else if nodes == 0
            || !(nodes..=500).contains(&machines)
            || self.nodes.iter().any(|node| node.programs().is_empty())
            || self.clients.running.is_empty() && machines > nodes
            || !self.has_machine_for_each_command()
            || !self.nodes.iter().flat_map(NodePlan::versions).all(NodePlan::is_consistent)
            || self.clients.running.is_empty() && self.clients.has_history()
            || !self.clients.running.iter().all(is_client)
        {
            mistake("a run needs nodes and clients, and a machine for each")
        } else if let Some(fault) =
            self.world.faults.iter().find(|planned| is_wrong(&planned.fault))
        {
            mistake(&format!("the fault '{fault}' does not fit the nodes"))
        } else if let Some(action) = self.actions.iter().find(|it| !it.fits(nodes)) {
            let action = action.describe(&action.node.to_string());
            mistake(&format!("the action '{action}' names no node, or has no step"))
        } else if self.clients.template.iter().any(|path| CommandKind::of(path).is_none())
            || self.clients.parallel > MAX_PARALLEL
            || self.branches.iter().any(|branch| branch.parallel > Some(MAX_PARALLEL))
            || patterns.any(|it| regex_lite::Regex::new(&it).is_err())
            || self.nodes.iter().flat_map(|it| &it.name).any(|name| !is_service_name(name))
        {
            mistake("`template`, `parallel`, a pattern or the name of a node is not valid")
        } else if self.clients.requests.as_ref().is_some_and(|it| it.write.is_empty()) {
            mistake("`requests` has no write")
        } else if let Err(what) = self.front_end.validate(self) {
            mistake(&what)
        } else if self.maelstrom_workload().is_some()
            && self.clients.protocol != Protocol::Operations
        {
            mistake("these clients do not fit a workload of Maelstrom")
        } else if !(1..=64).contains(&self.machines.processors)
            || !(1 << 20..1 << 33).contains(&self.machines.start_date)
        {
            mistake("the number of processors or the date is out of range")
        } else if self.branches.iter().any(|it| it.conditions.wait > Some(Nanos::from_secs(1))) {
            mistake("`wait_ns` is more than a second")
        } else if self.threads.scheduling.slice == 0
            || self.clients.keys == 0
            || self.clients.lacks_operations()
        {
            mistake("the slice, the keys and the operations cannot be none")
        } else if self.clients.workload.map_or(self.clients.consistency.is_some(), |_| {
            self.clients.model.is_some_and(|it| it != Model::Kv)
        }) {
            mistake("a level needs a workload, and a workload needs the model kv")
        } else {
            Ok(())
        }
    }
}
