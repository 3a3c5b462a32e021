//! Loops that repeat a system call or a request, and keep getting the same result.

use std::collections::BTreeMap;

use nix::errno::Errno;
use quorate_engine::NodeId;
use quorate_engine::trace::Answer;
use quorate_linux::kernel::ids::ThreadId;
use quorate_linux::kernel::waits::{CallResult, Repeats, Retry, ThreadState};

use super::link::{Cause, Link, Suspicion};
use super::scene::{Request, Scene, shown};

/// A thread's loops, the most telling first.
pub(super) fn links(scene: &Scene<'_>, thread: &ThreadState) -> Vec<Link> {
    let mut by_shape = BTreeMap::<_, Vec<_>>::new();
    for request in scene.requests.iter().filter(|it| it.client == Some(thread.id)) {
        if request.from == thread.node && !request.is_pending() {
            by_shape.entry(shape_of_request(request)).or_default().push(request);
        }
    }
    let mut links = Vec::from_iter(by_shape.values().filter_map(|it| of_requests(scene, it)));
    links.sort_by_key(|it| (it.next.is_empty(), std::cmp::Reverse(it.since)));
    // A program that is started for each request looks for its settings each time.
    let has_requests = !links.is_empty();
    let mut retries = Vec::from_iter(&thread.retries);
    retries.sort_by_key(|it| (it.result == CallResult::Found, std::cmp::Reverse(it.repeats.last)));
    let calls = retries.into_iter().filter_map(|retry| of_call(scene, thread, retry));
    links.extend(calls.filter(|it| !has_requests || it.suspicion == Suspicion::Stuck));
    links
}

/// What the commands of a machine have last waited for in vain: an answer, or another answer.
pub(super) fn given_up(scene: &Scene<'_>, machine: NodeId) -> Option<Link> {
    let faults_ended = scene.end_of_faults();
    let own = scene.requests.iter().filter(|it| it.from == machine && it.at >= faults_ended);
    let own = own.filter(|it| it.client.is_none_or(|id| scene.is_command(scene.thread(id))));
    let own = Vec::from_iter(own.filter(|it| !it.is_pending()));
    let last = *own.last()?;
    let is_in_vain = last.is_unanswered() || !last.is_answered() && scene.is_long_ago(last.at);
    if let Some(server) = scene.server_of(last).filter(|_| is_in_vain) {
        let clause = format!("has waited in vain for {}", scene.plan.name_of(last.to()));
        let link = Link::new(Suspicion::Waiting, last.at, clause);
        return Some(link.to(&[server]).with([last.with_answer()]));
    }
    let same = own.iter().rev().take_while(|it| it.with_answer() == last.with_answer()).count();
    of_requests(scene, &own[own.len() - same..])
}

fn of_call(scene: &Scene<'_>, thread: &ThreadState, retry: &Retry) -> Option<Link> {
    let Retry { call, repeats: Repeats { count, first, .. }, .. } = *retry;
    let object = retry.path.as_ref().map(|it| format!(" on {}", it.display())).unwrap_or_default();
    let is_leftover = retry.left_by.is_some();
    let (result, suspicion, cause) = match retry.result {
        CallResult::Locked if retry.holders.is_empty() => return None,
        CallResult::Locked => {
            let holder = scene.name_for(thread, &retry.holders);
            (format!("{holder} holds the lock"), Suspicion::Stuck, Some(Cause::Lock))
        }
        CallResult::EndOfStream | CallResult::Failed(Errno::EPIPE) => {
            ("the other end is closed".to_owned(), Suspicion::Stuck, Some(Cause::IgnoredEnd))
        }
        // A server may make sure of its folder for each request.
        CallResult::Failed(Errno::EEXIST | Errno::EADDRINUSE) if is_leftover => {
            ("the file exists".to_owned(), Suspicion::Waiting, Some(Cause::LeftoverFile))
        }
        CallResult::Failed(errno) => (errno.to_string(), Suspicion::Waiting, Some(Cause::Retry)),
        CallResult::Found if is_leftover => {
            ("the file exists".to_owned(), Suspicion::Waiting, None)
        }
        CallResult::Found => return None,
    };
    let origin = retry.left_by.map(|(node, at)| {
        let end = scene.end_after(node, at).unwrap_or("its command ended".to_owned());
        format!("{} created it at {}, before {end}", scene.plan.name_of(node), shown(at))
    });
    let link = Link::new(suspicion, first, format!("has called {call}{object} {count} times"));
    let link = link.to(&retry.holders).with([format!("each time: {result}")]).with(origin);
    Some(Link { cause, is_loop: true, ..link })
}

