//! Judges each turn of a [call](quorate_member::calls): what it answers, and what it sends.
//!
//! A call's requests are judged like any client's. ReadSafety and RevisionMonotonic judge how old
//! the state may be that a status or a backup shows.

use std::collections::BTreeSet;

use quorate_auth::Error as AuthError;
use quorate_member::calls::{CallError, Header, Sender, Status, Token};
use quorate_member::{Error, KnownMember, Member, Request};
use quorate_mvcc::Revision;
use quorate_oracle::symptom::Symptom;
use quorate_raft::LogIndex;

use super::response_checks::window;
use super::state_comparison::expect;
use super::{AsDocumented, Verdict};
use crate::invariants::Change;
use crate::nodes::call_frames::{BackupSummary, Method, Outcome};
use crate::nodes::calls::CallTurn;

fn require(holds: bool, case: &str, turn: &CallTurn, what: impl FnOnce() -> String) -> Verdict {
    let method = turn.arrival.invocation.method.name();
    let wrong =
        || Symptom::new(&format!("{case}/{method}"), format!("serves {method}, and {}", what()));
    holds.then_some(()).ok_or_else(wrong)
}

impl AsDocumented {
    pub(super) fn check_call(
        &mut self,
        turn: &CallTurn,
        change: &Change<'_>,
        member: &Member,
    ) -> Verdict {
        let applied = change.after.applied;
        check_lateness(turn, change)?;
        self.check_clean_up(turn, applied)?;
        for answer in &turn.answers {
            match answer {
                Ok(outcome) => {
                    self.check_rights(turn, applied)?;
                    self.check_outcome(turn, outcome, member)?;
                }
                Err(error) => {
                    let has_cause = self.explains(*error, turn, change, member);
                    require(has_cause, "wrong-refusal", turn, || {
                        format!("has no cause for {error:?}")
                    })?;
                }
            }
        }
        let token = turn.arrival.invocation.credential.as_ref().filter(|_| turn.has_visited);
        let Some(token) = token else { return Ok(()) };
        let is_served = turn.answers.iter().any(Result::is_ok);
        let tokens = &mut self.members[change.member].tokens;
        let has_expired = tokens.note_visit(token, change.activity.now, is_served)
            && self.model.state(applied).auth.enabled;
        require(!has_expired, "expired-token", turn, || {
            format!("accepts the expired token {token}")
        })
    }

    /// A clean-up removes only what its own call wrote. And a call that is given up while it waits
    /// leaves the queue, unless its clean-up is refused.
    fn check_clean_up(&self, turn: &CallTurn, applied: LogIndex) -> Verdict {
        let Method::Acquire { name, lease, .. } = &turn.arrival.invocation.method else {
            return Ok(());
        };
        if let Some(at) = turn.conduct.cleaned_up {
            let before = self.model.queue(name, Revision(at.0 - 1));
            let deleted = before.iter().find(|kv| kv.lease == *lease);
            let is_own = deleted.map(|kv| kv.mod_revision) == turn.conduct.last_write;
            require(is_own, "place-taken-away", turn, || {
                format!("deletes at revision {at} a key that another call has taken over")
            })?;
        }
        if !(turn.has_ended && turn.conduct.was_left_waiting && turn.conduct.refusal.is_none()) {
            return Ok(());
        }
        let queue = self.model.queue(name, self.model.state(applied).revision);
        let has_left = queue.iter().all(|kv| Some(kv.mod_revision) != turn.conduct.last_write);
        require(has_left, "place-left-behind", turn, || "keeps its key after it has ended".into())
    }

    fn admit_call(&self, turn: &CallTurn, like: &Request, at: LogIndex) -> Result<(), Error> {
        let user = self.model.identify(at, turn.arrival.invocation.credential.as_deref())?;
        self.model.admit(at, user.as_ref(), like)
    }

    /// The rights count that are in force when the member answers, or begins to defragment.
    fn check_rights(&self, turn: &CallTurn, applied: LogIndex) -> Verdict {
        let method = &turn.arrival.invocation.method;
        let Some(like) = method.same_rights() else { return Ok(()) };
        let first = if let Method::Defragment = method { turn.arrival.applied } else { applied };
        let is_permitted =
            window(first, applied).any(|at| self.admit_call(turn, &like, at).is_ok());
        require(is_permitted, "forbidden", turn, || {
            format!("ignores {:?}", self.admit_call(turn, &like, applied))
        })
    }

