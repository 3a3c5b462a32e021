//! Generates a schedule from a scenario and a seed.
//!
//! Every draw comes from a stream keyed by its purpose and its entity, and every entity takes its
//! draws whether it needs them or not. So a new field in a scenario, or one more fault of one kind,
//! leaves all other entries of the schedule as they were. This module runs nothing.
//!
//! The scenario's name enters the draws, so one seed gives unrelated runs in different scenarios.

mod aim;
mod holds;
mod old_files;
mod random_cluster_settings;
mod run_length;
mod unusual_keys_and_leases;
mod variations;

mod at_rest;
mod auth;
mod callers;
mod extend_budget_for_catch_up;
mod kv;
mod leases;
mod locks;
mod membership;
mod watches;
mod zone;

use quorate_sim_cluster::store_segment_bytes;

use crate::Seed;
use crate::engine::nemesis::SeededNemesis;
use crate::engine::{
    Fault, FileKind, Nanos, NodeConfig, NodeId, NoiseSeed, ScheduledFault, Stream,
};
use crate::scenario::{
    Choices, CostsSpec, LimitsSpec, Quantity, RegionsSpec, Scenario, Spec, Within,
};
use crate::schedule::{
    Aftermath, ClockPlan, ClusterPlan, DiskDelays, Format, LeasePlan, LimitsPlan, OperatorAction,
    Phases, Schedule, SnapshotPlan, seed_of_scenario,
};

const MAX_PRIORITY: u64 = 3;
/// Of the runs with absent members, the share in which those that are already down come first.
const STAY_DOWN_SHARE: u32 = 500_000;
/// The share of runs in which clients leave alarms active for a while, and the longest such time.
const LONG_ALARMS_SHARE: u32 = 300_000;
const MAX_ALARM_TIME: Nanos = Nanos::from_secs(4);
/// The share of runs with automatic compaction, and the range of their retention.
const AUTO_COMPACTION_SHARE: u32 = 150_000;
const MIN_RETENTION: Nanos = Nanos::from_millis(300);
const MAX_RETENTION: Nanos = Nanos::from_millis(1_500);
/// The share of misdirected reads and writes that are the log's.
const MISDIRECTED_IN_LOG_SHARE: u32 = 300_000;
/// The longest time that the operator waits for old messages to drain.
const MAX_DRAIN_TIME: Nanos = Nanos::from_millis(2_500);

/// The schedule that `seed` draws from `scenario`: the same on every machine.
pub fn generate(scenario: &Scenario, seed: Seed) -> Schedule {
    let own_seed = seed_of_scenario(scenario.name(), seed);
    let draw = Draw { seed: NoiseSeed(own_seed.0) };
    let spec = run_length::draw_spec(scenario, draw);
    let (spec, nemesis) = &random_cluster_settings::draw_settings(spec, own_seed);
    let members = *spec.cluster.members.draw(&mut draw.stream("members", 0, 0));
    let churn = membership::draw(spec, draw, members);
    let cluster = cluster(spec, draw, members, churn.spares);
    let clients = spec.cluster.clients.draw(&mut draw.stream("clients", 0, 0));
    let everybody = clients + leases::count(spec, draw);
    let nodes = cluster.member_nodes();
    let mut faults = nemesis.faults(nodes, everybody, &|at| churn.members_around(at));
    misdirect_in_log(draw, &mut faults);
    zone::spread(spec, draw, nodes, &mut faults);
    faults.iter_mut().for_each(|fault| spec.targets.aim(fault));
    let clock = |node: NodeConfig| ClockPlan { offset: node.clock_offset, drift: node.clock_drift };
    let mut schedule = Schedule {
        format: Format::PRESENT,
        scenario: scenario.name().to_owned(),
        seed,
        noise_seed: nemesis.noise_seed(),
        component: None,
        checks: spec.checks.to_checks(),
        phases: Phases {
            heal_at: spec.phases.fault_time,
            live_within: spec.phases.live_within,
            event_budget: spec.phases.event_budget,
            absent: absent(spec, draw, nodes),
            stay_down: draw.stream("stay-down", 0, 0).chance(STAY_DOWN_SHARE),
            probes_leases: true,
            alarms_seen_every: alarms_seen_every(draw),
            quiet: draw.stream("quiet", 0, 0).chance(spec.phases.quiet.0),
            altered: None,
            at_rest: Vec::new(),
            drills: spec.phases.drills,
        },
        floors: spec.floors.clone(),
        network: nemesis.network(),
        disk: nemesis.disk(),
        regions: spec.regions.as_ref().map(RegionsSpec::to_regions),
        costs: spec.costs.as_ref().map(CostsSpec::to_costs),
        disk_delays: DiskDelays::default(),
        steps: None,
        aftermath: Aftermath::default(),
        upgrades: Vec::new(),
        tunings: Vec::new(),
        clocks: (0..nodes).map(|member| clock(nemesis.machine(NodeId(member)))).collect(),
        clients: kv::draw(spec, draw, &churn, clients),
        watchers: watches::draw(spec, draw, nodes),
        lockers: Vec::new(),
        callers: Vec::new(),
        budgets: None,
        operator: churn.operator.clone(),
        faults,
        cluster,
    };
    let holders = leases::draw(spec, draw, &churn, clients..everybody, &schedule);
    schedule.clients.extend(holders);
    holds::draw(spec, draw, &mut schedule);
    // If old messages may stay in flight for long, a returning member keeps its disk.
    if schedule.longest_message().is_none_or(|longest| longest > MAX_DRAIN_TIME) {
        let replaces = |action: &OperatorAction| matches!(action, OperatorAction::ReplaceDisk(_));
        schedule.operator.operations.retain(|planned| !replaces(&planned.action));
    }
    schedule.lockers = locks::draw(spec, draw, &schedule);
    auth::draw(spec, draw, nodes, &mut schedule);
    callers::draw(spec, draw, &mut schedule);
    kv::add_any_requests(spec, draw, &mut schedule.clients);
    unusual_keys_and_leases::draw(draw, &mut schedule);
    schedule.phases.altered = altered(spec, draw, &schedule);
    add_last_death(nemesis, &mut schedule);
    schedule.phases.at_rest = at_rest::draw(spec, draw, &schedule);
    schedule.cluster.lease = lease(spec, draw, &schedule);
    schedule.aftermath.aim = aim::draw(spec, draw, &schedule);
    old_files::draw(spec, draw, &mut schedule);
    variations::draw(spec, draw, &mut schedule);
    extend_budget_for_catch_up::allow_for(&mut schedule);
    schedule
}

