//! A plan as a repro file has it, with the table by which it names its front end.
//!
//! The stored form is flat. Serde's `flatten` would give it another order, accept unknown fields,
//! and lose the lines of mistakes. So it is a struct of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use quorate_engine::campaign::RunName;
use quorate_engine::nemesis::WorldPlan;
use quorate_engine::{Nanos, Seed};
use quorate_linux::conditions::Conditions;
use quorate_linux::host_files::HostFiles;
use quorate_linux::machine_settings::{ComputingThreads, Preemption, Scheduling, Stall};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::maelstrom::MaelstromPlan;
use super::registry::Table;
use super::retired_fields::read_without;
use crate::plan::requests::AllowedRequestFaults;
use crate::plan::start_fault::StartFault;
use crate::plan::test_control::TestControl;
use crate::plan::{
    Branch, ClientsPlan, Criteria, FaultTrigger, FrontEnd, Machines, NodePlan, Origin, Plan,
    Project, ScheduledAction, Settling, Threads, WorkloadPlan,
};

/// Releases up to 0.7.0 wrote these to tell their behaviour from that of earlier ones.
const RETIRED_FIELDS: [&str; 2] = ["kernel", "judges_errors"];
const RETIRED_FIELDS_OF_MACHINES: [&str; 10] = [
    "sdk_files",
    "samples_coverage",
    "polling_takes_time",
    "like_containers",
    "ends_restart_loops",
    "renews_containers",
    "dates_health_checks_by_start",
    "has_terminals",
    "has_extended_attributes",
    "write_back_takes_time",
];

#[derive(Serialize, Deserialize)]
#[serde(rename = "Plan", expecting = "struct Plan", deny_unknown_fields)]
struct StoredPlan {
    scenario: String,
    seed: Seed,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<RunName>,
    #[serde(serialize_with = "as_text")]
    directory: PathBuf,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster_file: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    origin: Option<PathBuf>,
    #[serde(skip_serializing_if = "Option::is_none")]
    path: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unlisted: Vec<PathBuf>,
    workload_seed: Seed,
    #[serde(skip_serializing_if = "Option::is_none")]
    setup: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    check: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fails_on: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    known_failures: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    required_triggers: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    allowed_request_faults: Vec<AllowedRequestFaults>,
    #[serde(default, rename = "settle_ns")]
    settle: Nanos,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    may_skip_settling: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    settles_only_if_valid: bool,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    variables: BTreeMap<String, String>,
    #[serde(deserialize_with = "read_machines")]
    machines: Machines,
    #[serde(default, skip_serializing_if = "Conditions::is_default")]
    conditions: Conditions,
    #[serde(default, skip_serializing_if = "TestControl::is_default")]
    tests: TestControl,
    scheduling: Scheduling,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    computing_threads: Vec<ComputingThreads>,
    #[serde(skip_serializing_if = "Option::is_none")]
    preemption: Option<Preemption>,
    #[serde(rename = "node")]
    nodes: Vec<NodePlan>,
    clients: ClientsPlan,
    #[serde(default, deserialize_with = "read_crash", skip_serializing_if = "Option::is_none")]
    crash: Option<Table>,
    #[serde(skip_serializing_if = "Option::is_none")]
    maelstrom: Option<MaelstromPlan>,
    #[serde(default, deserialize_with = "read_test", skip_serializing_if = "Option::is_none")]
    test: Option<Table>,
    #[serde(default, rename = "action", skip_serializing_if = "Vec::is_empty")]
    actions: Vec<ScheduledAction>,
    #[serde(default, rename = "trigger", skip_serializing_if = "Vec::is_empty")]
    triggers: Vec<FaultTrigger>,
    #[serde(skip_serializing_if = "Option::is_none")]
    start_fault: Option<StartFault>,
    #[serde(default, rename = "stall", skip_serializing_if = "Vec::is_empty")]
    stalls: Vec<Stall>,
    #[serde(default, rename = "branch", skip_serializing_if = "Vec::is_empty")]
    branches: Vec<Branch>,
    world: WorldPlan,
}

