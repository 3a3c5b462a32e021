//! The `Judge` builder: its options, and the choice between the streaming and the in-memory check.

use std::borrow::Cow;
use std::io::BufRead;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use quorate_base::Error;
use quorate_checker::Verdict;
use quorate_history::{Consistency, FileFormat, History, Model, Remarks, Value, WorkloadKind};

use crate::by_consistency_level;
use crate::by_model::{self, WantedEvidence};
use crate::input::{self, name_of};
use crate::judgement::Judgement;
use crate::limits::Limits;
use crate::memory_budget::MemoryBudget;
use crate::streaming;
use crate::tried_changes::{TriedChanges, have_balances_changed};
use crate::verdict_scope::{Coverage, Scope};

/// Judges histories. Its options are those of `quorate check`; `None` stands for an option's
/// default.
#[derive(Clone, Default)]
#[must_use]
pub struct Judge<'a> {
    format: Option<FileFormat>,
    model: Option<Model>,
    consistency: Option<Consistency>,
    workload: Option<WorkloadKind>,
    initial: Option<Value>,
    limits: Limits<'a>,
    wanted: WantedEvidence,
}

impl<'a> Judge<'a> {
    /// Judges as `quorate check` does without options.
    pub fn new() -> Self {
        Self::default()
    }

    /// Judges at this level, instead of the one that the history's header names or else the strict
    /// one.
    pub fn consistency(mut self, level: impl Into<Option<Consistency>>) -> Self {
        self.consistency = level.into();
        self
    }

    /// Reads this format, instead of the one that the content shows.
    pub fn format(mut self, format: impl Into<Option<FileFormat>>) -> Self {
        self.format = format.into();
        self
    }

    /// Refuses histories of any other model.
    pub fn model(mut self, model: impl Into<Option<Model>>) -> Self {
        self.model = model.into();
        self
    }

    /// Judges a Jepsen test as this workload, instead of the one that its operations show.
    pub fn workload(mut self, workload: impl Into<Option<WorkloadKind>>) -> Self {
        self.workload = workload.into();
        self
    }

    /// Lets registers start with this value.
    pub fn initial(mut self, value: impl Into<Option<Value>>) -> Self {
        self.initial = value.into();
        self
    }

    /// Lets each search take this many steps, instead of a million.
    pub fn steps(mut self, steps: impl Into<Option<u64>>) -> Self {
        self.limits.steps = steps.into();
        self
    }

    /// Lets each search use this many bytes, instead of 256 MiB.
    pub fn memory(mut self, bytes: impl Into<Option<u64>>) -> Self {
        self.limits.memory_bytes = bytes.into();
        self
    }

    /// Limits the search by time instead of by steps. `clock` tells the time since any fixed
    /// moment, as `|| start.elapsed()` does. The verdict may then differ from machine to machine.
    pub fn timeout(
        mut self,
        limit: impl Into<Option<Duration>>,
        clock: &'a dyn Fn() -> Duration,
    ) -> Self {
        self.limits.timeout = limit.into().map(|limit| (limit, clock));
        self
    }

    /// Gives up, with an unknown verdict, once another thread has set this flag.
    pub fn interrupt(mut self, flag: &'a AtomicBool) -> Self {
        self.limits.interrupt = Some(flag);
        self
    }

    /// Reduces an invalid history to a minimal [counterexample](Judgement::counterexample).
    pub fn minimize(mut self, is_wanted: bool) -> Self {
        self.wanted.counterexample = is_wanted;
        self
    }

    /// Adds to the JSON of a valid history an order in which everything may have taken effect.
    pub fn witness(mut self, is_wanted: bool) -> Self {
        self.wanted.witness = is_wanted;
        self
    }

    /// Looks for a [proof](Judgement::proof) of the verdict.
    pub fn certificate(mut self, is_wanted: bool) -> Self {
        self.wanted.certificate = is_wanted;
        self
    }

