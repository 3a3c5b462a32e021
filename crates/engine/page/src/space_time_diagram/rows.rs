//! The rows of one event, and the columns of numbers in which a page stores all rows.

use std::borrow::Cow;

use serde::Serialize;

use crate::explanation::causal_links::CausalLinks;
use crate::explanation::describe_event::{Sentence, text_of};
use crate::explanation::describe_exchange;
use crate::string_table::StringTable;
use crate::trace::{Answer, DiskAction, Exchange, Kind, Output, TraceEvent};

pub(super) struct Row<'a> {
    pub(super) mark: Mark,
    /// The script puts the names of the two nodes before a request or a packet.
    text: Cow<'a, str>,
    /// The node at the other end of the row's arrow.
    peer: Option<u32>,
    /// The position of the event that sent the message which arrives in this row.
    pub(super) sent_in: Option<usize>,
}

/// How a row is drawn on its lane; `MARKS` in `diagram/runs.js` has the same order.
#[derive(Clone, Copy)]
pub(super) enum Mark {
    Step,
    Write,
    Sync,
    Start,
    End,
    Fault,
    Stdout,
    Stderr,
    /// A request that needs no answer, or still waits for it.
    Request,
    RequestLost,
    Answered,
    AnsweredWithError,
    AnswerLost,
    PacketSent,
    PacketLost,
    PacketReceived,
    /// A step with nothing to show, such as that of a packet within one machine.
    Bare,
}

impl Mark {
    /// Whether the page hides the row until the reader asks for packets.
    pub(super) const fn is_packet(self) -> bool {
        matches!(self, Mark::PacketSent | Mark::PacketLost | Mark::PacketReceived | Mark::Bare)
    }
}

/// At least one row. The first has the event's messages, other than packets.
pub(super) fn of_event<'a>(
    links: &CausalLinks<'a>,
    position: usize,
    sentence: &Sentence,
) -> Vec<Row<'a>> {
    let event = &links.events[position];
    let from = match event.kind {
        Kind::Message { from, .. } => Some(from),
        _ => None,
    };
    let packet = links.arrival(position).filter(|sent| sent.is_packet);
    let mut rows = Vec::new();
    // A client's operation may be matched with the step of a packet that has the same time.
    let is_only_traffic = !event.exchanges.is_empty()
        || links.is_packet(position) && !links.observed.contains_key(&position);
    if !is_only_traffic && let Some(text) = sentence.without_output() {
        let peer = from.filter(|_| packet.is_none());
        let sent_in = peer.and(links.causes[position]);
        rows.push(Row { sent_in, ..Row::new(mark_of(links, position), text, peer) });
    }
    rows.extend(packet.map(|sent| Row::new(Mark::PacketReceived, text_of(sent), from)));
    rows.extend(event.output.iter().map(|line| match line {
        Output::Stderr(text) => Row::new(Mark::Stderr, text, None),
        _ => Row::new(Mark::Stdout, line.text(), None),
    }));
    rows.extend(event.exchanges.iter().map(|exchange| {
        let text = describe_exchange::whole_text(exchange, event.time, links);
        Row::new(mark_of_exchange(exchange), text, Some(exchange.to))
    }));
    for (index, sent) in event.sent.iter().enumerate().filter(|(_, sent)| sent.is_packet) {
        let is_lost = links.undelivered.contains_key(&(position, index));
        let mark = if is_lost { Mark::PacketLost } else { Mark::PacketSent };
        rows.push(Row::new(mark, text_of(sent), Some(sent.to)));
    }
    if rows.is_empty() {
        rows.push(Row::new(Mark::Bare, format!("{} runs", sentence.subject), None));
    }
    rows
}

impl<'a> Row<'a> {
    fn new(mark: Mark, text: impl Into<Cow<'a, str>>, peer: Option<u32>) -> Row<'a> {
        Row { mark, text: text.into(), peer, sent_in: None }
    }
}

fn mark_of_exchange(exchange: &Exchange) -> Mark {
    match exchange.answer {
        _ if exchange.is_in_flight => Mark::Request,
        _ if exchange.is_answer_lost() => Mark::AnswerLost,
        Answer::Ok(_) => Mark::Answered,
        Answer::Error(_) => Mark::AnsweredWithError,
        _ if exchange.received_in.is_none() => Mark::RequestLost,
        Answer::Missing(_) => Mark::AnswerLost,
        Answer::NotExpected | Answer::Pending => Mark::Request,
    }
}

fn mark_of(links: &CausalLinks<'_>, position: usize) -> Mark {
    let event = &links.events[position];
    let does = |actions: &[DiskAction]| event.disk.iter().any(|it| actions.contains(&it.action));
    match &event.kind {
        kind if kind.ends_process() => Mark::End,
        Kind::Boot { .. } if event.error.is_none() => Mark::Start,
        Kind::Fault { .. } | Kind::Damage { .. } => Mark::Fault,
        _ if event.error.is_some() || event.disk.iter().any(|it| it.fate.is_some()) => Mark::Fault,
        _ if links.drops_packet(position) => Mark::PacketLost,
        Kind::Run if is_bare(event) && !links.observed.contains_key(&position) => Mark::Bare,
        _ if does(&[DiskAction::Sync, DiskAction::SyncDir]) => Mark::Sync,
        _ if event.disk.iter().any(|it| it.action != DiskAction::Read) => Mark::Write,
        _ => Mark::Step,
    }
}

fn is_bare(event: &TraceEvent) -> bool {
    event.sent.is_empty()
        && event.disk.is_empty()
        && event.notes.is_empty()
        && event.marks.is_empty()
        && event.state.is_none()
}

/// One entry for each row.
#[derive(Debug, Default, Serialize)]
pub(super) struct Columns {
    /// The time since the row before.
    after: Vec<u64>,
    /// The step's number, minus that of the last row with a lane.
    step: Vec<i64>,
    /// -1 for an event of the world.
    lane: Vec<i64>,
    /// The lane at the other end of the row's arrow, or -1.
    peer: Vec<i64>,
    mark: Vec<u8>,
    /// How many rows earlier the arriving message was sent; 0 if no row has sent one.
    sender: Vec<usize>,
    text: Vec<u32>,
    #[serde(skip)]
    last_time: u64,
    #[serde(skip)]
    last_step: i64,
}

impl Columns {
    pub(super) fn len(&self) -> usize {
        self.text.len()
    }

    pub(super) fn push(
        &mut self,
        event: &TraceEvent,
        row: &Row<'_>,
        sender: Option<usize>,
        lane: impl Fn(u32) -> Option<usize>,
        texts: &mut StringTable,
    ) {
        let lane = |node: Option<u32>| node.and_then(&lane).map_or(-1, |lane| lane as i64);
        let step = event.step.map_or(self.last_step, |step| step as i64);
        self.after.push(event.time.saturating_sub(self.last_time));
        self.step.push(step.wrapping_sub(self.last_step));
        self.lane.push(lane(event.node));
        self.peer.push(lane(row.peer));
        self.mark.push(row.mark as u8);
        self.sender.push(sender.map_or(0, |sender| self.len() - sender));
        self.text.push(texts.intern(&row.text));
        self.last_time = self.last_time.max(event.time);
        self.last_step = step;
    }
}
