//! RotRepaired: members find and repair what has rotted on their disks.
//!
//! Reads may meet rot only after the other copies are gone, so members scrub continuously. At the
//! end of a run no rot may remain at a member that has restarted or scrubbed since, and reports no
//! damage. The simulated disk remembers the bits that it flipped. A member that reports its log as
//! repaired must no longer use the damaged file.

use quorate_oracle::disk_layout::rot_to_repair;
use quorate_vfs::DiskPath;

use crate::check_exceptions::Exception;
use crate::invariants::shadow_logs::ShadowCluster;
use crate::invariants::shadow_logs::update_checks::{ROT_REPAIRED, refuse_rot};
use crate::invariants::{Checked, ClusterEvent, Context, Invariant, MemberStep, ensure};

pub(crate) const NAME: &str = ROT_REPAIRED;
pub(crate) const STATEMENT: &str =
    "no bit rot remains on a disk that its member has scrubbed since";

/// Checks at the end of a run that no rot is left in any file.
pub(crate) fn check(
    shadow: &ShadowCluster,
    member: usize,
    left: Option<(&DiskPath, u64)>,
) -> Checked {
    // Some repairs need a new snapshot, and so a new entry, which a removed member never gets.
    let group = shadow.committed.last().map(|slot| shadow.groups.get(slot.group).group);
    let is_removed = group.is_some_and(|group| !group.contains(member));
    let is_early = shadow.members[member].damage.is_some() || is_removed;
    let is_late = || !shadow.exceptions.allow(Exception::RotNotYetRepaired, is_early);
    refuse_rot(member, left.filter(|_| is_late()))
}

/// For each member, how often it has found log damage since its start, and the latest such file.
#[derive(Debug)]
pub(crate) struct RotRepaired(Vec<Option<(u64, DiskPath)>>);

impl Invariant for RotRepaired {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let member = &step.node.member;
        let rotten = member.log_damage().map(|rot| &rot.segment);
        // The new witness has the name of the old one.
        let rotten = rotten.filter(|file| file.name() != quorate_wal::WITNESS_FILE);
        self.check(run.member(), member.health().logs_damaged, rotten)
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        let ClusterEvent::End = event else { return Ok(()) };
        run.cluster.members().try_for_each(|(node, member, disk)| {
            check(run.shadow, node.index(), rot_to_repair(member, disk).next())
        })
    }
}

impl RotRepaired {
    pub(crate) fn new(members: usize) -> RotRepaired {
        RotRepaired(vec![None; members])
    }

    /// `count` rises only after the previous damage was repaired, so `file` must be a new one.
    pub(crate) fn check(&mut self, member: usize, count: u64, file: Option<&DiskPath>) -> Checked {
        let known = &mut self.0[member];
        if known.as_ref().map_or(0, |(count, _)| *count) == count {
            return Ok(());
        }
        let before = std::mem::replace(known, file.map(|file| (count, file.clone())));
        let again = before.map(|(_, before)| before).filter(|before| Some(before) == file);
        ensure(again.is_none(), NAME, "damaged-again", &[&member, &again], || {
            let file = again.as_ref().expect("it was found again");
            format!("n{member} has reported its log renewed, and finds {file} damaged again")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renewed_log_is_rid_of_its_damaged_file() {
        let [first, second] = ["1.wal", "2.wal"].map(|name| DiskPath::new(name).expect("a path"));
        let mut logs = RotRepaired::new(1);
        // The member finds damage, restarts, finds it again, and then finds other damage.
        for (count, file) in
            [(1, Some(&first)), (1, Some(&first)), (0, None), (1, Some(&first)), (2, Some(&second))]
        {
            assert!(logs.check(0, count, file).is_ok());
        }
        assert!(logs.check(0, 3, Some(&second)).is_err());
    }
}
