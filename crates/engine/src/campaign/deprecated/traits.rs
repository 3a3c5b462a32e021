//! The released traits.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;

use quorate_history::Error;
use quorate_history::user_text::shell_path;

use crate::campaign::{
    BranchPoint, Counted, Coverage, Expected, Failure, Fork, Happening, Limits, LineHits, Outcome,
    Program, RunName, RunOptions, RunRequest, ShrinkLimits, Shrinker, Size, SourceCoverage,
};
use crate::trace::TraceEvent;
use crate::{NodeId, ScheduledFault, Seed};

/// A source of schedules: a scenario, a fuzzed system, a cluster of programs.
#[deprecated(note = "use `subject::Subject`")]
pub trait Subject: Send + Sync {
    /// The complete input of one run.
    type Schedule: Schedule;

    /// The subject's name in reports and folders.
    fn name(&self) -> &str;

    /// The schedule of a seed: the same one each time.
    fn schedule(&self, seed: Seed) -> Self::Schedule;

    /// A digest of the subject's definition. Resuming and merging use it to detect changes.
    fn digest(&self) -> String {
        String::new()
    }

    /// The marks and faults that a campaign has to reach.
    fn must_reach(&self) -> Vec<String> {
        Vec::new()
    }

    /// The campaign's limits for this subject.
    fn limits(&self) -> Limits {
        Limits::default()
    }

    /// The factor for [`Limits::hang_after`], for a seed with an unusually long schedule.
    fn hang_factor(&self, _seed: Seed) -> u32 {
        1
    }

    /// Whether a [search](crate::campaign::Search) chooses its runs. Their outcomes then need
    /// [features](Outcome::features), and the subject has to [fork](Subject::fork).
    fn is_guided(&self) -> bool {
        false
    }

    /// A schedule that repeats `parent` up to the fork's branch point, and then goes on as `seed`
    /// draws. `None` if an unguided run of this seed needs another start than the parent's.
    fn fork(&self, _parent: &Self::Schedule, _fork: &Fork, _seed: Seed) -> Option<Self::Schedule> {
        None
    }

    /// Whether [`Subject::fork`] never returns `None`. The search then plans runs without drawing
    /// their schedules, which leaves a slow draw to the threads that can be cancelled.
    #[doc(hidden)]
    fn shares_any_start(&self) -> bool {
        false
    }

    /// Finds the source files for the lines that all runs have executed.
    #[doc(hidden)]
    fn source_coverage(&self, _hits: &LineHits) -> SourceCoverage {
        SourceCoverage::default()
    }

    /// The coverage of one of [`Outcome::programs`], by the ids of the features that runs had.
    fn coverage(&self, _program: &str, _is_reached: &dyn Fn(u64) -> bool) -> Option<Coverage> {
        None
    }
}

