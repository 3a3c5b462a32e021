//! Follows Redis. A request is a command, or a whole transaction, since only its end has an effect.

use std::collections::VecDeque;
use std::sync::Arc;

use quorate_trace::capture::Side;

use super::protocol::{Answer, Output, Protocol, enqueue};
use super::shapes;
use super::statuses::Status;
use super::units::Unit;
use crate::reader::{Reader, decimal};
use crate::redis::{ReplyMode, is, is_routine};
use crate::resp;

/// `XREADGROUP` with all its options names its first key within these.
const MAX_KEPT_WORDS: usize = 16;
const MAX_WORD_BYTES: usize = 256;

#[derive(Clone, Debug, Default)]
pub(super) struct Redis {
    command: PartialValue,
    reply: PartialValue,
    reply_mode: ReplyMode,
    /// After `MULTI`, with the shape of the first command that follows it.
    transaction: Option<Option<Arc<str>>>,
    is_subscribed: bool,
    awaited: VecDeque<Awaited>,
}

#[derive(Clone, Debug)]
struct Awaited {
    answer: Answer,
    /// `SUBSCRIBE` and its likes get one for each channel.
    confirmations: usize,
}

/// A value of which only the first words are kept, however they are nested.
#[derive(Clone, Debug, Default)]
struct PartialValue {
    kind: u8,
    words: Vec<Vec<u8>>,
    word_count: usize,
    missing_values: usize,
    /// That of the string whose header has just been read.
    string_len: Option<usize>,
}

impl Protocol for Redis {
    fn next_unit(&self, from: Side) -> Unit {
        let value = if from == Side::Client { &self.command } else { &self.reply };
        value.string_len.map_or(Unit::Line, |len| Unit::Bytes(len.saturating_add("\r\n".len())))
    }

    fn handle_client(&mut self, unit: &[u8], output: &mut Output<'_>) -> Option<()> {
        if self.command.is_complete() {
            if self.transaction.is_none() {
                output.start_message();
            }
            if unit.trim_ascii().is_empty() {
                return Some(());
            } else if !unit.starts_with(b"*") {
                let words = resp::command(&mut Reader::new(unit))?;
                return self.handle_command(&words, words.len(), output);
            }
        }
        self.command.add(unit)?;
        if self.command.is_complete() {
            let PartialValue { words, word_count, .. } = std::mem::take(&mut self.command);
            let words = Vec::from_iter(words.iter().map(Vec::as_slice));
            self.handle_command(&words, word_count, output)?;
        }
        Some(())
    }

    fn handle_server(&mut self, unit: &[u8], output: &mut Output<'_>) -> Option<()> {
        if self.reply.is_complete() {
            output.start_message();
        }
        self.reply.add(unit)?;
        if self.reply.is_complete() {
            let reply = std::mem::take(&mut self.reply);
            self.handle_reply(&reply, output);
        }
        Some(())
    }
}

impl Redis {
    pub(super) fn begins(first_write: &[u8]) -> bool {
        Reader::new(first_write).line().and_then(|it| decimal(it.strip_prefix(b"*")?)).is_some()
    }

    fn handle_command(
        &mut self,
        words: &[&[u8]],
        word_count: usize,
        output: &mut Output<'_>,
    ) -> Option<()> {
        // After these the server sends what nobody has asked for.
        if ["SYNC", "PSYNC", "MONITOR"].iter().any(|name| is(words, name)) {
            return None;
        }
        let is_subscription = words.first()?.to_ascii_lowercase().ends_with(b"subscribe");
        let confirmations = if is_subscription { word_count.max(2) - 1 } else { 0 };
        let answer = output.whole_request(self.request_shape(words));
        if self.reply_mode.expects_reply(words) {
            enqueue(&mut self.awaited, Awaited { answer, confirmations })?;
        }
        Some(())
    }

    /// The shape of the request that a command completes, if it does.
    fn request_shape(&mut self, words: &[&[u8]]) -> Option<Arc<str>> {
        match self.transaction.take() {
            Some(first) if is(words, "EXEC") => return Some(format!("MULTI {}", first?).into()),
            Some(_) if is(words, "DISCARD") || is(words, "RESET") => {}
            Some(first) => self.transaction = Some(first.or_else(|| shapes::of_redis(words))),
            None if is(words, "MULTI") => self.transaction = Some(None),
            None if is_routine(words) || is(words, "SELECT") => {}
            None => return shapes::of_redis(words),
        }
        None
    }

    fn handle_reply(&mut self, reply: &PartialValue, output: &mut Output<'_>) {
        let is_push = reply.kind == b'>';
        let may_be_pushed = is_push || self.is_subscribed && reply.kind == b'*';
        let first_word = reply.words.first().map_or(&[][..], Vec::as_slice);
        let confirmations = self.awaited.front().map_or(0, |it| it.confirmations);
        if first_word.ends_with(b"subscribe") && (may_be_pushed || confirmations > 0) {
            self.is_subscribed = !is_push && reply.words.last().is_some_and(|count| count != b"0");
            if let Some(first) = self.awaited.front_mut().filter(|_| confirmations > 0) {
                first.confirmations -= 1;
                output.begin_answer(&mut first.answer);
            }
            if confirmations != 1 {
                return;
            }
        } else if is_push || may_be_pushed && first_word.ends_with(b"message") {
            return;
        }
        if let Some(mut first) = self.awaited.pop_front() {
            let status = match reply.kind {
                b'-' | b'!' => Status::of_redis_error(first_word),
                _ => Status::Success,
            };
            output.note_status(&mut first.answer, status);
            output.end_answer(first.answer);
        }
    }
}

impl PartialValue {
    fn is_complete(&self) -> bool {
        self.missing_values == 0 && self.string_len.is_none()
    }

    fn add(&mut self, unit: &[u8]) -> Option<()> {
        if let Some(len) = self.string_len.take() {
            self.add_word(unit.get(..len).unwrap_or(unit));
            return Some(());
        }
        let (kind, line) = resp::header(&mut Reader::new(unit))?;
        match self.missing_values {
            0 => self.kind = kind,
            _ => self.missing_values -= 1,
        }
        match (kind, line) {
            (_, b"-1") => self.add_word(line),
            (b'$' | b'=' | b'!', _) => self.string_len = Some(decimal(line)?),
            (b'*' | b'~' | b'>', _) => self.expect_values(decimal(line)?)?,
            (b'%', _) => self.expect_values(decimal(line)?.checked_mul(2)?)?,
            // Attributes precede the value that they describe.
            (b'|', _) => self.expect_values(decimal(line)?.checked_mul(2)? + 1)?,
            _ => self.add_word(line),
        }
        Some(())
    }

    fn expect_values(&mut self, count: usize) -> Option<()> {
        self.missing_values = self.missing_values.checked_add(count)?;
        Some(())
    }

    fn add_word(&mut self, word: &[u8]) {
        self.word_count += 1;
        if self.words.len() < MAX_KEPT_WORDS {
            self.words.push(word[..word.len().min(MAX_WORD_BYTES)].to_vec());
        }
    }
}
