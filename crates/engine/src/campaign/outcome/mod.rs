//! The outcome of a run, whatever its subject is.

pub(super) mod blame;
pub(super) mod calls;
pub(super) mod failure;
pub(super) mod fault_points;
pub(super) mod findings;
pub(super) mod foreign_text;
pub(super) mod fork;
pub(super) mod inherited;
pub(super) mod mark;
pub(super) mod measurements;
pub(super) mod signature;

use std::collections::BTreeMap;

use quorate_history::{EventKind, History, OperationId, Step};
use quorate_page::long_trace::PackedEvents;

use self::findings::RunFindings;
use super::{Failure, Feature, Findings, Inherited, LineHits, PointsOfRun, Signature};
use crate::trace::TraceEvent;
use crate::{Nanos, System, TraceHash, World, WorldTime};

/// The mark that counts the operations which were answered.
pub const ANSWERED: &str = "operation-answered";
/// [`Outcome::empty`] of a run in which no server has started.
pub const NO_SERVER: &str = "no server booted";
/// [`Outcome::empty`] of a run whose clients never heard from the system again.
pub const NO_ANSWER: &str = "no operation was answered after the faults ended";
/// [`Outcome::empty`] of a run that had no history, assertion or command to judge.
pub const NO_CHECK: &str = "nothing was checked";
/// The entry of [`Outcome::faults`] that counts the nodes which were down at the end of a run.
pub const STAYED_DOWN: &str = "stayed_down";
/// The entry of [`Outcome::faults`] for a run that went otherwise with a shortcut, such as a
/// checkpoint, than without.
pub const CHECKPOINT_DIFFERED: &str = "checkpoint_differed";
/// [`Outcome::empty`] of a run whose history the checker could not decide.
pub const UNDECIDED: &str = "the history stayed undecided";

/// The records to keep of a run besides its verdict.
#[derive(Clone, Copy, Debug, Default)]
pub struct RunOptions {
    /// Keep a line for each step.
    pub trace: bool,
}

/// The outcome of a run. A subject begins with the default, or with [`Outcome::of_world`].
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Outcome {
    /// The run's failure, if it has one.
    pub failure: Option<Failure>,
    /// The hash of the run's steps. Two runs of one schedule must have the same.
    pub trace_hash: TraceHash,
    /// Steps taken.
    pub events: u64,
    /// The simulated time that has passed.
    pub lived: Nanos,
    /// Faults that took effect, and their effects, by name.
    pub faults: BTreeMap<String, u64>,
    /// The marks that the run reached, and how often. With a count of 0 the run declares a mark
    /// that some run of the campaign has to reach.
    pub marks: BTreeMap<String, u64>,
    /// Operations that clients invoked.
    pub operations: u64,
    /// Why the run has tested too little to count, if it has.
    pub empty: Option<&'static str>,
    /// The history, as the clients saw it.
    pub history: Option<History>,
    /// The operations that refute the history.
    pub refuting: Vec<OperationId>,
    /// The run's events, if they were asked for.
    pub trace: Vec<TraceEvent>,
    /// The events before those, if a long run of the store is traced only for its folder.
    #[doc(hidden)]
    pub earlier_events: PackedEvents,
    /// Which of the schedule's faults took effect; empty if that is not known.
    pub took_effect: Vec<bool>,
    /// Further files for the folder of a traced run: the path within it, and the contents.
    pub files: Vec<(String, Vec<u8>)>,
    /// What a run [for a search](super::subject::RunFor::Search) did since its last fork, each
    /// thing once.
    pub features: Vec<Feature>,
    /// The programs whose code is among the features, for their [coverage](super::subject::Guide).
    pub programs: Vec<String>,
    /// The part of the counts above that a fork has from its parent.
    #[doc(hidden)]
    pub inherited: Inherited,
    /// The time of the trace from which the schedule's times count.
    #[doc(hidden)]
    pub schedule_began: WorldTime,
    /// Whether the run began at a checkpoint.
    pub is_from_checkpoint: bool,
    /// Whether programs ran within the simulator's own process.
    #[doc(hidden)]
    pub had_residents: bool,
    /// What a traced run has noted of its surroundings, for the table `[recorded]` of its repro file.
    #[doc(hidden)]
    pub recorded: toml::Table,
    /// What the run has passed through, beside its features.
    #[doc(hidden)]
    pub visited: Visited,
    /// How the run has ended, if that matters to [abridging](super::subject::Schedule::abridged).
    #[doc(hidden)]
    pub cut_short: Option<CutShort>,
    /// The front end's [`Findings`].
    pub(crate) findings: Option<RunFindings>,
}

/// Where a run has been since its last fork.
#[derive(Debug, Default)]
pub struct Visited {
    /// Where it could have had a fault, and where it had one.
    pub fault_points: PointsOfRun,
    /// The project's own lines that it has executed.
    pub line_hits: LineHits,
    /// For how long faults were injected.
    pub fault_time: Nanos,
}