/// Aims some misdirected reads and writes at the log. The engine spares it, since the logs of most
/// systems could not survive that.
fn misdirect_in_log(draw: Draw, faults: &mut [ScheduledFault]) {
    let mut stream = draw.stream("misdirected-in-log", 0, 0);
    for scheduled in faults {
        match &mut scheduled.fault {
            Fault::MisdirectedRead { files, .. } if stream.chance(MISDIRECTED_IN_LOG_SHARE) => {
                *files = FileKind::Log;
            }
            Fault::MisdirectedWrite { files, into, .. }
                if stream.chance(MISDIRECTED_IN_LOG_SHARE) =>
            {
                *into = Some(into.unwrap_or(*files)).filter(|into| *into != FileKind::Log);
                *files = FileKind::Log;
            }
            _ => {}
        }
    }
}

/// Adds a last crash, whose victim returns only after the others have recovered without it.
fn add_last_death(nemesis: &SeededNemesis, schedule: &mut Schedule) {
    let faults = nemesis.last_death(schedule.cluster.member_nodes());
    if faults.is_empty() {
        return;
    }
    schedule.faults.extend(faults);
    schedule.faults.sort_by_key(|fault| fault.at);
    // Members that are down when the faults end are the first to stay absent.
    schedule.phases.stay_down = true;
    if schedule.phases.absent.is_empty() {
        schedule.phases.absent.push(NodeId(0));
    }
}

/// The usual time from a write to its answer.
fn round_trip(schedule: &Schedule) -> Nanos {
    (schedule.network.base + schedule.network.jitter + schedule.disk.sync) * 2
}

/// Rounds a time down to whole microseconds, the unit in which schedules write operations.
fn whole_micros(time: Nanos) -> Nanos {
    Nanos::from_micros(time.as_nanos() / 1_000)
}

/// The source of all draws.
#[derive(Clone, Copy, Debug)]
struct Draw {
    seed: NoiseSeed,
}

impl Draw {
    /// The stream of a purpose, for up to two entities.
    fn stream(self, purpose: &str, first: u64, second: u64) -> Stream {
        // The prefix keeps these streams apart from those of the engine.
        Stream::new(self.seed, &format!("generate/{purpose}"), first, second)
    }
}

fn cluster(spec: &Spec, draw: Draw, members: u32, spares: u32) -> ClusterPlan {
    let cluster = &spec.cluster;
    let wal_segment_bytes = cluster.wal_segment.draw(&mut draw.stream("wal-segment", 0, 0)).0;
    ClusterPlan {
        members,
        spares,
        election_timeout: cluster.election_timeout.draw(&mut draw.stream("election-timeout", 0, 0)),
        heartbeat: cluster.heartbeat,
        request_timeout: cluster.request_timeout,
        read_retry: cluster.read_retry,
        client_timeout: cluster.client_timeout,
        wal_segment_bytes,
        priorities: priorities(spec, draw, members + spares),
        snapshots: snapshots(spec, draw),
        limits: limits(spec, draw),
        // The lease is drawn later, since it depends on the clocks.
        lease: None,
        quota: quota(spec, draw, wal_segment_bytes),
        token_ttl: auth::token_ttl(spec, draw),
        retention: retention(spec, draw),
    }
}

/// Draws the retention of automatic compaction, for some of the runs in which clients compact.
fn retention(spec: &Spec, draw: Draw) -> Option<Nanos> {
    let mut stream = draw.stream("retention", 0, 0);
    let compacts = stream.chance(AUTO_COMPACTION_SHARE) && spec.workload.weights.compact > 0;
    compacts.then(|| stream.between(MIN_RETENTION, MAX_RETENTION))
}

