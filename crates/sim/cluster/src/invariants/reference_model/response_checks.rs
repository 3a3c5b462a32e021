//! Judges each answer of a member. A write has the outcome of its entry. A read has the model's
//! answer in a state that the member had while the request was open. Any other refusal needs a
//! cause.

use quorate_auth::Error as AuthError;
use quorate_member::{Error, LeaseResponse, Member, MembersRequest, Request, ResponseBody};
use quorate_mvcc::{Error as StoreError, KvHash};
use quorate_oracle::consensus::GroupId;
use quorate_oracle::etcd_model::validation::{encoded_bytes, validate};
use quorate_oracle::etcd_model::{Kind, Outcome, Route, needs_space};
use quorate_oracle::symptom::Symptom;
use quorate_raft::{LogIndex, NodeId};

use super::log_entries::{ClientEntry, becomes};
use super::state_comparison::expect;
use super::{AsDocumented, Verdict};
use crate::check_exceptions::Exception;
use crate::invariants::{Change, ShadowCluster};
use crate::nodes::{Call, Reply};

/// A member queues 32 hashes. Half of them leaves room for those that members ask of each other.
const MIN_QUEUED_HASHES: usize = 16;
/// A report truncates a request or a response to this many characters.
const MAX_REPORT_CHARS: usize = 1_500;

pub(super) type Answer<'a> = Result<&'a ResponseBody, Error>;

/// The member that answers, after its step.
pub(super) struct Responder<'a> {
    pub(super) member: usize,
    pub(super) applied: LogIndex,
    pub(super) now: u64,
    pub(super) leader: Option<NodeId>,
    /// The group in force before and after the step.
    pub(super) groups: [GroupId; 2],
    /// Whether the request arrived in the same step.
    pub(super) at_once: bool,
    pub(super) shadow: &'a ShadowCluster,
}

impl<'a> Responder<'a> {
    pub(super) fn of(
        change: &Change<'a>,
        member: &Member,
        reply: &Reply,
        shadow: &'a ShadowCluster,
    ) -> Responder<'a> {
        Responder {
            member: change.member,
            applied: change.after.applied,
            now: change.activity.now,
            leader: member.view().leader,
            groups: [change.group_before, change.group],
            at_once: change.activity.began_with(&reply.call),
            shadow,
        }
    }

    fn id(&self) -> NodeId {
        NodeId(self.member as u64 + 1)
    }
}

/// The indexes from `last` down to `first`: the newest state is the likeliest to match.
pub(super) fn window(first: LogIndex, last: LogIndex) -> impl Iterator<Item = LogIndex> + Clone {
    (first.0..=last.0).rev().map(LogIndex)
}

impl AsDocumented {
    pub(super) fn check_reply(&mut self, reply: &Reply, by: &Responder<'_>) -> Verdict {
        let call = &*reply.call;
        let answer = reply.result.as_ref().map(|it| &it.body).map_err(|error| *error);
        match &reply.result {
            Ok(response) if response.member != by.id() => {
                return Err(Symptom::new(
                    "wrong-member",
                    format!("answers in the name of member {}", response.member),
                ));
            }
            // Clients rely on `is_definite` to record `fail` or `info` in the history.
            Err(error) if error.is_definite() == is_timeout(*error) => {
                return Err(Symptom::new(
                    "wrong-certainty",
                    format!("is wrong about whether '{error}' may have had an effect"),
                ));
            }
            _ => {}
        }
        if !self.is_right(call, answer, by) {
            let case = match answer {
                Ok(_) => format!("wrong-answer/{:?}", Kind::of(&call.request)),
                Err(error) => format!("wrong-refusal/{:?}/{error:?}", Kind::of(&call.request)),
            };
            return Err(Symptom::new(&case, self.describe(call, answer, by))
                .about(&[&by.applied, &format!("{:?}", call.request)]));
        }
        let Some(token) = &call.credential else { return Ok(()) };
        let tokens = &mut self.members[by.member].tokens;
        if tokens.note_answer(token, (call.time, by.now), answer.is_ok())
            && window(call.applied, by.applied).all(|at| self.model.state(at).auth.enabled)
        {
            return Err(Symptom::new(
                "expired-token",
                format!("accepts the token {token}, which has expired or is of unknown age"),
            ));
        }
        Ok(())
    }

