//! RotRepaired: a log that its member has repaired has no rot.
//!
//! The simulated disk knows which bytes have rotted. A start has to leave none in the log, and a
//! member that has renewed its log must no longer use the damaged file. That all other rot goes in
//! time is a part of Liveness.

use quorate_engine::FileKind;
use quorate_oracle::disk_layout::{directory, harmful_rot};
use quorate_vfs::{DiskPath, MemDisk};

use crate::invariants::{Checked, ClusterEvent, Context, Invariant, MemberStep, ensure};

pub(crate) const NAME: &str = "RotRepaired";
pub(crate) const STATEMENT: &str = "no rot remains in a log that its member has repaired";

pub(crate) fn check_start(member: usize, disk: &MemDisk) -> Checked {
    let left = harmful_rot(disk).find(|(file, _)| file.is_in(directory(FileKind::Log)));
    ensure(left.is_none(), NAME, "rot-left", &[&member, &left.map(|(file, _)| file)], || {
        let (file, byte) = left.expect("one was found");
        format!("n{member} has started, and byte {byte} of {file} is still rotten")
    })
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
        let ClusterEvent::Started(_) = event else { return Ok(()) };
        check_start(run.member(), run.cluster.disk(run.step.node))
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
