//! A replay of programs that has taken another course than the stored run: says why, and searches
//! near the stored schedule for its failure.
//!
//! # Limits
//!
//! Saying why needs the record of the host, which the repro files in `others` and those of 0.4.0
//! lack. Of the files that a run only looked for, the record has 128 that existed and 128 that did
//! not, the project's first, without sizes or times.

use std::time::Duration;

use clap::Args;
use quorate_base::Cancellation;
use quorate_base::counts::{count, plural};
use quorate_base::stopwatch::Stopwatch;
use quorate_base::units::RoundedNanos;
use quorate_base::user_text::{printable, shell_word};
use quorate_cli_core::flag_value_parsers::parse_duration;
use quorate_cli_core::interrupt::Interrupt;
use quorate_cli_core::output::{Output, Paint};
use quorate_cli_core::progress::Progress;
use quorate_engine::campaign::subject::Store as _;
use quorate_engine::campaign::{Expected, Failure, Outcome, RunName};
use quorate_run_core::{Change, Nearby, Plan, Recording, search_variants};
use quorate_run_crash::is_crash;
use serde_json::{Value, json};

use super::texts::Texts;

/// Without `--search-for`, a search ends after this many runs or this time. So a small program gets
/// its answer within seconds, and one as slow as Kafka still has some dozen runs.
const DEFAULT_RUNS: u32 = 200;
const DEFAULT_TIME: Duration = Duration::from_secs(300);
/// An update of the system can change hundreds of files.
const MAX_CHANGES_LISTED: usize = 6;
/// An archive lacks only a few values, but a repro file lacks those of a whole environment.
const MAX_VARIABLES_LISTED: usize = 8;

#[derive(Debug, Args)]
pub(super) struct SearchArgs {
    /// If the tested programs do not fail again, search variants of the stored schedule for this
    /// long [default: 200 runs, or 5 minutes]
    ///
    /// For a failure of 'quorate crash', the variants have the stored fault at each point of the
    /// command. Only the time limits their number.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    #[arg(conflicts_with_all = ["no_search", "seed", "until", "gdb", "strace"])]
    #[arg(help_heading = "If the failure does not repeat")]
    search_for: Option<Duration>,
    /// Do not search variants of the stored schedule
    #[arg(long, help_heading = "If the failure does not repeat")]
    no_search: bool,
    /// Run variant N of the stored schedule, as reported by an earlier search
    #[arg(long, value_name = "N", conflicts_with_all = ["seed", "search_for"])]
    #[arg(help_heading = "If the failure does not repeat")]
    pub(super) variant: Option<u32>,
}

/// What a repro file says about its run.
pub(super) struct Stored<'a> {
    pub(super) plan: &'a Plan,
    pub(super) expected: &'a Expected,
    pub(super) recording: Option<&'a Recording>,
}

/// Why a replay was not the stored run, and what has become of its failure.
pub(super) struct Divergence<'a> {
    stored: Stored<'a>,
    /// `None` without a recording.
    changes: Option<Vec<Change>>,
    /// Whether the stored run has failed, and the replay has not in the same way.
    has_lost_failure: bool,
    search: Option<(Nearby, Duration)>,
    /// Whether the search has tried the fault of a crash sweep at all points.
    has_swept: bool,
}

impl Stored<'_> {
    fn is_failure_of(&self, outcome: &Outcome) -> bool {
        let violation = outcome.failure.as_ref().map(|failure| &failure.violation);
        violation.is_some()
            && violation == self.expected.violation.as_ref()
            && self.recording.is_none_or(|recording| recording.has_case_of(outcome))
    }
}

