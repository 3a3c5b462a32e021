//! Lets the engine replay, describe and shrink a [`Steered`] schedule.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use quorate_base::Error;
use quorate_engine::campaign::subject::{self, Describe, RunFor, Shrink, Store};
use quorate_engine::campaign::watchdog::{MAX_STEP_TIME, run_watched};
use quorate_engine::campaign::{
    self, Expected, Happening, Outcome, Program, ShrinkLimits, Shrinker, Size,
};
use quorate_engine::trace::TraceEvent;
use quorate_engine::{NodeId, ScheduledFault, Seed};
use quorate_page::long_trace::Window;

use crate::campaign_adapter::{describe, impossible};
use crate::harm_search;
use crate::nodes::NodeKind;
use crate::run::{self, Steering, Tracing};
use crate::schedule::{Intervention, Schedule, Steered};

impl subject::Schedule for Steered {
    fn run(self: &Arc<Self>, purpose: RunFor<'_, Self>) -> Result<Outcome, Error> {
        self.run_tracing(Tracing::of(&purpose))
    }
}

impl Store for Steered {
    const SUBJECT: &'static str = "steer";
    const STEER_COMMAND: Option<&'static str> = Schedule::STEER_COMMAND;
    const OTHER_FILES: &'static [&'static str] = Schedule::OTHER_FILES;

    fn origin(&self) -> (&str, Seed) {
        self.plan.origin()
    }

    /// Without interventions it is the file of a schedule.
    #[inline]
    fn to_text(&self, expected: &Expected) -> String {
        match self.interventions.is_empty() {
            true => self.plan.to_text(expected),
            false => campaign::repro::encode(self, expected),
        }
    }
}

impl Shrink for Steered {
    fn faults(&self) -> &[ScheduledFault] {
        &self.plan.faults
    }

    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault> {
        &mut self.plan.faults
    }

    /// The nodes stay, since interventions name them.
    fn shrink(shrinker: &mut Shrinker<Steered>) {
        shrinker.remove_faults();
        shrinker.remove_from(|it| &mut it.interventions);
        shrinker.remove_from(|it| &mut it.plan.operator.operations);
        for client in 0..shrinker.best.plan.clients.len() {
            shrinker.remove_from(|it| &mut it.plan.clients[client].operations);
        }
        shrinker.shorten_faults();
    }

    fn without_one_entry(&self) -> impl Iterator<Item = (String, Steered)> {
        (0..self.interventions.len()).rev().map(|at| {
            let mut less = self.clone();
            (self.describe_intervention(&less.interventions.remove(at)), less)
        })
    }
}

impl Describe for Steered {
    fn size(&self) -> Size {
        let mut size = self.plan.size();
        for intervention in &self.interventions {
            match intervention {
                Intervention::Fault(_) | Intervention::Drop { .. } => size.faults += 1,
                Intervention::Request(_) | Intervention::Locker(_) => size.operations += 1,
                Intervention::Change(_) | Intervention::Proposal { .. } => size.changes += 1,
            }
        }
        size
    }

    fn describe(&self) -> Vec<String> {
        let mut lines = describe(&self.plan, &self.interventions);
        lines.splice(1..1, self.interventions.iter().map(|it| self.describe_intervention(it)));
        lines
    }

    fn node_name(&self, node: NodeId) -> String {
        let mut nodes = NodeKind::all(&self.plan);
        Steering::new(&self.interventions, &mut nodes);
        NodeKind::name_among(&nodes, node)
    }

    fn chronicle(trace: &[TraceEvent]) -> Vec<Happening> {
        Schedule::chronicle(trace)
    }

    fn try_variants(
        &self,
        outcome: &Outcome,
        limits: ShrinkLimits,
        folder: &Path,
        program: &Program,
    ) -> io::Result<Option<String>> {
        harm_search::report(self, outcome, limits, folder, program)
    }
}

impl Steered {
    /// Runs the schedule, and traces only what a window of these steps needs.
    ///
    /// # Errors
    /// If the schedule is not possible.
    #[doc(hidden)]
    pub fn run_for_window(&self, steps: Range<u64>) -> Result<Outcome, Error> {
        self.run_tracing(Tracing::Window { window: Window::of(steps), skipped: BTreeSet::new() })
    }

    fn run_tracing(&self, tracing: Tracing) -> Result<Outcome, Error> {
        let plan = Arc::new(self.plan.clone());
        let interventions = self.interventions.clone();
        run_watched(MAX_STEP_TIME, move || {
            let run = run::simulate_tracing(&plan, &interventions, tracing);
            run.map(Outcome::from).map_err(impossible)
        })
    }

    fn describe_intervention(&self, intervention: &Intervention) -> String {
        format!("at {}: {}", intervention.at(), intervention.describe(&|it| self.node_name(it)))
    }
}