    fn check_outcome(&self, turn: &CallTurn, outcome: &Outcome, member: &Member) -> Verdict {
        let id = member.view().id;
        expect("wrong-member", "in a header", outcome.header().map_or(id, |it| it.member), id)?;
        match (&turn.arrival.invocation.method, outcome) {
            (Method::Acquire { name, lease, .. }, Outcome::Acquired(header, place)) => {
                let first = self.model.queue(name, header.revision).into_iter().next();
                let holder = first.map(|kv| (kv.key.clone(), kv.create_revision, kv.lease));
                let granted = Some((place.key.clone(), place.revision, *lease));
                expect("wrong-holder", "granted a name to", granted, holder)
            }
            (Method::Leader(name) | Method::Observe(name), Outcome::Leader(header, kv)) => {
                let mut revisions = (kv.mod_revision.0..=header.revision.0).rev().map(Revision);
                let has_led = revisions.any(|at| self.model.queue(name, at).first() == Some(&kv));
                require(has_led, "wrong-leader", turn, || {
                    format!("tells of {kv:?}, which has not led")
                })
            }
            (Method::LogIn { user, password }, Outcome::Token(_, Token::Issued(token))) => {
                let login = self.model.tokens.get(token).filter(|(_, login)| login.user == *user);
                let is_right =
                    login.is_some_and(|(at, _)| self.model.has_password(user, password, *at));
                require(is_right, "wrong-login", turn, || format!("gives {user} the token {token}"))
            }
            (_, Outcome::Status(header, status)) => self.check_status(*header, status, member),
            (_, Outcome::Members(_, members)) => self.check_members(members, member),
            (_, Outcome::Backup(header, backup)) => self.check_backup(*header, backup, member),
            // Their last request has been judged.
            _ => Ok(()),
        }
    }

    fn check_status(&self, header: Header, status: &Status, member: &Member) -> Verdict {
        let state = self.model.state(member.applied());
        let alarms = BTreeSet::from_iter(status.alarms.iter().copied());
        let found = (header.revision, status.progress.applied, &alarms);
        let expected = (state.revision, member.applied(), &state.alarms);
        expect("wrong-status", "in its status the revision, entry and alarms", found, expected)
    }

    /// A sole voter also lists the second, whose addition cannot be committed before that runs.
    fn check_members(&self, members: &[KnownMember], member: &Member) -> Verdict {
        let known = &self.model.state(member.applied()).members;
        let mut listed = Vec::from_iter(members.iter().map(|listed| listed.id));
        let view = member.view();
        if view.membership.at(view.commit).1.voters.len() == 1
            && listed.len() == known.known.len() + 1
        {
            listed.pop();
        }
        expect("wrong-members", "listed the members", listed, known.known.keys().copied().collect())
    }

    fn check_backup(&self, header: Header, backup: &BackupSummary, member: &Member) -> Verdict {
        let state = self.model.state(member.applied());
        let expected = BackupSummary {
            through: state.revision,
            compacted: state.compacted,
            leases: self.model.leases(member.applied()).map(|(id, _)| id).collect(),
            auth_revision: state.auth.revision(),
        };
        let found = (header.revision, backup);
        expect("wrong-backup", "begun the backup", found, (state.revision, &expected))
    }

    /// Whether a call's failure has a cause.
    fn explains(
        &self,
        error: CallError,
        turn: &CallTurn,
        change: &Change<'_>,
        member: &Member,
    ) -> bool {
        let invocation = &turn.arrival.invocation;
        let applied = change.after.applied;
        let token = invocation.credential.as_ref().and_then(|token| self.model.tokens.get(token));
        let lacks_token = token.is_some_and(|(made, _)| *made > applied);
        let refusal = match error {
            CallError::Refused(refusal) => refusal,
            CallError::Starting(_) => Error::NotCaughtUp,
            // The drill of the recipes judges these.
            CallError::Recipe(_) => return true,
            CallError::Interrupted => return false,
        };
        match (refusal, &invocation.method) {
            _ if turn.conduct.refusal == Some(refusal) => true,
            (Error::TimedOut, _) => turn.is_late,
            (Error::NoLeader, _) => invocation.needs_leader || lacks_token,
            (Error::Learner, _) => member.view().configuration.learners.contains(&member.view().id),
            (Error::NotCaughtUp, _) => !member.is_caught_up(),
            (Error::TooManyRequests, Method::List(_) | Method::LogIn { .. }) => true,
            (Error::Auth(AuthError::AuthenticationFailed), Method::LogIn { user, password }) => {
                window(turn.arrival.applied, applied)
                    .any(|at| !self.model.has_password(user, password, at))
            }
            // The member has to wait for the entry that has issued the token.
            (Error::Auth(AuthError::InvalidToken), _) if lacks_token => false,
            (Error::Auth(AuthError::InvalidToken), _) if self.model.state(applied).auth.enabled => {
                let tokens = &self.members[change.member].tokens;
                invocation.credential.as_ref().is_some_and(|token| {
                    !tokens.has_to_honour(token, change.activity.now)
                        || self.model.identify(applied, Some(token)).is_err()
                })
            }
            (_, method) => method
                .same_rights()
                .is_some_and(|like| self.admit_call(turn, &like, applied) == Err(refusal)),
        }
    }
}

/// After the request timeout, its client may have called again elsewhere. A call then acts only on a
/// key that it has written itself.
fn check_lateness(turn: &CallTurn, change: &Change<'_>) -> Verdict {
    let method = &turn.arrival.invocation.method;
    let lacks_key = match method {
        Method::Acquire { .. } => turn.conduct.last_write.is_none(),
        _ => method.released_key().is_some(),
    };
    let writes = change.activity.request().is_some_and(|request| !request.is_read_only());
    let acts = writes && turn.sender == Some(Sender::Client);
    require(!(acts && lacks_key && turn.is_late), "late-write", turn, || {
        "writes after the request timeout to a key that is not its own".into()
    })
}
