//! A schedule: the explicit plan of one run.
//!
//! Topology, limits, each client's operations and each fault are entries that can be read, changed
//! and removed one by one. The noise seed decides only the randomness of the network and the disks.
//! Those draws are keyed, so removing an entry leaves the others unchanged. A `repro.toml` holds a
//! schedule, and so survives a change of the generators.

mod aftermath;
mod aim;
mod buffer_sizes;
mod checks;
mod cluster_config;
mod costs;
mod disk_delays;
mod fault_trigger;
#[cfg(test)]
pub(crate) mod fixture;
mod formats;
#[doc(hidden)]
pub mod holds;
mod message_kind;
mod mistake;
mod odds;
mod old_files;
mod quiet_cluster;
pub(crate) mod steering;
#[doc(hidden)]
pub mod syntax;
mod variant;
mod work_per_step;

mod auth;
mod callers;
mod key;
mod kv;
mod leases;
mod locks;
mod membership;
mod watches;

use std::collections::BTreeMap;

pub use aftermath::{Aftermath, DiskPart, HungDisk, Outsider};
pub use aim::{Aim, LastCopy};
pub use auth::{AuthAction, Keys, Permits};
pub use buffer_sizes::{Tuning, store_segment_bytes};
pub use callers::{Asks, BudgetPlan, CallerPlan, PlannedCall};
pub use checks::{Checks, Only};
use cluster_config::MAX_DRIFT_PPM;
pub use cluster_config::{ClusterPlan, LeasePlan, LimitsPlan, SnapshotPlan};
pub use costs::{Costs, Regions};
pub use disk_delays::{Delays, DiskDelays};
pub use fault_trigger::{Moment, Target};
pub use formats::Format;
use holds::{HELD, STATES, held_input};
pub use key::Key;
pub use kv::{Action, ClientPlan, Keeps, OperationError, PlannedOperation, Value};
pub use leases::{Lease, LeaseAction};
pub use locks::{Ending, LockerPlan, ServicePlan, Turn, Wants};
pub(crate) use membership::ADMINISTER_KINDS;
pub use membership::{ChangeTextError, MemberChange, OperatorAction, OperatorPlan, PlannedChange};
#[doc(hidden)]
pub use message_kind::MessageKind;
pub use mistake::Mistake;
pub use odds::{Odds, Pace};
#[doc(hidden)]
pub use old_files::{Release, Rollback, Upgrade};
use quorate_engine::{
    DiskConfig, DriftPpm, Fault, Nanos, NetworkConfig, NodeId, NoiseSeed, ScheduledFault, Seed,
    SignedNanos, Stream, WorldTime,
};
pub use quorate_oracle::etcd_model::ROOT;
use serde::{Deserialize, Serialize};
#[doc(hidden)]
pub use steering::{Intervention, Steered};
use syntax::Word;
#[doc(hidden)]
pub use variant::Variant;
pub use watches::{PlannedWatch, WatchStart, WatchedKeys, WatcherPlan};
pub use work_per_step::StepsPlan;

use crate::component_drills::{Drills, check_component};

/// The shortest time that a time-out, a heartbeat or a retry may take.
#[doc(hidden)]
pub const MIN_TIMEOUT: Nanos = Nanos::from_micros(1);
/// The longest delay of a disk, or of a member's work.
#[doc(hidden)]
pub const MAX_DELAY: Nanos = Nanos::from_secs(3_600);
/// The sizes that a log file may have, in bytes.
#[doc(hidden)]
pub const WAL_SEGMENT_BYTES: std::ops::RangeInclusive<u64> = 4 << 10..=1 << 30;

