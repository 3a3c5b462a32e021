//! The wait of a thread for a connection or a pipe.

use quorate_linux::kernel::waits::{Channel, ChannelKind, Need, OtherEnd, ThreadState, Wait};

use super::link::{Cause, Link, Suspicion};
use super::scene::{Request, Scene, shown};

pub(super) fn link(scene: &Scene<'_>, thread: &ThreadState, channel: &Channel) -> Link {
    let requests = scene.requests_on(channel.connection);
    let unanswered = requests.iter().rev().take_while(|it| it.is_unanswered()).last();
    let unanswered = unanswered.or_else(|| requests.iter().rfind(|it| it.is_pending()));
    // The decoders expect no answer in an unknown protocol until they have seen one.
    let is_first_question = channel.is_client
        && channel.traffic.sent > channel.traffic.received
        && !requests.iter().any(Request::is_answered);
    let unanswered = unanswered.or(requests.last().filter(|_| is_first_question));
    let awaits_answer = is_first_question || channel.is_client && unanswered.is_some();
    let (clause, cause) = describe(scene, thread, channel, awaits_answer);
    let since = match channel.kind {
        ChannelKind::Tcp(_) => channel.traffic.last(),
        _ => channel.traffic.last().max(thread.program.began),
    };
    // A slow reader fills a buffer too, and the answer to a datagram may be on its way.
    let cause = cause.filter(|it| *it == Cause::HalfOpen || scene.is_long_ago(since));
    let request = match (unanswered, requests.last()) {
        (Some(it), _) => Some(format!("unanswered: {}", it.exchange.request)),
        (None, last) => last.map(|it| format!("last, at {}: {}", shown(it.at), it.with_answer())),
    };
    let link = Link::new(suspicion(scene, thread, channel, awaits_answer), since, clause);
    Link { cause, ..link }.to(&channel.holders).with(request).with(keepalive(channel))
}

fn describe(
    scene: &Scene<'_>,
    thread: &ThreadState,
    channel: &Channel,
    awaits_answer: bool,
) -> (String, Option<Cause>) {
    let other = match channel.kind {
        ChannelKind::Tcp(_) if channel.holders.is_empty() => scene.plan.name_of(channel.to),
        _ => scene.name_for(thread, &channel.holders),
    };
    let what = match channel.kind {
        ChannelKind::Udp if awaits_answer => {
            return ("waits for the answer to a datagram".to_owned(), Some(Cause::Datagram));
        }
        ChannelKind::Udp => return ("waits for a datagram".to_owned(), None),
        ChannelKind::Tcp(port) => format!("connection to port {port}"),
        ChannelKind::Unix => "Unix socket".to_owned(),
        ChannelKind::Pipe => "pipe".to_owned(),
    };
    let clause = match (channel.need, channel.other_end) {
        (_, OtherEnd::Forgotten) => {
            let direction = if channel.is_client { "to" } else { "from" };
            let end = forgetting(scene, channel);
            let clause = format!("waits on a connection {direction} {other} that {end}");
            return (clause, Some(Cause::HalfOpen));
        }
        (Need::Connection, OtherEnd::Unaccepted) => {
            format!("waits for {other} to accept its {what}, whose backlog is full")
        }
        (_, OtherEnd::Unaccepted) => format!("waits for {other} to accept its {what}"),
        (Need::Connection, _) if channel.kind == ChannelKind::Pipe => {
            "waits to open a named pipe that has no reader".to_owned()
        }
        (Need::Connection, _) => format!("waits for a {what} of {other}"),
        (Need::Space, OtherEnd::Open { .. }) => {
            let clause = format!("waits to write to a full {what}, which {other} has yet to read");
            return (clause, Some(Cause::Unread));
        }
        (Need::Space, _) => format!("waits to write to its {what} of {other}"),
        (Need::Data, _) if channel.kind == ChannelKind::Pipe => {
            format!("waits to read from a pipe that {other} holds open")
        }
        (Need::Data, OtherEnd::Open { unread_bytes: 1.. }) => {
            format!("waits for {other}, which has not read what it was sent")
        }
        (Need::Data, _) if awaits_answer => format!("waits for an answer from {other}"),
        (Need::Data, _) => format!("waits for more from {other} on a {what}"),
    };
    (clause, None)
}

/// How the other end of a half-open connection was lost.
pub(super) fn forgetting(scene: &Scene<'_>, channel: &Channel) -> String {
    let other = scene.plan.name_of(channel.to);
    // A server may have accepted the connection only after that.
    let first_request = scene.requests_on(channel.connection).first().map(|it| it.at);
    let opened = first_request.into_iter().fold(channel.traffic.opened, Ord::min);
    match scene.end_after(channel.to, opened) {
        Some(end) => format!("{other} forgot in {end}"),
        None => format!("{other} has dropped unnoticed"),
    }
}

fn keepalive(channel: &Channel) -> Option<String> {
    let idle = channel.keepalive.filter(|_| channel.other_end == OtherEnd::Forgotten)?;
    Some(format!("its TCP keepalive begins only after {idle}"))
}

/// An event loop also watches idle connections, and pipes by which it is woken.
fn suspicion(
    scene: &Scene<'_>,
    thread: &ThreadState,
    channel: &Channel,
    awaits_answer: bool,
) -> Suspicion {
    let is_only = matches!(thread.wait, Wait::Channel(_));
    let is_awaited = awaits_answer || is_only && channel.is_client;
    let mut holders = channel.holders.iter().map(|id| scene.thread(*id));
    let is_from_child = channel.kind == ChannelKind::Pipe
        && holders.any(|it| it.process > thread.process && it.job == thread.job);
    // A command may wait for the rest of an answer, but keeps no pool of connections for long.
    let is_unfinished = channel.is_client && scene.is_command(thread);
    match (channel.need, channel.other_end) {
        (Need::Space, _) => Suspicion::Stuck,
        (_, OtherEnd::Forgotten | OtherEnd::Unaccepted) if is_awaited => Suspicion::Stuck,
        (_, OtherEnd::Forgotten) if is_only || channel.is_client => Suspicion::Waiting,
        (Need::Connection, _) => Suspicion::Waiting,
        _ if is_awaited || is_from_child || is_unfinished => Suspicion::Waiting,
        _ => Suspicion::Idle,
    }
}