/// Draws the quota, as a small multiple of the size of the store's files.
fn quota(spec: &Spec, draw: Draw, wal_segment_bytes: u64) -> Option<u64> {
    let quota = spec.quota.as_ref()?;
    let mut stream = draw.stream("quota", 0, 0);
    let (is_wanted, files) = (stream.chance(quota.share.0), quota.files.draw(&mut stream));
    is_wanted.then_some(u64::from(files) * store_segment_bytes(wal_segment_bytes))
}

/// Draws up to half of the members to stay down after the faults, as far as a quorum remains.
fn absent(spec: &Spec, draw: Draw, nodes: u32) -> Vec<NodeId> {
    let mut stream = draw.stream("absent", 0, 0);
    if !stream.chance(spec.phases.absent.0) {
        return Vec::new();
    }
    let mut others: Vec<NodeId> = (0..nodes).map(NodeId).collect();
    let count = 1 + stream.below(u64::from(nodes.div_ceil(2)));
    let mut pick = || others.swap_remove(stream.below(others.len() as u64) as usize);
    (0..count).map(|_| pick()).collect()
}

/// Draws the interval at which clients handle alarms; `None` if they do so at once.
fn alarms_seen_every(draw: Draw) -> Option<Nanos> {
    let mut stream = draw.stream("alarms", 0, 0);
    let (do_last, every) =
        (stream.chance(LONG_ALARMS_SHARE), stream.between(Nanos::ZERO, MAX_ALARM_TIME));
    do_last.then_some(every)
}

/// Draws the member whose store is corrupted at the end.
fn altered(spec: &Spec, draw: Draw, schedule: &Schedule) -> Option<NodeId> {
    let mut stream = draw.stream("altered", 0, 0);
    let is_wanted = stream.chance(spec.phases.altered.0);
    let node = NodeId(stream.below(u64::from(schedule.cluster.members)) as u32);
    is_wanted.then_some(node)
}

/// Whether this run uses a table of the scenario. A swarm decides that at random.
fn is_present(spec: &Spec, stream: &mut Stream) -> bool {
    spec.swarm.as_ref().is_none_or(|swarm| stream.chance(swarm.kinds.0))
}

fn snapshots(spec: &Spec, draw: Draw) -> SnapshotPlan {
    let mut stream = draw.stream("snapshots", 0, 0);
    let present = is_present(spec, &mut stream);
    let Some(snapshots) = spec.snapshots.as_ref().filter(|_| present) else {
        return SnapshotPlan::default();
    };
    let every = u64::from(snapshots.every.draw(&mut stream));
    SnapshotPlan { every, keep: u64::from(snapshots.keep.draw(&mut stream)) }
}

/// The scenario's limits; `None` if this run uses those of a real cluster.
fn limits_spec(spec: &Spec, draw: Draw) -> Option<&LimitsSpec> {
    let present = is_present(spec, &mut draw.stream("limits", 0, 0));
    spec.limits.as_ref().filter(|_| present)
}

fn limits(spec: &Spec, draw: Draw) -> LimitsPlan {
    let Some(limits) = limits_spec(spec, draw) else { return LimitsPlan::default() };
    let stream = |name| draw.stream(name, 0, 0);
    LimitsPlan {
        entries_per_message: drawn(&limits.entries_per_message, stream("limits-entries")),
        bytes_per_message: drawn(&limits.bytes_per_message, stream("limits-bytes")).0,
        inflight_messages: drawn(&limits.inflight_messages, stream("limits-inflight")),
        inflight_bytes: drawn(&limits.inflight_bytes, stream("limits-inflight-bytes")).0,
        uncommitted_bytes: drawn(&limits.uncommitted_bytes, stream("limits-uncommitted")).0,
    }
}

fn drawn<T: Quantity>(choices: &Choices<Within<T>>, mut stream: Stream) -> T {
    let within = *choices.draw(&mut stream);
    within.draw(&mut stream)
}

fn priorities(spec: &Spec, draw: Draw, nodes: u32) -> Vec<u32> {
    let Some(limits) = limits_spec(spec, draw) else { return Vec::new() };
    let mut stream = draw.stream("priorities", 0, 0);
    if !stream.chance(limits.priorities.0) {
        return Vec::new();
    }
    (0..nodes).map(|_| stream.below(MAX_PRIORITY + 1) as u32).collect()
}

/// Draws the read lease. Its drift bound is that of the clocks, unless the scenario sets one.
fn lease(spec: &Spec, draw: Draw, schedule: &Schedule) -> Option<LeasePlan> {
    let leases = spec.leases.as_ref()?;
    let wanted = draw.stream("leases", 0, 0).chance(leases.share.0);
    let bound = leases.bound.map(|bound| bound.0).or_else(|| schedule.drift_bound());
    bound.filter(|_| wanted).map(|clock_drift_ppm| LeasePlan { clock_drift_ppm })
}

#[cfg(test)]
mod tests;