    /// A status needs the same rights as a list of members, and a backup the same as a hash.
    pub(super) fn check_authorization(&self, call: &Call) -> Verdict {
        if call.authorized == [None; 2] {
            return Ok(());
        }
        let user = self.model.identify(call.applied, call.credential.as_deref());
        let admit = |like| self.model.admit(call.applied, user.clone()?.as_ref(), &like);
        let admit = |like| if call.is_caught_up { admit(like) } else { Err(Error::NotCaughtUp) };
        let expected = [Request::Members(MembersRequest::List), Request::Hash].map(admit).map(Some);
        expect(
            "authorization",
            format_args!("for {user:?} the authorization"),
            call.authorized,
            expected,
        )
    }

    fn is_right(&mut self, call: &Call, answer: Answer<'_>, by: &Responder<'_>) -> bool {
        let is_right = if let Err(refusal) = self.check_arrival(call, by) {
            answer == Err(refusal)
        } else if call.route == Route::Log && self.take_entry(call, answer, by) {
            return true;
        } else {
            answer.is_err_and(|refusal| self.has_cause(refusal, call, by))
                || match call.route {
                    Route::Log => false,
                    Route::Consensus => self.is_decided(call, answer, by),
                    Route::Lessor if call.is_streamed => self.is_renewal(call, answer, by),
                    Route::Linearizable | Route::Serializable | Route::Lessor => {
                        self.is_read(call, answer, by)
                    }
                }
        };
        // A write that was refused before the log has no entry, and never gets one.
        let record = &mut self.members[by.member];
        let is_dropped = call.route == Route::Log && !answer.is_err_and(is_timeout);
        is_right && (!is_dropped || record.take_proposed(&record.as_proposed(&call.request)))
    }

    /// The refusals that are certain when a request arrives.
    fn check_arrival(&self, call: &Call, by: &Responder<'_>) -> Result<(), Error> {
        validate(&call.request)?;
        let is_crowded = call.waiting >= self.members[by.member].config.max_waiting_requests;
        if is_crowded && !call.is_streamed {
            return Err(Error::TooManyRequests);
        }
        // The member checks a token first, and the store may have free space again by then.
        if call.is_full
            && call.credential.is_none()
            && call.is_caught_up
            && needs_space(&call.request)
        {
            return Err(Error::NoSpace);
        }
        Ok(())
    }

    /// Whether the answer is that of a new entry with the client's request and user.
    fn take_entry(&mut self, call: &Call, answer: Answer<'_>, by: &Responder<'_>) -> bool {
        let record = &self.members[by.member];
        let proposed = record.as_proposed(&call.request);
        let has_sender = |entry: &ClientEntry| {
            let mut states = window(call.applied.max(self.token_entry(call)), entry.index).skip(1);
            let identify = |at| self.model.identify(at, call.credential.as_deref());
            Kind::of(&entry.request) == Kind::Authenticate
                || states.any(|at| identify(at).is_ok_and(|user| user == entry.sender))
        };
        let found = record.logged.iter().position(|entry| {
            (call.acknowledged.next()..=by.applied).contains(&entry.index)
                && becomes(&proposed, &entry.request)
                && agrees(answer, &entry.outcome)
                && has_sender(entry)
        });
        found.map(|position| self.members[by.member].logged.remove(position)).is_some()
    }

    /// The index of the entry that issued the client's token.
    pub(super) fn token_entry(&self, call: &Call) -> LogIndex {
        let token = call.credential.as_ref().and_then(|token| self.model.tokens.get(token));
        token.map_or(LogIndex::ZERO, |(made, _)| *made)
    }

    pub(super) fn admit(&self, call: &Call, at: LogIndex) -> Result<(), Error> {
        let user = self.model.identify(at, call.credential.as_deref())?;
        self.model.admit(at, user.as_ref(), &call.request)
    }

