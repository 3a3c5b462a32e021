//! The run that is being steered, and its earlier versions.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use quorate_base::{Error, program_name};
use quorate_cli_core::build_info;
use quorate_engine::WorldTime;
use quorate_engine::campaign::subject::{Describe as _, RunFor, Schedule as _, Store as _};
use quorate_engine::campaign::{self, Outcome};
use quorate_page::picture::{Caption, Picture};
use quorate_page::{Finding, TracedRun};
use quorate_sim::schedule::{Intervention, Steered};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::effects;

pub(super) struct Session {
    pub(super) run: Run,
    /// The schedule before each edit.
    earlier: Vec<Arc<Steered>>,
    /// The number of edits so far.
    pub(super) version: u64,
    out: PathBuf,
}

/// A schedule, and its traced outcome.
pub(super) struct Run {
    pub(super) schedule: Arc<Steered>,
    pub(super) outcome: Outcome,
}

/// A change of the schedule. The planned faults are known by their indexes.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum Edit {
    Add(Vec<Intervention>),
    RemoveFault(usize),
    MoveFault(usize, WorldTime),
    Undo,
}

/// What the page shows.
#[derive(Serialize)]
struct PageState {
    caption: Caption,
    picture: Option<Picture>,
    version: u64,
    /// From this time on, nobody can intervene.
    heal_at: u64,
    /// Nor after this time, at which the run has failed.
    failed_at: Option<u64>,
    interventions: Vec<Value>,
    faults: Vec<Value>,
    can_undo: bool,
}

impl Session {
    pub(super) fn new(schedule: Steered, out: PathBuf) -> Result<Session, Error> {
        let run = Run::of(Arc::new(schedule))?;
        if run.outcome.trace.iter().all(|event| event.member.is_none()) {
            return Err(Error::with_remedy(
                "this run fails in the drill of a single component, before a cluster starts",
                "open the page of its failure instead",
            ));
        }
        Ok(Session { run, earlier: Vec::new(), version: 0, out })
    }

    /// Changes nothing if the result cannot be run.
    pub(super) fn edit(&mut self, edit: Edit) -> Result<(), String> {
        let mut schedule = Steered::clone(&self.run.schedule);
        let faults = &mut schedule.plan.faults;
        match edit {
            Edit::Add(interventions) => schedule.interventions.extend(interventions),
            Edit::RemoveFault(number) | Edit::MoveFault(number, _) if number >= faults.len() => {
                return Err("there is no such fault".to_owned());
            }
            Edit::RemoveFault(number) => drop(faults.remove(number)),
            Edit::MoveFault(number, at) => faults[number].at = at,
            Edit::Undo => {
                let earlier = self.earlier.pop().ok_or("there is nothing to undo")?;
                self.run = Run::of(earlier).map_err(|error| error.to_string())?;
                self.version += 1;
                return Ok(());
            }
        }
        // The remedy is about a file.
        let run = Run::of(Arc::new(schedule)).map_err(|error| error.what)?;
        self.earlier.push(std::mem::replace(&mut self.run, run).schedule);
        self.version += 1;
        Ok(())
    }

    pub(super) fn shown(&self) -> impl Serialize {
        let schedule = &self.run.schedule;
        let traced = self.run.traced("");
        let Finding { sentences, is_sound, .. } =
            traced.finding.clone().unwrap_or_else(Finding::of_passing_run);
        let caption = Caption { title: traced.title.clone(), is_sound, sentences };
        let intervention = |(index, it): (usize, &Intervention)| {
            let text = it.describe(&|node| schedule.node_name(node));
            let effect = effects::of(schedule, index, &self.run.outcome);
            json!({ "at": it.at().as_nanos(), "text": text, "effect": effect })
        };
        PageState {
            caption,
            picture: traced.picture(),
            version: self.version,
            failed_at: effects::failed_at(&self.run.outcome),
            heal_at: schedule.plan.phases.heal_at.as_nanos(),
            interventions: schedule.interventions.iter().enumerate().map(intervention).collect(),
            faults: self.planned_faults(),
            can_undo: !self.earlier.is_empty(),
        }
    }

    pub(super) fn planned_faults(&self) -> Vec<Value> {
        let schedule = &self.run.schedule;
        let faults = schedule.plan.faults.iter().map(|scheduled| {
            let text = scheduled.fault.describe(&|node| schedule.node_name(node));
            let planned = schedule.describe_fault(scheduled);
            json!({ "text": text, "at": scheduled.at.as_nanos(), "planned": planned })
        });
        faults.collect()
    }

    /// Writes the run into a new folder. Returns its repro file, and the command that replays that.
    pub(super) fn save(&self) -> io::Result<(PathBuf, String)> {
        let Run { schedule, outcome } = &self.run;
        let name = schedule.run_name().file_name(schedule.origin().0);
        let mut folders = (1..).map(|number| self.out.join(format!("{name}-steered-{number}")));
        let folder = folders.find(|folder| !folder.exists()).expect("the numbers have no end");
        campaign::write_run(&folder, &**schedule, outcome, &build_info::current())?;
        let repro = folder.join("repro.toml");
        let command = program_name::adapt(schedule.replay_command(&repro));
        Ok((repro, command))
    }
}

impl Run {
    pub(super) fn of(schedule: Arc<Steered>) -> Result<Run, Error> {
        Ok(Run { outcome: schedule.run(RunFor::Trace)?, schedule })
    }

    /// `remark` ends its title.
    pub(super) fn traced(&self, remark: &str) -> TracedRun<'_> {
        let Run { schedule, outcome } = self;
        let history = outcome.history.as_ref().expect("a run of the store has clients");
        let finding = outcome.failure.as_ref().map(|failure| failure.finding(history));
        let title = format!("{}, {}{remark}", schedule.origin().0, schedule.run_name());
        TracedRun::new(title, history, &outcome.trace, finding)
    }
}