/// The requests have one shape.
fn of_requests(scene: &Scene<'_>, requests: &[&Request<'_>]) -> Option<Link> {
    let last = *requests.last()?;
    let answer = shape_of_answer(last);
    let count = requests.iter().rev().take_while(|it| shape_of_answer(it) == answer).count();
    let (first, later) = requests[requests.len() - count..].split_first()?;
    let repeats = later.iter().fold(Repeats::once(first.at), |all, it| all.and_again(it.at));
    if !repeats.is_loop_at(scene.now) {
        return None;
    }
    let clause = format!("has asked {} {count} times", scene.plan.name_of(last.to()));
    // Other numbers in a request or in its answer may be progress.
    let is_same = later.iter().all(|it| it.with_answer() == first.with_answer());
    let title = if is_same { "each time" } else { "each time like" };
    let link = Link::new(Suspicion::Waiting, first.at, clause)
        .to(culprit(scene, last).as_slice())
        .with([format!("{title}: {}", last.with_answer())])
        .with(other_answer(scene, first));
    let cause = (link.next.is_empty() && (is_same || last.has_failed())).then_some(Cause::Retry);
    Some(Link { cause, is_loop: true, ..link })
}

/// Who has not answered a request, or should have listened for it.
fn culprit(scene: &Scene<'_>, request: &Request<'_>) -> Option<ThreadId> {
    match scene.server_of(request) {
        Some(server) => request.is_unanswered().then_some(server),
        None => scene.threads().find(|it| it.node == request.to()).map(|it| it.id),
    }
}

/// When anybody's request of this shape last got another answer. That is who took a lock.
fn other_answer(scene: &Scene<'_>, request: &Request<'_>) -> Option<String> {
    let shape = shape_of_request(request);
    let answer = shape_of_answer(request);
    let mut earlier = scene.requests.iter().filter(|it| it.at < request.at);
    let other =
        earlier.rfind(|it| shape_of_request(it) == shape && shape_of_answer(it) != answer)?;
    let end = scene.end_after(other.from, other.at).map(|end| format!(", before {end}"));
    Some(format!(
        "but for {} at {}{}: {}",
        scene.plan.name_of(other.from),
        shown(other.at),
        end.unwrap_or_default(),
        other.with_answer()
    ))
}

fn shape_of_request<'a>(request: &Request<'a>) -> (NodeId, Vec<&'a str>) {
    (request.to(), words_without_digits(&request.exchange.request))
}

/// The first word is a status or a count, so its digits matter.
fn shape_of_answer<'a>(request: &Request<'a>) -> (&'a str, Vec<&'a str>) {
    let text = match &request.exchange.answer {
        Answer::Ok(text) | Answer::Error(text) | Answer::Missing(text) => text,
        Answer::NotExpected | Answer::Pending => "",
    };
    let (status, rest) = text.split_once(' ').unwrap_or((text, ""));
    (status, words_without_digits(rest))
}

/// Each attempt may have a new token or time.
fn words_without_digits(text: &str) -> Vec<&str> {
    let words = text.split(|it: char| !it.is_alphanumeric() && it != '-');
    words.filter(|word| !word.contains(|it: char| it.is_ascii_digit())).collect()
}