    fn is_read(&mut self, call: &Call, answer: Answer<'_>, by: &Responder<'_>) -> bool {
        let kind = Kind::of(&call.request);
        let is_gone = answer == Err(Error::Store(StoreError::LeaseNotFound));
        let may_be_stale = call.route == Route::Serializable;
        let first = if may_be_stale { call.applied } else { call.applied.max(call.acknowledged) };
        let mut states = window(first, by.applied);
        let is_answer = |at| agrees(answer, &self.model.answer(at, &call.request));
        // A hash restarts after a compaction, and a follower relays the leader's earlier view of a
        // lease. So these requests may be authorized in one state and answered from another.
        let is_admitted = (is_gone || matches!(kind, Kind::Hash | Kind::HashKv))
            && states.clone().any(|at| self.admit(call, at).is_ok());
        let is_right = states.any(|at| match self.admit(call, at) {
            Ok(()) => is_answer(at),
            Err(refusal) => is_refusal(answer, refusal) || is_admitted && is_answer(at),
        });
        match answer {
            Ok(ResponseBody::HashKv(hash)) => is_right && self.note_hash(hash, by),
            _ => is_right,
        }
    }

    /// A renewal on a stream shows its lease as the cluster has it, but the member's own revision.
    fn is_renewal(&mut self, call: &Call, answer: Answer<'_>, by: &Responder<'_>) -> bool {
        if self.is_read(call, answer, by) {
            return true;
        }
        let first = call.applied.max(call.acknowledged);
        let own_revision = self.model.state(by.applied).revision;
        let is_answer = |at| match self.model.answer(at, &call.request) {
            Ok(ResponseBody::Lease(LeaseResponse::KeptAlive { id, ttl, .. })) => {
                let kept = LeaseResponse::KeptAlive { revision: own_revision, id, ttl };
                answer == Ok(&ResponseBody::Lease(kept))
            }
            other => agrees(answer, &other),
        };
        let mut states = window(first, self.model.last_index());
        states.clone().any(is_answer) && states.any(|at| self.admit(call, at).is_ok())
    }

    /// The hash function is unspecified, but two histories must hash alike only if they are equal.
    fn note_hash(&mut self, actual: &KvHash, by: &Responder<'_>) -> bool {
        let history = (actual.compact_revision, actual.hash_revision);
        self.hashes.entry(history).or_insert(actual.hash);
        let mut comparable = self.hashes.iter().filter(|(other, _)| other.0 == history.0);
        actual.revision <= self.model.state(by.applied).revision
            && comparable.all(|(other, hash)| (*other == history) == (*hash == actual.hash))
    }

    /// Whether the member's own condition explains a refusal.
    fn has_cause(&self, refusal: Error, call: &Call, by: &Responder<'_>) -> bool {
        let (config, kind) = (&self.members[by.member].config, Kind::of(&call.request));
        let load = self.members[by.member].load;
        let needs_leader = !matches!(call.route, Route::Linearizable | Route::Serializable);
        let is_late = by.now - call.time >= config.request_timeout_ns;
        match refusal {
            Error::TimedOut => is_late,
            Error::TransferTimedOut => is_late && kind == Kind::MoveLeader,
            // A leader that hands over keeps writes for its successor, and refuses the rest.
            Error::NoLeader | Error::NotLeader => {
                let may_hand_over = |leader| leader == by.id() && call.route != Route::Log;
                needs_leader && (!by.at_once || by.leader.is_none_or(may_hand_over))
            }
            Error::TooManyRequests if matches!(kind, Kind::Hash | Kind::HashKv) => {
                load.hashes > MIN_QUEUED_HASHES
            }
            Error::TooManyRequests => {
                let bytes = encoded_bytes(&call.request);
                needs_leader && (load.is_leader_overloaded || load.may_refuse_entry(bytes, config))
            }
            Error::TooLarge => {
                call.route == Route::Log && encoded_bytes(&call.request) > config.max_request_bytes
            }
            Error::NoSpace => {
                let has_waited = (call.credential.is_some() || !call.is_caught_up)
                    && !(by.at_once && by.applied == call.applied);
                needs_space(&call.request)
                    && (call.is_full
                        || has_waited && load.is_over_quota
                        || by.shadow.exceptions.allow(
                            Exception::StoreMayBeFull,
                            has_waited && load.may_have_freed_space && config.quota_bytes.is_some(),
                        ))
            }
            Error::Auth(AuthError::InvalidToken) => self.may_refuse_token(call, by),
            _ => false,
        }
    }

