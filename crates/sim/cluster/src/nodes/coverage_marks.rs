//! Marks what a member's steps cover: configuration changes, snapshots, transfers and repairs. Some
//! of these events are also moments that trigger faults.

use quorate_member::{Health, Member};
use quorate_raft::{Change, LogIndex, MembershipChange, ProtocolView, Role, Term};
use quorate_wal::UNKNOWN_LAST_INDEX;

use super::message::{Io, mark_if};
use crate::schedule::Moment;

/// The milestones that a member had reached after its last step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Milestones {
    configuration: LogIndex,
    snapshot: LogIndex,
    leads: bool,
    hands_over: bool,
    pending_reads: usize,
    abstains: bool,
    has_lost_end: bool,
    /// The term of its vote, if it has cast one in its present term.
    voted_in: Option<Term>,
    leases: usize,
    alarms: usize,
    health: Health,
}

impl Milestones {
    pub(crate) fn of(member: &Member) -> Milestones {
        let view = member.view();
        Milestones {
            configuration: view.membership.current_index(),
            snapshot: view.snapshot.index,
            leads: view.role == Role::Leader,
            hands_over: view.transfer.is_some(),
            pending_reads: view.pending_reads,
            abstains: view.abstains,
            has_lost_end: member.doubt().is_some_and(|(_, index)| index.0 == UNKNOWN_LAST_INDEX),
            voted_in: view.vote.map(|_| view.term),
            leases: member.store().leases().len(),
            alarms: member.cluster_state().alarms().list(None).count(),
            health: member.health(),
        }
    }

    /// Marks the milestones that a step has reached.
    pub(crate) fn note(&mut self, member: &Member, io: &mut Io<'_>) {
        let now = Milestones::of(member);
        if now == *self {
            return;
        }
        let view = member.view();
        let before = std::mem::replace(self, now);
        let (old, new) = (before.health, now.health);
        let damage = |health: Health| health.found + health.logs_damaged;
        // A snapshot that the member took itself covers only entries that it has applied.
        let (is_new, came) = (now.snapshot > before.snapshot, now.snapshot > member.applied());
        let moments = [
            (Moment::LeaderElected, now.leads && !before.leads),
            (Moment::TransferBegun, now.hands_over && !before.hands_over),
            (Moment::ReadPending, now.pending_reads > before.pending_reads),
            (Moment::SnapshotInstalled, is_new && came),
            (Moment::AlarmRaised, now.alarms > before.alarms),
            (Moment::DamageFound, damage(new) > damage(old)),
        ];
        moments.iter().filter(|it| it.1).for_each(|(moment, _)| io.moment(moment.name()));
        let marks = [
            ("snapshot-installed", is_new && came),
            ("snapshot-taken", is_new && !came),
            ("log-repaired", before.abstains && !now.abstains),
            ("lost-end-repaired", before.has_lost_end && !now.has_lost_end),
            ("voted-in-doubt", now.abstains && now.voted_in > before.voted_in),
            ("lease-ended", now.leases < before.leases),
            ("store-repaired", new.repaired > old.repaired),
            ("store-fetched", new.fetched > old.fetched),
            ("scrub-found-damage", new.found_by_scrubbing > old.found_by_scrubbing),
            ("scrub-found-log-damage", new.logs_damaged > old.logs_damaged),
            ("log-renewed", new.logs_renewed > old.logs_renewed),
            ("log-pieced-together", new.logs_pieced_together > old.logs_pieced_together),
            ("snapshot-rewritten", new.snapshots_rewritten > old.snapshots_rewritten),
            ("snapshot-replaced", new.snapshots_replaced > old.snapshots_replaced),
            ("configuration-rolled-back", now.configuration < before.configuration),
            ("transfer-aborted", before.hands_over && !now.hands_over && now.leads),
            ("leader-removed", before.leads && !now.leads && !view.configuration.is_voter(view.id)),
        ];
        mark_if(io, marks);
        if now.leads && now.configuration > before.configuration {
            io.moment(Moment::GroupChanged.name());
            note_change(&view, io);
        }
    }
}

/// Marks the change that a leader has appended, unless its log was only shortened.
fn note_change(view: &ProtocolView<'_>, io: &mut Io<'_>) {
    let index = view.membership.current_index();
    let Some((_, change)) = view.membership.changes(index, index).next() else { return };
    let (earlier, before) = view.membership.at(index.previous());
    if change.is_leave() {
        io.mark("joint-left");
        if view.log.term(earlier).is_some_and(|entered| entered != view.term) {
            io.mark("joint-left-by-another-leader");
        }
    } else if view.configuration.is_joint() {
        io.mark("joint-entered");
        io.moment(Moment::JointEntered.name());
    }
    let promotes = |change: &MembershipChange| {
        let mut votes =
            change.changes.iter().filter(|change| matches!(change, Change::AddVoter(_)));
        votes.any(|change| before.learners.contains(&change.member()))
    };
    if promotes(change) {
        io.mark("learner-promoted");
    }
}
