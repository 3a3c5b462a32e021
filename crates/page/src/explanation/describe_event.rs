//! Says what happened in an event: `n1 gets "vote in term 2?" from n0, votes for n0 in term 2, and
//! writes and syncs wal/1.wal`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_history::{EtcdOp, Op, OperationId, Step};
use serde_json::Value;

use super::causal_links::CausalLinks;
use super::stack_traces::{self, LineId, StackTrace};
use crate::Wording;
use crate::trace::{DiskAction, DiskOperation, DiskOutcome, Kind, Sent, TraceEvent, excerpt};

/// Longer quotations from a system or a client are shortened.
const MAX_QUOTE_CHARS: usize = 160;
/// The same for errors and printed lines.
const MAX_LINE_CHARS: usize = 300;
/// A sentence has at most this many clauses.
const MAX_CLAUSES: usize = 5;

/// The description of one event.
#[derive(Debug, Default)]
pub(crate) struct Sentence {
    /// The node's name; empty for an event of the world.
    pub(crate) subject: String,
    /// The node's input, then its actions, then the lines that it printed. None if the event only
    /// continues a stack trace.
    pub(crate) clauses: Vec<String>,
    /// How many of the clauses are printed lines.
    printed: usize,
    /// The marks that the step reached.
    pub(crate) marks: String,
}

impl Sentence {
    /// The sentence with its first clause, and the others that `weight` prefers.
    pub(crate) fn to_text(&self, weight: impl Fn(&str) -> usize) -> String {
        let mut kept: Vec<usize> = (0..self.clauses.len()).collect();
        if kept.len() > MAX_CLAUSES {
            kept[1..].sort_by_cached_key(|at| std::cmp::Reverse(weight(&self.clauses[*at])));
            kept.truncate(MAX_CLAUSES);
            kept.sort_unstable();
        }
        let clauses: Vec<&str> = kept.iter().map(|at| self.clauses[*at].as_str()).collect();
        self.join(&clauses, clauses.len() < self.clauses.len())
    }

    /// The sentence without the printed lines; `None` if no clause is left.
    pub(crate) fn without_output(&self) -> Option<String> {
        let clauses = self.clauses[..self.clauses.len() - self.printed].iter();
        let clauses: Vec<&str> = clauses.map(String::as_str).collect();
        (!clauses.is_empty()).then(|| self.join(&clauses, false))
    }

    fn join(&self, clauses: &[&str], is_cut: bool) -> String {
        let mut text = if is_cut { clauses.join(", ") + ", …" } else { list(clauses, ", and ") };
        if !self.marks.is_empty() {
            text += &format!(" ({})", self.marks);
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
    /// The messages that each fault dropped.
    dropped: BTreeMap<usize, Vec<(usize, usize)>>,
    stack_traces: BTreeMap<LineId, Option<StackTrace>>,
}

impl Writer<'_> {
    fn sentence(&mut self, position: usize) -> Sentence {
        let event = &self.links.events[position];
        let Some(node) = event.node else {
            return Sentence { clauses: self.of_world(position), ..Sentence::default() };
        };
        let mut clauses = self.of_operations(position, node);
        let has_operations = !clauses.is_empty();
        if !has_operations {
            clauses.extend(self.of_input(position));
        }
        clauses.extend(self.of_disk(event.disk.iter().filter(|it| it.fate.is_some())));
        for note in event.notes.iter().map(message_in_words) {
            // Omits a quotation at the note's end if an earlier clause has it.
            let quoted = note.strip_suffix('”').and_then(|note| note.split_once(" “"));
            let said = quoted.filter(|(_, quote)| clauses.iter().any(|it| it.contains(quote)));
            clauses.push(said.map_or(note.as_str(), |(words, _)| words).to_owned());
        }
        if self.links.is_server(node) && !self.explained.contains(&node) {
            clauses.extend(self.links.changes[position].iter().map(|it| of_change(event, it)));
        }
        let mut submitted = self.of_disk(event.disk.iter().filter(|it| it.fate.is_none()));
        if let (Some(last), Some((_, fate))) =
            (submitted.last_mut(), self.links.undone.get(&position))
        {
            *last += match fate {
                DiskOutcome::Lost => " (lost with the power, since no sync completes)",
                DiskOutcome::Cancelled => " (which the disk never finishes)",
                DiskOutcome::Failed => " (which fails)",
                DiskOutcome::Damaged => " (which is damaged later)",
            };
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
                clauses.push("shows no reaction".to_owned());
            }
            (_, []) if event.output.is_empty() => clauses.push("runs".to_owned()),
            _ => {}
        }
        // A step that answers a client omits its marks, which only count such answers.
        let answers = event.sent.iter().any(|sent| !self.links.is_server(sent.to));
        let marks: BTreeSet<String> =
            event.marks.iter().filter(|_| !answers).map(|mark| mark.replace('-', " ")).collect();
        Sentence {
            subject: self.links.name(node),
            clauses,
            printed,
            marks: Vec::from_iter(marks).join(", "),
        }
    }