/// All entries of one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self", deny_unknown_fields)]
pub struct Schedule {
    /// [`Format::PRESENT`]: a file of an older one is translated when it is read.
    pub format: Format,
    /// The scenario that it was generated from.
    pub scenario: String,
    /// The seed that it was generated from.
    pub seed: Seed,
    /// The seed for the randomness of the network and the disks.
    pub noise_seed: Seed,
    /// The component that the drills are of. Without one, a run has only drills of recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub component: Option<String>,
    /// The checks that the run does without.
    #[serde(default, skip_serializing_if = "is_default")]
    pub checks: Checks,
    /// The cluster and its limits.
    pub cluster: ClusterPlan,
    /// The phases of the run.
    pub phases: Phases,
    /// The counts below which a run has tested nothing.
    #[serde(default)]
    pub floors: Floors,
    /// The network's behaviour without faults.
    #[serde(default)]
    pub network: NetworkConfig,
    /// The disks' speed without faults.
    #[serde(default)]
    pub disk: DiskConfig,
    /// Where the members are. Without it they are all in one place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regions: Option<Regions>,
    /// What messages and writes cost. Without it their number and their size make no difference.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub costs: Option<Costs>,
    /// The delays of the members' disks, and their page cache.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disk_delays: DiskDelays,
    /// The limit on a member's work per step. Without it a step may do any work, in no time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steps: Option<StepsPlan>,
    /// What the faults may leave behind.
    #[serde(default, skip_serializing_if = "is_default")]
    pub aftermath: Aftermath,
    /// The starts from the files of earlier releases.
    #[serde(default, rename = "upgrade", skip_serializing_if = "Vec::is_empty")]
    pub upgrades: Vec<Upgrade>,
    /// The own settings of members and spares; a node without an entry has the usual ones.
    #[serde(default, rename = "tuning", skip_serializing_if = "Vec::is_empty")]
    pub tunings: Vec<Tuning>,
    /// The clocks of members and spares; a node without an entry has a perfect clock.
    #[serde(default, rename = "clock")]
    pub clocks: Vec<ClockPlan>,
    /// The clients.
    #[serde(default, rename = "client")]
    pub clients: Vec<ClientPlan>,
    /// The clients that watch keys.
    #[serde(default, rename = "watcher", skip_serializing_if = "Vec::is_empty")]
    pub watchers: Vec<WatcherPlan>,
    /// The clients that take locks and campaign in elections.
    #[serde(default, rename = "locker", skip_serializing_if = "Vec::is_empty")]
    pub lockers: Vec<LockerPlan>,
    /// The clients that ask for a status, a backup, a token or a long answer.
    #[serde(default, rename = "caller", skip_serializing_if = "Vec::is_empty")]
    pub callers: Vec<CallerPlan>,
    /// What they may hold at each member. If left out, more than any run uses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budgets: Option<BudgetPlan>,
    /// The operator, which changes the cluster.
    #[serde(default)]
    pub operator: OperatorPlan,
    /// The faults.
    #[serde(default, rename = "fault")]
    pub faults: Vec<ScheduledFault>,
}

/// Whether a scenario may have this name: folders are named after it.
#[doc(hidden)]
pub fn is_name(name: &str) -> bool {
    let strays = |letter: char| letter.is_control() || matches!(letter, '/' | '\\');
    !name.is_empty() && !name.starts_with('.') && !name.contains(strays)
}

/// The seed of a scenario's draws. A campaign gives all scenarios the same seeds, and they would
/// otherwise draw the same lengths, delays and drills. A [variant](Variant) changes no draw.
#[doc(hidden)]
pub fn seed_of_scenario(scenario: &str, seed: Seed) -> Seed {
    let plain = Variant::of(scenario).plain;
    Seed(Stream::new(NoiseSeed(seed.0), plain, 0, 0).next_u64())
}

/// Checks that a fault's moment and its kind of messages exist.
fn check_names(fault: &ScheduledFault) -> Result<(), String> {
    let moment = fault.on.as_ref().map(|trigger| &*trigger.moment);
    let (events, roles) = (Moment::ALL.map(Moment::name), Target::ALL.map(Target::name));
    let moments = [&events[..], &roles, &[HELD], &STATES.map(|it| it.0)].concat();
    let problem = match (moment, &fault.fault) {
        (Some(moment), _) if !moments.contains(&moment) => {
            format!(
                "there is no trigger point '{moment}'; faults may wait for {}",
                moments.join(", ")
            )
        }
        (_, Fault::Intercept { messages, .. })
            if MessageKind::parse(messages).is_none() && held_input(fault) != Some(messages) =>
        {
            let names = MessageKind::ALL.map(MessageKind::name).join(", ");
            let ending = held_input(fault).map(|it| format!("{it}, which ends that state, or "));
            let ending = ending.unwrap_or_default();
            format!("there are no messages '{messages}'; name {ending}one of {names}")
        }
        _ => return Ok(()),
    };
    Err(format!("fault '{fault}': {problem}"))
}