impl StoredPlan {
    fn of(plan: Plan) -> StoredPlan {
        StoredPlan {
            crash: Table::of("crash", &*plan.front_end),
            maelstrom: plan.front_end.downcast().cloned(),
            test: Table::of("test", &*plan.front_end),
            scenario: plan.origin.scenario,
            seed: plan.origin.seed,
            name: plan.origin.name,
            directory: plan.project.directory,
            cluster_file: plan.project.cluster_file,
            origin: plan.project.origin,
            path: plan.project.path,
            unlisted: plan.project.unlisted,
            workload_seed: plan.workload.seed,
            setup: plan.workload.setup,
            check: plan.criteria.check,
            fails_on: plan.criteria.fails_on,
            required_triggers: plan.criteria.required_triggers,
            allowed_request_faults: plan.criteria.allowed_request_faults,
            known_failures: plan.criteria.known_failures,
            settle: plan.settling.time,
            may_skip_settling: plan.settling.may_be_skipped,
            settles_only_if_valid: plan.settling.only_if_valid,
            variables: plan.workload.variables,
            machines: plan.machines,
            conditions: plan.conditions,
            tests: plan.tests,
            scheduling: plan.threads.scheduling,
            computing_threads: plan.threads.computing,
            preemption: plan.threads.preemption,
            nodes: plan.nodes,
            clients: plan.clients,
            actions: plan.actions,
            triggers: plan.triggers,
            start_fault: plan.start_fault,
            stalls: plan.threads.stalls,
            branches: plan.branches,
            world: plan.world,
        }
    }

    /// Those that have a table, each with the name of that.
    fn take_front_ends(&mut self) -> Vec<(&'static str, Box<dyn FrontEnd>)> {
        let all = [
            self.crash.take().map(|table| ("crash", table.front_end)),
            self.maelstrom.take().map(|table| ("maelstrom", Box::new(table) as _)),
            self.test.take().map(|table| ("test", table.front_end)),
        ];
        all.into_iter().flatten().collect()
    }
}

fn read_machines<'de, D: Deserializer<'de>>(input: D) -> Result<Machines, D::Error> {
    read_without(&RETIRED_FIELDS_OF_MACHINES, input)
}

fn read_crash<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Table>, D::Error> {
    Table::read("crash", input).map(Some)
}

fn read_test<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Table>, D::Error> {
    Table::read("test", input).map(Some)
}

impl Serialize for Plan {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        StoredPlan::of(self.clone()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Plan {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Plan, D::Error> {
        let mut stored = read_without::<StoredPlan, D>(&RETIRED_FIELDS, deserializer)?;
        let front_end = match &stored.take_front_ends()[..] {
            [] => super::of_nodes(&stored.nodes),
            [(_, only)] => only.clone(),
            [(one, _), (other, _), ..] => {
                return Err(D::Error::custom(format!(
                    "a run cannot have both `{one}` and `{other}`"
                )));
            }
        };
        Ok(Plan {
            front_end,
            origin: Origin {
                scenario: stored.scenario,
                seed: stored.seed,
                name: stored.name,
                is_replay: false,
            },
            project: Project {
                directory: stored.directory,
                cluster_file: stored.cluster_file,
                origin: stored.origin,
                host: HostFiles::Own,
                path: stored.path,
                unlisted: stored.unlisted,
            },
            workload: WorkloadPlan {
                seed: stored.workload_seed,
                setup: stored.setup,
                variables: stored.variables,
            },
            threads: Threads {
                scheduling: stored.scheduling,
                computing: stored.computing_threads,
                preemption: stored.preemption,
                stalls: stored.stalls,
            },
            settling: Settling {
                time: stored.settle,
                may_be_skipped: stored.may_skip_settling,
                only_if_valid: stored.settles_only_if_valid,
            },
            criteria: Criteria {
                check: stored.check,
                fails_on: stored.fails_on,
                required_triggers: stored.required_triggers,
                allowed_request_faults: stored.allowed_request_faults,
                known_failures: stored.known_failures,
            },
            machines: stored.machines,
            conditions: stored.conditions,
            tests: stored.tests,
            nodes: stored.nodes,
            clients: stored.clients,
            actions: stored.actions,
            triggers: stored.triggers,
            start_fault: stored.start_fault,
            branches: stored.branches,
            world: stored.world,
            ready_at: None,
        })
    }
}

/// TOML has no way to write a path that is not UTF-8.
fn as_text<S: Serializer>(path: &Path, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&path.to_string_lossy())
}
