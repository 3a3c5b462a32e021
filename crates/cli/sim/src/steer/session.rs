//! The run that is being steered, and its earlier versions.

use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use quorate_base::{Error, program_name};
use quorate_cli_core::build_info;
use quorate_engine::WorldTime;
use quorate_engine::campaign::subject::{Describe as _, RunFor, Schedule as _, Store as _};
use quorate_engine::campaign::{self, Outcome};
use quorate_page::long_trace::{Focus, MAX_WHOLE_STEPS, StepTimes, Window};
use quorate_page::picture::{Caption, Picture};
use quorate_page::trace::TraceEvent;
use quorate_page::{Finding, TracedRun};
use quorate_sim::schedule::{Intervention, Steered};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::effects;

/// Of a long run, the page gets this many steps in full. They are about a second of a busy cluster.
const WINDOW_STEPS: u64 = 4_000;

pub(super) struct Session {
    pub(super) run: Run,
    /// The schedule before each edit.
    earlier: Vec<Arc<Steered>>,
    /// The number of edits so far.
    pub(super) version: u64,
    out: PathBuf,
}

/// A schedule, and its outcome, whose trace has what a window needs.
pub(super) struct Run {
    pub(super) schedule: Arc<Steered>,
    pub(super) outcome: Outcome,
    pub(super) window: Range<u64>,
    times: StepTimes,
    shown: Vec<TraceEvent>,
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
    /// If the picture lacks steps, the first and the last time between which it has all.
    #[serde(skip_serializing_if = "Option::is_none")]
    in_full: Option<(u64, u64)>,
}

impl Session {
    pub(super) fn new(schedule: Steered, out: PathBuf) -> Result<Session, Error> {
        let mut run = Run::of(Arc::new(schedule), 0..MAX_WHOLE_STEPS)?;
        if run.times.is_long() && run.outcome.failure.is_some() {
            let TracedRun { finding, history, .. } = run.traced("");
            let window = run.window_at(Some(Focus::of(finding.as_ref(), history).at));
            run = Run::of(Arc::clone(&run.schedule), window)?;
        }
        if run.outcome.trace.iter().all(|event| event.member.is_none()) {
            return Err(Error::with_remedy(
                "this run fails in the drill of a single component, before a cluster starts",
                "open the page of its failure instead",
            ));
        }
        Ok(Session { run, earlier: Vec::new(), version: 0, out })
    }

    /// Moves the window of a long run.
    pub(super) fn look_at(&mut self, time: u64) -> Result<(), String> {
        let window = self.run.window_at(Some(time));
        self.run = Run::of(Arc::clone(&self.run.schedule), window).map_err(|error| error.what)?;
        Ok(())
    }

    /// Changes nothing if the result cannot be run. The page goes on from `time`.
    pub(super) fn edit(&mut self, edit: Edit, time: Option<u64>) -> Result<(), String> {
        let window = self.run.window_at(time);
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
                self.run = Run::of(earlier, window).map_err(|error| error.to_string())?;
                self.version += 1;
                return Ok(());
            }
        }
        // The remedy is about a file.
        let run = Run::of(Arc::new(schedule), window).map_err(|error| error.what)?;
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
            in_full: self.run.in_full(),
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
        let schedule = &self.run.schedule;
        let outcome = &schedule.run(RunFor::Folder).map_err(io::Error::other)?;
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
    pub(super) fn of(schedule: Arc<Steered>, window: Range<u64>) -> Result<Run, Error> {
        let outcome = schedule.run_for_window(window.clone())?;
        // An edit may have made a long run short.
        if outcome.events <= MAX_WHOLE_STEPS && window != (0..MAX_WHOLE_STEPS) {
            return Run::of(schedule, 0..MAX_WHOLE_STEPS);
        }
        let times = outcome.earlier_events.times_with(&outcome.trace);
        let shown = Window::of(window.clone()).cut(outcome.trace.iter().cloned());
        Ok(Run { schedule, outcome, window, times, shown })
    }

    /// The window for this time in the next run, which resembles this one; by default the same.
    fn window_at(&self, time: Option<u64>) -> Range<u64> {
        match time.filter(|_| self.times.is_long()) {
            Some(time) => self.times.around(time, WINDOW_STEPS / 2, WINDOW_STEPS),
            None => self.window.clone(),
        }
    }

    fn in_full(&self) -> Option<(u64, u64)> {
        let times = (self.times.time_of(self.window.start), self.times.time_of(self.window.end));
        self.times.is_long().then_some(times)
    }

    /// `remark` ends its title.
    pub(super) fn traced(&self, remark: &str) -> TracedRun<'_> {
        let Run { schedule, outcome, shown, .. } = self;
        let history = outcome.history.as_ref().expect("a run of the store has clients");
        let mut finding = outcome.failure.as_ref().map(|failure| failure.finding(history));
        if let Some((finding, (from, to))) = finding.as_mut().zip(self.in_full()) {
            let shows_at = Focus::of(Some(finding), history).at;
            // The trace lacks the steps of a wrong answer there, so only its time leads to it.
            if !(from..to).contains(&shows_at) {
                finding.at = Some(shows_at);
                finding.operations.clear();
            }
        }
        let title = format!("{}, {}{remark}", schedule.origin().0, schedule.run_name());
        TracedRun::new(title, history, shown, finding)
    }
}