impl Schedule {
    /// Checks that the schedule can be run. It may come from an edited file.
    ///
    /// # Errors
    /// Names the first invalid entry, and the valid values.
    pub fn check(&self) -> Result<(), String> {
        let name = &self.scenario;
        if !is_name(name) {
            return Err(format!(
                "'{name}' is not a valid scenario name: use letters, digits, '-' and '_'"
            ));
        }
        self.check_cluster()?;
        self.check_variations()?;
        if let Some(watcher) = self.watchers.iter().find(|watcher| watcher.watches.len() > 99) {
            let watches = watcher.watches.len();
            return Err(format!("a watcher has {watches} watches: at most 99 are possible"));
        }
        for (at, locker) in self.lockers.iter().enumerate() {
            locker.check().map_err(|why| format!("locker {at}: {why}"))?;
        }
        self.callers.iter().try_for_each(|caller| caller.check(self.cluster.member_nodes()))?;
        self.budgets.map_or(Ok(()), BudgetPlan::check)?;
        self.faults.iter().try_for_each(check_names)?;
        self.check_faults_at_rest()?;
        self.check_operator()
    }

    /// Checks the numbers of nodes, and the limits that all members keep.
    fn check_cluster(&self) -> Result<(), String> {
        let plan = &self.cluster;
        let too_many = plan.members > 99 || plan.spares > 99 || self.clients.len() > 999;
        if plan.members == 0 || too_many {
            let clients = self.clients.len();
            return Err(format!(
                "{} members, {} spares and {clients} clients are no cluster: 1 to 99 members, at \
                 most 99 spares and at most 999 clients make one",
                plan.members, plan.spares
            ));
        }
        if self.clocks.len() > plan.member_nodes() as usize {
            return Err(format!(
                "there are {} clocks for {} members and spares: one each is enough",
                self.clocks.len(),
                plan.member_nodes()
            ));
        }
        plan.check()
    }

    /// Checks the fields that [`Odds`] draw.
    fn check_variations(&self) -> Result<(), String> {
        let nodes = self.cluster.member_nodes();
        if self.tunings.len() > nodes as usize {
            let tunings = self.tunings.len();
            return Err(format!(
                "there are {tunings} tunings for {nodes} members and spares: one each is enough"
            ));
        }
        self.tunings.iter().try_for_each(Tuning::check)?;
        self.steps.map_or(Ok(()), StepsPlan::check)?;
        self.regions.as_ref().map_or(Ok(()), Regions::check)?;
        self.costs.map_or(Ok(()), Costs::check)?;
        self.disk_delays.check()?;
        self.aftermath.check(nodes)?;
        if let Some(Upgrade { node, .. }) = self.upgrades.iter().find(|it| it.node.0 >= nodes) {
            let last = nodes - 1;
            return Err(format!(
                "an upgrade names {node}, but members and spares are n0 to n{last}"
            ));
        }
        self.component.as_deref().map_or(Ok(()), check_component)
    }

    /// Checks that the faults at rest are of a kind that can strike then, and that they hit
    /// members.
    fn check_faults_at_rest(&self) -> Result<(), String> {
        if !self.phases.quiet && !self.phases.at_rest.is_empty() {
            return Err(
                "phases.at_rest needs phases.quiet = true: without it there is no rest".into()
            );
        }
        let has_disk = vec![true; self.cluster.member_nodes() as usize];
        for fault in &self.phases.at_rest {
            if !fault.strikes_at_rest() {
                return Err(format!(
                    "phases.at_rest: '{fault}' cannot be injected into a cluster at rest: crash, \
                     power_loss, bit_rot, bad_sector and misdirected_read can"
                ));
            }
            let planned = ScheduledFault { at: WorldTime::ZERO, on: None, fault: fault.clone() };
            planned
                .check(WorldTime::ZERO, &has_disk)
                .map_err(|error| format!("phases.at_rest: {error}"))?;
        }
        Ok(())
    }

    /// Checks that the operator's nodes exist, and that old messages cannot reach a replaced one.
    fn check_operator(&self) -> Result<(), String> {
        let nodes = self.cluster.member_nodes();
        for planned in &self.operator.operations {
            if let Some(node) = planned.action.members().into_iter().find(|node| node.0 >= nodes) {
                return Err(format!(
                    "'{planned}' names {node}, but members and spares are n0 to n{}",
                    nodes - 1
                ));
            }
            let replaces = matches!(planned.action, OperatorAction::ReplaceDisk(_));
            if replaces && self.longest_message().is_none() {
                return Err(format!(
                    "'{planned}' needs a network without replays and costs, since a message of the \
                     member's earlier incarnation may come at any time: set network.replay_ppm, and \
                     replay_ppm of all noise, to 0, and leave out costs"
                ));
            }
        }
        Ok(())
    }