    /// A clause for each printed line, and one for a whole stack trace.
    fn of_output(&self, position: usize) -> Vec<String> {
        let lines = self.links.events[position].output.iter().enumerate();
        let clauses = lines.filter_map(|(index, line)| {
            let Some(trace) = self.stack_traces.get(&(position, index)) else {
                return Some(format!("prints “{}”", cut_line(line.text())));
            };
            let StackTrace { error, cause, frame } = trace.as_ref()?;
            let mut clause = format!("prints a stack trace: “{}”", cut_line(error));
            clause.extend(frame.iter().map(|frame| format!(" at {}", cut(frame))));
            clause.extend(cause.iter().map(|cause| format!(", caused by “{}”", cut_line(cause))));
            Some(clause)
        });
        clauses.collect()
    }

    fn of_world(&self, position: usize) -> Vec<String> {
        vec![match &self.links.events[position].kind {
            Kind::Fault { text, .. } => format!("fault: {text}{}", self.of_dropped(position)),
            Kind::FaultOver { text, .. } => format!("over: {text}"),
            Kind::Dropped { from, to, .. } => {
                format!(
                    "a message from {} does not reach {}",
                    self.links.name(*from),
                    self.links.name(*to)
                )
            }
            Kind::Healed { .. } => "the faults are over".to_owned(),
            Kind::Note { text } => cut(text),
            _ => "an event of a later version".to_owned(),
        }]
    }

    /// Describes the messages that a fault dropped, with one of the rarest kind as an example.
    fn of_dropped(&self, fault: usize) -> String {
        let Some(dropped) = self.dropped.get(&fault) else { return String::new() };
        let mut kinds: BTreeMap<String, Vec<(usize, usize)>> = BTreeMap::new();
        for (step, index) in dropped {
            let text = text_of(&self.links.events[*step].sent[*index]);
            kinds
                .entry(text.replace(|it: char| it.is_ascii_digit(), ""))
                .or_default()
                .push((*step, *index));
        }
        let (step, index) =
            kinds.values().min_by_key(|all| all.len()).map_or(dropped[0], |all| all[0]);
        let (event, name) = (&self.links.events[step], |node| self.links.name(node));
        let (sent, from) = (&event.sent[index], name(event.node.unwrap_or_default()));
        let example = format!("{} from {from} to {}", quote(&text_of(sent)), name(sent.to));
        match dropped.len() {
            1 => format!("; it takes {example}"),
            count => format!("; it takes {count} messages, among them {example}"),
        }
    }

