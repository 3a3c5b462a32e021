//! Draws the plan of a seed from a cluster's description.

use std::collections::BTreeSet;

use quorate_engine::nemesis::{Nemesis, WorldPlan};
use quorate_engine::quantity::Within;
use quorate_engine::{DriftPpm, Fault, Nanos, NodeId, NoiseSeed, Seed, Stream, WorldTime};
use quorate_history::Model;
use quorate_linux::conditions::Conditions;
use quorate_linux::host_check::new_plans_hide_host;
use quorate_linux::machine_settings::{Preemption, Scheduling, Stall};
use quorate_linux::processor_features::ProcessorFeatures;
use time::Date;

use super::Cluster;
use super::MachinesSpec;
use super::clients::{ClientKind, ClientsSpec, HistorySpec};
use super::description::Description;
use super::disruptions::StepSpec;
use super::groups::spare;
use crate::plan::test_control::TestControl;
use crate::plan::{
    ActionStep, ClientsPlan, Criteria, FaultTrigger, FrontEnd, Kill, Machines, Operation, Origin,
    Plan, ScheduledAction, Settling, Strategy, Threads, WorkloadPlan, trigger_name,
};

/// Many systems look after their members at fixed intervals, mostly of up to ten seconds.
const MIN_SETTLE: Nanos = Nanos::from_secs(20);
const MAX_PARALLEL_DRIVERS: u64 = 4;

/// The streams of one seed.
#[derive(Clone, Copy)]
struct SeedStreams(Seed);

impl SeedStreams {
    fn stream(self, purpose: &str, number: u64) -> Stream {
        Stream::new(NoiseSeed(self.0.0), &format!("cluster/{purpose}"), number, 0)
    }
}

impl Cluster {
    #[doc(hidden)]
    pub fn plan(&self, seed: Seed) -> Plan {
        self.planner.draw(self, seed)
    }

    /// The plan that follows from the description.
    pub(crate) fn draw_plan(&self, seed: Seed, front_end: Box<dyn FrontEnd>) -> Plan {
        let description = &self.description;
        let draw = SeedStreams(seed);
        let nemesis = description.nemesis();
        let nodes = description.node_plans();
        let mut world = description.draw_world(seed, &nodes);
        let count = nodes.len() as u32;
        world.faults.extend(self.planner.draw_faults(seed, count, world.fault_time));
        world.faults.extend(description.draw_burst(
            count,
            world.fault_time,
            &mut draw.stream("burst", 0),
        ));
        world.faults.retain_mut(|planned| spare(&nodes, &mut planned.fault));
        world.faults.extend(description.faults_of_groups(seed, &nodes, world.fault_time));
        let mut triggers =
            description.draw_request_triggers(world.fault_time, &mut draw.stream("requests", 0));
        let listed = triggers.iter().filter(|it| description.lists(it.fault.name()));
        let mut required_triggers = BTreeSet::from_iter(listed.filter_map(FaultTrigger::name));
        for (spec, number) in description.triggered.iter().zip(0..) {
            let stream = &mut draw.stream("triggered", number);
            let unit = description.time_unit;
            let fault = spec.draw_fault(unit, stream);
            let trigger = spec
                .draw_trigger(unit, stream)
                .or_else(|| spec.draw_request_trigger(description.routes_of(spec), unit, stream));
            required_triggers.extend(fault.as_ref().and_then(trigger_name));
            required_triggers.extend(trigger.as_ref().and_then(FaultTrigger::name));
            world.faults.extend(fault);
            triggers.extend(trigger);
        }
        triggers.sort_by_key(|trigger| trigger.at);
        world.faults.sort_by_key(|fault| fault.at);
        if description.clients.kind.history().model == Some(Model::Etcd) {
            drift_by_slowing(&mut world);
        }
        let variable = |(name, values): (&String, &Vec<String>)| {
            (name.clone(), draw.stream(&format!("vary/{name}"), 0).pick(values).clone())
        };
        Plan {
            origin: Origin { scenario: self.name.clone(), seed, name: None, is_replay: false },
            front_end,
            project: self.project.clone(),
            conditions: Conditions::default(),
            tests: TestControl::default(),
            ready_at: None,
            workload: WorkloadPlan {
                // A command may pass this seed to a program that reads 32 bits.
                seed: Seed(draw.stream("workload", 0).next_u64() >> 33),
                setup: description.setup.clone(),
                variables: description.vary.iter().map(variable).collect(),
            },
            criteria: Criteria {
                check: description.check.clone(),
                fails_on: description.fails_on.clone(),
                required_triggers,
                allowed_request_faults: Vec::new(),
                known_failures: description.known_failures.iter().cloned().collect(),
            },
            settling: Settling {
                time: match description.settle {
                    Some(time) => time.draw(&mut draw.stream("settle", 0)),
                    None => MIN_SETTLE.max(description.time_unit * 20),
                },
                may_be_skipped: false,
                // A wrong answer that is set aside must not hide a later failure.
                only_if_valid: description.known_failures.is_empty(),
            },
            machines: Machines {
                processors: *description
                    .machines
                    .processors
                    .draw(&mut draw.stream("processors", 0)),
                file_system: description.machines.file_system,
                disk_bytes: description.machines.disk_bytes,
                memory_bytes: description.machines.memory_bytes,
                loss_seed: 0,
                strict_disks: description.machines.strict_disks,
                user: description.machines.user,
                hooks: description.machines.hooks,
                coverage: description.machines.coverage,
                has_host_on_disk: false,
                adapts_java: false,
                missing_features: ProcessorFeatures::missing_on_host(),
                start_date: start_date(&description.machines),
                spin_limit: description.spin_limit,
                start_timeout: description.start_timeout,
                recovery_timeout: description.recovery_timeout,
                command_timeout: description.command_timeout(),
                hides_host: new_plans_hide_host(),
                separates_addresses: new_plans_hide_host(),
            },
            threads: Threads {
                computing: Vec::new(),
                scheduling: scheduling(description, &mut draw.stream("scheduling", 0)),
                preemption: preemption(
                    description,
                    world.fault_time,
                    &mut draw.stream("preemption", 0),
                ),
                stalls: Vec::new(),
            },
            branches: Vec::new(),
            triggers,
            start_fault: None,
            nodes,
            clients: clients(
                &description.clients,
                world.fault_time,
                &mut draw.stream("clients", 0),
            ),
            actions: actions(description, &nemesis, world.fault_time, draw),
            world,
        }
    }
}