    /// Judges a file, standard input (`-`), or the folder of a report of etcd's robustness tests.
    /// The verdict is unknown if the history has to be held as a whole, and the free memory is too
    /// small.
    ///
    /// # Errors
    /// If it is no history, or an option does not apply to it.
    pub fn file(&self, file: impl AsRef<Path>) -> Result<Judgement, Error> {
        self.file_within(file.as_ref(), MemoryBudget::free)
    }

    fn file_within(&self, file: &Path, budget: fn() -> MemoryBudget) -> Result<Judgement, Error> {
        // A stream's reading counts against the time limit, so with one it is the last resort.
        let has_timeout = self.limits.timeout.is_some();
        if !has_timeout && let Some(streamed) = self.stream(file)? {
            return Ok(streamed);
        }
        let read = |budget, remarks: &mut _| {
            input::read_noting(file, self.format, self.workload, budget, remarks)
        };
        let mut judged = self.read(name_of(file), budget(), read)?;
        let is_too_large = judged.scope.model.is_none();
        if is_too_large {
            if has_timeout && let Some(streamed) = self.stream(file)? {
                return Ok(streamed);
            }
            (judged.scope.model, judged.scope.operations) = streaming::measure(file)?;
        }
        Ok(judged)
    }

    /// Judges the contents of a file from a reader. Reports and errors call it `name`.
    ///
    /// # Errors
    /// Like [`Judge::file`].
    pub fn text(&self, name: &str, text: impl BufRead) -> Result<Judgement, Error> {
        let read = |budget, remarks: &mut _| {
            input::read_from(name, text, self.format, self.workload, budget, remarks)
        };
        self.read(name.to_owned(), MemoryBudget::free(), read)
    }

    /// Judges a history in memory, such as one that a [`Recorder`](quorate_history::Recorder) made.
    ///
    /// # Errors
    /// If an option does not apply to it.
    pub fn history(&self, history: &History) -> Result<Judgement, Error> {
        let mut remarks = Remarks::default();
        remarks.count_all(history);
        let history = match self.workload {
            None => Cow::Borrowed(history),
            chosen => Cow::Owned(input::as_workload("this", history.clone(), chosen)?),
        };
        self.judge("history".to_owned(), history, remarks)
    }

    /// `None` if the file or an option needs the whole history, as an order of all operations does.
    fn stream(&self, file: &Path) -> Result<Option<Judgement>, Error> {
        let needs_whole = self.wanted.witness
            || self.wanted.certificate
            || self.consistency.is_some()
            || self.format.is_some_and(|format| format != FileFormat::Quorate)
            || self.workload.is_some()
            || self.initial.is_some();
        if needs_whole {
            return Ok(None);
        }
        self.limits.phase(|options| streaming::judge(file, self.model, options))
    }

    fn read(
        &self,
        name: String,
        budget: MemoryBudget,
        read: impl FnOnce(MemoryBudget, &mut Remarks) -> Result<History, Error>,
    ) -> Result<Judgement, Error> {
        let mut remarks = Remarks::default();
        match read(budget, &mut remarks) {
            Ok(history) => self.judge(name, Cow::Owned(history), remarks),
            Err(error) if error.is_too_large() => {
                let verdict = Verdict::Unknown { reason: budget.shortage() };
                Ok(Judgement::without_history(
                    Scope { name, remarks, ..Scope::default() },
                    verdict.into(),
                ))
            }
            Err(error) => Err(error),
        }
    }