    /// The drills of a single component that come before the cluster starts.
    #[doc(hidden)]
    pub fn component_drills(&self) -> Drills {
        // A schedule does not list a drill's steps. They shrink once nothing else is left of it.
        let shrinks = self.faults.is_empty()
            && self.clients.iter().all(|client| client.operations.is_empty());
        // Drills hold each component to this design's promises.
        let count = if self.checks.only.is_some() { 0 } else { self.phases.drills };
        Drills::new(self.component.as_deref(), self.noise_seed.0, count, shrinks)
            .without(&self.checks.without)
    }

    /// Whether the contents of a disk may change by themselves, or be read wrongly.
    pub(crate) fn damages_disks(&self) -> bool {
        let planned = self.faults.iter().map(|scheduled| &scheduled.fault);
        let damages = |fault: &Fault| match fault {
            Fault::MisdirectedRead { .. } | Fault::FailedRead { .. } => true,
            fault => fault.destroys(),
        };
        planned.chain(&self.phases.at_rest).any(damages)
            || self.aftermath.aim.as_ref().is_some_and(Aim::damages_disks)
    }

    /// The longest time from sending a message to handling it; `None` if the network replays, or
    /// messages may queue up.
    #[must_use]
    pub fn longest_message(&self) -> Option<Nanos> {
        let network = &self.network;
        let farthest = self.regions.as_ref().map_or(Nanos::ZERO, Regions::longest_delay);
        let mut longest = [network.base, network.jitter, network.tail, network.reorder, farthest]
            .into_iter()
            .fold(Nanos::ZERO, Nanos::saturating_add);
        let mut replays = network.replay_ppm > 0;
        let mut slow_links: BTreeMap<(NodeId, NodeId), Nanos> = BTreeMap::new();
        let mut holds: BTreeMap<&str, Nanos> = BTreeMap::new();
        for scheduled @ ScheduledFault { fault, .. } in &self.faults {
            match fault {
                // A message meets only the holds of its own kind.
                Fault::Intercept { messages, lasts, .. } if held_input(scheduled).is_some() => {
                    let sum = holds.entry(messages).or_default();
                    *sum =
                        MessageKind::parse(messages).map_or(*sum, |_| sum.saturating_add(*lasts));
                }
                Fault::Noise { noise, .. } => {
                    replays |= noise.replay_ppm > 0;
                    longest = longest.saturating_add(noise.delay);
                }
                Fault::Intercept { holds: true, lasts, .. } => {
                    longest = longest.saturating_add(*lasts)
                }
                Fault::SlowLink { from, to, extra, .. } => {
                    let link = slow_links.entry((*from, *to)).or_default();
                    *link = link.saturating_add(*extra);
                }
                _ => {}
            }
        }
        let delays =
            [slow_links.into_values().max(), holds.into_values().max()].into_iter().flatten();
        let longest =
            delays.fold(longest, Nanos::saturating_add).saturating_add(self.longest_pause());
        (!replays && self.costs.is_none()).then_some(longest)
    }

    /// The largest drift of any member's or spare's clock, in parts per million; `None` if a clock
    /// jumps, or may drift by more than 50 %.
    #[must_use]
    pub fn clock_bound(&self) -> Option<u32> {
        let jumps = |scheduled: &ScheduledFault| matches!(scheduled.fault, Fault::ClockJump { .. });
        self.drift_bound().filter(|_| !self.faults.iter().any(jumps))
    }

    /// Like [`Schedule::clock_bound`], but ignores jumps.
    #[must_use]
    pub fn drift_bound(&self) -> Option<u32> {
        let mut drifts: Vec<u32> =
            self.clocks.iter().map(|clock| clock.drift.0.unsigned_abs()).collect();
        drifts.resize(self.cluster.member_nodes() as usize, 0);
        for ScheduledFault { fault, .. } in &self.faults {
            if let Fault::ClockDrift { node, ppm, .. } = fault {
                let drift = drifts.get_mut(node.index())?;
                *drift = drift.saturating_add(ppm.0.unsigned_abs());
            }
        }
        drifts.into_iter().max().filter(|bound| *bound <= MAX_DRIFT_PPM)
    }