/// An end of a run that abridging cannot have caused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CutShort {
    /// It has come before the part that abridging changes.
    Early,
    /// Later, a program has ended in a way that nothing excuses.
    ByCrash,
}

impl Outcome {
    /// Whether the run has saved work in a way that a run [for a verdict](super::subject::RunFor::Verdict)
    /// does not. If the two differ, the latter counts.
    #[doc(hidden)]
    #[must_use]
    pub fn took_shortcut(&self) -> bool {
        self.is_from_checkpoint || self.had_residents
    }

    /// The outcome as far as the world knows it, without a history.
    pub fn of_world<S: System>(world: &mut World<S>, failure: Option<Failure>) -> Outcome {
        Outcome {
            failure,
            trace_hash: world.trace_hash(),
            events: world.steps(),
            lived: world.now().since(WorldTime::ZERO),
            faults: owned_names(world.counters().faults()),
            marks: owned_names(world.marks()),
            trace: world.take_events(),
            took_effect: world.faults().map(|(_, took_effect)| took_effect).collect(),
            ..Outcome::default()
        }
    }

    /// Replaces the run's failure. The last event of the trace says from now on what the failure is
    /// about, so the trace has to be complete.
    #[doc(hidden)]
    pub fn set_failure(&mut self, failure: Option<Failure>) {
        self.failure = failure.map(Failure::classified);
        if let Some(last) = self.trace.last_mut() {
            last.failure = self.failure.as_ref().map(|it| it.about.clone()).unwrap_or_default();
        }
    }

    /// What the run has found for its front end.
    #[doc(hidden)]
    #[must_use]
    pub fn findings<F: Findings>(&self) -> F {
        self.findings.as_ref().map(RunFindings::get).unwrap_or_default()
    }

    /// Hands findings to the front end, and writes the marks that a campaign's JSON has for them.
    #[doc(hidden)]
    pub fn add_findings<F: Findings>(&mut self, mut findings: F) {
        findings.merge(self.findings());
        self.marks.extend(findings.to_marks());
        self.findings = Some(RunFindings::Own(Box::new(findings)));
    }

    /// Adds lines to the message of the run's failure, which keeps its signature.
    #[doc(hidden)]
    pub fn add_to_message(&mut self, lines: &str) {
        self.failure = self.failure.take().map(Failure::classified);
        if let Some(failure) = &mut self.failure {
            failure.message += lines;
        }
    }

    /// Whether the run has exactly this failure, with or without what its trace has added.
    pub(crate) fn repeats(&self, failure: &Failure) -> bool {
        self.failure.clone().is_some_and(|own| own == *failure || own.untraced() == *failure)
    }

    /// The signature of the run's failure.
    #[doc(hidden)]
    #[must_use]
    pub fn signature(&self) -> Option<Signature> {
        self.failure.as_ref().map(Failure::signature)
    }

    /// The key under which a campaign groups the run's failure: the schedule's
    /// [own](super::subject::Schedule::group), or else the signature.
    pub(super) fn group(&self, own: fn(&Failure) -> Option<String>) -> Option<String> {
        own(self.failure.as_ref()?).or_else(|| Some(self.signature()?.to_string()))
    }

    /// Takes in the clients' history, and judges it unless the run has failed already. Without an
    /// answer after `faults_end` the run is [empty](NO_ANSWER).
    pub fn judge(&mut self, history: History, faults_end: WorldTime) {
        let answers = history.events().iter().filter_map(|event| match event.kind {
            EventKind::Operation { step: Step::Ok(_), .. } => Some(event.time.0),
            _ => None,
        });
        let count = Some(answers.clone().count() as u64).filter(|count| *count > 0);
        self.marks.extend(count.map(|count| (ANSWERED.to_owned(), count)));
        let inherited = answers.clone().take_while(|time| *time < self.inherited.lived.as_nanos());
        self.inherited.marks.insert(ANSWERED.to_owned(), inherited.count() as u64);
        if answers.max().is_none_or(|last| last < faults_end.as_nanos()) {
            self.empty.get_or_insert(NO_ANSWER);
        }
        self.operations = history.operations() as u64;
        if self.failure.is_none()
            && let Some((failure, refuting)) = Failure::of_history(&history)
        {
            self.set_failure(Some(failure.at(WorldTime::ZERO + self.lived, self.events)));
            self.refuting = refuting;
        }
        self.history = Some(history);
    }
}

/// Converts the names of counts to `String`s, as an [`Outcome`] needs them.
pub fn owned_names(counts: BTreeMap<&str, u64>) -> BTreeMap<String, u64> {
    counts.into_iter().map(|(name, count)| (name.to_owned(), count)).collect()
}