    /// Describes the invocations and completions in a client's step.
    fn of_operations(&mut self, position: usize, node: u32) -> Vec<String> {
        let (links, event) = (self.links, &self.links.events[position]);
        let mut clauses = Vec::new();
        for (id, step) in links.observed.get(&position).into_iter().flatten() {
            let request = self.request(*id);
            let from = match event.kind {
                Kind::Message { from, .. } => format!(" from {}", links.name(from)),
                _ => String::new(),
            };
            clauses.push(match (step, event.sent.last()) {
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
                    format!("learns no outcome of its {request}: {}", cut_line(error))
                }
            });
            if matches!(step, Step::Ok(_) | Step::Fail(_) | Step::Info(_)) {
                let submitted = self.open.range_mut((node, 0)..=(node, u32::MAX));
                submitted.for_each(|(_, open)| open.retain(|open| open != id));
            }
        }
        clauses
    }

    fn request(&self, id: OperationId) -> String {
        let op = self.links.requests.get(&id);
        op.map_or_else(|| format!("operation {}", id.0), |op| quote(&self.wording.request(op)))
    }

    fn of_input(&self, position: usize) -> Option<String> {
        let (links, event) = (self.links, &self.links.events[position]);
        let cause = links.causes[position].map(|cause| &links.events[cause]);
        let text = match &event.kind {
            Kind::Boot { .. } if event.error.is_some() => "does not start".to_owned(),
            Kind::Boot { incarnation: 2.., .. } => "starts again".to_owned(),
            Kind::Boot { .. } => "starts".to_owned(),
            Kind::Message { from, message, .. } => {
                let text =
                    links.arrival(position).map_or_else(|| message_in_words(message), text_of);
                format!("gets {} from {}", quote(&text), links.name(*from))
            }
            Kind::Timer { name: Some(name), .. } => format!("wakes on its {name} timer"),
            Kind::Timer { timer, .. } => format!("wakes on timer {timer}"),
            Kind::Disk { .. } if event.error.is_some() => {
                "hears that its disk has failed".to_owned()
            }
            Kind::Disk { .. } => of_batch(cause.map_or(&[], |cause| &cause.disk)),
            Kind::Crash => "crashes".to_owned(),
            Kind::PowerLoss => "loses power".to_owned(),
            Kind::Replaced => "gets an empty disk".to_owned(),
            Kind::Halt => "stops".to_owned(),
            Kind::Damage { files } => {
                format!("has its {} damaged by a fault", files.replace('-', " "))
            }
            _ => return event.error.as_ref().map(|error| format!("fails: {}", cut_line(error))),
        };
        Some(
            event
                .error
                .as_ref()
                .map_or(text.clone(), |error| format!("{text} ({})", cut_line(error))),
        )
    }

    /// A clause for each pair of file and outcome.
    fn of_disk<'e>(&self, operations: impl Iterator<Item = &'e DiskOperation>) -> Vec<String> {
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
            let (path, first) = (file_name(path), all[0]);
            let join = |word: fn(DiskAction) -> &'static str| {
                list(&Vec::from_iter(all.iter().map(|it| word(it.action))), " and ")
            };
            let to = all.iter().find_map(|it| it.to.as_deref()).map(file_name);
            let to = to.map_or_else(String::new, |to| format!(" to {to}"));
            match (fate, first.offset.zip(first.bytes)) {
                (None, _) => format!("{} {path}{to}", join(verb)),
                (Some(DiskOutcome::Damaged), Some((offset, 1))) => {
                    format!("has byte {offset} of {path} changed")
                }
                (Some(DiskOutcome::Damaged), Some((offset, bytes))) => {
                    format!(
                        "has bytes {offset} to {} of {path} changed",
                        offset.saturating_add(bytes).saturating_sub(1)
                    )
                }
                (Some(DiskOutcome::Lost), Some((_, bytes))) => {
                    format!("loses {bytes} unsynced bytes of {path}")
                }
                (Some(DiskOutcome::Lost), None) => {
                    format!("loses the unsynced {} of {path}", join(noun))
                }
                (Some(DiskOutcome::Cancelled), _) => {
                    format!("never finishes the {} of {path}", join(noun))
                }
                (Some(_), _) => format!("fails in the {} of {path}", join(noun)),
            }
        };
        files.into_iter().map(clause).collect()
    }

    /// A clause for each different message, with all its receivers.
    fn of_messages(&self, position: usize, node: u32, earlier: &[String]) -> Vec<String> {
        let links = self.links;
        let (mut clauses, mut groups) = (Vec::new(), Vec::<(String, Vec<String>)>::new());
        for (index, sent) in links.events[position].sent.iter().enumerate() {
            let is_lost = links.undelivered.contains_key(&(position, index));
            let (text, to) = (quote(&text_of(sent)), links.name(sent.to));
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
                let bare = request.trim_matches(['“', '”']);
                clauses.push(match earlier.iter().any(|clause| clause.contains(bare)) {
                    true => format!("answers {to} with {text}{lost}"),
                    false => format!("answers {to}'s {request} with {text}{lost}"),
                });
                continue;
            }
            match groups.iter_mut().find(|(other, _)| *other == text) {
                Some((_, receivers)) => receivers.push(to + lost),
                None => groups.push((text, vec![to + lost])),
            }
        }
        let sends =
            groups.iter().map(|(text, to)| format!("sends {text} to {}", list(to, " and ")));
        clauses.extend(sends);
        clauses
    }
}

