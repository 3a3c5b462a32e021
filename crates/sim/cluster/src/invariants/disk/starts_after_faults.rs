//! StartsAgain: a member recovers from any crash, power loss and failed disk operation.
//!
//! It also starts after damage, and fetches the lost data from its peers. It may refuse only if it
//! knows no peer. It sets no intact file aside after a bad read, and a start leaves nothing in the
//! log to repair.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::FileKind;
use quorate_oracle::consensus::slot_at;
use quorate_oracle::disk_layout::{directory, is_set_aside, witness_file};
use quorate_raft::LogIndex;
use quorate_vfs::{DiskPath, MemDisk, ReadDisk};
use quorate_wal::Wal;

use crate::check_exceptions::Exception;
use crate::invariants::shadow_logs::ShadowCluster;
use crate::invariants::{
    Breach, Checked, ClusterEvent, Context, Invariant, MemberStep, ensure, files,
};
use crate::schedule::Release;

pub(crate) const NAME: &str = "StartsAgain";
pub(crate) const STATEMENT: &str = "a member starts from whatever crashes, losses of power and \
    failed operations leave on its disk; it refuses damage only if it knows no peer";

#[derive(Default)]
pub(crate) struct StartsAgain {
    /// How often each member's snapshots had been misread when it last stopped.
    earlier_misreads: BTreeMap<(usize, DiskPath), u64>,
    /// The snapshots that a member has had to give up for bad reads.
    misread: BTreeSet<(usize, DiskPath)>,
}

impl StartsAgain {
    /// A start reads twice what seems damaged, and cannot know more after two bad reads.
    fn excuses(&mut self, run: &Context<'_>, file: &DiskPath) -> bool {
        let key = (run.member(), file.clone());
        let earlier = self.earlier_misreads.get(&key).copied().unwrap_or(0);
        let is_misread = run.cluster.disk(run.step.node).misreads_of(file) >= earlier + 2;
        self.misread.extend(is_misread.then_some(key));
        run.shadow.exceptions.allow(Exception::MisreadTakenForDamage, is_misread)
    }

    /// Checks at the end of a run that a member has set files aside as damaged only for a fault.
    fn check_set_aside(&self, shadow: &ShadowCluster, member: usize, disk: &MemDisk) -> Checked {
        if shadow.members[member].was_damaged {
            return Ok(());
        }
        let was_misread = |aside: &DiskPath| {
            self.misread
                .iter()
                .any(|(of, file)| *of == member && aside.name().starts_with(file.name()))
        };
        let mut all = files(disk, &[FileKind::Log, FileKind::Snapshot]);
        let aside = all.find(|file| is_set_aside(file) && !was_misread(file));
        ensure(aside.is_none(), NAME, "file-set-aside", &[&member, &aside], || {
            let file = aside.as_ref().expect("one was found");
            format!("n{member} has set {file} aside, though nothing on its disk was damaged")
        })
    }
}

impl Invariant for StartsAgain {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        if step.node.activity.repaired_log {
            check_repairs(run.member(), step.disk)?;
        }
        Ok(())
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        let (shadow, member) = (run.shadow, run.member());
        match event {
            ClusterEvent::Started(node) => {
                let mut unreadable = node.activity.unreadable.clone();
                unreadable.retain(|file| !self.excuses(run, file));
                check_snapshots(shadow, member, &unreadable)
            }
            ClusterEvent::Stopped => {
                let disk = run.cluster.disk(run.step.node);
                let count = |file: DiskPath| ((member, file.clone()), disk.misreads_of(&file));
                self.earlier_misreads.extend(files(disk, &[FileKind::Snapshot]).map(count));
                Ok(())
            }
            ClusterEvent::Refused(_) if is_damaged_without_witness(run) => Ok(()),
            ClusterEvent::Refused(reason) => {
                check(shadow, member, reason, run.cluster.disk(run.step.node))
            }
            ClusterEvent::End => (run.cluster.members())
                .try_for_each(|(node, _, disk)| self.check_set_aside(shadow, node.index(), disk)),
            _ => Ok(()),
        }
    }
}

fn is_damaged_without_witness(run: &Context<'_>) -> bool {
    let (node, replica) = (run.step.node, &run.shadow.members[run.member()]);
    let applies = replica.damage.is_some_and(|damage| damage.in_log)
        && run.schedule.upgrades.iter().any(|it| (it.node, it.from) == (node, Release::V0_6))
        && run.cluster.disk(node).len(&witness_file()).is_err();
    run.shadow.exceptions.allow(Exception::RefusesWithoutWitness, applies)
}

