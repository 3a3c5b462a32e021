//! The events that the histories of Jepsen and Porcupine have in common. This module pairs
//! completions with invocations; a [`Workload`] translates the operations.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use super::canonical_values::canonical;
use super::edn::{Form, Forms, Kind};
use super::micro_ops::{is_keyed_transaction, is_transaction};
use super::{Import, ImportError};
use crate::jepsen_workload_names::WORKLOAD;
use crate::reader::outcomes::{self, Counted};
use crate::{
    ClientId, EventLocation, History, Model, Op, OpResult, OperationId, Reason, Recorder, Time,
    WorkloadKind,
};
use quorate_base::spelling::closest;

pub(super) const NEMESIS: &str = "nemesis";

/// The number of each client that has a name.
pub(super) type ClientNumbers<'a> = BTreeMap<&'a str, u64>;

/// The `:type` of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Type {
    Invoke,
    Ok,
    /// The operation certainly had no effect.
    Fail,
    /// The outcome is unknown.
    Info,
}

/// One event of a process.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProcessEvent<'a> {
    pub(super) at: usize,
    /// The source text.
    pub(super) text: &'a str,
    /// The client's process; `None` for any other, such as the nemesis.
    pub(super) process: Option<u64>,
    /// The name of that other process.
    pub(super) name: Option<&'a str>,
    /// Events without a `:process` count as those of process 0.
    pub(super) names_process: bool,
    pub(super) kind: Type,
    /// The workload's function, such as `read`.
    pub(super) f: &'a str,
    pub(super) value: Form<'a>,
    /// The `:key` beside the value, or the independent key that was split from it.
    pub(super) key: Option<Form<'a>>,
    /// Whether a key that is a string keeps its quotes in its name.
    pub(super) quotes_keys: bool,
    pub(super) time: Option<Moment>,
    /// Whether the event is concurrent with the previous one.
    pub(super) is_tied: bool,
    /// Whether this is a read after the faults have ended and the cluster has had time to settle.
    pub(super) is_final: bool,
    pub(super) index: Option<u32>,
    /// Why the operation failed, or why its outcome is unknown.
    pub(super) error: Option<&'a str>,
}

/// A `:time`: its whole part, and the bits of its fraction, which sort as the fraction does.
pub(super) type Moment = (u64, u32);

/// Parses each map as an event.
pub(super) fn events_of<'a>(
    mut forms: Forms<'a>,
    clients: &ClientNumbers<'_>,
) -> impl Iterator<Item = Result<ProcessEvent<'a>, ImportError>> {
    std::iter::from_fn(move || {
        let mut fields = Fields::default();
        let map = forms.next_with(|name, value| fields.set(name, value))?;
        Some(map.and_then(|map| ProcessEvent::of_map(map, &fields, clients)))
    })
}

/// The clients' events, without those of the nemesis.
pub(super) fn of_clients<'e, 'a>(
    events: &'e [ProcessEvent<'a>],
) -> impl Iterator<Item = &'e ProcessEvent<'a>> {
    events.iter().filter(|event| event.process.is_some())
}

/// The clients' invocations.
pub(super) fn invocations<'e, 'a>(
    events: &'e [ProcessEvent<'a>],
) -> impl Iterator<Item = &'e ProcessEvent<'a>> {
    of_clients(events).filter(|event| event.kind == Type::Invoke)
}

/// The entries of an event's map that the import uses.
#[derive(Default)]
pub(super) struct Fields<'a> {
    pub(super) process: Option<Form<'a>>,
    pub(super) kind: Option<Form<'a>>,
    pub(super) f: Option<Form<'a>>,
    pub(super) value: Option<Form<'a>>,
    pub(super) key: Option<Form<'a>>,
    pub(super) time: Option<Form<'a>>,
    pub(super) index: Option<Form<'a>>,
    pub(super) error: Option<Form<'a>>,
    pub(super) is_final: Option<Form<'a>>,
    /// The name of one of these that the map has twice.
    pub(super) repeated: Option<Form<'a>>,
}

