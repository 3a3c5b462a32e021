//! Says what happened in an event: `n1 gets "vote in term 2?" from n0, votes for n0 in term 2, and
//! writes and syncs wal/1.wal`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_history::{EtcdOp, Op, OperationId, Step};
use serde_json::Value;

use super::causal_links::{CausalLinks, nodes_of};
use super::describe_disk::{self, file_name};
use super::describe_exchange;
use super::stack_traces::{self, LineId, StackTrace};
use super::tokens::list;
use crate::Wording;
use crate::trace::{
    DiskAction, DiskOperation, DiskOutcome, Entity, Kind, Sent, TraceEvent, excerpt, log_message,
};

/// Longer quotations from a system or a client are shortened.
const MAX_QUOTE_CHARS: usize = 160;
/// The same for errors and printed lines.
const MAX_LINE_CHARS: usize = 300;
const MAX_NOTE_CHARS: usize = 600;
/// A sentence has at most this many clauses.
const MAX_CLAUSES: usize = 5;

/// The description of one event.
#[derive(Debug, Default)]
pub(crate) struct Sentence {
    /// The node's name; empty for an event of the world.
    pub(crate) subject: String,
    /// The node's input, then its actions, then the lines that it printed. None if the event only
    /// continues a stack trace.
    pub(crate) clauses: Vec<Clause>,
    /// How many of the clauses are printed lines.
    printed: usize,
    /// The marks that the step reached.
    pub(crate) marks: Option<Clause>,
}

/// A part of a sentence. The text is only shown; the search for a failure's steps uses the entities.
#[derive(Debug)]
pub(crate) struct Clause {
    text: String,
    pub(crate) about: Vec<Entity>,
}

impl Clause {
    fn new(text: impl Into<String>, about: impl IntoIterator<Item = Entity>) -> Clause {
        Clause { text: text.into(), about: about.into_iter().collect() }
    }

    fn of_topic(topic: &str, text: impl Into<String>) -> Clause {
        Clause::new(text, [Entity::topic(topic)])
    }

    fn and(mut self, about: impl IntoIterator<Item = Entity>) -> Clause {
        self.about.extend(about);
        self
    }

    /// Whether the clause has all the keys and values among these entities, and so quotes their
    /// request.
    fn quotes(&self, request: &[Entity]) -> bool {
        let mut texts = request.iter().filter(|it| matches!(it, Entity::Text(_))).peekable();
        texts.peek().is_some() && texts.all(|text| self.about.contains(text))
    }
}

impl Sentence {
    /// The sentence with its first clause, and the others that `weight` prefers.
    pub(crate) fn to_text(&self, weight: impl Fn(&[Entity]) -> usize) -> String {
        let mut kept: Vec<usize> = (0..self.clauses.len()).collect();
        if kept.len() > MAX_CLAUSES {
            kept[1..].sort_by_cached_key(|at| std::cmp::Reverse(weight(&self.clauses[*at].about)));
            kept.truncate(MAX_CLAUSES);
            kept.sort_unstable();
        }
        let clauses: Vec<&str> = kept.iter().map(|at| self.clauses[*at].text.as_str()).collect();
        self.join(&clauses, clauses.len() < self.clauses.len())
    }

    /// The sentence without the printed lines; `None` if no clause is left.
    pub(crate) fn without_output(&self) -> Option<String> {
        let clauses = self.clauses[..self.clauses.len() - self.printed].iter();
        let clauses: Vec<&str> = clauses.map(|it| it.text.as_str()).collect();
        (!clauses.is_empty()).then(|| self.join(&clauses, false))
    }

    pub(super) fn join(&self, clauses: &[&str], is_cut: bool) -> String {
        let mut text = if is_cut { clauses.join(", ") + ", …" } else { list(clauses, ", and ") };
        if let Some(marks) = &self.marks {
            text += &format!(" ({})", marks.text);
        }
        // A terminal would interpret control characters.
        let text = format!("{} {text}", self.subject).replace(['\t', '\n'], " ");
        text.trim_start().chars().map(|it| if it.is_control() { '\u{fffd}' } else { it }).collect()
    }
}