/// Judges a member's refusal to start.
pub(crate) fn check(
    shadow: &ShadowCluster,
    member: usize,
    reason: &str,
    disk: &MemDisk,
) -> Checked {
    let damage = shadow.members[member].damage.unwrap_or_default();
    let headline = || {
        let why = shadow.members[member].why_no_excuse();
        format!("n{member} does not start, though {why}\n  {reason}")
    };
    if damage.in_log {
        let may_refuse = !has_permanent_peer(shadow, member);
        return ensure(
            shadow.exceptions.allow(Exception::RefusesAsSoleMember, may_refuse),
            NAME,
            "refuses-intact-vote",
            &[&member, &reason.to_string()],
            headline,
        );
    }
    ensure(
        is_damaged_and_may_be_alone(shadow, member),
        NAME,
        "refuses-undamaged",
        &[&member, &reason.to_string()],
        headline,
    )?;
    let is_alone = !names_another_member(shadow, member, disk);
    ensure(
        shadow.exceptions.allow(Exception::RefusesAsSoleMember, is_alone),
        NAME,
        "refuses-repairable",
        &[&member, &reason.to_string()],
        || {
            format!(
                "n{member} does not start, though its log names a member that can repair it\n  {reason}"
            )
        },
    )
}

/// Whether a damaged member may know of no peer. It may have lost its last one after the damage. If
/// its log is damaged, it may go back to any earlier group.
fn is_damaged_and_may_be_alone(shadow: &ShadowCluster, member: usize) -> bool {
    let replica = &shadow.members[member];
    replica.damage.is_some_and(|damage| {
        let kept = if damage.may_hide_peers { LogIndex::ZERO } else { replica.durable_hard.commit };
        shadow.groups_after(&replica.durable, kept).any(|group| group.is_only(member))
    })
}

/// Whether another member was in every group, so that no loss of entries can hide it.
fn has_permanent_peer(shadow: &ShadowCluster, member: usize) -> bool {
    let is_permanent = |other| shadow.groups.all().all(|it| it.group.contains(other));
    (0..shadow.members.len()).any(|other| other != member && is_permanent(other))
}

/// Whether an intact record of the log names another member that has stayed since: a snapshot's
/// record names the whole group, and an entry the members that it adds.
fn names_another_member(shadow: &ShadowCluster, member: usize, disk: &MemDisk) -> bool {
    let Ok(intact) = Wal::read(disk, directory(FileKind::Log)) else { return false };
    let log = &shadow.members[member].durable;
    let group_at = |index| slot_at(log, index).map(|slot| shadow.groups.get(slot.group).group);
    let entries = intact.entries().map(|entry| {
        let index = LogIndex(entry.index);
        (index, entry.term, group_at(index.previous()))
    });
    let snapshots =
        intact.snapshots().iter().map(|noted| (LogIndex(noted.index), noted.term, None));
    entries.chain(snapshots).any(|(index, term, before)| {
        let is_named = |other: &usize| before.is_none_or(|before| !before.contains(*other));
        let stays = |other| shadow.groups_after(log, index).all(|group| group.contains(other));
        slot_at(log, index).is_some_and(|slot| slot.term.0 == term)
            && (0..shadow.members.len())
                .filter(|other| *other != member)
                .filter(is_named)
                .any(stays)
    })
}

/// Judges the snapshots that a member found `unreadable` at its start.
pub(crate) fn check_snapshots(
    shadow: &ShadowCluster,
    member: usize,
    unreadable: &[DiskPath],
) -> Checked {
    ensure(
        unreadable.is_empty() || shadow.members[member].had_damaged_snapshots,
        NAME,
        "snapshot-taken-for-damaged",
        &[&member, &unreadable.first()],
        || {
            let file = &unreadable[0];
            format!("n{member} takes {file} for damaged, though nothing has damaged its snapshots")
        },
    )
}

/// A start must repair the log fully, or new records would follow damaged ones.
pub(crate) fn check_repairs(member: usize, disk: &MemDisk) -> Checked {
    let left = match Wal::read(disk, directory(FileKind::Log)) {
        Err(error) => error.to_string(),
        Ok(log) => match (log.torn_tail(), log.damage().first()) {
            (Some(torn), _) => format!("{} is torn at byte {}", torn.segment, torn.offset),
            (None, Some(damage)) => damage.to_string(),
            (None, None) => return Ok(()),
        },
    };
    Err(Breach::new(
        NAME,
        "log-unrepaired",
        &[&member, &left],
        format!("n{member} has started, and its log still needs repair: {left}"),
    ))
}
