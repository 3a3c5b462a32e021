//! Judges locks and elections: who gets a name, who keeps it, and who stays in its queue.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::require;
use quorate_member::calls::Header;
use quorate_member::recipes::{LockKey, RecipeError};
use quorate_member::{Error, LeaseRequest, Request, Response, ResponseBody};
use quorate_mvcc::{EventKind, KeyValue, Revision, Ttl};
use quorate_oracle::etcd_model::Model;

use super::call::{Call, LockConduct};
use crate::call_task::{Method, Outcome};
use crate::harness::CommittedLog;

/// The one name for which all clients compete.
pub(super) const NAME: Bytes = Bytes::from_static(b"lock");
/// etcd's TTL for a client that names no lease.
const DEFAULT_TTL: Ttl = Ttl(60);

#[derive(Default)]
pub(super) struct Locks {
    /// What clients have been granted, the newest last.
    pub(super) granted: Vec<LockKey>,
    /// Each Unlock and Resign by its call.
    releases: BTreeMap<u64, Release>,
}

struct Release {
    key: Bytes,
    /// It may delete a key that was created up to this revision. `None`: any, since it has not read yet.
    newest: Option<Revision>,
    /// Whether it has sent a delete without a condition, as it does for a client that may not read.
    is_blind: bool,
}

impl Locks {
    pub(super) fn begin(&mut self, id: u64, method: &Method) {
        let newest = if let Method::Resign(place) = method { Some(place.revision) } else { None };
        if let Some(key) = method.released_key().cloned() {
            self.releases.insert(id, Release { key, newest, is_blind: false });
        }
    }

    pub(super) fn end(&mut self, id: u64, model: &Model) {
        if let Some(release) = self.releases.get_mut(&id) {
            release.newest.get_or_insert(model.present().revision);
        }
    }

    /// Judges a request for the client. After the request timeout, that may have called again elsewhere.
    pub(super) fn check_request(
        &mut self,
        call: &mut Call,
        request: &Request,
        is_late: bool,
    ) -> Checked {
        let lock = &mut call.conduct.lock;
        lock.requests += 1;
        lock.is_writing = !request.is_read_only() && !matches!(request, Request::Lease(_));
        lock.told.iter_mut().for_each(|(_, has_asked)| *has_asked = true);
        if let Some(release) = self.releases.get_mut(&call.id) {
            release.is_blind |= matches!(request, Request::DeleteRange(_));
        }
        let lacks_key = match call.invocation.method {
            Method::Acquire { .. } => !lock.has_written(),
            Method::Unlock(_) | Method::Resign(_) => true,
            _ => return Ok(()),
        };
        let writes = lock.is_writing;
        call.require(!(writes && call.conduct.has_left), "late-write", || {
            "writes for a client that has left".to_owned()
        })?;
        call.require(!(writes && lacks_key && is_late), "late-write", || {
            "writes after the request timeout to a key that is not its own".to_owned()
        })
    }

    pub(super) fn note_response(&mut self, call: &mut Call, response: &Response) {
        let revision = response.body.revision();
        if let Some(release) = self.releases.get_mut(&call.id) {
            release.newest.get_or_insert(revision);
        }
        if matches!(&response.body, ResponseBody::Txn(txn) if txn.succeeded)
            && call.conduct.lock.is_writing
        {
            call.conduct.lock.last_write = Some(revision);
        }
    }

    pub(super) fn check_outcome(
        &mut self,
        call: &mut Call,
        outcome: &Outcome,
        model: &Model,
    ) -> Checked {
        let began = model.state(call.conduct.committed).revision;
        let queue = |header: &Header| model.queue(&NAME, header.revision);
        let is_right = match (&call.invocation.method, outcome) {
            (Method::Acquire { lease, value, .. }, Outcome::Acquired(header, place)) => {
                self.granted.push(place.clone());
                call.conduct.lock.is_granted = true;
                let mut leases = model.leases(model.last_index());
                let has_default = leases.all(|(id, it)| id != place.lease || it.ttl == DEFAULT_TTL);
                // A call that has waited keeps the value of a later one.
                let has_waited = call.conduct.lock.requests > 2;
                header.revision >= began
                    && lease.map_or(has_default, |lease| lease == place.lease)
                    && queue(header)
                        .first()
                        .is_some_and(|kv| is_place(kv, place) && (kv.value == value || has_waited))
            }
            (Method::Unlock(key), Outcome::Released(header)) => {
                let is_kept = |kv: &&KeyValue| kv.key == key && kv.create_revision <= began;
                header.revision >= began && !queue(header).iter().any(is_kept)
            }
            (Method::Resign(place), Outcome::Released(header)) => {
                header.revision >= began && !queue(header).iter().any(|kv| is_place(kv, place))
            }
            (Method::Proclaim(place, value), Outcome::Proclaimed(header)) => {
                queue(header).iter().any(|kv| is_place(kv, place) && kv.value == value)
            }
            (Method::Leader(_), Outcome::Leader(header, kv)) => {
                header.revision >= began && queue(header).first() == Some(&kv)
            }
            (Method::Observe(_), Outcome::Leader(header, kv)) => {
                let mut revisions =
                    (kv.mod_revision.max(began).0..=header.revision.0).map(Revision);
                let has_led = revisions.any(|at| model.queue(&NAME, at).first() == Some(&kv));
                let before = call.conduct.lock.told.replace((kv.clone(), false));
                has_led && before.is_none_or(|(before, has_asked)| is_next(&before, kv, has_asked))
            }
            _ => true,
        };
        call.require(is_right, "wrong-answer", || format!("answers wrongly\n{outcome:?}"))
    }

