//! Writes a chain of waits as further lines of a failure's message.

use std::collections::BTreeSet;

use quorate_linux::kernel::waits::{ThreadState, Wait};
use quorate_traffic::hide_secrets_in;

use super::chain::{Chain, Entry};
use super::link::Cause;
use super::scene::{Scene, command, shown};
use crate::failures::early_exit::quote;
use crate::simulation::jobs::Role;

/// With these the chain fits a screen.
const MAX_WAITS: usize = 8;
const MAX_WAITS_ASIDE: usize = 4;
const MAX_FRAMES: usize = 3;
const MAX_RUNTIME_STACKS: usize = 4;
const SHELLS: [&str; 4] = ["sh", "ash", "bash", "dash"];

pub(super) fn describe(scene: &Scene<'_>, chain: &Chain<'_>) -> String {
    let entries = chain.entries.iter().filter(|it| !is_waiting_shell(it));
    let (aside, main): (Vec<_>, Vec<_>) = entries.partition(|it| it.is_aside);
    section(scene, "Who waits for whom", &main, MAX_WAITS)
        + &section(scene, "Meanwhile", &aside, MAX_WAITS_ASIDE)
}

/// Its child says more.
fn is_waiting_shell(entry: &Entry<'_>) -> bool {
    let Some(thread) = entry.thread.filter(|_| !entry.link.is_loop && !entry.closes_cycle) else {
        return false;
    };
    matches!(thread.wait, Wait::Children(_))
        && SHELLS.iter().any(|shell| command(thread).split(' ').next() == Some(shell))
}

fn section(scene: &Scene<'_>, title: &str, entries: &[&Entry<'_>], limit: usize) -> String {
    if entries.is_empty() {
        return String::new();
    }
    let mut groups = group_alike(scene, entries);
    let excess = groups.len().saturating_sub(limit);
    for _ in 0..excess {
        let is_spare = |it: &Vec<&Entry<'_>>| !it[0].link.cause.is_some_and(Cause::is_complete);
        groups.remove(groups.iter().rposition(is_spare).unwrap_or(groups.len() - 1));
    }
    let mut text = format!("\n  {title}:");
    let mut processes = BTreeSet::new();
    let mut said = BTreeSet::new();
    for group in groups {
        let entry = group[0];
        text += &format!("\n    {}", sentence(scene, entry, group.len() - 1));
        let mut details = entry.link.details.clone();
        if let Some(thread) = entry.thread {
            let stack = stack(scene, thread).into_iter();
            details.extend(stack.filter(|it| said.insert((Some(thread.id), it.clone()))));
            if processes.insert(thread.process) {
                details.extend(runtime_stacks(scene, thread));
            }
        }
        let earlier = antecedents(scene, entry).into_iter();
        details.extend(earlier.filter(|it| said.insert((None, it.clone()))));
        text.extend(details.iter().map(|it| format!("\n        {}", quote(it))));
    }
    if excess > 0 {
        text += &format!("\n    and {excess} more, which 'quorate replay --strace' shows");
    }
    text
}

