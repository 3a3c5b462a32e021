//! Imports histories from the formats of other tools into one of our models.
//!
//! Each format has a module that parses it, and each Jepsen workload has one in `workloads` that
//! translates its operations. An event that fits no model is refused, and one that is skipped or
//! moved is counted in the [`Remarks`]: a verdict has to say what it covers.
//!
//! A converted history notes its `workload` and what is `not_judged` in the header's `source`, and
//! so gets the same verdict. The workloads are represented thus:
//! - `cas-register`, `counter`, in the model `register`. A value for which the model has no type is
//!   its text in EDN.
//! - `mutex`, in the model `register`. A lock is swapped between null and `locked`.
//! - `queue`, in the model `register`. Each element has a register: null, `queued`, `taken`.
//! - `list-append`, in the model `kv`. `[1 2]` is `"1 2 "`. No element contains a space.
//! - `rw-register`, `long-fork`, in the model `kv`. A value is its text in EDN, and nil the empty
//!   text. An `rw-register` whose transactions all have one operation is of the model `register`.
//! - `set`, `set-full`, `set-final`, in the model `kv`. A set is a list; a linearizable one (`set`)
//!   in an order that its reads agree with, if there is one.
//! - `fifo-queue`, the banks, `unique-ids`, in the model `kv`. The key names the function, and
//!   after a space the independent key. An `append` carries its argument, a `get` its answer.
//!
//! An element or a key `x` of a transaction under the independent key `k` is `[k x]`.

mod canonical_values;
mod edn;
mod etcd_robustness_report;
mod event_order;
mod event_pairing;
mod independent_keys;
mod jepsen_edn;
mod jepsen_log;
mod key_names;
mod micro_ops;
mod named_processes;
mod porcupine;
mod unreadable_errors;
mod workloads;

#[cfg(test)]
mod tests;

use std::io::{BufRead, Read};

use edn::Forms;
pub use etcd_robustness_report::{ReportError, ReportFile};
use quorate_history_events::{Problem, ReadError};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};

use crate::initial_values::InferredInitial;
use crate::jepsen_workload_names::NOT_JUDGED;
use crate::reader::json_lines::has_other_layout;
use crate::{History, Remarks, Value, WorkloadKind};

/// The length of the prefix from which a file's format is detected.
const DETECTION_BYTES: u64 = 64 << 10;

/// A format in which histories are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum FileFormat {
    /// Our own: a header, then JSON Lines.
    Quorate,
    /// The log that Jepsen writes while it runs, or its `history.txt`.
    JepsenLog,
    /// Jepsen's `history.edn`: a history of any [`WorkloadKind`].
    JepsenEdn,
    /// The same events in JSON, as elle-cli takes them.
    JepsenJson,
    /// The `kv` histories among Porcupine's test data.
    PorcupineKv,
    /// A report of etcd's robustness tests: a folder with a subfolder for each client.
    EtcdReport,
}

impl FileFormat {
    /// The name in the header of an imported history.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Quorate => "quorate",
            Self::JepsenLog => "jepsen-log",
            Self::JepsenEdn => "jepsen-edn",
            Self::JepsenJson => "jepsen-json",
            Self::PorcupineKv => "porcupine-kv",
            Self::EtcdReport => "etcd-report",
        }
    }

    /// Detects the format from the start of a file.
    fn of(start: &str) -> Option<Self> {
        let text = start.trim_start();
        let first_line = text.lines().next().unwrap_or("");
        if jepsen_log::is_json(first_line) || jepsen_log::is_event(first_line) {
            return Some(Self::JepsenLog);
        }
        let is_after_jq = has_other_layout(text.as_bytes()) && text.contains("\"quorate-history\"");
        if text.is_empty() || first_line.contains("\"format\"") || is_after_jq {
            return Some(Self::Quorate);
        }
        let has = |part: &str| text.contains(part);
        let is_json = text.trim_start_matches(['[', '{', ' ', '\t', '\r', '\n']).starts_with('"');
        let is_edn = text.starts_with(['{', '[', '(', '#', ';']) && !is_json;
        if is_edn && (has(":process") || has(":type") && !jepsen_log::names_logger(text)) {
            let first = Forms::of(text).next().and_then(Result::ok);
            let has_key = first.is_some_and(|event| {
                let f = event.get("f").and_then(edn::Form::word);
                event.get("key").is_some() && f.is_some_and(porcupine::is_function)
            });
            return Some(if has_key { Self::PorcupineKv } else { Self::JepsenEdn });
        }
        // Our own events have a type as well, and a client.
        let has_events =
            has("\"process\"") || has("\"type\"") && has("\"value\"") && !has("\"client\"");
        if text.starts_with(['{', '[']) && has_events {
            return Some(Self::JepsenJson);
        }
        if jepsen_log::names_logger(text) {
            return Some(Self::JepsenLog);
        }
        let is_report = text.contains("\"ClientId\"") || text.contains("\"Responses\"");
        (text.starts_with('{') && is_report).then_some(Self::EtcdReport)
    }

    /// The header's `source` for an import of the file `name`.
    fn source(self, name: &str) -> Map<String, Json> {
        let mut source = Map::new();
        source.insert("file".to_owned(), json!(name));
        source.insert("format".to_owned(), json!(self.name()));
        source
    }
}