/// A sentence for each event of a trace.
pub(crate) fn of_events(links: &CausalLinks<'_>, wording: Wording) -> Vec<Sentence> {
    let explained = links.events.iter().filter(|event| event.notes.iter().any(Value::is_string));

    let mut writer = Writer {
        links,
        wording,
        explained: explained.filter_map(|event| event.node).collect(),
        open: BTreeMap::new(),
        asked: BTreeMap::new(),
        dropped: BTreeMap::new(),
        stack_traces: stack_traces::find(links.events),
    };
    for (message, fault) in &links.undelivered {
        fault.iter().for_each(|fault| writer.dropped.entry(*fault).or_default().push(*message));
    }
    (0..links.events.len()).map(|position| writer.sentence(position)).collect()
}

struct Writer<'a> {
    links: &'a CausalLinks<'a>,
    wording: Wording,
    /// The nodes that describe their steps in notes, so that their state changes are left out.
    explained: BTreeSet<u32>,
    /// The pending operations, by the client's node and the server's.
    open: BTreeMap<(u32, u32), Vec<OperationId>>,
    /// The machines that a client's machine has asked during each of its pending operations.
    asked: BTreeMap<(u32, OperationId), BTreeSet<u32>>,
    /// The messages that each fault dropped.
    dropped: BTreeMap<usize, Vec<(usize, usize)>>,
    stack_traces: BTreeMap<LineId, Option<StackTrace>>,
}