    /// The minimum history, in world time, that automatic compaction has to keep.
    #[must_use]
    pub(crate) fn history_kept(&self) -> Nanos {
        let Some(kept) = self.cluster.retention else { return Nanos::from_nanos(u64::MAX) };
        let fastest = 1_000_000 + u64::from(self.clock_bound().unwrap_or(u32::MAX));
        Nanos::from_nanos(kept.as_nanos() * 1_000_000 / fastest)
    }

    /// The longest time that a node is paused, if all of its pauses follow each other.
    fn longest_pause(&self) -> Nanos {
        let of_node = |node: u32| {
            let pauses = self.faults.iter().filter_map(|scheduled| match scheduled.fault {
                // A pause that waits for a moment may strike any node.
                Fault::Pause { node: paused, lasts }
                    if paused.0 == node || scheduled.on.is_some() =>
                {
                    Some(lasts)
                }
                _ => None,
            });
            pauses.fold(Nanos::ZERO, Nanos::saturating_add)
        };
        (0..self.cluster.member_nodes()).map(of_node).max().unwrap_or(Nanos::ZERO)
    }
}

/// The phases of a run, and their limits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Phases {
    /// When all faults end and all members are started: the liveness phase begins.
    #[serde(rename = "heal_at_ns")]
    pub heal_at: Nanos,
    /// How long after `heal_at` the cluster may take to recover.
    #[serde(rename = "live_within_ns")]
    pub live_within: Nanos,
    /// The largest number of steps: more steps are a message storm.
    pub event_budget: u64,
    /// Members that stay down at first when the faults are over, as far as the others are a quorum
    /// without them. The cluster has to be live all the same, and again once they have returned.
    /// [Some of them](Aftermath::outsiders) run half connected instead.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent: Vec<NodeId>,
    /// Whether members that are down at `heal_at` stay absent in preference to `absent`, so that
    /// the cluster has to finish their work without them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stay_down: bool,
    /// The interval at which clients handle alarms during faults and quiet phases, so that alarms
    /// last longer. If left out, they do so at once.
    #[serde(rename = "alarms_seen_every_ns", default, skip_serializing_if = "Option::is_none")]
    pub alarms_seen_every: Option<Nanos>,
    /// Whether clients stop writing for a while after the faults. The cluster has to come to rest
    /// without a write that would free a stuck member.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub quiet: bool,
    /// The follower (this member or the next) whose store is corrupted after all other checks. The
    /// other members have to notice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub altered: Option<NodeId>,
    /// Whether each member also has to answer lease requests after the faults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub probes_leases: bool,
    /// Faults that strike together once the cluster is at rest; it then has to come to rest again.
    /// Killed members stay down for the longest duration among these faults.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub at_rest: Vec<Fault>,
    /// The number of component drills. It is also the maximum number of recovery drills: trial
    /// recoveries on a copy of a member's disk, soon after a rare event in its log.
    #[serde(default, skip_serializing_if = "is_default")]
    pub drills: u32,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// How long clients handle alarms in each interval. It exceeds their backoff after a refusal.
const ALARM_HANDLING_TIME: Nanos = Nanos::from_millis(200);

impl Phases {
    /// Whether clients handle alarms at this time of the run. `quiet`: nobody may write.
    #[doc(hidden)]
    pub fn handles_alarms(&self, at: Nanos, quiet: bool) -> bool {
        let is_rare = at < self.heal_at || quiet;
        let every = self.alarms_seen_every.filter(|_| is_rare);
        every.is_none_or(|every| {
            at.as_nanos() % every.as_nanos().max(1) < ALARM_HANDLING_TIME.as_nanos()
        })
    }
}

/// The counts that a run must reach to be of use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub struct Floors {
    /// The number of entries that have to be committed.
    pub commits: u64,
    /// The number of elections that have to be won.
    pub elections: u64,
    /// The number of operations that have to be answered while faults are injected.
    pub operations: u64,
    /// The number of operations that have to be answered after the faults.
    pub operations_after_heal: u64,
}

/// One member's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClockPlan {
    /// How far the clock is ahead of the world's.
    #[serde(rename = "offset_ns")]
    pub offset: SignedNanos,
    /// How much faster the clock runs.
    #[serde(rename = "drift_ppm")]
    pub drift: DriftPpm,
}