impl<'a> Divergence<'a> {
    /// `None` if the replay was the stored run, as far as the file tells.
    pub(super) fn of(stored: Stored<'a>, replay: &Outcome) -> Option<Divergence<'a>> {
        let Expected { violation, trace_hash, .. } = stored.expected;
        let has_lost_failure = violation.is_some() && !stored.is_failure_of(replay);
        let has_diverged = match trace_hash.as_str() {
            "" => has_lost_failure,
            hash => hash != replay.trace_hash.to_string(),
        };
        has_diverged.then(|| Divergence {
            changes: stored.recording.map(|recording| recording.changes(stored.plan)),
            stored,
            has_lost_failure,
            search: None,
            has_swept: false,
        })
    }

    /// Runs variants of the stored schedule until one has its failure, if that was lost.
    pub(super) fn search(&mut self, args: &SearchArgs, interrupt: &Interrupt, output: &Output) {
        if !self.has_lost_failure || args.no_search {
            return;
        }
        let Texts { search_area, searched, .. } = Texts::of(self.stored.plan);
        output.message(format_args!("searching for the failure {search_area}; ^C ends the search"));
        let is_finite = is_crash(self.stored.plan);
        let runs = if args.search_for.is_some() || is_finite { u32::MAX } else { DEFAULT_RUNS };
        let time_limit = args.search_for.or(Some(DEFAULT_TIME));
        let progress = Progress::new(None);
        let show = |nearby: &Nearby| {
            let runs = nearby.runs.into();
            progress.update(runs, searched(runs));
        };
        let is_wanted = |outcome: &Outcome| self.stored.is_failure_of(outcome);
        let watch = Stopwatch::start();
        let nearby = interrupt.cancelling(|| {
            let stop = Cancellation::current();
            let end = Cancellation::when(move || stop.is_due() || watch.is_over(time_limit));
            end.scope(|| search_variants(self.stored.plan, runs, &is_wanted, &show))
        });
        let is_cut = interrupt.is_raised() || watch.is_over(time_limit);
        // A command that has no work left has no points, and may be as faulty as ever.
        let may_have_swept = nearby.runs > 0 && nearby.found.is_none() && !is_cut;
        // The search skips a variant that cannot run.
        self.has_swept = may_have_swept
            && interrupt.cancelling(|| self.stored.plan.variant_count())
                == Some(nearby.runs as usize);
        self.search = Some((nearby, watch.elapsed()));
    }

    /// The stored failure, if the search has found it again.
    pub(super) fn found(&self) -> Option<&Failure> {
        self.search.as_ref()?.0.found.as_ref().map(|(_, failure)| failure)
    }

    /// The lines that say what differs.
    pub(super) fn format_changes(&self) -> String {
        let changes = self.changes.as_deref().unwrap_or_default();
        let listed = changes.iter().take(MAX_CHANGES_LISTED);
        let mut lines = Vec::from_iter(listed.map(|it| printable(&it.to_string()).into_owned()));
        if let more @ 1.. = changes.len() - lines.len() {
            lines.push(format!("and {} more, which --format json lists", count(more as u64)));
        }
        if self.changes.is_none() {
            lines.push("perhaps a program or the machine, of which this file has no record".into());
        } else if lines.is_empty() {
            lines.push("nothing in the recorded files or the machine".into());
            lines.push("perhaps quorate, the schedule, or a file that the run did not read".into());
        }
        if !matches!(changes, [Change::Contents { .. }, ..]) {
            lines.extend(unstored_values(self.stored.plan));
        }
        format!("differs  {}\n", lines.join("\n         "))
    }

    /// What the search has found, and what to do. `replay` is the command that has led here.
    pub(super) fn format_search(&self, replay: &str, paint: Paint) -> String {
        let Some((nearby, took)) = &self.search else {
            let advice =
                "next     the failure may still be there; a plain replay searches for it\n";
            return if self.has_lost_failure { advice.to_owned() } else { String::new() };
        };
        let took = RoundedNanos(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX));
        let texts = Texts::of(self.stored.plan);
        let effort = format!("{}, in {took}", (texts.searched)(nearby.runs.into()));
        if let Some((number, failure)) = &nearby.found {
            let (scenario, _) = self.stored.plan.origin();
            let name = RunName::Variant(*number);
            let folder = shell_word(format!("out/{}", name.file_name(scenario)));
            let heading = (texts.heading)(failure, scenario, name);
            return format!(
                "search   {}: {effort}\n\n{heading}\n\n\
                 next     to save it: {replay} --variant {number} --out {folder}\n",
                paint.bold_red("found the failure again"),
            );
        }
        let mut text = format!("search   did not find the failure: {effort}\n");
        if let Some((number, failure)) = nearby.others.first() {
            text += &format!(
                "{}  {} failed in another way: {}\n         {replay} --variant {number}\n",
                paint.yellow("warning"),
                plural(nearby.others.len() as u64, "variant"),
                failure.headline(),
            );
        }
        if self.has_swept {
            return text
                + "next     the stored fault was tried at each point; a new sweep tries the other faults\n";
        }
        format!("{text}next     this does not prove a fix: {}\n", texts.further_search)
    }

    /// Adds its fields to the line of a replay.
    pub(super) fn add_to_json(&self, line: &mut Value) {
        let variant = |(number, failure): &(u32, Failure)| json!({ "variant": number, "violation": failure.violation, "message": failure.message });
        line["differs"] = json!(self.changes);
        if let Some((nearby, _)) = &self.search {
            line["search"] = json!({
                "runs": nearby.runs,
                "found": nearby.found.as_ref().map(variant),
                "others": Vec::from_iter(nearby.others.iter().map(variant)),
            });
        }
    }
}

/// Names the variables whose values come from whoever replays, so that no recording shows a change.
fn unstored_values(plan: &Plan) -> Option<String> {
    let names = plan.needed_variables();
    let which = match names.len() {
        0 => return None,
        1..=MAX_VARIABLES_LISTED => printable(&names.join(" or ")).into_owned(),
        many => format!("one of {many} variables"),
    };
    Some(format!("perhaps the value of {which}, which the run takes from your environment"))
}
