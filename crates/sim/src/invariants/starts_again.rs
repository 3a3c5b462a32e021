//! StartsAgain: a member starts from whatever crashes, losses of power and failed operations leave on its
//! disk. It also starts from whatever damage leaves there, except in its log: only the log knows its
//! vote. The member gets all other destroyed data from other members, since the faults damage nothing
//! where there are none. It uses the files that are sound: it sets no file aside because a read went
//! wrong. A start finishes its repairs: it leaves a log in which the next one finds nothing to repair.

use quorate_vfs::{DiskPath, MemDisk, ReadDisk};
use quorate_wal::Wal;

use super::books::Books;
use super::{Violation, ensure};
use crate::engine::FileKind;
use crate::nodes::{directory, is_set_aside};

pub(super) const NAME: &str = "StartsAgain";

/// The member has refused to start for this reason.
pub(super) fn check(books: &Books, member: usize, reason: &str) -> Result<(), Violation> {
    ensure(books.pages[member].damage.is_some_and(|damage| damage.in_log), NAME, || {
        format!("n{member} does not start, though nothing has damaged its log: {reason}")
    })
}

/// The member has started, and takes these snapshots for damaged.
pub(super) fn check_snapshots(
    books: &Books,
    member: usize,
    unreadable: &[DiskPath],
) -> Result<(), Violation> {
    ensure(unreadable.is_empty() || books.pages[member].had_damaged_snapshots, NAME, || {
        let file = &unreadable[0];
        format!("n{member} takes {file} for damaged, though nothing has damaged its snapshots")
    })
}

/// The member has started. Whatever it has left unrepaired would lie among the records that it writes next.
pub(super) fn check_repairs(member: usize, disk: &MemDisk) -> Result<(), Violation> {
    let left = match Wal::read(disk, &directory(FileKind::Log)) {
        Err(error) => error.to_string(),
        Ok(log) => match (log.torn_tail(), log.damage().first()) {
            (Some(torn), _) => format!("{} is torn at byte {}", torn.segment, torn.offset),
            (None, Some(damage)) => damage.to_string(),
            (None, None) => return Ok(()),
        },
    };
    Err(Violation {
        invariant: NAME,
        message: format!("n{member} has started, and its log still needs repair: {left}"),
    })
}

/// Checks at the end of a run that a member has set files aside as damaged only if a fault had damaged
/// its disk.
pub(super) fn check_set_aside(
    books: &Books,
    member: usize,
    disk: &MemDisk,
) -> Result<(), Violation> {
    if books.pages[member].was_damaged {
        return Ok(());
    }
    let kinds = [FileKind::Log, FileKind::Snapshot];
    let files = kinds.into_iter().flat_map(|kind| disk.list(&directory(kind)).unwrap_or_default());
    let aside = files.into_iter().find(is_set_aside);
    ensure(aside.is_none(), NAME, || {
        let file = aside.expect("one was found");
        format!("n{member} has set {file} aside, though nothing on its disk was damaged")
    })
}
