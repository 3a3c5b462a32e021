//! What a campaign asks of the system that it tests.

use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::{Expected, Failure, Happening, Outcome, RunOptions, ShrinkLimits, Shrinker, Size};
use crate::trace::TraceEvent;
use crate::{ScheduledFault, Seed};

/// A source of schedules: a scenario, a fuzzed system, a cluster of programs.
pub trait Subject: Send + Sync {
    /// All that one of its runs depends on.
    type Schedule: Schedule;

    /// Its name in reports and folders.
    fn name(&self) -> &str;

    /// The schedule of a seed: the same one each time.
    fn schedule(&self, seed: Seed) -> Self::Schedule;

    /// Tells it from a changed subject of the same name, when campaigns are resumed or merged.
    fn digest(&self) -> String {
        String::new()
    }

    /// The marks and faults that a campaign has to reach.
    fn must_reach(&self) -> Vec<String> {
        Vec::new()
    }

    /// How much a campaign spends on it.
    fn limits(&self) -> Limits {
        Limits::default()
    }

    /// How many times [`Limits::hang_after`] the run of a seed may take, if its schedule is unusually long.
    fn hang_factor(&self, _seed: Seed) -> u32 {
        1
    }
}

/// How much a campaign spends on a subject. The defaults suit runs of some milliseconds.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Limits {
    /// A run that takes longer in real time, with its repetitions, hangs.
    pub hang_after: Duration,
    /// One passing run in this many is run twice, and none for 0. A failing run always is.
    pub twice_in: u64,
    /// A batch of this many seeds goes on while it [falls short](super::ScenarioReport::falls_short).
    pub extend_from: u64,
    /// The limits for shrinking a failure while the campaign runs.
    pub shrink: ShrinkLimits,
}

impl Default for Limits {
    fn default() -> Limits {
        let hang_after = Duration::from_secs(120);
        Limits { hang_after, twice_in: 20, extend_from: 200, shrink: ShrinkLimits::default() }
    }
}

/// One run as data, which can be run, made smaller and written down without its [`Subject`].
pub trait Schedule: Clone + PartialEq + Send + Sync {
    /// The kind of subject, by which a repro file finds the code that reads it.
    const SUBJECT: &'static str;
    /// The values of `schedule.format` that a repro file may have, if it has the field.
    const FORMATS: RangeInclusive<u32> = 1..=1;
    /// The name of its file in a failure's folder, without `.toml`.
    const FILE: &'static str = "repro";
    /// Those of [`Outcome::files`] that a report points to: a label and the name of each.
    const NAMED_FILES: &'static [(&'static str, &'static str)] = &[];
    /// The usual reasons for which two of its runs differ.
    const NONDETERMINISM: &'static str = "the order of a HashMap or HashSet; a real clock; random \
        numbers that do not come from the seed; threads; real files or sockets; state that outlives \
        a run, in a static or a thread_local";

    /// The name of its subject, and the seed that drew it.
    fn origin(&self) -> (&str, Seed);

    /// Carries the run out, and judges it.
    ///
    /// # Errors
    /// Why it cannot be run at all, and after `; ` what to do. That ends a campaign.
    fn run(self: &Arc<Self>, options: RunOptions) -> Result<Outcome, String>;

    /// Its faults.
    fn faults(&self) -> &[ScheduledFault];

    /// Its faults, for the shrinker.
    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault>;

    /// The text of its file: usually [`repro::to_text`](super::repro::to_text).
    fn to_text(&self, expected: &Expected) -> String;

    /// The number of its entries.
    fn size(&self) -> Size {
        Size { faults: self.faults().len(), changes: 0, operations: 0 }
    }

    /// Its entries for people, a line each.
    fn describe(&self) -> Vec<String> {
        self.faults().iter().map(ToString::to_string).collect()
    }

    /// Tries smaller schedules than the shrinker's best one.
    fn shrink(shrinker: &mut Shrinker<Self>) {
        shrinker.remove_faults();
        shrinker.shorten_faults();
    }

    /// Runs it for the shrinker, which needs no more than it takes to fail like `failure`.
    ///
    /// # Errors
    /// Like [`Schedule::run`].
    fn run_candidate(self: &Arc<Self>, _failure: &Failure) -> Result<Outcome, String> {
        self.run(RunOptions::default())
    }

    /// Copies that each lack one entry other than a fault, with that entry in words; the last first.
    fn without_one_entry(&self) -> impl Iterator<Item = (String, Self)> {
        std::iter::empty()
    }

    /// The few events of a trace by which a report compares the failing run with a passing one.
    fn chronicle(_trace: &[TraceEvent]) -> Vec<Happening> {
        Vec::new()
    }

    /// What the failures of one bug have in common: a campaign investigates only the first of them.
    fn signature(failure: &Failure) -> String {
        failure.signature()
    }

    /// The command that runs its file again.
    fn replay_command(&self, file: &Path) -> String {
        format!("quorate replay {}", file.display())
    }
}