impl Writer<'_> {
    fn sentence(&mut self, position: usize) -> Sentence {
        let event = &self.links.events[position];
        let Some(node) = event.node else {
            return Sentence { clauses: vec![self.of_world(position)], ..Sentence::default() };
        };
        if let Some(clause) = self.of_exchanges(event) {
            for (_, asked) in
                self.asked.range_mut((node, OperationId(0))..=(node, OperationId(u64::MAX)))
            {
                asked.extend(event.exchanges.iter().map(|it| it.to));
            }
            let subject = self.links.name(node);
            return Sentence { subject, clauses: vec![clause], ..Sentence::default() };
        }
        let mut clauses = self.of_operations(position, node);
        let has_operations = !clauses.is_empty();
        if !has_operations {
            clauses.extend(self.of_input(position));
        }
        clauses.extend(self.of_disk(event.disk.iter().filter(|it| it.fate.is_some())));
        for note in 0..event.notes.len() {
            clauses.push(of_note(event, note, &clauses));
        }
        if self.links.is_server(node) && !self.explained.contains(&node) {
            clauses.extend(self.links.changes[position].iter().map(|it| of_change(event, it)));
        }
        let mut submitted = self.of_disk(event.disk.iter().filter(|it| it.fate.is_none()));
        if let (Some(last), Some((_, fate))) =
            (submitted.last_mut(), self.links.undone.get(&position))
        {
            last.text += fate.remark();
            last.about.push(topic_of(fate));
        }
        clauses.extend(submitted);
        if !has_operations {
            clauses.extend(self.of_messages(position, node, &clauses));
        }
        let output = self.of_output(position);
        let printed = output.len();
        clauses.extend(output);
        match (&event.kind, &clauses[..]) {
            (Kind::Message { .. }, [_]) if !has_operations && self.links.is_server(node) => {
                clauses.push(Clause::of_topic("no-reaction", "sends nothing"));
            }
            (_, []) if event.output.is_empty() => clauses.push(Clause::of_topic("run", "runs")),
            _ => {}
        }
        // A step that answers a client omits its marks, which only count such answers.
        let answers = event.sent.iter().any(|sent| !self.links.is_server(sent.to));
        let marks: BTreeSet<&String> = event.marks.iter().filter(|_| !answers).collect();
        let words: BTreeSet<String> = marks.iter().map(|mark| mark.replace('-', " ")).collect();
        let marks = (!marks.is_empty()).then(|| {
            Clause::new(Vec::from_iter(words).join(", "), marks.iter().map(|it| Entity::topic(it)))
        });
        Sentence { subject: self.links.name(node), clauses, printed, marks }
    }

    /// The requests of a step, which one packet has carried.
    fn of_exchanges(&self, event: &TraceEvent) -> Option<Clause> {
        let to = event.exchanges.first()?.to;
        let shown = event.exchanges.iter().take(MAX_CLAUSES);
        let texts = shown.map(|it| describe_exchange::text(it, event.time, self.links));
        let mut text = format!("→ {}: {}", self.links.name(to), Vec::from_iter(texts).join("; "));
        text.extend((event.exchanges.len() > MAX_CLAUSES).then_some("; …"));
        Some(Clause::new(text, [Entity::Node(to)]))
    }

    /// A clause for each printed line, and one for a whole stack trace.
    fn of_output(&self, position: usize) -> Vec<Clause> {
        let lines = self.links.events[position].output.iter().enumerate();
        let clauses = lines.filter_map(|(index, line)| {
            let Some(trace) = self.stack_traces.get(&(position, index)) else {
                let line = cut_line(&log_message(line.text()));
                return Some(
                    Clause::of_topic("print", format!("prints “{line}”")).and([Entity::Text(line)]),
                );
            };
            let StackTrace { error, cause, frame } = trace.as_ref()?;
            let mut text = format!("prints a stack trace: “{}”", cut_line(error));
            text.extend(frame.iter().map(|frame| format!(" at {}", cut(frame))));
            text.extend(cause.iter().map(|cause| format!(", caused by “{}”", cut_line(cause))));
            let quoted = [error].into_iter().chain(frame).chain(cause);
            Some(
                Clause::of_topic("stack-trace", text)
                    .and(quoted.map(|it| Entity::Text(cut_line(it)))),
            )
        });
        clauses.collect()
    }

    fn of_world(&self, position: usize) -> Clause {
        match &self.links.events[position].kind {
            Kind::Fault { fault, text } => {
                let dropped = self.of_dropped(position);
                Clause::of_topic("fault", format!("fault: {text}{}", dropped.text))
                    .and(entities_of_fault(fault, text))
                    .and(dropped.about)
            }
            Kind::FaultOver { fault, text } => Clause::of_topic("over", format!("over: {text}"))
                .and(entities_of_fault(fault, text)),
            Kind::Dropped { from, to, .. } => {
                let names = [from, to].map(|node| self.links.name(*node));
                let text = format!("a message from {} does not reach {}", names[0], names[1]);
                Clause::of_topic("dropped", text)
            }
            Kind::Healed { .. } => Clause::of_topic("healed", "the faults are over"),
            Kind::Note { text } => Clause::of_topic("note", cut_line(text)),
            _ => Clause::of_topic("unknown", "an event of a later version"),
        }
    }

    /// Describes the messages that a fault dropped, with one of the rarest kind as an example.
    fn of_dropped(&self, fault: usize) -> Clause {
        let Some(dropped) = self.dropped.get(&fault) else { return Clause::new("", []) };
        let mut kinds: BTreeMap<String, Vec<(usize, usize)>> = BTreeMap::new();
        // TCP sends a lost packet again, and its exchange tells of the delay.
        if dropped.iter().all(|(step, _)| self.links.is_packet(*step)) {
            return Clause::new("", []);
        }
        for (step, index) in dropped {
            let kind = kind_of(&self.links.events[*step].sent[*index]);
            kinds.entry(kind).or_default().push((*step, *index));
        }
        let (step, index) =
            kinds.values().min_by_key(|all| all.len()).map_or(dropped[0], |all| all[0]);
        let event = &self.links.events[step];
        let sent = &event.sent[index];
        let from = self.links.name(event.node.unwrap_or_default());
        let example =
            format!("{} from {from} to {}", quote(&text_of(sent)), self.links.name(sent.to));
        let text = match dropped.len() {
            1 => format!("; it drops {example}"),
            count => format!("; it drops {count} messages, among them {example}"),
        };
        Clause::new(text, entities_of(sent))
    }

    /// Describes the invocations and completions in a client's step.
    fn of_operations(&mut self, position: usize, node: u32) -> Vec<Clause> {
        let links = self.links;
        let event = &links.events[position];
        let mut clauses = Vec::new();
        for (id, step) in links.observed.get(&position).into_iter().flatten() {
            let Clause { text: request, about } = self.request(*id);
            let asked = self.asked.entry((node, *id)).or_default();
            let server = match event.kind {
                Kind::Message { from, .. } => Some(from),
                _ => asked.first().copied().filter(|_| asked.len() == 1),
            };
            let from = server.map_or_else(String::new, |it| format!(" from {}", links.name(it)));
            let text = match (step, event.sent.last()) {
                (Step::Invoke(op), Some(sent)) => {
                    if !matches!(op, Op::Etcd(EtcdOp::Watch(_))) {
                        self.open.entry((node, sent.to)).or_default().push(*id);
                    }
                    format!("sends {request} to {}", links.name(sent.to))
                }
                (Step::Invoke(_), None) => format!("begins {request}"),
                (Step::Ok(result), _) => {
                    format!("gets {}{from} for its {request}", quote(&self.wording.answer(result)))
                }
                (Step::Watch(response), _) => {
                    format!(
                        "gets {}{from} for its {request}",
                        quote(&self.wording.watch_response(response))
                    )
                }
                (Step::Fail(error), _) => {
                    format!("gets the error “{}”{from} for its {request}", cut_line(error))
                }
                (Step::Info(error), _) => {
                    format!("gets no result for its {request}: {}", cut_line(error))
                }
            };
            let peer = match (step, &event.kind) {
                (Step::Invoke(_), _) => event.sent.last().map(|sent| sent.to),
                (_, Kind::Message { from, .. }) => Some(*from),
                _ => None,
            };
            clauses.push(
                Clause::new(text, about).and(entities_of_step(step)).and(peer.map(Entity::Node)),
            );
            if matches!(step, Step::Ok(_) | Step::Fail(_) | Step::Info(_)) {
                self.asked.remove(&(node, *id));
                let submitted = self.open.range_mut((node, 0)..=(node, u32::MAX));
                submitted.for_each(|(_, open)| open.retain(|open| open != id));
            }
        }
        clauses
    }

    fn request(&self, id: OperationId) -> Clause {
        match self.links.requests.get(&id) {
            Some(op) => Clause::new(quote(&self.wording.request(op)), Entity::of_operation(op)),
            None => Clause::of_topic("operation", format!("operation {}", id.0)),
        }
    }

    fn of_input(&self, position: usize) -> Option<Clause> {
        let links = self.links;
        let event = &links.events[position];
        let cause = links.causes[position].map(|cause| &links.events[cause]);
        let error = event.error.as_deref().map(cut_line);
        let mut clause = match &event.kind {
            Kind::Boot { .. } if error.is_some() => Clause::of_topic("start", "does not start"),
            Kind::Boot { incarnation: 2.., .. } => Clause::of_topic("start-again", "starts again"),
            Kind::Boot { .. } => Clause::of_topic("start", "starts"),
            Kind::Message { from, message, .. } => {
                let sent = links.arrival(position);
                let text = sent.map_or_else(|| message_in_words(message), text_of);
                let about = sent.map_or_else(|| vec![Entity::text(&text)], entities_of);
                let text = format!("gets {} from {}", quote(&text), links.name(*from));
                Clause::new(text, about).and([Entity::Node(*from)])
            }
            Kind::Timer { name: Some(name), .. } => {
                Clause::of_topic("timer", format!("handles its {name} timer"))
                    .and([Entity::topic(name)])
            }
            Kind::Timer { timer, .. } => {
                Clause::of_topic("timer", format!("handles timer {timer}"))
            }
            Kind::Disk { .. } if error.is_some() => {
                Clause::of_topic("disk-failed", "hears that its disk has failed")
            }
            Kind::Disk { .. } => of_batch(cause.map_or(&[], |cause| &cause.disk)),
            Kind::Crash => Clause::of_topic("crash", "crashes"),
            Kind::PowerLoss => Clause::of_topic("power-loss", "loses power"),
            Kind::Replaced => Clause::of_topic("empty-disk", "gets an empty disk"),
            Kind::Halt => Clause::of_topic("stop", "stops"),
            Kind::Damage { files } => {
                let text = format!("has its {} damaged by a fault", files.replace('-', " "));
                Clause::of_topic("damage", text).and([Entity::topic(files)])
            }
            _ => {
                let error = error?;
                return Some(
                    Clause::of_topic("fail", format!("fails: {error}")).and([Entity::Text(error)]),
                );
            }
        };
        clause.text.extend(error.iter().map(|error| format!(" ({error})")));
        Some(clause.and(error.map(Entity::Text)))
    }

    /// A clause for each pair of file and outcome.
    fn of_disk<'e>(&self, operations: impl Iterator<Item = &'e DiskOperation>) -> Vec<Clause> {
        type FileAndOutcome<'a> = (&'a str, Option<DiskOutcome>);
        let mut files: Vec<(FileAndOutcome<'_>, Vec<&DiskOperation>)> = Vec::new();
        for operation in operations {
            let key = (operation.path.as_str(), operation.fate);
            match files.iter_mut().find(|(other, _)| *other == key) {
                Some((_, all)) if all.iter().any(|it| it.action == operation.action) => {}
                Some((_, all)) => all.push(operation),
                None => files.push((key, vec![operation])),
            }
        }
        let clause = |((path, fate), all): ((&str, Option<DiskOutcome>), Vec<&DiskOperation>)| {
            let files = [path].into_iter().chain(all.iter().find_map(|it| it.to.as_deref()));
            let about = files.map(|path| Entity::File(path.to_owned()));
            let about =
                about.chain(all.iter().map(|it| topic_of(it.action))).chain(fate.map(topic_of));
            let mut text = describe_disk::text(&all, self.links.has_machines());
            text.extend(all.iter().find_map(|it| it.text()).map(describe_disk::quote));
            Clause::new(text, about)
        };
        files.into_iter().map(clause).collect()
    }

    /// A clause for each different message, with all its receivers.
    fn of_messages(&self, position: usize, node: u32, earlier: &[Clause]) -> Vec<Clause> {
        let links = self.links;
        let mut clauses = Vec::new();
        // Each message as a quotation, and its receivers.
        let mut groups: Vec<(Clause, Vec<String>)> = Vec::new();
        for (index, sent) in links.events[position].sent.iter().enumerate() {
            let is_lost = links.undelivered.contains_key(&(position, index));
            let text = quote(&text_of(sent));
            let to = links.name(sent.to);
            let receiver = [Entity::Node(sent.to)]
                .into_iter()
                .chain(is_lost.then(|| Entity::topic("never-arrives")));
            let lost = if is_lost { " (never arrives)" } else { "" };
            let answered = match links.arrived.get(&(position, index)) {
                Some(arrival) => links
                    .observed
                    .get(arrival)
                    .into_iter()
                    .flatten()
                    .find(|(_, step)| !matches!(step, Step::Invoke(_)))
                    .map(|(id, _)| id),
                // The run may have ended in this very step.
                None => self
                    .open
                    .get(&(sent.to, node))
                    .filter(|open| open.len() == 1)
                    .map(|open| &open[0]),
            };
            if let Some(id) = answered {
                let request = self.request(*id);
                let is_quoted = earlier.iter().any(|clause| clause.quotes(&request.about));
                let clause = match is_quoted {
                    true => Clause::new(format!("answers {to} with {text}{lost}"), []),
                    false => Clause::new(
                        format!("answers {to}'s {} with {text}{lost}", request.text),
                        request.about,
                    ),
                };
                clauses.push(
                    clause.and([Entity::topic("answer")]).and(entities_of(sent)).and(receiver),
                );
                continue;
            }
            match groups.iter_mut().find(|(other, _)| other.text == text) {
                Some((message, receivers)) => {
                    message.about.extend(receiver);
                    receivers.extend(Some(to + lost).filter(|to| !receivers.contains(to)));
                }
                None => groups
                    .push((Clause::new(text, entities_of(sent)).and(receiver), vec![to + lost])),
            }
        }
        clauses.extend(groups.into_iter().map(|(Clause { text, about }, to)| {
            Clause::new(format!("sends {text} to {}", list(&to, " and ")), about)
        }));
        clauses
    }
}

