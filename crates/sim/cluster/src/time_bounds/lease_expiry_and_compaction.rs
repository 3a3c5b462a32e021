//! Promises about lease expiry and automatic compaction.
//!
//! A commit has no time bound under faults. But a leader that has applied its whole log has no
//! pending proposal, so anything overdue then was never proposed. `NoEarlyExpiry` and
//! `KeepsHistory` check the lower bounds, which hold across leaders.

use std::collections::BTreeMap;

use quorate_member::{AlarmKind, Input, LeaseMessage, LeaseRequest, Member, PeerMessage, Request};
use quorate_mvcc::{GrantNumber, LeaseId, Revision, Ttl};
use quorate_oracle::symptom::Symptom;
use quorate_page::trace::Entity;
use quorate_raft::{LogIndex, Role};

use super::bounds_table::Promise;
use super::clock::{Clock, Instant};

/// The first byte of an entry about an alarm: field 10 of `InternalRaftRequest`.
const ALARM_TAG: u8 = 10 << 3 | 2;
/// The first byte of a revocation's entry: field 9.
const REVOKE_TAG: u8 = 9 << 3 | 2;
/// More than the payload of a compaction's entry.
const MAX_COMPACTION_BYTES: u64 = 128;

#[derive(Debug, Default)]
pub(super) struct Expiry {
    /// Since when the member leads and has applied an entry of its term.
    leads_since: Option<Instant>,
    /// All leases since then: when each was first seen, and the time that it had left.
    leases: BTreeMap<LeaseId, (GrantNumber, Instant, Ttl)>,
    /// When the last renewal of each lease arrived.
    renewals: BTreeMap<LeaseId, Instant>,
    /// The last one that has certainly extended it, with the lease's grant and TTL.
    extensions: BTreeMap<LeaseId, (GrantNumber, Instant, Ttl)>,
    /// For each lease: when it last had whole seconds left and how many, and the last commit index
    /// that was seen before those had passed.
    alive: BTreeMap<LeaseId, (Instant, Ttl, LogIndex)>,
    last_index: LogIndex,
    /// A revision that is not compacted, and a time at which it existed.
    revision: Option<(Revision, Instant)>,
    /// When an alarm may last have refused an entry.
    alarm_at: Instant,
    applied: LogIndex,
}

impl Expiry {
    pub(super) fn restart(&mut self) {
        self.extensions.clear();
        if self.leads_since.take().is_some() {
            self.leases.clear();
            self.alive.clear();
            self.revision = None;
        }
    }

    pub(super) fn note_input(&mut self, input: &Input, member: &Member, now: Instant) {
        let renewed = match input {
            Input::Request { request: Request::Lease(LeaseRequest::KeepAlive(id)), .. }
            | Input::Peer(PeerMessage::Lease {
                message: LeaseMessage::Ask { id, renews: true, .. },
                ..
            }) => std::slice::from_ref(id),
            Input::Peer(PeerMessage::Lease {
                message: LeaseMessage::Extend { ids, .. }, ..
            }) => ids,
            _ => return,
        };
        self.renewals.extend(renewed.iter().map(|id| (*id, now)));
        // The simulator does not follow permissions here, and an alarm refuses renewals.
        let state = member.cluster_state();
        if state.auth().is_enabled() || state.alarms().list(None).next().is_some() {
            return;
        }
        for id in renewed.iter().filter(|id| member.lease_time_left(**id).is_some()) {
            let lease = member.store().leases().get(*id).expect("it has time left");
            self.extensions.insert(*id, (lease.grant, now, lease.ttl));
        }
    }

    /// A renewal counts from its arrival at the leader, however long its answer takes.
    fn check_extensions(&self, member: &Member, after: LogIndex, clock: &mut Clock) {
        let entries = (after.0..self.last_index.0).filter_map(|at| member.entry(LogIndex(at + 1)));
        for entry in entries.filter(|entry| entry.payload.first() == Some(&REVOKE_TAG)) {
            if let Some(Request::Lease(LeaseRequest::Revoke(revoke))) = entry.request()
                && let Some(&(grant, at, ttl)) = self.extensions.get(&revoke.id)
                && revoke.grant == Some(grant)
                && clock.is_early(Promise::KeepLease(ttl), at)
            {
                let id = LeaseId::to_wire(Some(revoke.id));
                let text = format!("revokes lease {id}, whose renewal has arrived in time");
                clock
                    .violation
                    .get_or_insert(Symptom::new("renewal-ignored", text).about(&[&revoke.id]));
            }
        }
    }

