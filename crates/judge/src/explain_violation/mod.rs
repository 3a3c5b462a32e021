//! Explains why a history is invalid: first the wrong answer, then the possible answers, the
//! reason, and the few operations that show it. The checker chooses the reasons; this module puts
//! them into words.

mod wrong_answer_headline;

use std::collections::BTreeSet;

use quorate_base::clipping::{clipped_name, with_clipped_quotations};
use quorate_base::counts::plural;
use quorate_base::wrapping::wrapped;
use quorate_checker::isolation::Anomaly;
use quorate_checker::{AnomalyClass, Cause, Late, Options, Reasons, Violation, reasons};
use quorate_history::{
    Data, Event, EventKind, History, KvOp, KvResult, Model, Op, OpResult, OperationId, RegisterOp,
    RegisterResult, Step, Value,
};
use quorate_page::{Ending, Wording, format_of};
use serde::Serialize;

use crate::headline;
use crate::text::{Paint, sentence};
use crate::text_timeline::{Row, WIDTH, draw, rows};

/// At most this many operations are drawn, the last ones.
const MAX_ROWS: usize = 12;

/// An explanation of one violation.
#[derive(Debug)]
pub(crate) struct Explanation {
    /// What is wrong, in one short sentence.
    pub(crate) headline: String,
    /// The wrong answer and the reason in one line, if a single answer has been explained.
    pub(crate) summary: Option<String>,
    /// A few sentences.
    pub(crate) sentences: Vec<String>,
    /// The answers that would have been right.
    possible: Vec<Value>,
    /// The operations that the sentences are about, in order of invocation.
    pub(crate) rows: Vec<Row>,
    /// The operation with the wrong answer. Several if their answers contradict each other, and any
    /// of them may be the wrong one.
    pub(crate) wrong: Vec<OperationId>,
    /// The number of earlier operations that are not shown.
    left_out: usize,
    /// Whether the sentences call operations by their ids.
    has_ids: bool,
}

impl Explanation {
    /// Explains a violation. `wrong` is the operation whose answer completes it, if that is known,
    /// and one of the `suspects` is to blame.
    pub(crate) fn new(
        history: &History,
        violation: &Violation,
        class: Option<AnomalyClass>,
        wrong: Option<OperationId>,
        suspects: &[OperationId],
        options: &Options<'_>,
    ) -> Self {
        let found = wrong.and_then(|wrong| Some((wrong, reasons(history, wrong, options)?)));
        let mut chosen = match &found {
            Some((wrong, reasons)) => [reasons.cause.operations(), vec![*wrong]].concat(),
            None => violation.operations.clone(),
        };
        chosen.sort_unstable();
        chosen.dedup();
        let mut rows = rows(history, &chosen);
        let has_ids = found.is_none();
        let wrong = match wrong.filter(|_| !has_ids).or(violation.operations.first().copied()) {
            Some(_) if has_ids && !suspects.is_empty() => suspects.to_vec(),
            wrong => wrong.into_iter().collect(),
        };
        let mut summary = None;
        let (headline, sentences, possible) = match found {
            Some((wrong, reasons)) => {
                let wording = Wording::of(history);
                let explainer = Explainer { history, rows: &rows, wrong, wording };
                let headline = explainer.headline(&reasons);
                let clauses = explainer.explain(&reasons);
                let sentences = explainer.sentences(&clauses);
                // The clauses about several answers together name none of them.
                if !matches!(reasons.cause, Cause::Together(_)) {
                    summary = Some(clauses[..2].join(": "));
                }
                if history.model() == Model::Kv {
                    // The initial values of registers are no transaction, so they get no row.
                    rows.retain(|row| !row.is_start);
                }
                (headline, sentences, [reasons.possible, reasons.possible_late].concat())
            }
            None => {
                // The sentence does not mention the initial values.
                rows.retain(|row| !row.is_start);
                let headline = headline::of_violation(history, violation, class);
                (headline, vec![sentence("", &violation.message)], Vec::new())
            }
        };
        let left_out = rows.len().saturating_sub(MAX_ROWS);
        rows.drain(..left_out);
        Self { headline, summary, sentences, possible, rows, wrong, left_out, has_ids }
    }