/// A note without an annotation is the system's own, so its text has to say what it is about.
fn of_note(event: &TraceEvent, note: usize, earlier: &[Clause]) -> Clause {
    let mut whole = String::new();
    write(&event.notes[note], &mut whole);
    // An annotated note is a sentence of ours, such as why a member does not start.
    let text = match event.annotations.iter().any(|it| it.note == note) {
        true => excerpt(&whole, MAX_NOTE_CHARS),
        false => cut(&whole),
    };
    let Some(annotation) = event.annotations.iter().find(|it| it.note == note) else {
        return Clause::new(&text, [Entity::text(&text)]);
    };
    let is_quoted = earlier.iter().any(|clause| clause.quotes(&annotation.about));
    match annotation.short.as_ref().filter(|_| is_quoted) {
        Some(short) => {
            let about = annotation.about.iter().filter(|it| !matches!(it, Entity::Text(_)));
            Clause::new(short, about.cloned())
        }
        None => Clause::new(text, annotation.about.clone()),
    }
}

/// Describes the completion of a batch of disk operations.
fn of_batch(operations: &[DiskOperation]) -> Clause {
    let last = |action| operations.iter().rfind(|it| it.action == action && it.fate.is_none());
    match (last(DiskAction::Sync).or(last(DiskAction::SyncDir)), last(DiskAction::Write)) {
        (Some(DiskOperation { path, .. }), _) => {
            Clause::of_topic("sync", format!("has synced {}", file_name(path)))
                .and([Entity::File(path.clone())])
        }
        (None, Some(DiskOperation { path, .. })) => {
            let text = format!("has written {} without a sync", file_name(path));
            Clause::of_topic("written-without-sync", text).and([Entity::File(path.clone())])
        }
        (None, None) => Clause::of_topic("disk-done", "hears that its disk is done"),
    }
}

