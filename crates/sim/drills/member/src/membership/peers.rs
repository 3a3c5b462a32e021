//! What a member owes its peers: questions and answers about first starts, admission, its own
//! announcement, and prompt acknowledgements.

use std::collections::BTreeSet;

use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{
    Entry, EntryKind, FirstStartMessage, Input, MembersRequest, Output, PeerMessage, Request,
    Standing,
};
use quorate_raft::{AppendOutcome, Body, LogIndex, NodeId};
use quorate_raft_drills::group_rules::members;

use super::facts::MembershipDrillStep;

/// A log that ends here holds nothing that a peer has sent.
const FOUNDING_ENTRY: LogIndex = LogIndex(1);
/// In an interval of retries, a member may announce its attributes and a version, each a few times.
const MAX_ANNOUNCEMENTS: usize = 6;

/// What one process has been told, and has said.
#[derive(Default)]
pub(super) struct Peers {
    /// Those that know of no earlier start of this member.
    cleared_by: BTreeSet<NodeId>,
    /// The members of all committed groups that it has seen.
    once_committed: BTreeSet<NodeId>,
    /// The times of its announcements within the last interval of retries.
    announced_at: Vec<u64>,
    /// The announcements since its disk has stalled.
    futile_announcements: u32,
    /// The ends of the appends of this term that have made its log grow, and have no answer yet.
    unacknowledged: BTreeSet<LogIndex>,
}

impl Peers {
    pub(super) fn check(
        &mut self,
        step: &MembershipDrillStep<'_>,
        ids: &[NodeId],
        drill: &mut Drill,
    ) -> Checked {
        self.check_first_start(step, drill)?;
        self.check_acknowledgements(step)?;
        let MembershipDrillStep { before, after, .. } = step;
        let [old, new] = [before, *after].map(|it| (it.leader, it.commit, &it.group));
        if old != new || step.input.is_none() {
            self.check_admission(step, ids)?;
        }
        if before.applied != after.applied {
            let model = step.members_at(after.applied);
            let listed = Vec::from_iter(step.member.cluster_state().members());
            same("list-of-members", listed, Vec::from_iter(model.known.values()))?;
            same("cluster-version", step.member.cluster_version(), model.version)?;
            let own = model.known.get(&step.config.id).map(|it| it.attributes.version);
            same(
                "is-published",
                step.member.is_published(),
                own == Some(step.config.attributes.version),
            )?;
        }
        self.check_announcement(step)
    }

    /// A member with an empty log may have lost its disk. It helps only an election among empty
    /// logs, its winner, and peers that know of no earlier start.
    fn check_first_start(&mut self, step: &MembershipDrillStep<'_>, drill: &mut Drill) -> Checked {
        let MembershipDrillStep { before, after, input: Some(Input::Peer(message)), .. } = step
        else {
            return Ok(());
        };
        let from = message.from();
        let is_empty = before.last <= FOUNDING_ENTRY;
        let mut has_to_halt = false;
        match FirstStartMessage::of(message) {
            Some(FirstStartMessage::Question) => {
                let answer =
                    step.record.sent().filter(|it| it.to() == from).find_map(FirstStartMessage::of);
                let has_started = answer.map(|it| it == FirstStartMessage::HasStarted);
                same("has-started", has_started, Some(has_announcement(step, from)))?;
            }
            Some(FirstStartMessage::NeverStarted) => self.cleared_by.extend([from]),
            Some(_) if is_empty => {
                drill.mark("membership-drill:told-of-earlier-start");
                has_to_halt = before.leader.is_none_or(|id| !self.cleared_by.contains(&id));
            }
            _ if is_empty && !self.cleared_by.contains(&from) => {
                let has_elected = (before.term, before.vote) == (after.term, Some(from));
                let helps = match step.received_by_raft().map(|it| &it.body) {
                    Some(Body::RequestVote { last_index, .. }) => {
                        *last_index > FOUNDING_ENTRY && after.vote == Some(from)
                    }
                    _ => after.leader == Some(from),
                };
                step.require(
                    !helps || has_elected,
                    "helps a peer before it asks whether it is new",
                )?;
            }
            _ => {}
        }
        same(
            "halts",
            step.record.outputs.iter().any(|it| matches!(it, Output::Halt(_))),
            has_to_halt,
        )
    }