impl<'a> Fields<'a> {
    #[inline]
    pub(super) fn set(&mut self, name: Form<'a>, value: Form<'a>) {
        let field = match name.word() {
            Some("value") => &mut self.value,
            // Jepsen's records write nil for a field that was omitted.
            _ if value.is_nil() => return,
            Some("key") => &mut self.key,
            Some("process") => &mut self.process,
            Some("type") => &mut self.kind,
            Some("f") => &mut self.f,
            Some("time") => &mut self.time,
            Some("index") => &mut self.index,
            Some("error") => &mut self.error,
            Some("final?") => &mut self.is_final,
            _ => return,
        };
        if field.replace(value).is_some() {
            self.repeated = Some(name);
        }
    }
}

impl<'a> ProcessEvent<'a> {
    fn of_map(
        map: Form<'a>,
        fields: &Fields<'a>,
        clients: &ClientNumbers<'_>,
    ) -> Result<Self, ImportError> {
        if map.kind != Kind::Map {
            return Err(
                map.error("an operation has to be a map, as in {:process 0, :type :invoke, …}")
            );
        }
        if let Some(name) = fields.repeated {
            return Err(name.error(format!("this operation has {} twice: remove one", name.text)));
        }
        let event = Self::new(map.at, map.text, fields, clients)?;
        if fields.value.is_none() && event.process.is_some() {
            event.expect_no_value(map)?;
        }
        Ok(event)
    }

    /// Refuses an event that needs a value and has none, or has it under a misspelt name.
    fn expect_no_value(&self, map: Form<'a>) -> Result<(), ImportError> {
        let is_near = |name: &&str| closest(name, ["value"].into_iter()).is_some();
        if let Some(name) = map.entries().filter_map(|(key, _)| key.word()).find(is_near) {
            let what = format!("this :{} has no :value, but a :{name}: is it misspelt?", self.f);
            return Err(map.error(what));
        }
        let is_needed = match self.kind {
            Type::Invoke => ["write", "cas", "txn", "enqueue", "put", "append"].contains(&self.f),
            Type::Ok => ["read", "txn", "dequeue", "drain", "get", "generate"].contains(&self.f),
            Type::Fail | Type::Info => false,
        };
        if is_needed {
            return Err(map.error(format!("this :{} has no :value", self.f)));
        }
        Ok(())
    }

    /// Builds the event whose source is `text`, at offset `at`.
    pub(super) fn new(
        at: usize,
        text: &'a str,
        fields: &Fields<'a>,
        clients: &ClientNumbers<'_>,
    ) -> Result<Self, ImportError> {
        let missing = |name: &str| ImportError::new(at, format!("this operation has no :{name}"));
        let kind = fields.kind.ok_or_else(|| missing("type"))?;
        let kind = match kind.word() {
            Some("invoke") => Type::Invoke,
            Some("ok") => Type::Ok,
            Some("fail") => Type::Fail,
            Some("info") => Type::Info,
            _ => return Err(kind.error("a type is :invoke, :ok, :fail or :info")),
        };
        let process = fields.process.map_or(Ok(Some(0)), |form| process(form, clients))?;
        let name = fields.process.filter(|_| process.is_none()).map(name_of);
        let value = fields.value.unwrap_or(Form::nil(at));
        let f = match fields.f {
            Some(f) if process.is_none() => name_of(f),
            Some(f) => f.word().ok_or_else(|| f.error("a function is a keyword, as in :read"))?,
            None if is_transaction(value) || is_keyed_transaction(value) => "txn",
            None if process.is_none() => "",
            None if matches!(kind, Type::Fail | Type::Info) || value.tuple::<0>().is_some() => {
                "txn"
            }
            None => return Err(missing("f")),
        };
        Ok(Self {
            at,
            text,
            process,
            name,
            names_process: fields.process.is_some(),
            kind,
            f,
            value,
            key: fields.key,
            quotes_keys: false,
            time: fields.time.map_or(Ok(None), time)?,
            is_tied: false,
            is_final: fields.is_final.is_some_and(|flag| flag.text != "false"),
            index: fields.index.and_then(|index| index.integer()?.try_into().ok()),
            error: fields.error.map(|error| error.text),
        })
    }