    fn judge(
        &self,
        name: String,
        mut history: Cow<'_, History>,
        mut remarks: Remarks,
    ) -> Result<Judgement, Error> {
        let model = history.model();
        if let Some(requested) = self.model.filter(|requested| *requested != model) {
            let what = format!("{name}:1: the history is of model {model}, not {requested}");
            return Err(Error::with_remedy(what, format!("use --model {model}, or leave it out")));
        }
        if let Some(value) = &self.initial {
            if !history.has_registers() || history.header().own_rules().is_some() {
                let what = format!("{name}: --initial is for registers, and there are none");
                return Err(Error::with_remedy(what, "leave it out"));
            }
            history = Cow::Owned(history.into_owned().starting_with(value));
            (remarks.initial, remarks.doubtful_initial) = (None, None);
        }
        remarks.count_skipped_by_workload(&history);
        let level = by_consistency_level::choose(&name, &history, self.consistency)?;
        let operations = history.operations() - history.operations_before();
        let coverage = Coverage::of(history.header());
        let no_proof = coverage.why_no_proof(&remarks).filter(|_| self.wanted.certificate);
        let certificate = self.wanted.certificate && no_proof.is_none();
        let wanted = WantedEvidence { certificate, ..self.wanted };
        let model = Some(model);
        let mut scope =
            Scope { name, model, operations, coverage, remarks, no_proof, is_unchanged: false };
        let check = |scope: &Scope, history: &History, wanted| match level {
            Some(level) => by_consistency_level::judge(scope, history, level, &self.limits, wanted),
            None => by_model::judge(scope, history, &self.limits, wanted),
        };
        let changes = TriedChanges::of(&history);
        let is_any_seen = || {
            let (found, _) =
                check(&scope, &changes.without_unknown(&history), WantedEvidence::default());
            matches!(found.verdict, Verdict::Invalid(_)) || have_balances_changed(&history)
        };
        scope.is_unchanged =
            changes.are_unacknowledged() && !(changes.has_unknown() && is_any_seen());
        let (diagnosis, mut support) = check(&scope, &history, wanted);
        if let Some(proof) = &mut support.proof {
            proof.from = self.format;
        }
        let history = if let Cow::Owned(history) = history { Some(history) } else { None };
        Ok(Judgement { scope, diagnosis, support, history })
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use ruzstd::encoding::{CompressionLevel, compress_to_vec};

    use super::*;

    #[test]
    fn a_text_that_outgrows_the_free_memory_is_unknown_in_any_format_and_encoding() {
        let edn =
            "{:process 0 :type :invoke :f :read}\n{:process 0 :type :ok :f :read :value nil}\n"
                .repeat(2_000);
        let mut own = Vec::new();
        History::read_any(edn.as_bytes(), None, "").unwrap().write(&mut own).unwrap();
        let zstd = compress_to_vec(edn.as_bytes(), CompressionLevel::Fastest);
        let utf_16 = format!("\u{feff}{edn}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        for text in [edn.into_bytes(), own, zstd, utf_16] {
            let read = |budget, remarks: &mut _| {
                input::read_from("a", &text[..], None, None, budget, remarks)
            };
            let judge = |free_bytes| {
                Judge::new().read("a".into(), MemoryBudget::of(free_bytes), read).unwrap()
            };
            assert!(judge(100 << 20).is_valid());
            let report = judge(1 << 20).to_string();
            assert!(
                report.starts_with("unknown") && report.ends_with("1 MiB that are left"),
                "{report}"
            );
        }
    }

    #[test]
    fn a_file_that_exceeds_the_memory_is_judged_also_with_a_timeout_or_a_named_format() {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        writeln!(file, r#"{{"format":"quorate-history","version":1,"model":"register"}}"#).unwrap();
        let padding = " ".repeat(input::MIN_STREAMING_BYTES as usize / 64);
        for id in 0..64 {
            let event = format!(r#""time":{id},"client":{id},"id":{id}"#);
            let read = r#"{"f":"read","key":"k"}"#;
            writeln!(file, r#"{{{event},"type":"invoke","op":{read}}}{padding}"#).unwrap();
            writeln!(file, r#"{{{event},"type":"ok","result":{{"value":null}}}}"#).unwrap();
        }
        let timed = Judge::new().timeout(Duration::from_secs(1), &Duration::default);
        for judge in [timed, Judge::new().format(FileFormat::Quorate)] {
            let judged = judge.file_within(file.path(), || MemoryBudget::of(1 << 20)).unwrap();
            assert_eq!(*judged.verdict(), Verdict::Valid);
        }
    }
}
