//! Finds out whether a failure under `file_system = "posix"` happens on ext4 too.
//!
//! Unless a sync fails, a plan runs alike on both until a loss of power. So reruns on ext4 reach the
//! same moment, and each draws anew what the disk loses there. One that fails is a proof. Reruns
//! that pass are none, since the model can give more states than are tried.

use std::io;
use std::path::Path;
use std::sync::Arc;

use quorate_engine::Count;
use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_engine::campaign::{self, Outcome, Program, ShrinkLimits, Signature};
use quorate_linux::machine_settings::FileSystem;

use crate::Plan;
use crate::plan::run_mode::{RunMode, Stage};
use crate::simulation::{drop_checkpoints, simulate};

const MAX_RERUNS: u32 = 16;
pub(crate) const FOLDER: &str = "ext4";

/// `None` if the model of the disk has no part in the failure. A failing rerun is written into the
/// folder `ext4` below `folder`.
pub(crate) fn report(
    plan: &Plan,
    outcome: &Outcome,
    limits: ShrinkLimits,
    folder: &Path,
    program: &Program,
) -> io::Result<Option<String>> {
    let losses = [Count::DirectoryEntryLost, Count::UnsyncedWriteLost];
    let has_lost = losses.iter().any(|count| outcome.faults.contains_key(count.name()));
    let is_in_doubt = outcome.failure.as_ref().is_some_and(|it| !it.has_known_cause)
        && has_lost
        && !plan.front_end.is_sweep()
        && plan.machines.file_system == FileSystem::Posix;
    let Some(signature) = outcome.signature().filter(|_| is_in_doubt) else { return Ok(None) };
    // The first run that the limits allow only repeats the failure.
    let allowed = MAX_RERUNS.min(limits.reruns.saturating_sub(1));
    let mut reruns = 0;
    let mut steps = 0;
    while reruns < allowed && steps < limits.steps {
        let mut variant = plan.clone();
        variant.machines.file_system = FileSystem::Ext4;
        variant.machines.loss_seed = reruns;
        let variant = Arc::new(variant);
        let Some(rerun) = run_variant(&variant, &signature) else { break };
        if rerun.signature().as_ref() == Some(&signature) {
            campaign::write_run(&folder.join(FOLDER), &*variant, &rerun, program)?;
            let text = "It fails on ext4 too: the folder `ext4` beside the repro has such a run.";
            return Ok(Some(text.to_owned()));
        }
        reruns += 1;
        steps += rerun.events;
    }
    drop_checkpoints();
    let setting = plan.front_end.ext4_setting(plan);
    let on_ext4 = match reruns {
        0 => "The run was not repeated on ext4, which loses less".to_owned(),
        _ => format!("On ext4, 0 of {reruns} reruns failed like this, which is no proof"),
    };
    Ok(Some(format!(
        "The simulated disk lost unsynced data, as POSIX allows. {on_ext4}: try {setting}."
    )))
}

/// A run that fails with this signature is traced, and leaves no checkpoints.
fn run_variant(variant: &Arc<Plan>, signature: &Signature) -> Option<Outcome> {
    // The first has the draws of the failure, and often fails too. The others share their run until
    // the loss of power.
    if variant.machines.loss_seed > 0 {
        let mode = RunMode::Candidate { best: Arc::clone(variant), last_stage: Stage::Checks };
        let outcome = simulate(variant, mode).ok()?.outcome;
        if outcome.signature().as_ref() != Some(signature) {
            return Some(outcome);
        }
        drop_checkpoints();
    }
    variant.run(RunFor::Trace).ok()
}