    /// A token may be void, expired or forgotten. A member waits for one that it does not know yet,
    /// unless the request is a read that came while authentication was off.
    fn may_refuse_token(&self, call: &Call, by: &Responder<'_>) -> bool {
        let Some(token) = &call.credential else { return false };
        let is_on = |at| self.model.state(at).auth.enabled;
        let waits = is_on(call.applied) || matches!(call.route, Route::Log | Route::Consensus);
        let first = if waits { call.applied.max(self.token_entry(call)) } else { call.applied };
        let may_be_forgotten = self.model.tokens.contains_key(token)
            && !self.members[by.member].tokens.has_to_honour(token, by.now);
        window(first, by.applied).any(|at| {
            is_on(at) && (may_be_forgotten || self.model.identify(at, Some(token)).is_err())
        })
    }

    fn describe(&self, call: &Call, answer: Answer<'_>, by: &Responder<'_>) -> String {
        let record = &self.members[by.member];
        let proposed = record.as_proposed(&call.request);
        let entry = record.logged.iter().find(|entry| becomes(&proposed, &entry.request));
        let expected = match (self.check_arrival(call, by), entry) {
            (Err(refusal), _) => format!("{refusal:?}"),
            (_, Some(ClientEntry { index, sender, outcome, .. })) => {
                format!("for entry {index} from {sender:?} {outcome:?}")
            }
            _ if call.route == Route::Log => "no such entry, and no cause for a refusal".to_owned(),
            _ => {
                let admitted = self.admit(call, by.applied);
                format!(
                    "{:?}",
                    admitted.and_then(|()| self.model.answer(by.applied, &call.request))
                )
            }
        };
        let (answer, request) = (format!("{answer:?}"), format!("{:?}", call.request));
        format!(
            "gives a wrong answer to {:?} at entry {}\n  it answers {answer:.MAX_REPORT_CHARS$}\n  \
             the model has {expected:.MAX_REPORT_CHARS$}\n  \
             the request was {request:.MAX_REPORT_CHARS$} with the token {:?}",
            Kind::of(&call.request),
            by.applied,
            call.credential
        )
    }
}

fn is_timeout(error: Error) -> bool {
    matches!(error, Error::TimedOut | Error::TransferTimedOut)
}

/// An invalid token does not count: `may_refuse_token` has a stricter rule for it.
pub(super) fn is_refusal(answer: Answer<'_>, refusal: Error) -> bool {
    answer == Err(refusal) && refusal != Error::Auth(AuthError::InvalidToken)
}

/// Whether an answer equals the model's, but for the fields that the log does not determine.
pub(super) fn agrees(answer: Answer<'_>, expected: &Outcome) -> bool {
    use ResponseBody::{Hash, HashKv, Lease, Members};
    let (Ok(actual), Ok(expected)) = (answer, expected) else {
        return answer.err() == expected.as_ref().err().copied();
    };
    match (actual, expected) {
        (Hash { revision, .. }, _) => *expected == Hash { revision: *revision, hash: 0 },
        // The header has the revision at which the hash was finished.
        (HashKv(actual), HashKv(begun)) => {
            actual.revision >= begun.revision
                && *begun == KvHash { revision: begun.revision, hash: 0, ..*actual }
        }
        // The configuration in force may not be committed yet.
        (Members { revision, members, .. }, Members { revision: at, members: known, .. }) => {
            (revision, members) == (at, known)
        }
        (&Lease(LeaseResponse::TimeToLive { revision, id, granted, remaining, ref keys }), _) => {
            let keys = keys.clone();
            let whole =
                LeaseResponse::TimeToLive { revision, id, granted, remaining: granted, keys };
            remaining <= granted && *expected == Lease(whole)
        }
        _ => actual == expected,
    }
}