    /// A renewal waits until the leader has applied what was committed at its arrival. So a leader
    /// revokes no lease before it has applied all that was committed in the lease's lifetime.
    pub(super) fn check_revocations(&mut self, member: &Member, clock: &mut Clock) {
        let view = member.view();
        let before = std::mem::replace(&mut self.last_index, view.log.last_index());
        if view.role == Role::Leader && !self.extensions.is_empty() {
            self.check_extensions(member, before, clock);
        }
        if view.role != Role::Leader || self.alive.is_empty() || member.applied() >= view.commit {
            return;
        }
        for entry in (before.0..self.last_index.0).filter_map(|at| member.entry(LogIndex(at + 1))) {
            if let Some(Request::Lease(LeaseRequest::Revoke(revoke))) = entry.request()
                // Only an expiry names the lease's own grant.
                && self.leases.get(&revoke.id).is_some_and(|(grant, ..)| revoke.grant == Some(*grant))
                && self.alive.get(&revoke.id).is_some_and(|(.., commit)| *commit > member.applied())
            {
                let id = LeaseId::to_wire(Some(revoke.id));
                clock.violation.get_or_insert(Symptom::new("revokes-before-renewal", format!(
                    "revokes lease {id} before it has applied the entries that a renewal waits for"
                )).about(&[&revoke.id]));
            }
        }
    }

    pub(super) fn note_step(&mut self, member: &Member, now: Instant) {
        let before = std::mem::replace(&mut self.applied, member.applied());
        if member.view().role != Role::Leader {
            return self.restart();
        }
        // An alarm may begin and end within one step.
        let mut entries =
            (before.0..self.applied.0).filter_map(|at| member.entry(LogIndex(at + 1)));
        if entries.any(|entry| entry.payload.first() == Some(&ALARM_TAG)) {
            self.alarm_at = now;
        }
    }

    pub(super) fn check(&mut self, member: &Member, clock: &mut Clock) {
        let (view, store, now) = (member.view(), member.store(), clock.now);
        if view.role != Role::Leader || view.log.term(self.applied) != Some(view.term) {
            return;
        }
        if member.cluster_state().alarms().list(Some(AlarmKind::Corrupt)).next().is_some() {
            self.alarm_at = now;
        }
        let leads_since = *self.leads_since.get_or_insert(now);
        let is_idle = self.applied == view.log.last_index() && view.transfer.is_none();
        for (id, lease) in store.leases().after(None) {
            let new = (lease.grant, now, lease.remaining.unwrap_or(lease.ttl));
            let known = self.leases.entry(id).or_insert(new);
            if known.0 != lease.grant {
                *known = new;
                self.alive.remove(&id);
            }
            let (_, since, left) = *known;
            if let Some(left @ Ttl(1..)) = member.lease_time_left(id) {
                self.alive.insert(id, (now, left, view.commit));
            } else if let Some((seen, left, commit)) = self.alive.get_mut(&id)
                && clock.is_early(Promise::KeepLease(*left), *seen)
            {
                *commit = view.commit;
            }
            let is_over = |at: &Instant| clock.is_late(Promise::ExpireRenewedLease(lease.ttl), *at);
            let adoption = || Promise::AdoptLease(self.leases.range(..=id).count());
            if is_idle
                && clock.is_late(Promise::ExpireLease(left), since)
                && self.renewals.get(&id).is_none_or(is_over)
                && clock.is_late(Promise::RetryExpiry, self.alarm_at)
                && (since > leads_since || clock.is_late(adoption(), since))
            {
                let id = LeaseId::to_wire(Some(id));
                let late = Symptom::new("late", format!("late with lease {id}"))
                    .about(&[&Entity::Lease(id.unsigned_abs())]);
                clock.report_in_detail(Promise::ExpireLease(left), late);
            }
        }
        let config = &clock.settings.config;
        if config.retention.is_none() {
            return;
        }
        // The time counts only while Raft would accept the leader's proposal.
        let uncommitted = view.log.bytes(view.commit.next(), view.log.last_index());
        let limit = config.raft.max_uncommitted_bytes.saturating_sub(MAX_COMPACTION_BYTES);
        let may_drop = uncommitted > limit || view.transfer.is_some();
        self.revision.take_if(|(revision, _)| may_drop || *revision <= store.compact_revision());
        let (_, since) = *self.revision.get_or_insert((store.revision(), now));
        if is_idle {
            clock.check_not_late(Promise::Compact, since.max(self.alarm_at));
        }
    }
}
