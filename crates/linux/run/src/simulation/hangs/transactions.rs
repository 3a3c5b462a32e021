//! A database keeps its locks in its own memory, where the kernel cannot see them. But the statements
//! of its other sessions show who may hold them.

use quorate_linux::kernel::waits::{Channel, OtherEnd, ThreadState};

use super::channels::forgetting;
use super::link::{Cause, Link, Suspicion};
use super::scene::{Request, Scene, shown};

const BEGINNINGS: &[&str] = &["BEGIN", "START TRANSACTION"];
const ENDS: &[&str] = &["COMMIT", "END", "ROLLBACK", "ABORT"];
/// The functions of PostgreSQL and MySQL for locks that outlast a transaction.
const LOCKS: &[&str] = &["ADVISORY_LOCK(", "GET_LOCK("];
const UNLOCKS: &[&str] = &["ADVISORY_UNLOCK", "RELEASE_LOCK("];
const MAX_STATEMENTS: usize = 3;

/// For a thread that owes an answer, the sessions of its server that sit on their locks.
pub(super) fn links(scene: &Scene<'_>, thread: &ThreadState) -> Vec<Link> {
    let mut own = scene.requests.iter().filter(|it| it.is_unanswered());
    let Some(owed) = own.rfind(|it| scene.server_of(it) == Some(thread.id)) else {
        return Vec::new();
    };
    scene.waits.served.iter().filter_map(|session| link(scene, owed, session)).collect()
}

fn link(scene: &Scene<'_>, owed: &Request<'_>, session: &Channel) -> Option<Link> {
    let statements = scene.requests_on(session.connection);
    let last = statements.last().filter(|it| it.to() == owed.to() && !it.is_unanswered())?;
    let held = since_open(statements, BEGINNINGS, ENDS);
    let held = held.or_else(|| since_open(statements, LOCKS, UNLOCKS))?;
    if held[0].at > owed.at || !scene.is_long_ago(last.at) {
        return None;
    }
    let client = scene.plan.name_of(session.to);
    let mut clause = format!("probably waits for a lock of an idle session of {client}");
    let mut cause = Cause::OpenTransaction;
    if session.other_end == OtherEnd::Forgotten {
        clause += &format!(", which {}", forgetting(scene, session));
        cause = Cause::HalfOpen;
    }
    let latest = held[held.len().saturating_sub(MAX_STATEMENTS)..].iter();
    let details =
        latest.map(|it| format!("that session, at {}: {}", shown(it.at), it.with_answer()));
    let link = Link::new(Suspicion::Waiting, owed.at, clause);
    Some(link.to(&session.holders).with(details).because(cause))
}

/// The statements from the last one that opens something, unless one of them closes it.
fn since_open<'a>(
    statements: &'a [Request<'a>],
    opening: &[&str],
    closing: &[&str],
) -> Option<&'a [Request<'a>]> {
    let since = &statements[statements.iter().rposition(|it| has_any(it, opening))?..];
    (!since.iter().any(|it| has_any(it, closing))).then_some(since)
}

/// A keyword has to begin a statement, and a function can stand anywhere.
fn has_any(request: &Request<'_>, words: &[&str]) -> bool {
    let text = request.exchange.request.to_uppercase();
    words.iter().any(|word| match word.contains('_') {
        true => text.contains(word),
        false => text.split(';').any(|statement| statement.trim_start().starts_with(word)),
    })
}