    /// Looks up a field that few events have, in an event with a value.
    pub(super) fn rare_field(&self, name: &str) -> Option<Form<'a>> {
        if !self.text.contains(name) {
            return None;
        }
        self.value.parse_alike(self.text)?.get(name).filter(|field| !field.is_nil())
    }

    /// Whether the function has no argument, and returns data.
    pub(super) fn is_query(&self) -> bool {
        matches!(self.f, "read" | "get" | "dequeue" | "drain" | "generate")
    }

    /// The error for a function that the workload does not have.
    pub(super) fn unknown_function(&self, known: &str) -> ImportError {
        let what = format!("this is read as a history of {known}, and :{} is none of them", self.f);
        ImportError::new(self.at, what)
    }
}

/// The number of a client, or `None` for another process.
fn process(form: Form<'_>, clients: &ClientNumbers<'_>) -> Result<Option<u64>, ImportError> {
    match form.integer() {
        Some(number @ 0..) => Ok(Some(number as u64)),
        _ if form.kind == Kind::Number => {
            Err(form.error("a process is a number from 0, or a name"))
        }
        _ => Ok(clients.get(name_of(form)).copied()),
    }
}

fn name_of(form: Form<'_>) -> &str {
    form.word().unwrap_or(form.text)
}

fn time(form: Form<'_>) -> Result<Option<Moment>, ImportError> {
    match form.integer() {
        Some(time @ 0..) => Ok(Some((time as u64, 0))),
        // jepsen.history writes this for an event without a time.
        Some(-1) => Ok(None),
        // Scripts may write seconds with a fraction.
        _ => match form.text.parse::<f64>() {
            Ok(time) if time >= 0.0 => {
                Ok(Some((time as i64 as u64, (time.fract().abs() as f32).to_bits())))
            }
            _ => Err(form.error("a time is a number of nanoseconds")),
        },
    }
}

/// Translates the operations of one kind of test into one of our models.
pub(super) trait Workload {
    const MODEL: Model;
    /// False if the events were rewritten for it, so that their outcomes are not the clients'.
    const HAS_EVENTS_OF_FILE: bool = true;

    /// Translates an invocation.
    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError>;

    /// Translates an `:ok`.
    fn ok_to_result(
        &mut self,
        invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError>;

    /// The part of an update's value that its completion repeats.
    fn argument<'a>(&self, _f: &str, value: Form<'a>) -> Form<'a> {
        value
    }

    /// Translates a `:fail` that is a result rather than an error, such as a failed compare.
    fn fail_to_result(&self, _invoked: &Op, _event: &ProcessEvent<'_>) -> Option<OpResult> {
        None
    }
}

/// Maps offsets to line numbers.
struct Lines {
    breaks: Vec<usize>,
    /// The number of line breaks before the previous event.
    before: usize,
}

impl Lines {
    fn of(text: &str) -> Self {
        Self { breaks: text.match_indices('\n').map(|(at, _)| at).collect(), before: 0 }
    }

    fn line(&mut self, at: usize) -> u64 {
        self.before = match self.breaks[self.before..] {
            [end, next_end, ..] if end < at && at <= next_end => self.before + 1,
            // After sorting, the next event may be anywhere in the file.
            _ => self.breaks.partition_point(|end| *end < at),
        };
        1 + self.before as u64
    }
}