/// Describes the completion of a batch of disk operations.
fn of_batch(operations: &[DiskOperation]) -> String {
    let last = |action| operations.iter().rfind(|it| it.action == action && it.fate.is_none());
    match (last(DiskAction::Sync).or(last(DiskAction::SyncDir)), last(DiskAction::Write)) {
        (Some(sync), _) => format!("has synced {}", file_name(&sync.path)),
        (None, Some(write)) => format!("has written {} without a sync", file_name(&write.path)),
        (None, None) => "hears that its disk is done".to_owned(),
    }
}

fn of_change(event: &TraceEvent, (field, before): &(&str, &Value)) -> String {
    let (name, now) = match *field {
        "" => ("its state".to_owned(), event.state.as_ref().unwrap_or(&Value::Null)),
        _ => (field.replace('_', " "), event.field(field)),
    };
    format!("changes {name} from {} to {}", message_in_words(before), message_in_words(now))
}

const fn verb(action: DiskAction) -> &'static str {
    match action {
        DiskAction::Create => "creates",
        DiskAction::Write => "writes",
        DiskAction::SetLen => "resizes",
        DiskAction::Sync => "syncs",
        DiskAction::SyncDir => "syncs the names in",
        DiskAction::Rename => "renames",
        DiskAction::Remove => "removes",
    }
}

const fn noun(action: DiskAction) -> &'static str {
    match action {
        DiskAction::Create => "creation",
        DiskAction::Write => "write",
        DiskAction::SetLen => "new length",
        DiskAction::Sync | DiskAction::SyncDir => "sync",
        DiskAction::Rename => "renaming",
        DiskAction::Remove => "removal",
    }
}

/// The last part of a path, without the zeros that pad its numbers.
pub(super) fn file_name(path: &str) -> String {
    let name = path.rsplit('/').next().filter(|name| !name.is_empty()).unwrap_or("its directory");
    let parts = name.split_inclusive(|letter: char| !letter.is_ascii_alphanumeric());
    let unpadded = parts.map(|part| match part.trim_start_matches('0') {
        rest if part.len() - rest.len() < 4 => part,
        rest if rest.starts_with(|letter: char| letter.is_ascii_alphanumeric()) => rest,
        rest => &part[part.len() - rest.len() - 1..],
    });
    unpadded.collect()
}

/// Describes a message.
pub(crate) fn text_of(sent: &Sent) -> String {
    sent.text.as_deref().map_or_else(|| message_in_words(&sent.message), cut)
}

/// `a`, `a and b`, `a, b and c`.
fn list(items: &[impl AsRef<str>], and: &str) -> String {
    let items: Vec<&str> = items.iter().map(AsRef::as_ref).collect();
    match &items[..] {
        [earlier @ .., last] if !earlier.is_empty() => earlier.join(", ") + and + last,
        one => one.concat(),
    }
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