impl History {
    /// Reads a whole history in `format`, or else in the detected format. An imported history gets
    /// `name` as its source. Its registers start with the value that all reads before the first
    /// write return, if no client had tried to write that value.
    ///
    /// # Errors
    /// The first input that is invalid or that no model can express, with its location.
    pub fn read_any(
        input: impl BufRead,
        format: Option<FileFormat>,
        name: &str,
    ) -> Result<Self, ReadError> {
        Self::read_any_noting(input, format, name, &mut Remarks::default())
    }

    /// Like [`History::read_any`], and notes in `remarks` what it skipped.
    ///
    /// # Errors
    /// Those of [`History::read_any`].
    pub fn read_any_noting(
        input: impl BufRead,
        format: Option<FileFormat>,
        name: &str,
        remarks: &mut Remarks,
    ) -> Result<Self, ReadError> {
        Self::read_as(input, format, None, name, remarks)
    }

    /// Like [`History::read_any_noting`], for `workload`. `None` detects the workload from the
    /// operations.
    ///
    /// # Errors
    /// Those of [`History::read_any`], also if the operations are not the workload's.
    pub fn read_as(
        mut input: impl BufRead,
        format: Option<FileFormat>,
        workload: Option<WorkloadKind>,
        name: &str,
        remarks: &mut Remarks,
    ) -> Result<Self, ReadError> {
        let unreadable = |source| ReadError::Io { line: 1, source };
        let mut bytes = Vec::new();
        input.by_ref().take(DETECTION_BYTES).read_to_end(&mut bytes).map_err(unreadable)?;
        // The lines may end with a carriage return alone, as on classic Mac OS.
        if !bytes.contains(&b'\n') && bytes.contains(&b'\r') {
            input.read_to_end(&mut bytes).map_err(unreadable)?;
            if !bytes.contains(&b'\n') {
                bytes.iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
            }
        }
        let Some(format) = format.or_else(|| FileFormat::of(&String::from_utf8_lossy(&bytes)))
        else {
            let (line, column, problem) = (1, None, Problem::UnknownFormat);
            return Err(ReadError::Line { line, column, problem });
        };
        if format == FileFormat::Quorate {
            return as_chosen(Self::read_noting(bytes.chain(input), remarks)?, workload, remarks);
        }
        input.read_to_end(&mut bytes).map_err(unreadable)?;
        let text = match str::from_utf8(&bytes) {
            _ if format == FileFormat::JepsenLog => jepsen_log::as_text(&bytes),
            Ok(text) => text.into(),
            Err(error) => {
                let problem = "this is not UTF-8 text: save the file as UTF-8";
                return Err(ImportError::new(error.valid_up_to(), problem).locate(&bytes));
            }
        };
        let text = &*text;
        let source = format.source(name);
        let mut import =
            Import { text, source, workload, remarks, has_real_time: true, starts_as_nil: false };
        let history = match format {
            FileFormat::Quorate => unreachable!("it was read above"),
            FileFormat::JepsenLog => jepsen_log::read(&mut import),
            FileFormat::JepsenEdn => jepsen_edn::read(Forms::of(text), &mut import),
            FileFormat::JepsenJson => jepsen_edn::read(Forms::of_json(text), &mut import),
            FileFormat::PorcupineKv => jepsen_edn::read_porcupine(&mut import),
            FileFormat::EtcdReport => Err(ImportError::new(
                0,
                "this is what one client of etcd's robustness tests saw: it takes the whole report, \
                 the folder in which all client-* folders are",
            )),
        };
        let history = history.map_err(|error| error.locate(text.as_bytes()))?;
        import.remarks.count_all(&history);
        let history = import.with_initial_value(history);
        as_chosen(history, workload, remarks)
    }