    /// An acknowledgement waits for its own write, and for no later one.
    fn check_acknowledgements(&mut self, step: &MembershipDrillStep<'_>) -> Checked {
        if step.after.term != step.before.term {
            self.unacknowledged.clear();
        }
        let is_append =
            step.received_by_raft().is_some_and(|it| matches!(it.body, Body::Append { .. }));
        if is_append && step.after.last > step.before.last {
            self.unacknowledged.insert(step.after.last);
        }
        for body in step.sent_bodies() {
            if let Body::AppendReply(AppendOutcome::Accepted { matched }) = body {
                self.unacknowledged.retain(|end| end > matched);
            }
        }
        let mut overdue = self.unacknowledged.range(..=step.member.view().durable_index);
        step.require(overdue.next().is_none(), "does not acknowledge entries that are durable")
    }

    fn check_admission(&mut self, step: &MembershipDrillStep<'_>, ids: &[NodeId]) -> Checked {
        let view = step.member.view();
        let first_seen = view.snapshot.index.max(step.before.commit);
        for (_, committed) in step.facts.history.range(first_seen..=view.commit) {
            self.once_committed.extend(committed.known.keys());
        }
        self.once_committed.extend(step.config.founders.iter().flatten());
        let present = BTreeSet::from_iter(view.membership.since(view.commit).flat_map(members));
        let is_known = |id| present.contains(&id) || self.once_committed.contains(&id);
        // Any stranger may be the leader that this member has yet to hear of.
        let is_open = view.leader.is_none() || !is_known(view.id);
        for &id in ids {
            let due = match (present.contains(&id) || view.leader == Some(id), is_known(id)) {
                (false, true) => Standing::Removed,
                (false, false) if !is_open => Standing::Unknown,
                _ => Standing::Admitted,
            };
            same("admission", (id, step.member.admission().of(id)), (id, due))?;
        }
        let removed = BTreeSet::from_iter(step.member.admission().removed());
        same("removed-members", removed, &self.once_committed - &present)
    }

    /// Announcements must not fill the others' logs: they are few, have news, and can be applied.
    fn check_announcement(&mut self, step: &MembershipDrillStep<'_>) -> Checked {
        let Some(Input::Timer(_)) = step.input else { return Ok(()) };
        let Some(request) = proposed(step) else { return Ok(()) };
        let model = step.members_at(step.before.applied);
        let common = model.known.values().map(|it| it.attributes.version).min().flatten();
        let is_needed = match request {
            _ if step.before.applied != step.after.applied => return Ok(()),
            MembersRequest::Speak(version) => Some(version) == common && common > model.version,
            MembersRequest::Publish { .. } => !step.member.is_published(),
            _ => return Ok(()),
        };
        step.require(is_needed, "announces what is wrong or known")?;
        self.announced_at.retain(|at| step.facts.elapsed - at < step.config.read_retry_ns);
        self.announced_at.push(step.facts.elapsed);
        step.require(self.announced_at.len() <= MAX_ANNOUNCEMENTS, "announces too often")?;
        let is_futile = step.member.is_disk_stalled();
        self.futile_announcements = if is_futile { self.futile_announcements + 1 } else { 0 };
        step.require(self.futile_announcements <= 2, "keeps announcing while its disk is stalled")
    }
}

/// Whether the last thing that the member's log says of a peer is its announcement.
fn has_announcement(step: &MembershipDrillStep<'_>, peer: NodeId) -> bool {
    for index in (step.before.applied.0 + 1..=step.before.last.0).rev().map(LogIndex) {
        let Some(entry) = step.member.entry(index) else { break };
        if entry.kind == EntryKind::Change {
            if !members(step.member.view().membership.at(index).1).contains(&peer) {
                return false;
            }
        } else if matches!(about_members(entry), Some(MembersRequest::Publish { id, .. }) if id == peer)
        {
            return true;
        }
    }
    let listed = step.members_at(step.before.applied).known.get(&peer);
    listed.is_some_and(|it| !it.attributes.name.is_empty())
}

/// The request about members that the step has appended, or has sent to the leader.
fn proposed(step: &MembershipDrillStep<'_>) -> Option<MembersRequest> {
    let forwarded = step.record.sent().find_map(|message| {
        let PeerMessage::Propose { term, payload, .. } = message else { return None };
        about_members(&Entry { term: *term, kind: EntryKind::Request, payload: payload.clone() })
    });
    forwarded.or_else(|| step.appended().find_map(|at| about_members(step.member.entry(at)?)))
}

pub(super) fn about_members(entry: &Entry) -> Option<MembersRequest> {
    match entry.request()? {
        Request::Members(request) => Some(request),
        _ => None,
    }
}