    /// A call that has not got its client the name leaves the queue, unless it is refused that. Its key
    /// stays if an earlier call may have been granted the name with it.
    pub(super) fn check_end(&self, call: &Call, model: &Model) -> Checked {
        let LockConduct { last_write: Some(written), is_granted: false, .. } = call.conduct.lock
        else {
            return Ok(());
        };
        let is_refused = matches!(call.conduct.refusal, Some(Error::Auth(_) | Error::Corrupt));
        if is_refused || !matches!(call.invocation.method, Method::Acquire { .. }) {
            return Ok(());
        }
        let is_own = |kv: &&KeyValue| kv.mod_revision == written;
        let then = model.queue(&NAME, written);
        let may_be_held = then.first().is_some_and(|kv| is_own(kv) && kv.create_revision < written);
        let has_left = !model.queue(&NAME, model.present().revision).iter().any(is_own);
        call.require(has_left || may_be_held, "place-left-behind", || "keeps its key".to_owned())
    }

    pub(super) fn explains(&self, error: RecipeError, call: &Call, model: &Model) -> bool {
        let began = model.state(call.conduct.committed).revision;
        let mut queues =
            (began.0..=model.present().revision.0).map(|at| model.queue(&NAME, Revision(at)));
        match (error, &call.invocation.method) {
            (RecipeError::NoLeader, Method::Leader(_)) => queues.any(|queue| queue.is_empty()),
            (RecipeError::NotLeader, Method::Proclaim(place, _)) => {
                queues.any(|queue| !queue.iter().any(|kv| is_place(kv, place)))
            }
            (RecipeError::SessionExpired, Method::Acquire { .. }) => {
                let lacks_lease = matches!(call.conduct.refusal, Some(Error::Store(_)));
                let written = call.conduct.lock.last_write;
                let own = model.events.iter().find(|it| Some(it.kv.mod_revision) == written);
                let is_deleted = |own: &KeyValue| {
                    let mut later =
                        model.events.iter().filter(|it| it.kv.mod_revision > own.mod_revision);
                    later.any(|it| it.kind == EventKind::Delete && it.kv.key == own.key)
                };
                lacks_lease || own.is_some_and(|own| is_deleted(&own.kv))
            }
            _ => false,
        }
    }

    /// A holder loses its key only with its lease, or to a release that was meant for it.
    pub(super) fn check_holders(&self, log: &CommittedLog) -> Checked {
        let Some(place) = self.granted.last() else { return Ok(()) };
        let queue = log.model.queue(&NAME, log.model.present().revision);
        let is_released = || {
            let mut releases = self.releases.values().filter(|it| it.key == place.key);
            releases.any(|it| it.is_blind || it.newest.is_none_or(|at| at >= place.revision))
        };
        let has_expired = || {
            log.entries.iter().any(|entry| {
                matches!(entry.request, Request::Lease(LeaseRequest::Revoke(it)) if it.id == place.lease)
                    && log.model.state(entry.index).revision > place.revision
            })
        };
        let is_kept = queue.iter().any(|kv| is_place(kv, place));
        require(is_kept || is_released() || has_expired(), "lock-freed", || {
            format!("a holder has lost its key without giving it up\n{place:?}")
        })
    }

    /// In a cluster at rest, a call waits only for another client.
    pub(super) fn check_waiting(&self, call: &Call, model: &Model) -> Checked {
        let queue = model.queue(&NAME, model.present().revision);
        let has_cause = match &call.invocation.method {
            Method::Acquire { .. } if !call.conduct.has_left => {
                let written = call.conduct.lock.last_write;
                let own = model.events.iter().find(|it| Some(it.kv.mod_revision) == written);
                own.is_some_and(|own| {
                    queue.first().is_some_and(|it| it.create_revision < own.kv.create_revision)
                })
            }
            Method::Observe(_) => {
                let told = call.conduct.lock.told.as_ref().map(|(kv, _)| kv);
                queue.first().is_none_or(|leader| told == Some(leader))
            }
            _ => false,
        };
        call.require(has_cause, "waits-without-cause", || "has no cause to wait".to_owned())
    }
}

fn is_place(kv: &KeyValue, place: &LockKey) -> bool {
    (&kv.key, kv.create_revision, kv.lease) == (&place.key, place.revision, Some(place.lease))
}

/// An observer gets each value of a leader once, and skips some only when it has to read again.
fn is_next(before: &KeyValue, next: &KeyValue, has_asked: bool) -> bool {
    match before.create_revision == next.create_revision {
        true => next.version == before.version + 1 || has_asked && next.version > before.version,
        false => next.create_revision > before.create_revision,
    }
}
