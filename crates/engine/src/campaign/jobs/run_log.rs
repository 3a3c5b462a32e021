//! Logs how long the runs of a search take, as the input of the simulation in `many_jobs`.
#![expect(clippy::disallowed_types, reason = "no run depends on the log")]

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::PathBuf;

use quorate_history::Error;
use serde::{Deserialize, Serialize};

use super::held_checkpoints::HeldCheckpoints;
use super::task::Counted;
use crate::campaign::search::corpus::Lineage;
use crate::campaign::{FeatureKind, Fork};

/// Names the file to which a campaign of one subject appends a line for each run.
pub(super) const RUN_LOG_VARIABLE: &str = "QUORATE_RUN_LOG";

/// One line of the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct MeasuredRun {
    pub(super) kind: FeatureKind,
    pub(super) soak_steps: Option<u64>,
    /// The step of its branch point, or the end of its own start. It is 0 if that is not known.
    pub(super) began: u64,
    /// The step of the last branch point that it offers.
    pub(super) last_point: u64,
    pub(super) ended: u64,
    /// The steps that it took to get to `began`.
    pub(super) replayed: u64,
    pub(super) cpu_us: u64,
    /// How many checkpoints its job had afterwards, and how many of them this run has left.
    pub(super) checkpoints: [usize; 2],
    /// How many features of each kind it has reported.
    pub(super) features: BTreeMap<FeatureKind, u64>,
}

/// One job's access to the log.
pub(super) struct RunLog {
    path: PathBuf,
    held: HeldCheckpoints,
}

impl RunLog {
    pub(super) fn if_asked_for() -> Option<RunLog> {
        let path = std::env::var_os(RUN_LOG_VARIABLE)?.into();
        Some(RunLog { path, held: HeldCheckpoints::default() })
    }

    pub(super) fn add(&mut self, lineage: &Lineage, run: &Counted) -> Result<(), Error> {
        let measured = self.measure(lineage, run);
        self.held.begin(lineage);
        self.held.replace(&run.checkpoints);
        // The time of a repeated run is not that of its steps.
        if run.tally.compared > 0 {
            return Ok(());
        }
        let line = serde_json::to_string(&measured).expect("it is plain data") + "\n";
        let file = OpenOptions::new().create(true).append(true).open(&self.path);
        file.and_then(|mut file| file.write_all(line.as_bytes())).map_err(|error| {
            let what = format!("cannot write {}: {error}", self.path.display());
            Error::with_remedy(what, format!("name another file in {RUN_LOG_VARIABLE}"))
        })
    }

    fn measure(&self, lineage: &Lineage, run: &Counted) -> MeasuredRun {
        let mut features = BTreeMap::new();
        for feature in &run.observed.features {
            *features.entry(feature.kind).or_default() += 1;
        }
        let start = run.observed.start().filter(|_| lineage.is_new_start()).map(|it| it.step);
        let points = run.observed.features.iter().filter_map(|feature| feature.moment);
        let left = run.checkpoints.iter().filter(|(seed, _)| *seed == lineage.own_seed());
        MeasuredRun {
            kind: lineage.kind(),
            soak_steps: lineage.last_fork().and_then(Fork::soak_steps),
            began: start.unwrap_or(lineage.inherited_steps()),
            last_point: points.map(|point| point.step).max().unwrap_or(0),
            ended: run.observed.steps,
            replayed: start.unwrap_or(self.held.replay_steps(lineage)),
            cpu_us: run.tally.cpu_ns / 1_000,
            checkpoints: [run.checkpoints.len(), left.count()],
            features,
        }
    }
}
