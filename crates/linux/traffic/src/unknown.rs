//! Shows the bytes that no decoder has understood. A program's writes stand in for its messages,
//! and are paired if the two sides take turns.

use quorate_trace::capture::{Peer, Side};

use crate::conversation::{Call, Conversation, Message, Reply, Steps, Stream};
use crate::secrets::HIDDEN;
use crate::text::{self, MAX_SHOWN_BYTES};

/// A program may write a message's length, head, body and end one by one. More writes in a row are
/// a stream of messages.
const MAX_WRITES_IN_TURN: usize = 4;
/// A write of this size is taken for a full buffer, whose message goes on in the next write.
const BUFFER_BYTES: usize = 4096;

struct Write {
    from: Side,
    beginning: Vec<u8>,
    len: usize,
    steps: Steps,
}

pub(crate) fn datagrams(sender: &Peer) -> Vec<Call> {
    let calls = sender.packets.iter().map(|packet| {
        let mut request = describe(&packet.bytes, packet.len, Steps::of(packet));
        request.text.insert_str(0, "UDP ");
        Call { from: Side::Client, request, reply: Reply::NotExpected }
    });
    calls.collect()
}

/// Adds calls for all bytes that are still unread.
pub(crate) fn decode_rest(conversation: &mut Conversation<'_>, port_answers: bool) {
    take_cut_off_messages(conversation);
    let is_tls = is_tls(conversation.client.rest());
    let answers = unread_writes(&conversation.server, Side::Server);
    let unpaired = answer_decoded_requests(&mut conversation.calls, answers);

    let mut writes = unread_writes(&conversation.client, Side::Client);
    writes.extend(unpaired);
    writes.sort_by_key(|write| write.steps.sent_in);
    let turns = Vec::from_iter(writes.chunk_by(|one, next| one.from == next.from));
    let is_paired = port_answers && are_taken_in_order(&turns);
    let mut turns = turns.into_iter().peekable();
    while let Some(turn) = turns.next() {
        if is_paired && turn[0].from == Side::Client && is_one_message(turn) {
            let answer = turns.next_if(|next| follows(turn, next) && is_one_message(next));
            let reply = match answer {
                Some(answer) => Reply::Ok(message(answer, is_tls)),
                // The last thing that a client of TLS sends is mostly its notice of the close.
                None if turns.peek().is_some() || is_tls && is_alert(turn) => Reply::NotExpected,
                None => Reply::Awaited,
            };
            conversation.add(message(turn, is_tls), reply);
        } else {
            for parts in messages(turn) {
                conversation.add_one_way(turn[0].from, message(parts, is_tls));
            }
        }
    }
}

/// A client begins with a handshake record, and the major version that every TLS puts there.
pub(crate) fn is_tls(asked: &[u8]) -> bool {
    asked.starts_with(&[0x16, 3])
}

/// Whether this is an alert of TLS. Version 1.3 hides the type, but not the size of 24 bytes.
fn is_alert(turn: &[Write]) -> bool {
    matches!(turn, [write] if write.len == 24 || write.beginning.starts_with(&[0x15]))
}

/// Takes the beginning of a last request or answer in a known protocol.
fn take_cut_off_messages(conversation: &mut Conversation<'_>) {
    let Conversation { client, server, calls } = conversation;
    if server.is_cut_off()
        && let Some(call) = calls.iter_mut().find(|call| lacks_answer(call))
    {
        server.take_up_to(usize::MAX);
        if matches!(call.reply, Reply::Awaited) {
            call.reply = Reply::Partial;
        }
    }
    if client.is_cut_off() && server.rest().is_empty() {
        let size = text::counted(client.take_up_to(usize::MAX).len(), "byte");
        let request = client.message(format!("{size} of an unfinished request"));
        conversation.add(request, Reply::Awaited);
    }
}

fn lacks_answer(call: &Call) -> bool {
    matches!(call.reply, Reply::Awaited | Reply::Partial | Reply::Incomplete { .. })
}

/// A request whose answer was not understood gets the first write after its arrival. Returns the
/// other writes.
fn answer_decoded_requests(calls: &mut [Call], answers: Vec<Write>) -> Vec<Write> {
    let mut waiting = calls.iter_mut().filter(|call| lacks_answer(call)).peekable();
    let mut unpaired = Vec::new();
    for answer in answers {
        match waiting.next_if(|call| call.request.steps.has_arrived_before(answer.steps.sent_in)) {
            Some(call) => call.reply = Reply::Ok(message(&[answer], false)),
            None => unpaired.push(answer),
        }
    }
    unpaired
}

fn unread_writes(stream: &Stream<'_>, from: Side) -> Vec<Write> {
    let (packets, mut read) = stream.unread_packets();
    let writes = packets.split_inclusive(|packet| packet.ends_write).map(|packets| {
        let skipped = std::mem::take(&mut read);
        let bytes = packets.iter().flat_map(|packet| packet.bytes.iter().copied());
        Write {
            from,
            beginning: bytes.skip(skipped).take(MAX_SHOWN_BYTES).collect(),
            len: packets.iter().map(|packet| packet.len).sum::<usize>() - skipped,
            steps: Steps::of(&packets[packets.len() - 1]),
        }
    });
    writes.collect()
}

/// Whether each side mostly sends one message, and then waits for the other. A quarter of the turns
/// may differ, since greetings and timeouts break that order.
fn are_taken_in_order(turns: &[&[Write]]) -> bool {
    let long = turns.iter().filter(|turn| !is_one_message(turn)).count();
    let early = turns.windows(2).filter(|pair| !follows(pair[0], pair[1])).count();
    4 * (long + early) <= turns.len()
}

fn follows(turn: &[Write], next: &[Write]) -> bool {
    turn[0].steps.has_arrived_before(next[0].steps.sent_in)
}

fn is_one_message(turn: &[Write]) -> bool {
    messages(turn).count() <= MAX_WRITES_IN_TURN
}

fn messages(turn: &[Write]) -> impl Iterator<Item = &[Write]> {
    turn.split_inclusive(|write| write.len < BUFFER_BYTES)
}

fn message(writes: &[Write], is_tls: bool) -> Message {
    let len = writes.iter().map(|write| write.len).sum();
    let steps = writes[writes.len() - 1].steps;
    if is_tls {
        let text = format!("TLS, {}", text::counted(len, "byte"));
        return Message { text, is_opaque: true, steps };
    }
    let bytes = writes.iter().flat_map(|write| write.beginning.iter().copied());
    describe(&Vec::from_iter(bytes.take(MAX_SHOWN_BYTES)), len, steps)
}

/// A message of `len` bytes in an unknown format.
pub(crate) fn describe(beginning: &[u8], len: usize, steps: Steps) -> Message {
    if beginning.trim_ascii().is_empty() || !text::is_mostly_text(beginning) {
        return Message { text: text::binary(beginning, len), is_opaque: true, steps };
    }
    let text = text::lossy(beginning);
    match text.split_once(' ') {
        // Protocols of lines, such as SMTP and FTP, log in with these.
        Some((command @ ("AUTH" | "auth" | "PASS" | "pass"), _)) => {
            steps.message(format!("{command} {HIDDEN}"))
        }
        _ => steps.message(text),
    }
}