fn of_change(event: &TraceEvent, (field, before): &(&str, &Value)) -> Clause {
    let (name, now) = match *field {
        "" => ("its state".to_owned(), event.state.as_ref().unwrap_or(&Value::Null)),
        _ => (field.replace('_', " "), event.field(field)),
    };
    let before = message_in_words(before);
    let now = message_in_words(now);
    Clause::of_topic("change", format!("changes {name} from {before} to {now}")).and([
        Entity::topic(field),
        Entity::Text(before),
        Entity::Text(now),
    ])
}

/// The entities of a message. One that names none is the system's own, and its text has to do.
fn entities_of(sent: &Sent) -> Vec<Entity> {
    if sent.about.is_empty() { vec![Entity::Text(text_of(sent))] } else { sent.about.clone() }
}

/// What messages of one kind have in common: their topics, and their texts without digits.
fn kind_of(sent: &Sent) -> String {
    let parts = entities_of(sent).into_iter().filter_map(|entity| match entity {
        Entity::Topic(text) | Entity::Text(text) => Some(text),
        _ => None,
    });
    String::from_iter(parts).replace(|it: char| it.is_ascii_digit(), "")
}

/// The nodes of a fault, and as topics its kind and its other named settings, such as the messages
/// that it strikes. Only a fault without data is known by its text.
fn entities_of_fault(fault: &Value, text: &str) -> Vec<Entity> {
    let Some(fields) = fault.as_object() else { return vec![Entity::text(text)] };
    let topics = fields.iter().filter_map(|(field, value)| match value {
        Value::String(name) => Some(Entity::topic(name)),
        Value::Bool(true) => Some(Entity::topic(field)),
        _ => None,
    });
    topics.chain(nodes_of(fault).into_iter().map(Entity::Node)).collect()
}

