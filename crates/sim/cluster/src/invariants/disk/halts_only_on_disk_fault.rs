//! StopsForItsDisk: a member halts only because its disk failed, is damaged or was replaced, never
//! because it issued an invalid disk operation. It gives a record up only if it has no peer to ask,
//! and cannot read that record itself. It gives a segment up only after it has tried to get a peer's store.

use quorate_member::HaltReason;
use quorate_mvcc::DamagedPart;
use quorate_vfs::DiskError;

use crate::check_exceptions::Exception;
use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure};

pub(crate) const NAME: &str = "StopsForItsDisk";
pub(crate) const STATEMENT: &str = "a member stops only because its disk failed or is damaged, \
    never because it issued an invalid disk operation";

pub(crate) struct StopsForItsDisk;

impl Invariant for StopsForItsDisk {
    #[inline]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        let halted = change.activity.halted.as_ref();
        halted.map_or(Ok(()), |reason| check_reason(shadow, change.member, reason))
    }

    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let (member, activity) = (run.member(), &step.node.activity);
        if let Some(HaltReason::Unrepairable(damage)) = &activity.halted {
            let has_tried = activity.has_wanted_store || step.node.member.is_receiving_snapshot();
            let may_halt = has_tried || run.shadow.is_alone(member);
            return ensure(may_halt, NAME, "asks-no-peer", &[&member], || {
                format!("n{member} stops without asking a peer for its store\n  {damage}")
            });
        }
        let Some(HaltReason::NoCopy(damage)) = &activity.halted else { return Ok(()) };
        let DamagedPart::Record { change: Some(change), .. } = &damage.part else { return Ok(()) };
        let copy = step.node.member.store().reader(step.disk).record_at(change);
        ensure(!matches!(copy, Ok(Some(_))), NAME, "gives-up-readable", &[&member], || {
            format!("n{member} stops for a record that it can still read\n  {damage}")
        })
    }
}

pub(crate) fn check_reason(shadow: &ShadowCluster, member: usize, reason: &HaltReason) -> Checked {
    // A running member can write its log and its snapshots' files anew.
    let is_in_store = shadow.members[member].damage.is_some_and(|it| it.in_store);
    let is_disks = match reason {
        HaltReason::Disk(error) => {
            matches!(error, DiskError::Io { .. } | DiskError::NoSpace { .. })
        }
        // A peer that missed the member's removal may report that the replaced member has run
        // before.
        HaltReason::AlreadyStarted(_) => shadow.members[member].was_replaced,
        // No member of a run forgets without knowing it.
        HaltReason::Diverged { .. } => false,
        HaltReason::NoCopy(_) => {
            let is_lost = is_in_store && shadow.is_alone(member);
            shadow.exceptions.allow(Exception::StopsAsSoleMember, is_lost)
        }
        HaltReason::Unrepairable(_) => {
            // A snapshot that damage has kept from loading stays lost, even if its files are repaired.
            let replica = &shadow.members[member];
            let is_unloaded = replica.endangered_snapshot > Some(replica.state.applied);
            shadow.exceptions.allow(Exception::StopsForDamage, is_in_store || is_unloaded)
        }
        _ => false,
    };
    ensure(is_disks, NAME, "halts", &[&member, &reason.to_string()], || {
        let replica = &shadow.members[member];
        let why = match reason {
            HaltReason::Disk(_) => "because it has asked its disk for something invalid",
            HaltReason::AlreadyStarted(_) => "as if its disk had been replaced",
            HaltReason::NoCopy(_) if is_in_store => "though it has a peer to ask",
            _ if is_in_store => "though it could fetch another snapshot",
            _ if replica.had_damaged_store => "though it had repaired the damage to its store",
            _ => "though nothing has damaged its store",
        };
        format!("n{member} stops, {why}\n  {reason}")
    })
}