    /// Reads the report `name` of etcd's robustness tests: the files `operations.json` and
    /// `watch.json` of all its clients.
    ///
    /// # Errors
    /// The first input that is invalid or that the model cannot express, with its file and
    /// location.
    pub fn read_report(files: &[ReportFile], name: &str) -> Result<Self, ReportError> {
        Self::read_report_noting(files, name, &mut Remarks::default())
    }

    /// Like [`History::read_report`], and notes in `remarks` what it skipped.
    ///
    /// # Errors
    /// Those of [`History::read_report`].
    pub fn read_report_noting(
        files: &[ReportFile],
        name: &str,
        remarks: &mut Remarks,
    ) -> Result<Self, ReportError> {
        let source = FileFormat::EtcdReport.source(name);
        let history = etcd_robustness_report::read(files, source, remarks)?;
        remarks.count_all(&history);
        Ok(history)
    }
}

/// Applies the workload that the caller chose, and fails if the history does not fit it.
fn as_chosen(
    history: History,
    workload: Option<WorkloadKind>,
    remarks: &mut Remarks,
) -> Result<History, ReadError> {
    let Some(workload) = workload else { return Ok(history) };
    remarks.is_reinterpreted |= history.header().workload().is_some_and(|own| own != workload);
    let own = history.header().workload().map_or(history.model().name(), WorkloadKind::name);
    history.judged_as(workload).ok_or_else(|| {
        let message = format!(
            "this is a history of {own}: to judge it as {workload}, name the file that Jepsen wrote"
        );
        ReadError::Line { line: 1, column: None, problem: Problem::Foreign { message } }
    })
}

/// The input and the state of an import.
struct Import<'a> {
    text: &'a str,
    source: Map<String, Json>,
    /// The workload that the caller chose.
    workload: Option<WorkloadKind>,
    remarks: &'a mut Remarks,
    /// Whether the file has invocations, and so a real-time order.
    has_real_time: bool,
    /// Whether the workload allows only nil as the initial value, as Elle's do.
    starts_as_nil: bool,
}

impl Import<'_> {
    /// Notes in the header that no verdict on the history covers a property.
    fn leave_out(&mut self, property: &str) {
        if let Json::Array(list) = self.source.entry(NOT_JUDGED).or_insert_with(|| json!([])) {
            list.push(property.into());
        }
    }

    /// Notes how values that may have several meanings are read.
    fn assume(&mut self, reading: &str) {
        self.remarks.assumed.push(reading.to_owned());
    }

    /// The line of an offset.
    fn line_of(&self, at: usize) -> u64 {
        1 + self.text[..at].matches('\n').count() as u64
    }

    /// Gives registers the initial value that the history shows.
    fn with_initial_value(&mut self, history: History) -> History {
        match history.infer_initial() {
            Some(InferredInitial::Counter) => history.starting_with(&Value::Integer(0)),
            Some(InferredInitial::Agreed(start)) if !self.starts_as_nil => {
                let history = history.starting_with(&start);
                self.remarks.initial = Some(start);
                history
            }
            Some(InferredInitial::Agreed(start) | InferredInitial::Doubtful(start)) => {
                self.remarks.doubtful_initial = Some(start);
                history
            }
            None => history,
        }
    }
}

/// An error at an offset of the input.
#[derive(Debug)]
struct ImportError {
    /// The byte offset in the input.
    at: usize,
    /// Boxed, so that the parser's results stay small.
    problem: Box<Problem>,
}

impl ImportError {
    #[cold]
    fn new(at: usize, message: impl Into<String>) -> Self {
        Self { at, problem: Box::new(Problem::Foreign { message: message.into() }) }
    }

    /// Converts the offset to a line and a column.
    fn locate(self, text: &[u8]) -> ReadError {
        let before = &text[..self.at];
        let start = before.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        ReadError::Line {
            line: 1 + before.iter().filter(|byte| **byte == b'\n').count() as u64,
            column: Some(self.at - start + 1),
            problem: *self.problem,
        }
    }
}
