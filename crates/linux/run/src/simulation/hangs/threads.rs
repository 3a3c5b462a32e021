//! What one thread waits for.

use std::cmp::Reverse;

use quorate_frames::ThreadStack;
use quorate_linux::kernel::waits::{FileLock, ThreadState, Wait};

use super::link::{Cause, Link, Suspicion};
use super::scene::{Scene, shown};
use super::{channels, retries, transactions};

/// An event loop may wait for a hundred things.
const MAX_LINKS: usize = 2;

/// At least one, and the most suspicious first.
pub(super) fn links(scene: &Scene<'_>, thread: &ThreadState) -> Vec<Link> {
    let mut waits = vec![of_call(scene, thread)];
    if let Wait::Events(all) = &thread.wait {
        waits.extend(all.iter().map(|it| channels::link(scene, thread, it)));
    }
    if matches!(thread.wait, Wait::Events(_) | Wait::Futex { .. }) {
        waits.extend(transactions::links(scene, thread));
    }
    waits.extend(within_runtime(scene, thread));
    let mut links = retries::links(scene, thread);
    if !links.is_empty() {
        // The pause or the latest attempt of a loop says nothing new.
        let is_pause = matches!(thread.wait, Wait::Children(_));
        waits.retain(|it| !is_pause && scene.is_long_ago(it.since));
    }
    links.splice(..0, waits);
    links.sort_by_key(|it| Reverse(it.suspicion));
    links.dedup_by(|one, other| one.clause == other.clause && !one.is_loop);
    let count = match links[0].suspicion {
        Suspicion::Idle => 1,
        highest => links.iter().filter(|it| it.suspicion == highest).count(),
    };
    links.truncate(count.min(MAX_LINKS));
    links
}

fn of_call(scene: &Scene<'_>, thread: &ThreadState) -> Link {
    let since = thread.since;
    let is_locking = scene.stacks.of_threads.get(&thread.id).is_some_and(|it| it.is_locking);
    let idle = match &thread.wait {
        Wait::Channel(channel) => return channels::link(scene, thread, channel),
        Wait::Stopped => {
            let link = Link::new(Suspicion::Stuck, since, "is stopped by a signal");
            return link.because(Cause::Stopped);
        }
        Wait::FileLock(FileLock { path, holders }) => {
            let holder = scene.name_for(thread, holders);
            let clause = format!("waits for a lock on {}, which {holder} holds", path.display());
            return for_lock(scene, thread, clause).to(holders);
        }
        Wait::Mutex(owner) => {
            let clause =
                format!("waits for a lock that {} holds", scene.name_for(thread, &[*owner]));
            return for_lock(scene, thread, clause).to(&[*owner]);
        }
        Wait::Futex { .. } if is_locking && scene.is_long_ago(since) => {
            return for_lock(scene, thread, "waits for a lock".to_owned());
        }
        Wait::Children(children) => {
            let clause = format!("waits for its child {} to end", scene.name_for(thread, children));
            // The first thread of a script or of a supervisor does nothing else.
            let suspicion =
                if scene.is_main(thread) { Suspicion::Idle } else { Suspicion::Waiting };
            return Link::new(suspicion, since, clause).to(children);
        }
        Wait::Join(other) => {
            let clause = format!("waits for {} to end", scene.name_for(thread, &[*other]));
            return Link::new(Suspicion::Idle, since, clause).to(&[*other]);
        }
        Wait::Futex { is_shared: true } => "waits for another process to wake it",
        Wait::Futex { is_shared: false } => "waits for another thread to wake it",
        Wait::Events(_) => "only waits for new events",
        Wait::Running => "is running",
        Wait::Sleep => match thread.deadline {
            Some(end) => &format!("sleeps until {}", shown(end)),
            None => "waits for a signal",
        },
    };
    let suspicion = if has_given_up(scene, thread) { Suspicion::Waiting } else { Suspicion::Idle };
    Link::new(suspicion, since, idle)
}

/// A sound program too may have just begun to wait when the run ends.
fn for_lock(scene: &Scene<'_>, thread: &ThreadState, clause: String) -> Link {
    let cause = scene.is_long_ago(thread.since).then_some(Cause::Lock);
    Link { cause, ..Link::new(Suspicion::Stuck, thread.since, clause) }
}

/// Whether it has sent no request since one has failed.
fn has_given_up(scene: &Scene<'_>, thread: &ThreadState) -> bool {
    let last = scene.requests.iter().rfind(|it| it.client == Some(thread.id));
    // The threads of Go and Java share their work.
    scene.stacks.of_threads.contains_key(&thread.id)
        && matches!(thread.wait, Wait::Futex { .. } | Wait::Sleep)
        && last.is_some_and(|it| it.has_failed())
}

/// The kernel does not see Go's locks, and cannot tell Java's from other waits.
fn within_runtime(scene: &Scene<'_>, thread: &ThreadState) -> Option<Link> {
    let stacks = scene.stacks.of_runtimes.get(&thread.process)?;
    let clause = "is blocked at a lock or a full channel";
    (scene.is_main(thread) && stacks.iter().any(ThreadStack::is_blocked))
        .then(|| Link::new(Suspicion::Waiting, thread.program.began, clause).because(Cause::Lock))
        .map(|link| Link { is_dated: false, ..link })
}