/// Threads that wait alike are shown once, by the one that has waited longest.
fn group_alike<'a>(scene: &Scene<'_>, entries: &[&'a Entry<'a>]) -> Vec<Vec<&'a Entry<'a>>> {
    let mut groups: Vec<(_, Vec<&Entry<'_>>)> = Vec::new();
    for entry in entries {
        let place = entry.thread.map(|it| {
            let node = (!scene.is_command(it)).then_some(it.node);
            (node, command(it), stack(scene, it))
        });
        let link = &entry.link;
        let what = link.details.first().filter(|_| link.is_loop).unwrap_or(&link.clause);
        let key = (place, what, entry.closes_cycle);
        match groups.iter_mut().find(|(other, _)| *other == key) {
            Some((_, group)) => group.push(entry),
            None => groups.push((key, vec![entry])),
        }
    }
    groups.iter_mut().for_each(|(_, group)| group.sort_by_key(|it| it.link.since));
    groups.into_iter().map(|(_, group)| group).collect()
}

fn sentence(scene: &Scene<'_>, entry: &Entry<'_>, others: usize) -> String {
    let link = &entry.link;
    let mut text = match entry.thread {
        Some(thread) => subject(scene, thread, others),
        None => format!("a command on {}", scene.plan.name_of(entry.node)),
    };
    text += &format!(" {}", quote(&link.clause));
    if link.is_dated && scene.is_long_ago(link.since) {
        text += &format!(" (since {})", shown(link.since));
    }
    if entry.closes_cycle {
        text += ", which closes a cycle";
    }
    text
}

fn subject(scene: &Scene<'_>, thread: &ThreadState, others: usize) -> String {
    let name = match scene.jobs.get(thread.job).map(|job| job.role) {
        Some(Role::Check) => "the check".to_owned(),
        _ => scene.plan.name_of(thread.node),
    };
    let mut which = command(thread);
    let is_one_of_many = scene
        .threads()
        .any(|it| it.id != thread.id && it.job == thread.job && it.program == thread.program);
    if is_one_of_many && !scene.stacks.of_runtimes.contains_key(&thread.process) {
        which += &format!(", {}", scene.number_of(thread));
    }
    if others > 0 {
        which += &format!(", and {others} more");
    }
    format!("{name} ({which})")
}

fn stack(scene: &Scene<'_>, thread: &ThreadState) -> Vec<String> {
    let Some(stack) = scene.stacks.of_threads.get(&thread.id) else { return Vec::new() };
    let place = (!stack.frames.is_empty()).then(|| format!("in {}", frames(&stack.frames)));
    let statement = stack.statement.as_ref().map(|it| format!("| {}", hide_secrets_in(it)));
    place.into_iter().chain(statement).collect()
}

/// The blocked ones come first, and then the youngest, which serve requests.
fn runtime_stacks(scene: &Scene<'_>, thread: &ThreadState) -> Vec<String> {
    let stacks = scene.stacks.of_runtimes.get(&thread.process).into_iter().flatten();
    let mut stacks = Vec::from_iter(stacks.rev());
    stacks.sort_by_key(|it| !it.is_blocked());
    let mut seen = BTreeSet::new();
    let distinct = stacks.into_iter().filter(|it| seen.insert(&it.frames));
    let lines = distinct.map(|it| format!("{} [{}] in {}", it.name, it.state, frames(&it.frames)));
    lines.take(MAX_RUNTIME_STACKS).collect()
}

fn frames(all: &[String]) -> String {
    let shown = all.iter().take(MAX_FRAMES).map(|it| quorate_frames::without_folders(it));
    Vec::from_iter(shown).join(" < ")
}

/// What went wrong just before a wait that nothing else explains. A lock or a slot of a pool is
/// mostly lost on the path of an error.
fn antecedents(scene: &Scene<'_>, entry: &Entry<'_>) -> Vec<String> {
    let link = &entry.link;
    let is_explained =
        !link.next.is_empty() || matches!(link.cause, Some(Cause::HalfOpen | Cause::LeftoverFile));
    let Some(thread) = entry.thread.filter(|it| !is_explained && !scene.is_command(it)) else {
        return Vec::new();
    };
    let since = if link.is_dated { link.since } else { scene.now };
    let mut own = scene.requests.iter().rev().filter(|it| {
        it.at < since && it.client.is_some_and(|id| scene.thread(id).process == thread.process)
    });
    // An event loop may wait for the rest of an answer.
    let last = own.clone().next().filter(|it| !link.is_loop && !it.has_failed());
    let requests = [("last failed", own.find(|it| it.has_failed())), ("last", last)];
    let requests = requests.into_iter().filter_map(|(which, request)| {
        let request = request?;
        let server = scene.plan.name_of(request.to());
        let at = shown(request.at);
        Some(format!("its {which} request, to {server} at {at}: {}", request.with_answer()))
    });
    let fault = scene.fault_before(since);
    let fault = fault.map(|(at, text)| format!("the last fault before, at {}: {text}", shown(at)));
    requests.chain(fault).collect()
}
