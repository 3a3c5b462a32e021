//! What one seed decides: the world with its faults, and what clients ask. This makes the cluster a
//! subject of quorate's campaigns, which run the seeds, and shrink, explain and write down a failure.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use quorate_history::Error;
use quorate_sim::engine::campaign::subject::{self, Describe, RunFor, Shrink, Store, Subject};
use quorate_sim::engine::campaign::{self, Expected, Limits, Outcome, Shrinker, Size};
use quorate_sim::engine::nemesis::{Nemesis, WorldPlan};
use quorate_sim::engine::{Nanos, NodeId, NoiseSeed, ScheduledFault, Seed, Stream, WorldTime};
use serde::{Deserialize, Serialize};

use crate::Mistake;
use crate::cluster::{self, Request};

/// The time at which the faults end.
pub(crate) const FAULTS_END: Nanos = Nanos::from_secs(4);

/// Faults are scaled to this time.
const ELECTION_TIMEOUT: Nanos = Nanos::from_millis(100);
pub(crate) const CLIENTS: u32 = 4;
const OPERATIONS: u32 = 60;

/// Clusters of raft-rs, perhaps with a mistake.
pub(crate) struct RaftRs(pub(crate) Option<Mistake>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Schedule {
    scenario: String,
    seed: Seed,
    pub(crate) mistake: Option<Mistake>,
    pub(crate) world: WorldPlan,
    /// Each client sends its operations in this order.
    pub(crate) operations: Vec<Operation>,
}

/// Something that a client asks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Operation {
    /// The number of the client, and the member that it asks.
    pub(crate) client: u32,
    pub(crate) member: NodeId,
    /// When; later if it still waits for an answer then.
    pub(crate) at: WorldTime,
    pub(crate) request: Request,
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Operation { client, member, at, request } = self;
        write!(f, "at {at}: client {client} asks {member} to {request}")
    }
}

impl Subject for RaftRs {
    type Schedule = Schedule;

    fn name(&self) -> &str {
        "raft-rs"
    }

    fn schedule(&self, seed: Seed) -> Schedule {
        let mut draw = Stream::new(NoiseSeed(seed.0), "schedule", 0, 0);
        let members = if draw.chance(500_000) { 3 } else { 5 };
        let world = Nemesis::swarm(ELECTION_TIMEOUT, FAULTS_END).draw(seed, members, CLIENTS);
        let operations =
            (0..CLIENTS).flat_map(|client| (0..OPERATIONS).map(move |at| (client, at)));
        let operations = operations.map(|(client, at)| {
            // Some come after the faults: the cluster has to get over them.
            let slot = FAULTS_END.as_nanos() * 5 / 4 / u64::from(OPERATIONS);
            Operation {
                client,
                member: NodeId(draw.below(members.into()) as u32),
                at: WorldTime::from_nanos(slot * u64::from(at) + draw.below(slot)),
                request: request(i64::from(client * OPERATIONS + at + 1), &mut draw),
            }
        });
        let operations = operations.collect();
        Schedule { scenario: self.name().to_owned(), seed, mistake: self.0, world, operations }
    }

    fn limits(&self) -> Limits {
        let mut limits = Limits::default();
        limits.shrink.reruns = 500;
        limits
    }
}

impl subject::Schedule for Schedule {
    fn run(self: &Arc<Self>, purpose: RunFor<'_, Self>) -> Result<Outcome, Error> {
        cluster::run(self, purpose.options()).map_err(Error::new)
    }
}

impl Store for Schedule {
    const SUBJECT: &'static str = "raft-rs";

    fn origin(&self) -> (&str, Seed) {
        (&self.scenario, self.seed)
    }

    fn to_text(&self, expected: &Expected) -> String {
        campaign::repro::encode(self, expected)
    }

    fn replay_command(&self, file: &Path) -> String {
        format!("cargo run --release -- --replay {}", quorate_history::user_text::shell_path(file))
    }
}

impl Shrink for Schedule {
    fn faults(&self) -> &[ScheduledFault] {
        &self.world.faults
    }

    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault> {
        &mut self.world.faults
    }

    fn shrink(shrinker: &mut Shrinker<Schedule>) {
        shrinker.remove_faults();
        // Without random delays and losses, removing an operation does not affect later messages.
        shrinker.simplify(&[
            |it| it.world.network.loss_ppm = 0,
            |it| it.world.network.duplicate_ppm = 0,
            |it| it.world.network.reorder_ppm = 0,
            |it| it.world.network.replay_ppm = 0,
            |it| it.world.network.tail_ppm = 0,
            |it| it.world.network.jitter = Nanos::ZERO,
            |it| it.world.disk.tail_ppm = 0,
            |it| it.world.disk.jitter = Nanos::ZERO,
        ]);
        shrinker.remove_from(|schedule| &mut schedule.operations);
        shrinker.remove_faults();
        shrinker.shorten_faults();
    }
}

impl Describe for Schedule {
    fn size(&self) -> Size {
        Size { faults: self.world.faults.len(), changes: 0, operations: self.operations.len() }
    }

    fn describe(&self) -> Vec<String> {
        let faults = self.world.faults.iter().map(ToString::to_string);
        faults.chain(self.operations.iter().map(ToString::to_string)).collect()
    }
}

fn request(value: i64, draw: &mut Stream) -> Request {
    let key = (*draw.pick(&["x", "y", "z"])).to_owned();
    if draw.chance(500_000) { Request::Read { key } } else { Request::Write { key, value } }
}