/// The entities that an event of an operation adds to those of its request.
fn entities_of_step(step: &Step) -> Vec<Entity> {
    match step {
        Step::Invoke(_) => Vec::new(),
        Step::Ok(result) => Entity::of_operation(result),
        Step::Watch(response) => Entity::of_operation(response),
        Step::Fail(error) => vec![Entity::topic("error"), Entity::Text(cut_line(error))],
        Step::Info(error) => vec![Entity::topic("no-outcome"), Entity::Text(cut_line(error))],
    }
}

/// The topic of a disk's action or outcome is the name of its variant.
fn topic_of(variant: impl std::fmt::Debug) -> Entity {
    Entity::Topic(format!("{variant:?}"))
}

/// Describes a message.
pub(crate) fn text_of(sent: &Sent) -> String {
    sent.text.as_deref().map_or_else(|| message_in_words(&sent.message), cut)
}

fn quote(text: &str) -> String {
    format!("“{}”", cut(text))
}

fn cut(text: &str) -> String {
    excerpt(text, MAX_QUOTE_CHARS)
}

fn cut_line(text: &str) -> String {
    excerpt(text, MAX_LINE_CHARS)
}

/// A message of a trace line as text, cut if it is long.
#[must_use]
pub fn message_in_words(message: &Value) -> String {
    let mut text = String::new();
    write(message, &mut text);
    cut(&text)
}

fn write(value: &Value, text: &mut String) {
    match value {
        Value::Object(fields) => {
            let mut is_first = true;
            for (name, value) in fields {
                if matches!(value, Value::Array(items) if items.is_empty()) {
                    continue;
                }
                *text += if is_first { "" } else { ", " };
                is_first = false;
                // Most messages between members are of this kind.
                if name != "raft" {
                    *text += &name.replace('_', " ");
                    text.push(' ');
                }
                write(value, text);
            }
        }
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(plain).collect();
            *text += &items.join(" ");
        }
        other => *text += &plain(other),
    }
}

fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