/// A store counts a lease's time on its own clock, and the checker on the history's. So the history
/// needs the fastest clock, or a lease that has run its full TTL would seem to end early.
fn drift_by_slowing(world: &mut WorldPlan) {
    let of_faults = world.faults.iter_mut().filter_map(|planned| match &mut planned.fault {
        Fault::ClockDrift { ppm, .. } => Some(ppm),
        _ => None,
    });
    for drift in world.nodes.iter_mut().map(|node| &mut node.clock_drift).chain(of_faults) {
        *drift = DriftPpm(-drift.0.abs()).max(DriftPpm::SLOWEST);
    }
}

/// In seconds since 1970.
fn start_date(machines: &MachinesSpec) -> u64 {
    let new_year = |year| Date::from_ordinal_date(year as i32, 1).expect("the year was checked");
    let start = machines.year.map(|year| new_year(year).midnight().as_utc());
    start.unwrap_or(machines.today.plain_start()).unix_timestamp() as u64
}

fn scheduling(description: &Description, stream: &mut Stream) -> Scheduling {
    Scheduling {
        slice: Within::new(2, 64).draw_magnitude(stream),
        stall_ppm: *stream.pick(&[0, 100, 1_000, 10_000]),
        // Longer stalls are left to the fault `pause`.
        longest_stall: Nanos::from_nanos(description.time_unit.as_nanos() / 25),
        slack: Nanos::from_nanos(description.time_unit.as_nanos() / 100),
        lateness: None,
        preempt_ppm: *stream.pick(&[0, 10_000, 100_000]),
        has_priorities: stream.below(3) == 0,
        // Some races need a thread that polls on time.
        delays_idle_threads: stream.below(8) != 0,
    }
}

fn preemption(
    description: &Description,
    fault_time: Nanos,
    stream: &mut Stream,
) -> Option<Preemption> {
    let is_left_out = |kind: &str| description.leaves_out(kind);
    // A system that cannot bear a pause cannot bear a stall of that length either.
    let longest = if is_left_out("pause") {
        description.time_unit.as_nanos() / 25
    } else {
        description.time_unit.as_nanos() * 2
    };
    let longest = Nanos::from_nanos(longest.min(fault_time.as_nanos() / 8));
    let is_on = !is_left_out(Stall::KIND) && stream.below(3) != 0;
    is_on.then_some(Preemption {
        longest,
        epoch: description.time_unit * 2,
        learns: true,
        ..Preemption::default()
    })
}