impl Import<'_> {
    /// Counts an event for the outcomes of its function.
    pub(super) fn count_outcome(&mut self, event: &ProcessEvent<'_>) {
        let step = match event.kind {
            Type::Invoke => Counted::Invoke,
            Type::Ok => Counted::Ok,
            Type::Fail => Counted::Fail,
            Type::Info => return,
        };
        outcomes::count(&mut self.remarks.outcomes, event.f, step);
    }

    /// Builds a history from events in real-time order, with `name` as the header's workload.
    ///
    /// Times increase strictly: an event gets its `:time`, or else its line number, but at least
    /// its predecessor's time plus one. Tied events, and those from one event of the file, share a time.
    /// Without real time all events share one time, and so are concurrent.
    pub(super) fn record<'a, W: Workload>(
        &mut self,
        name: Option<WorkloadKind>,
        mut workload: W,
        events: impl Iterator<Item = Result<ProcessEvent<'a>, ImportError>>,
    ) -> Result<History, ImportError> {
        let mut source = self.source.clone();
        source.extend(name.map(|name| (WORKLOAD.to_owned(), name.name().into())));
        let mut recorder = Recorder::new(W::MODEL, source);
        let mut open: BTreeMap<u64, (OperationId, &str, Form<'_>)> = BTreeMap::new();
        let mut lines = Lines::of(self.text);
        let (mut now, mut locations, mut last) = (0, Vec::new(), None);
        for event in events {
            let event = event?;
            let line = lines.line(event.at);
            let is_more = last.replace(event.at) == Some(event.at);
            if !is_more && !event.is_tied && self.has_real_time {
                now = event.time.map_or(line, |(whole, _)| whole).max(now + 1);
            }
            let (index, is_timed) = (event.index, event.time.is_some() && self.has_real_time);
            locations.push(EventLocation { line: line as u32, index, is_timed, is_more });
            let Some(process) = event.process else {
                if let Some(name) = event.name {
                    let reason = if name == NEMESIS { Reason::Nemesis } else { Reason::NoClient };
                    self.remarks.skip(reason, Some(line));
                }
                recorder.note(Time(now), event.text);
                continue;
            };
            if W::HAS_EVENTS_OF_FILE {
                self.count_outcome(&event);
            }
            if event.kind == Type::Invoke {
                let Entry::Vacant(idle) = open.entry(process) else {
                    return Err(unpaired(&event, process));
                };
                let id =
                    recorder.invoke(Time(now), ClientId(process), workload.invoke_to_op(&event)?);
                idle.insert((id, event.f, event.value));
                continue;
            }
            let Some((id, _, invoked)) = open.remove(&process).filter(|it| it.1 == event.f) else {
                return Err(unpaired(&event, process));
            };
            if has_other_value(&workload, invoked, &event) {
                self.remarks.skip(Reason::OtherValue, Some(line));
            }
            let reason = || {
                event
                    .error
                    .map_or("no reason was recorded".into(), |error| Cow::Owned(error.to_owned()))
            };
            let answer = match event.kind {
                Type::Ok => Some(workload.ok_to_result(recorder.invoked(id), &event)?),
                Type::Fail => workload.fail_to_result(recorder.invoked(id), &event),
                _ => None,
            };
            match answer {
                Some(answer) => recorder.ok(Time(now), id, answer),
                None if event.kind == Type::Fail => recorder.fail(Time(now), id, reason()),
                None => recorder.info(Time(now), id, reason()),
            }
        }
        Ok(recorder.into_history().with_locations(locations))
    }
}

/// Whether an update completes with a value that the workload ignores, and that is news.
fn has_other_value(workload: &impl Workload, invoked: Form<'_>, event: &ProcessEvent<'_>) -> bool {
    let argument = |value| canonical(workload.argument(event.f, value)).into_owned();
    event.kind == Type::Ok
        && event.f != "txn"
        && !event.is_query()
        && !event.value.is_nil()
        && event.value.text != invoked.text
        && !is_transaction(event.value)
        && argument(event.value) != argument(invoked)
}

fn unpaired(event: &ProcessEvent<'_>, process: u64) -> ImportError {
    let what = if !event.names_process {
        "this operation has no :process, which it needs unless each invocation is followed by its completion".to_owned()
    } else if event.kind == Type::Invoke {
        format!("process {process} begins an operation before its last one is complete")
    } else {
        format!("process {process} completes a :{} that it has not begun", event.f)
    };
    ImportError::new(event.at, what)
}
