//! StopsForItsDisk: a member stops only because its disk failed, is damaged or was replaced, never because the member
//! asked the disk for an impossible operation.

use quorate_member::HaltReason;
use quorate_vfs::DiskError;

use super::books::Books;
use super::{Violation, ensure};

pub(super) const NAME: &str = "StopsForItsDisk";

/// The member has stopped for this reason.
pub(super) fn check(books: &Books, member: usize, reason: &HaltReason) -> Result<(), Violation> {
    let is_disks = match reason {
        HaltReason::Disk(error) => {
            matches!(error, DiskError::Io { .. } | DiskError::NoSpace { .. })
        }
        // A member that has not heard of its removal yet may tell a replaced machine that it has run.
        HaltReason::AlreadyStarted(_) => books.pages[member].was_replaced,
        _ => books.pages[member].damage.is_some(),
    };
    ensure(is_disks, NAME, || {
        format!("n{member} stops, though its disk neither failed nor is damaged: {reason}")
    })
}