fn clients(spec: &ClientsSpec, fault_time: Nanos, stream: &mut Stream) -> ClientsPlan {
    let keys = spec.keys.draw(stream);
    let think = spec.think().draw_magnitude(stream);
    let HistorySpec { model, workload, consistency } = spec.kind.history();
    let templates = spec.kind.templates();
    let kinds = spec.kind.operations();
    let weighted =
        kinds.into_iter().flat_map(|kind| std::iter::repeat_n(kind, 1 + stream.below(3) as usize));
    let operations = weighted.collect();
    let template = (!templates.is_empty()).then(|| stream.pick(templates).draw(stream));
    let requests = match &spec.kind {
        ClientKind::Requests(requests) => Some(requests.clone()),
        _ => None,
    };
    // One answer a second, or fewer if the clients pause for longer.
    let floor = fault_time.as_nanos() / (think * 4).max(Nanos::from_secs(1)).as_nanos();
    ClientsPlan {
        model,
        workload,
        consistency,
        parallel: match template.is_some() || requests.is_some() {
            true => 1 + stream.below(MAX_PARALLEL_DRIVERS) as u32,
            false => 0,
        },
        requests,
        is_suite: matches!(spec.kind, ClientKind::Suite(_)),
        template: template.unwrap_or_default(),
        template_nodes: spec.template_nodes.clone(),
        image: spec.found_image.clone(),
        container: spec.container.clone(),
        run_checks: spec.run_checks,
        share_files: spec.share_files,
        warm_up: spec.timeout * 5,
        floor: spec.floor.unwrap_or(floor as u32),
        protocol: spec.kind.protocol(),
        command: spec.built_in_command(think).or(spec.kind.command().cloned()).unwrap_or_default(),
        environment: spec.environment.clone(),
        running: (0..spec.count()).collect(),
        operations,
        keys,
        think,
        timeout: spec.timeout,
    }
}

fn actions(
    description: &Description,
    nemesis: &Nemesis,
    fault_time: Nanos,
    draw: SeedStreams,
) -> Vec<ScheduledAction> {
    let mut actions = Vec::new();
    for (name, spec) in description.all_actions() {
        let stream = &mut draw.stream(&format!("action/{name}"), 0);
        let is_present = nemesis.swarm.as_ref().is_none_or(|swarm| stream.chance(swarm.kinds.0));
        let nodes = description.targets(&spec);
        let count = spec.count.draw(stream);
        for _ in 0..if is_present { count } else { spec.count.least } {
            actions.push(ScheduledAction {
                at: WorldTime::ZERO + stream.between(Nanos::ZERO, fault_time),
                name: name.clone(),
                node: NodeId(*stream.pick(&nodes)),
                group: spec.group.clone(),
                is_procedure: !spec.steps.is_empty(),
                interrupts: false,
                strategy: Strategy::default(),
                steps: spec
                    .all_steps()
                    .into_iter()
                    .map(|it| step(it, spec.takes_child, stream))
                    .collect(),
            });
        }
    }
    actions.sort_by_key(|action| action.at);
    actions
}

fn step(spec: StepSpec, takes_child: bool, stream: &mut Stream) -> ActionStep {
    let StepSpec { on, resets, kills, fails_read, down, command, then } = spec;
    let mut down = down.map(|it| it.draw(stream));
    let fails_read = fails_read.map(|it| it.draw(stream));
    let child = takes_child.then(|| stream.next_u64() as u32);
    let kills = kills.map(|program| Kill { program, child, down: down.take().unwrap_or_default() });
    ActionStep::Operate(Operation { on, resets, kills, fails_read, down, command, then })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// The drifts of the nodes and of the faults in some runs.
    fn drifts(clients: &str) -> Vec<i32> {
        let text = format!("[nodes]\ncount = 3\ncommand = 'server'\n[clients]\n{clients}");
        let cluster = Cluster::from_text(Path::new("cluster.toml"), &text).unwrap();
        let mut drifts = Vec::new();
        for world in (0..50).map(|seed| cluster.plan(Seed(seed)).world) {
            drifts.extend(world.nodes.iter().map(|node| node.clock_drift.0));
            drifts.extend(world.faults.iter().filter_map(|planned| match planned.fault {
                Fault::ClockDrift { ppm, .. } => Some(ppm.0),
                _ => None,
            }));
        }
        drifts
    }

    #[test]
    fn where_there_are_leases_clocks_drift_as_far_but_none_outruns_the_history() {
        let (leases, others) = (drifts("model = 'etcd'"), drifts("model = 'kv'\ncommand = 'ask'"));
        assert!(others.iter().any(|ppm| *ppm > 100_000));
        assert_eq!(leases, others.iter().map(|ppm| -ppm.abs()).collect::<Vec<_>>());
    }
}