/// One run as data, which can be run, shrunk and saved without its [`Subject`].
#[deprecated(note = "use `subject::{Schedule, Store, Shrink, Describe}`")]
pub trait Schedule: Clone + PartialEq + Send + Sync {
    /// The kind of subject, by which a repro file finds the code that reads it.
    const SUBJECT: &'static str;
    /// The values of `schedule.format` that a repro file may have, if it has the field.
    const FORMATS: RangeInclusive<u32> = 1..=1;
    /// The name of the schedule's file in a failure's folder, without `.toml`.
    const FILE: &'static str = "repro";
    /// Those of [`Outcome::files`] that a report points to: a label and the name of each.
    const NAMED_FILES: &'static [(&'static str, &'static str)] = &[];
    /// The other names that a run may add to its folder: of files, and of the folders of
    /// [variants](Schedule::try_variants). They are removed before another run is written there.
    #[doc(hidden)]
    const OTHER_FILES: &'static [&'static str] = &[];
    /// Whether the first attempt of [`Schedule::shrink`] is the unchanged schedule, since it needs more
    /// of that run than its outcome.
    #[doc(hidden)]
    const SHRINK_RUNS_ORIGINAL: bool = false;
    /// The usual reasons why two runs of one schedule differ.
    const NONDETERMINISM: &'static str = "the order of a HashMap or HashSet; a real clock; random \
        numbers that do not come from the seed; threads; real files or sockets; state that \
        outlives a run, in a static or a thread_local";

    /// The subject's name, and the seed that generated the schedule.
    fn origin(&self) -> (&str, Seed);

    /// The name of its run in reports and folders.
    fn run_name(&self) -> RunName {
        RunName::Seed(self.origin().1)
    }

    /// The same schedule under a name that a campaign gives it. The schedules of a
    /// [guided](Subject::is_guided) subject should keep it, since their seeds do not tell them apart.
    #[must_use]
    fn with_run_name(self, _name: RunName) -> Self {
        self
    }

    /// Runs the schedule, and judges the run.
    ///
    /// # Errors
    /// Why the schedule cannot be run. An error ends the campaign. A slow run also ends with an
    /// error once its [`Cancellation`](crate::Cancellation) is due.
    fn run(self: &Arc<Self>, options: RunOptions) -> Result<Outcome, String>;

    /// Like [`Schedule::run`], with an error that can have a remedy. Campaigns call this method. A
    /// schedule that implements it lets `run` call it, and display the error.
    ///
    /// # Errors
    /// Like [`Schedule::run`].
    fn try_run(self: &Arc<Self>, options: RunOptions) -> Result<Outcome, Error> {
        self.run(options).map_err(Error::new)
    }

    /// Like [`Schedule::run`] for a search: it may begin at a checkpoint, and it collects
    /// [features](Outcome::features). It need not report those with the `common` ids.
    ///
    /// # Errors
    /// Like [`Schedule::run`].
    fn explore(self: &Arc<Self>, _common: BTreeSet<u64>) -> Result<Outcome, String> {
        self.run(RunOptions::default())
    }

    /// Like [`Schedule::explore`], with an error that can have a remedy. Searches call this method.
    ///
    /// # Errors
    /// Like [`Schedule::run`].
    fn try_explore(self: &Arc<Self>, common: BTreeSet<u64>) -> Result<Outcome, Error> {
        self.explore(common).map_err(Error::new)
    }

    /// Like [`Schedule::try_explore`], for a schedule that needs no copy of the set.
    #[doc(hidden)]
    fn try_explore_shared(self: &Arc<Self>, common: &Arc<BTreeSet<u64>>) -> Result<Outcome, Error> {
        self.try_explore(BTreeSet::clone(common))
    }

    /// Hands a task of this thread, which is one of so many `jobs`, to a
    /// [`Runner`](crate::campaign::Runner) in another process. `None` if the thread has to do it.
    /// [`Schedule::drop_checkpoints`] ends that process.
    #[doc(hidden)]
    fn run_in_job_process(
        self: &Arc<Self>,
        _request: &RunRequest,
        _jobs: usize,
    ) -> Option<Result<Counted, Error>> {
        None
    }

    /// This thread's checkpoints of the schedule's subject, each with the seed of the run that has
    /// left it.
    #[doc(hidden)]
    fn checkpoints(&self) -> Vec<(Seed, BranchPoint)> {
        Vec::new()
    }

    /// Repeats a run that has ended with an error, and returns its trace and its files up to there.
    #[doc(hidden)]
    fn run_until_error(self: &Arc<Self>) -> Option<Outcome> {
        None
    }

    /// The schedule without a costly end that few failures need. A campaign runs that first, and the
    /// whole only if it does not pass.
    #[doc(hidden)]
    fn abridged(&self) -> Option<Self> {
        None
    }

    /// The schedule's faults.
    fn faults(&self) -> &[ScheduledFault];

    /// The schedule's faults, for the shrinker.
    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault>;

    /// The contents of the schedule's file: usually [`repro::to_text`](crate::campaign::repro::to_text).
    fn to_text(&self, expected: &Expected) -> String;

    /// The schedule as a file in `folder` holds it. A schedule that names other files makes their
    /// paths relative here.
    #[must_use]
    fn saved_in(&self, _folder: &Path) -> Cow<'_, Self> {
        Cow::Borrowed(self)
    }

    /// Undoes [`Schedule::saved_in`] for a schedule that was read from `file`.
    #[must_use]
    fn read_from(self, _file: &Path) -> Self {
        self
    }

    /// The number of the schedule's entries.
    fn size(&self) -> Size {
        Size { faults: self.faults().len(), changes: 0, operations: 0 }
    }

    /// Describes the schedule's entries, one per line.
    fn describe(&self) -> Vec<String> {
        self.faults().iter().map(|fault| self.describe_fault(fault)).collect()
    }

    /// A copy that describes its entries with the times of this run's trace. `None` if the
    /// schedule's own times are those already.
    #[doc(hidden)]
    fn on_clock_of(&self, _run: &Outcome) -> Option<Self> {
        None
    }

    /// One of the schedule's faults in words, with its time.
    #[doc(hidden)]
    fn describe_fault(&self, fault: &ScheduledFault) -> String {
        fault.describe(&|node| self.node_name(node))
    }

    /// The name of a node in the descriptions of faults.
    fn node_name(&self, node: NodeId) -> String {
        node.to_string()
    }

    /// Replaces `n0`, `n1` and so on in a text, for a schedule whose nodes have other names.
    #[deprecated(note = "implement `node_name`")]
    fn with_node_names(&self, text: &str) -> String {
        text.to_owned()
    }

    /// Tries smaller schedules than the shrinker's best one.
    fn shrink(shrinker: &mut Shrinker<Self>) {
        shrinker.remove_faults();
        shrinker.shorten_faults();
    }

    /// Like [`Schedule::run`] for the shrinker: it may begin at a checkpoint, and leave new ones.
    ///
    /// # Errors
    /// Like [`Schedule::run`].
    fn rerun(self: &Arc<Self>) -> Result<Outcome, String> {
        self.run(RunOptions::default())
    }

    /// Runs the schedule with a whole trace. It may leave checkpoints for the twins that are run
    /// `next`.
    ///
    /// # Errors
    /// Like [`Schedule::run`].
    #[doc(hidden)]
    fn run_traced(self: &Arc<Self>, _next: &[&Self]) -> Result<Outcome, Error> {
        self.try_run(RunOptions { trace: true })
    }

    /// Runs one of those twins with a whole trace.
    ///
    /// # Errors
    /// Like [`Schedule::run`].
    #[doc(hidden)]
    fn run_twin(self: &Arc<Self>) -> Result<Outcome, Error> {
        self.run_traced(&[])
    }

    /// Frees the checkpoints that this thread's runs have left.
    fn drop_checkpoints() {}

    /// Runs a candidate of the shrinker. The run may stop once it can no longer fail like
    /// `failure`.
    ///
    /// # Errors
    /// Like [`Schedule::run`].
    fn run_candidate(self: &Arc<Self>, _failure: &Failure) -> Result<Outcome, String> {
        self.rerun()
    }

    /// Copies that each lack one entry other than a fault, with that entry in words; the last
    /// first.
    fn without_one_entry(&self) -> impl Iterator<Item = (String, Self)> {
        std::iter::empty()
    }

    /// The few events of a trace by which a report compares the failing run with a passing one.
    fn chronicle(_trace: &[TraceEvent]) -> Vec<Happening> {
        Vec::new()
    }

    /// The most steps of this trace that a report shows, if it needs its lines for something else.
    #[doc(hidden)]
    fn max_reported_steps(&self, _trace: &[TraceEvent]) -> Option<usize> {
        None
    }

    /// What runs of variants tell about the failure of this shrunk schedule, whose run had
    /// `outcome`. The report adds the text to the failure's message. The runs keep to `limits`, and
    /// may be [written](crate::campaign::write) below `folder`.
    ///
    /// # Errors
    /// The operating system's error when a file cannot be written.
    fn try_variants(
        &self,
        _outcome: &Outcome,
        _limits: ShrinkLimits,
        _folder: &Path,
        _program: &Program,
    ) -> io::Result<Option<String>> {
        Ok(None)
    }

    /// The key that groups the failures of one bug. A campaign investigates only the first of them,
    /// and shrinking keeps the key. Unless a schedule overrides this, the failures that quorate
    /// finds itself, such as panics and invalid histories, are grouped by their place or anomaly.
    fn signature(failure: &Failure) -> String {
        failure.signature()
    }

    /// The command that replays the schedule's file.
    fn replay_command(&self, file: &Path) -> String {
        format!("quorate replay {}", shell_path(file))
    }
}