    /// The sentences and transactions of an anomaly. No single answer is the wrong one.
    pub(crate) fn of_anomaly(history: &History, anomaly: &Anomaly) -> Self {
        let edges = anomaly.cycle.iter().chain(&anomaly.premises).map(|edge| edge.sentence.clone());
        let summary = format!("{}: {}", anomaly.name(), anomaly.summary);
        let sentences = std::iter::once(summary).chain(edges).collect();
        let rows = rows(history, &anomaly.operations);
        Self {
            headline: headline::of_anomaly(anomaly),
            summary: None,
            sentences,
            possible: Vec::new(),
            rows,
            wrong: Vec::new(),
            left_out: 0,
            has_ids: true,
        }
    }

    /// As a field of a line of `--format json`.
    pub(crate) fn to_json(&self) -> Json<'_> {
        let Self { sentences, possible, rows, .. } = self;
        Json { text: sentences.join(" "), possible, operations: rows }
    }

    /// Several lines, each after a line break.
    pub(crate) fn in_words(&self, paint: Paint) -> String {
        let mut text = String::new();
        for (at, sentence) in self.sentences.iter().enumerate() {
            for line in wrapped(sentence, WIDTH - 2) {
                text += "\n  ";
                text += &if at == 0 { paint.bold(line) } else { line };
            }
        }
        if !self.rows.is_empty() {
            text.push('\n');
            text += &draw(&self.rows, &self.wrong, self.has_ids, paint);
            if self.left_out > 0 {
                let number = plural(self.left_out as u64, "earlier operation");
                text += &format!("\n    and {number}");
            }
            text.push('\n');
        }
        text
    }
}

#[derive(Serialize)]
pub(crate) struct Json<'e> {
    text: String,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    possible: &'e [Value],
    operations: &'e [Row],
}

/// Explains one wrong answer.
struct Explainer<'h> {
    history: &'h History,
    rows: &'h [Row],
    wrong: OperationId,
    wording: Wording,
}

impl Explainer<'_> {
    /// Makes a sentence of each clause. The first begins with the line of the wrong answer.
    fn sentences(&self, clauses: &[String]) -> Vec<String> {
        let mut line = self.row(self.wrong).answer_line.map(|line| format!("Line {line}: "));
        clauses.iter().map(|clause| sentence(&line.take().unwrap_or_default(), clause)).collect()
    }

    /// A clause about the wrong answer, and then those that give the reason.
    fn explain(&self, reasons: &Reasons) -> Vec<String> {
        let wrong = self.row(self.wrong);
        if let (Cause::Together(others), Op::Kv(KvOp::Txn { ops })) =
            (&reasons.cause, self.op(self.wrong))
        {
            return self.explain_transaction(ops, others);
        }
        let (what, it) = match self.op(self.wrong) {
            Op::Register(RegisterOp::Cas { key, .. })
                if self.wording == Wording::Queues && self.is_refused() =>
            {
                (format!("the queue was drained without {key}"), "it")
            }
            Op::Register(RegisterOp::Cas { .. }) => {
                let on = self.key().map_or_else(String::new, |key| format!(" on {key}"));
                let requested = wrong.phrase.action();
                let outcome =
                    if wrong.phrase.ending == Ending::Failed { "failed" } else { "succeeded" };
                let it = match self.wording {
                    Wording::Locks => "the lock",
                    Wording::Queues => "the element",
                    _ => "the value",
                };
                (format!("{}'s {requested}{on} {outcome}", wrong.client_name), it)
            }
            _ => {
                let from = self.key().map_or_else(String::new, |key| format!(" from {key}"));
                (format!("{} {}{from}", wrong.client_name, wrong.phrase), "it")
            }
        };
        let either = |values: &[Value]| {
            let values: Vec<String> = values.iter().map(|it| self.wording.value(it)).collect();
            either(&values)
        };
        let Reasons { possible, possible_late, is_all, .. } = reasons;
        let could = match (&possible[..], &possible_late[..]) {
            ([], []) => format!("but {it} cannot have been that"),
            (values, _) if !is_all && !values.is_empty() => {
                format!("but {} would have been right", either(values))
            }
            (_, late) if !is_all => format!("but {} would have been right", either(late)),
            (values, []) => format!("but {it} can only have been {}", either(values)),
            ([], late) => format!("but {it} can only have been {}", either(late)),
            (values, late) => format!(
                "but {it} can only have been {}, or by an unanswered write {}",
                either(values),
                either(late)
            ),
        };
        let mut clauses = vec![format!("{what}, {could}"), self.why(&reasons.cause)];
        if let Cause::Replaced { late, failed, .. } = &reasons.cause {
            clauses.extend(late.iter().map(|late| self.why_not_late(late)));
            clauses.extend(failed.map(|id| {
                format!("{}{} was to write it, and failed", self.operation_of(id), self.at(id))
            }));
        }
        clauses
    }

    /// Explains why a transaction's answer is impossible together with the `others`.
    fn explain_transaction(&self, ops: &[KvOp], others: &[OperationId]) -> Vec<String> {
        let client = self.client_of(self.wrong);
        if let Some((key, part)) = self.unwritten(ops) {
            let (key, part) = (self.wording.key(key), self.wording.part(&Value::Data(part)));
            let what = format!("{client} read {part} from {key}, and nobody had begun to");
            let verb = if self.wording == Wording::Lists { "append" } else { "write" };
            return vec![format!("{what} {verb} that by then")];
        }
        if others.is_empty() {
            let what = "transaction cannot have been answered so, whatever became of the others";
            return vec![format!("{client}'s {what}")];
        }
        let what = format!("no order of these transactions explains what {client} read");
        let rule = "each takes effect at one moment between its beginning and its end";
        vec![what, rule.to_owned()]
    }

    /// The first value that the wrong transaction read and that no client had begun to write, with
    /// its key.
    fn unwritten<'o>(&self, ops: &'o [KvOp]) -> Option<(&'o Data, Data)> {
        let responses = self.steps(self.wrong).find_map(|step| match step {
            Step::Ok(OpResult::Kv(KvResult::Txn { responses })) => responses.as_ref(),
            _ => None,
        })?;
        let is_end = |event: &Event| {
            let EventKind::Operation { id, step, .. } = &event.kind else { return false };
            *id == self.wrong && matches!(step, Step::Ok(_))
        };
        let all = self.history.events();
        let until = all.iter().position(is_end).unwrap_or(all.len());
        let begun = all[..until].iter().filter_map(|event| match &event.kind {
            EventKind::Operation { step: Step::Invoke(Op::Kv(op)), .. } => Some(op),
            _ => None,
        });
        let begun = begun.flat_map(|op| match op {
            KvOp::Txn { ops } => &ops[..],
            op => std::slice::from_ref(op),
        });
        let written: BTreeSet<(&Data, &Data)> = begun
            .filter_map(|op| match op {
                KvOp::Put { key, value } | KvOp::Append { key, value } => Some((key, value)),
                _ => None,
            })
            .collect();
        ops.iter().zip(responses).find_map(|(op, answer)| {
            let KvResult::Get { value: Some(read) } = answer else { return None };
            let text = str::from_utf8(read).ok()?;
            let mut parts: Box<dyn Iterator<Item = Data>> = match self.wording {
                Wording::Lists => Box::new(text.split_inclusive(' ').map(Data::from)),
                Wording::Registers if !read.is_empty() => Box::new(std::iter::once(read.clone())),
                _ => return None,
            };
            let part = parts.find(|part| !written.contains(&(op.key(), part)))?;
            Some((op.key(), part))
        })
    }

    /// Explains why a write that could have taken effect late did not.
    fn why_not_late(&self, late: &Late) -> String {
        let write = format!("{}{}", self.operation_of(late.write), self.at(late.write));
        match (late.seen_by, self.op(late.write)) {
            (Some(by), _) => {
                let seen = match self.op(by) {
                    Op::Register(RegisterOp::Read { .. }) => {
                        format!("{} had read", self.client_of(by))
                    }
                    _ => format!("{} had found", self.operation_of(by)),
                };
                format!("{write} had taken effect before: {seen} {}{}", self.value(), self.at(by))
            }
            (None, Op::Register(RegisterOp::Cas { old, .. })) => {
                let old = self.wording.value(old);
                format!("{write} cannot have come after that: the value was not {old}")
            }
            (None, _) => format!("{write} cannot have come after that"),
        }
    }

    /// The value that the answer says the register held, or did not hold.
    fn claimed(&self) -> Option<&Value> {
        match self.op(self.wrong) {
            Op::Register(RegisterOp::Cas { old, .. }) => Some(old),
            _ => self.read(),
        }
    }

    /// The [claimed](Self::claimed) value in words.
    fn value(&self) -> String {
        self.claimed().map_or_else(String::new, |value| self.wording.value(value))
    }

    fn why(&self, cause: &Cause) -> String {
        match cause {
            Cause::Unwritten { part, failed: None } => {
                format!("nobody had begun to {} by then", self.wording.to_write(part))
            }
            Cause::Unwritten { part, failed: Some(failed) } => {
                let what = self.wording.to_write(part);
                let (operation, at) = (self.operation_of(*failed), self.at(*failed));
                let error = self.steps(*failed).find_map(|step| match step {
                    Step::Fail(error) => Some(format!(" with {error:?}")),
                    _ => None,
                });
                let error = error.unwrap_or_default();
                format!("{operation}{at} failed{error}, and nobody else had begun to {what}")
            }
            Cause::Replaced { by, late, .. } => self.why_replaced(*by, !late.is_empty()),
            Cause::Both(other) => format!(
                "{}{} succeeded as well, and nobody {} in between",
                self.operation_of(*other),
                self.at(*other),
                self.wrote()
            ),
            Cause::Apart(other) => format!(
                "{} {}{}: neither can have become the other",
                self.client_of(*other),
                self.row(*other).phrase,
                self.at(*other)
            ),
            Cause::Together(_) => "together, these answers leave nothing else".to_owned(),
            Cause::Lost { by, part } => format!(
                "{} had {} {} before{}{}",
                self.client_of(*by),
                self.did(*by),
                self.wording.part(part),
                self.at(*by),
                // Lists and sets only grow.
                if self.wording.has_elements() {
                    ""
                } else {
                    ", and nobody replaced it after that"
                }
            ),
            Cause::Outdated { since, by } => {
                let described = |id: OperationId| {
                    let phrase = &self.row(id).phrase;
                    let what = phrase.object.as_deref().unwrap_or_default();
                    format!("{} had {} {what}{}", self.client_of(id), self.did(id), self.at(id))
                };
                let missing = match self.op(*by) {
                    Op::Kv(KvOp::Append { .. }) => "is missing",
                    _ => "replaced it",
                };
                format!("{}, and then {}, which {missing}", described(*since), described(*by))
            }
            Cause::Repeated { part, by } => {
                let part = self.wording.part(part);
                let times = |number: usize| match number {
                    1 => "once".to_owned(),
                    2 => "twice".to_owned(),
                    number => format!("{number} times"),
                };
                let (there, written) = (times(by.len() + 1), times(by.len()));
                let written_as = match self.wording {
                    Wording::Lists => "appended",
                    Wording::Sets => "added",
                    _ => "written",
                };
                format!("{part} is there {there}, and was {written_as} only {written}")
            }
            Cause::Reordered { first, second } => format!(
                "{}{} was over before {}{} began, so it has to {}",
                self.operation_of(*first),
                self.at(*first),
                self.operation_of(*second),
                self.at(*second),
                if self.wording == Wording::Sets { "be there as well" } else { "come first" },
            ),
        }
    }

    /// Explains that the register had another value, which did not change again.
    fn why_replaced(&self, by: Option<OperationId>, has_late: bool) -> String {
        let value = self.value();
        let shown = match by {
            None => format!("it was {value} from the beginning"),
            Some(by) if self.row(by).is_start => {
                format!("it was {} from the beginning", self.written_by(by))
            }
            Some(by) => {
                let (client, at) = (self.client_of(by), self.at(by));
                let text = &self.row(by).phrase;
                match (self.op(by), &text.object) {
                    (
                        Op::Register(RegisterOp::Read { .. }) | Op::Kv(KvOp::Get { .. }),
                        Some(read),
                    ) => {
                        format!("{client} had read {read} before{at}")
                    }
                    (
                        Op::Register(RegisterOp::Write { .. }) | Op::Kv(KvOp::Put { .. }),
                        Some(written),
                    ) => {
                        format!("{client} had written {written} before{at}")
                    }
                    _ if text.ending == Ending::Failed => {
                        format!("{client}'s {text} before{at}, so it was not {value} any more")
                    }
                    _ => format!("{client}'s {text} had succeeded before{at}"),
                }
            }
        };
        match (self.is_refused(), has_late) {
            (true, _) if self.wording == Wording::Queues => {
                format!("{shown}, and nobody dequeued it after that{}", self.other_takers())
            }
            (true, _) => format!("{shown}, and nobody changed it after that"),
            (_, true) => format!("{shown}, and nobody else {} after that", self.wrote()),
            (_, false) => format!("{shown}, and nobody {} after that", self.wrote()),
        }
    }

    /// The values that an operation before the history has written.
    fn written_by(&self, id: OperationId) -> String {
        let phrase = &self.row(id).phrase;
        phrase.object.clone().unwrap_or_else(|| phrase.action())
    }

    /// Adds that dequeues without an answer may have taken other elements.
    fn other_takers(&self) -> &'static str {
        let mut open = BTreeSet::new();
        for event in self.history.events() {
            let EventKind::Operation { id, step, .. } = &event.kind else { continue };
            match step {
                Step::Invoke(Op::Register(RegisterOp::Cas { old, new, .. }))
                    if *old != Value::Null && old != new =>
                {
                    open.insert(id);
                }
                Step::Ok(_) | Step::Fail(_) => {
                    open.remove(id);
                }
                _ => {}
            }
        }
        match open.len() {
            0 => "",
            _ => "; each dequeue without an answer took one element at most, and more are missing",
        }
    }

    /// Whether the wrong answer says that a comparison failed.
    fn is_refused(&self) -> bool {
        let refused = RegisterResult::Cas { succeeded: Some(false) };
        self.steps(self.wrong)
            .any(|step| matches!(step, Step::Ok(OpResult::Register(answer)) if *answer == refused))
    }

    /// The action that would have brought about the value that the wrong answer needs.
    fn wrote(&self) -> String {
        match (self.wording, self.claimed()) {
            (Wording::Locks, Some(Value::Null)) => "released it".to_owned(),
            (Wording::Locks, _) => "acquired it".to_owned(),
            (Wording::Queues, Some(value)) if *value == "queued".into() => "enqueued it".to_owned(),
            _ => format!("wrote {}", self.value()),
        }
    }

    /// How a client had changed a text.
    fn did(&self, id: OperationId) -> &'static str {
        match self.op(id) {
            Op::Kv(KvOp::Get { .. }) => "read",
            Op::Kv(KvOp::Put { .. }) => "written",
            _ if self.wording == Wording::Sets => "added",
            _ => "appended",
        }
    }

    fn row(&self, id: OperationId) -> &Row {
        self.rows
            .iter()
            .find(|row| row.operation == id)
            .expect("every operation in a sentence has a row")
    }

    fn client_of(&self, id: OperationId) -> String {
        self.row(id).client_name.clone()
    }

    /// The operation with its client.
    fn operation_of(&self, id: OperationId) -> String {
        format!("{}'s {}", self.client_of(id), self.row(id).phrase.action())
    }

    /// The location of the operation's answer in the file.
    fn at(&self, id: OperationId) -> String {
        let row = self.row(id);
        let line = row.answer_line.or(row.line).map(|line| format!("line {line}"));
        let is_open = row.phrase.ending == Ending::NoAnswer;
        let places: Vec<String> =
            line.into_iter().chain(is_open.then(|| "no answer".to_owned())).collect();
        if places.is_empty() { String::new() } else { format!(" ({})", places.join(", ")) }
    }

    fn steps(&self, id: OperationId) -> impl Iterator<Item = &Step> {
        self.history.events().iter().filter_map(move |event| match &event.kind {
            EventKind::Operation { id: this, step, .. } if *this == id => Some(step),
            _ => None,
        })
    }

    fn op(&self, id: OperationId) -> &Op {
        match self.steps(id).next() {
            Some(Step::Invoke(op)) => op,
            _ => unreachable!("an operation begins with its invocation"),
        }
    }

    /// The value that the wrong answer read.
    fn read(&self) -> Option<&Value> {
        self.steps(self.wrong).find_map(|step| match step {
            Step::Ok(OpResult::Register(RegisterResult::Read { value })) => value.as_ref(),
            _ => None,
        })
    }

    /// The key; `None` if the history is about a single thing without a key.
    fn key(&self) -> Option<String> {
        let key = match self.op(self.wrong) {
            Op::Register(op) => op.key(),
            Op::Kv(op) => op.key(),
            Op::Etcd(_) => return None,
        };
        if !format_of(self.history).is_some_and(|format| format.starts_with("jepsen")) {
            return Some(with_clipped_quotations(&key.to_string()).into_owned());
        }
        // Operations on an element name the element.
        let has_none = [&b"register"[..], b"set", b"lock", b"counter"].contains(&&key[..])
            || self.wording == Wording::Queues;
        // Jepsen writes keys without quotation marks.
        let name = || str::from_utf8(key).map_or_else(|_| key.to_string(), str::to_owned);
        (!has_none).then(|| clipped_name(&name()))
    }
}

fn either(values: &[String]) -> String {
    match values {
        [] => String::new(),
        [only] => only.clone(),
        [first @ .., last] => format!("{} or {last}", first.join(", ")),
    }
}
