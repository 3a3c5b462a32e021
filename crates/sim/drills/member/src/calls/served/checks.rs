//! Judges what a call sends, what it answers, and for how long it waits.

use quorate_auth::{Error as AuthError, Tokens, is_vouched, vouched};
use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::same;
use quorate_member::calls::{Ailment, CallError, CallResult, Check, Header, Sender, Status, Token};
use quorate_member::{AlarmKind, Error, Request, Response, Time};
use quorate_mvcc::DeleteRangeRequest;
use quorate_oracle::etcd_model::Model;
use quorate_raft::LogIndex;

use super::call::{Call, Conduct, Invocation};
use super::lock_checks::Locks;
use crate::call_task::{Method, Need, Outcome};
use crate::harness::{Cluster, CommittedLog, id_of};

/// A call waits for a leader and for an answer, a few times at most.
const MAX_TIMEOUTS: u64 = 5;

pub(super) struct Judge {
    pub(super) log: CommittedLog,
    pub(super) locks: Locks,
    /// The tokens that clients have got.
    pub(super) tokens: Vec<String>,
    /// The last entry whose token each member may lack, since it has restarted or lagged.
    tokens_lost_to: Vec<LogIndex>,
    pub(super) marks: Vec<&'static str>,
}

impl Judge {
    pub(super) fn new(cluster: &Cluster) -> Judge {
        Judge {
            log: CommittedLog::new(),
            locks: Locks::default(),
            tokens: Vec::new(),
            tokens_lost_to: vec![LogIndex::ZERO; cluster.nodes.len()],
            marks: Vec::new(),
        }
    }

    pub(super) fn model(&self) -> &Model {
        &self.log.model
    }

    /// After each step of a member.
    pub(super) fn follow(&mut self, node: usize, cluster: &Cluster) {
        let member = cluster.member(node);
        self.log.follow(member);
        // `old_tokens` judges when a member may stop learning them.
        if !member.learns_tokens(Time(cluster.now)) {
            self.tokens_lost_to[node] = LogIndex(u64::MAX);
        } else if self.tokens_lost_to[node] > member.applied() {
            self.tokens_lost_to[node] = member.applied();
        }
    }

    pub(super) fn begin(&mut self, id: u64, invocation: &Invocation, cluster: &Cluster) -> Conduct {
        self.locks.begin(id, &invocation.method);
        Conduct {
            began_at: cluster.now,
            running_since: cluster.now,
            committed: self.model().last_index(),
            applied: cluster.member(invocation.node).applied(),
            is_starting: !cluster.member(invocation.node).is_caught_up(),
            had_stalled_disk: cluster.member(invocation.node).is_disk_stalled(),
            ..Conduct::default()
        }
    }

    /// A call has ended in any way.
    pub(super) fn forget(&mut self, id: u64) {
        self.locks.end(id, &self.log.model);
    }

    pub(super) fn note_reply(&mut self, call: &mut Call, reply: &Result<Response, Error>) {
        call.conduct.refusal = reply.as_ref().err().copied();
        call.conduct.refusals += u32::from(reply.is_err());
        if let Ok(response) = reply {
            self.locks.note_response(call, response);
        }
    }

    /// Judges the end of a turn. `None`: the call has ended.
    pub(super) fn check_need(
        &mut self,
        call: &mut Call,
        need: Option<&Need>,
        cluster: &Cluster,
    ) -> Checked {
        let Invocation { node, method, needs_leader, .. } = &call.invocation;
        // An observer outlasts elections, and a probe has no such wish.
        let is_exempt = matches!(method, Method::Observe(_) | Method::Health(_));
        let is_unwanted = *needs_leader && !call.conduct.has_leader && call.conduct.turns == 1;
        call.require(!is_unwanted || is_exempt || need.is_none(), "needs-leader", || {
            "goes on, though its client wants a member with a leader".to_owned()
        })?;
        match need {
            Some(Need::Pause { until_leader: true, .. }) => {
                self.marks.push("calls-drill:waited-for-leader");
                let is_local =
                    matches!(method, Method::Status | Method::Members | Method::Health(_))
                        || matches!(method, Method::Single(request) if request.is_serializable());
                call.require(!is_local, "waits-for-leader", || "waits for a leader".to_owned())
            }
            Some(Need::Answer(Sender::Client, request)) => {
                let is_admitted = call.conduct.has_leader && !is_learner(cluster, *node);
                call.require(is_admitted || request.is_serializable(), "admitted", || {
                    "sends a request to a member that cannot serve it".to_owned()
                })?;
                let is_late = call.is_late(cluster);
                self.locks.check_request(call, request, is_late)
            }
            Some(Need::Answer(_, request)) => {
                call.conduct.lock.is_writing = false;
                self.marks.extend((!request.is_read_only()).then_some("locks-drill:cleaned-up"));
                Ok(())
            }
            Some(_) => Ok(()),
            None => self.locks.check_end(call, &self.log.model),
        }
    }

    pub(super) fn check_answer(
        &mut self,
        call: &mut Call,
        answer: &CallResult<Outcome>,
        cluster: &Cluster,
    ) -> Checked {
        let outcome = match answer {
            Ok(outcome) => outcome,
            Err(error) => {
                let has_cause = self.explains(*error, call, cluster);
                return call
                    .require(has_cause, "wrong-refusal", || format!("fails with {error:?}"));
            }
        };
        let node = call.invocation.node;
        same(
            "member-in-header",
            outcome.header().map_or(id_of(node), |it| it.member),
            id_of(node),
        )?;
        call.require(self.is_permitted(call), "forbidden", || "serves a stranger".to_owned())?;
        match outcome {
            Outcome::Token(_, token) => self.check_login(call, token),
            Outcome::Status(header, status) => self.check_status(call, *header, status, cluster),
            // One that starts may not have applied its own addition yet.
            Outcome::Members(..) if call.conduct.is_starting => Ok(()),
            Outcome::Members(header, members) => {
                let revision =
                    self.model().state(call.conduct.visited.unwrap_or_default()).revision;
                let found = (header.revision, members.len(), is_learner(cluster, node));
                same("members", found, (revision, cluster.nodes.len(), false))
            }
            Outcome::Backup(header, backup) => {
                let visited = call.conduct.visited.unwrap_or_default();
                let revision = self.model().state(visited).revision;
                same("revisions-of-backup", [header.revision, backup.through], [revision; 2])?;
                let is_last_resort = call.is_late(cluster) && call.conduct.has_lacked_leader;
                call.require(visited >= call.conduct.committed || is_last_resort, "stale", || {
                    "lacks writes that were acknowledged before".to_owned()
                })
            }
            Outcome::Health(verdict) => self.check_health(call, *verdict, cluster),
            Outcome::Lease(_, ttl) => {
                let Method::TimeToLive(id) = call.invocation.method else {
                    unreachable!("it asks")
                };
                let ttl_at =
                    |at| self.model().leases(at).find(|it| Some(it.0) == id).map(|it| it.1.ttl);
                let is_right = self.window(call).any(|at| ttl_at(at) == *ttl);
                call.require(is_right, "wrong-lease", || format!("finds {ttl:?}"))
            }
            Outcome::Defragmented => {
                let is_undisturbed = !call.conduct.has_lacked_leader;
                let is_behind = cluster.member(node).applied() < call.conduct.committed;
                let is_done = call.conduct.has_freed_space && !(is_undisturbed && is_behind);
                call.require(is_done, "space-kept", || "ends before the space is free".to_owned())
            }
            _ => self.locks.check_outcome(call, outcome, &self.log.model),
        }
    }

    /// The entries that the call's member may have judged it by.
    fn window(&self, call: &Call) -> impl Iterator<Item = LogIndex> + use<> {
        (call.conduct.applied.0..=self.model().last_index().0).map(LogIndex)
    }

    fn verdicts(&self, call: &Call, like: &Request) -> impl Iterator<Item = Result<(), Error>> {
        self.window(call).map(|at| self.log.admit(at, call.invocation.credential.as_deref(), like))
    }

    fn is_permitted(&self, call: &Call) -> bool {
        let Invocation { method, credential, .. } = &call.invocation;
        // A member that starts lists its peers for whoever the server vouches for.
        let is_vouched_for = credential.as_deref().is_some_and(is_vouched);
        if matches!(method, Method::Members) && call.conduct.is_starting && is_vouched_for {
            return true;
        }
        let is_granted = |verdict| !matches!(verdict, Err(Error::Auth(_)));
        rights_of(method).is_none_or(|it| self.verdicts(call, &it).any(is_granted))
    }

    /// A member is ill exactly if it has an ailment that the probe asks about.
    fn check_health(
        &self,
        call: &Call,
        verdict: Result<(), Ailment>,
        cluster: &Cluster,
    ) -> Checked {
        let Invocation { node, method: Method::Health(check), .. } = call.invocation else {
            unreachable!("only a probe gets a verdict")
        };
        let conduct = &call.conduct;
        let alarms = &self.model().state(conduct.visited.unwrap_or_default()).alarms;
        let counts = |kind| {
            check.is_none() || check == Some(Check::DataCorruption) && kind == AlarmKind::Corrupt
        };
        let reads = !matches!(check, Some(Check::DataCorruption | Check::NonLearner));
        let needs_quorum = matches!(check, None | Some(Check::LinearizableRead));
        let is_learner = is_learner(cluster, node);
        let is_right = match verdict {
            Ok(()) => {
                let is_behind = cluster.member(node).applied() < conduct.committed;
                !(alarms.iter().any(|alarm| counts(alarm.kind))
                    || check == Some(Check::NonLearner) && is_learner
                    || reads && conduct.had_stalled_disk
                    || needs_quorum && is_behind)
            }
            Err(Ailment::Alarm(kind)) => counts(kind) && alarms.iter().any(|it| it.kind == kind),
            Err(Ailment::Learner) => check == Some(Check::NonLearner) && is_learner,
            Err(Ailment::DiskStalled) => reads && conduct.had_stalled_disk,
            Err(Ailment::NoLeader) => needs_quorum && conduct.has_lacked_leader,
            Err(Ailment::Read(error)) => {
                let is_refused = conduct.refusal.is_some_and(|it| {
                    CallError::Refused(it) == error
                        && !matches!(it, Error::Auth(_) | Error::Corrupt)
                });
                // A restart would not help a member that only waits for its leader.
                (needs_quorum || !conduct.is_starting) && is_refused
                    || needs_quorum && conduct.has_lacked_leader
            }
        };
        call.require(is_right, "wrong-health", || format!("gives {verdict:?} for {check:?}"))
    }

    fn check_login(&mut self, call: &Call, token: &Token) -> Checked {
        let Method::LogIn { user, password } = &call.invocation.method else {
            unreachable!("only a login gets a token")
        };
        let model = &self.log.model;
        let is_right = match token {
            Token::Issued(token) => model.tokens.get(token).is_some_and(|(at, login)| {
                login.user == *user && model.has_password(user, password, *at)
            }),
            Token::ToSign(revision) => self.window(call).any(|at| {
                at >= call.conduct.committed
                    && model.state(at).auth.revision() == *revision
                    && model.has_password(user, password, at)
            }),
        };
        self.tokens.push(match token {
            Token::Issued(token) => token.clone(),
            Token::ToSign(revision) => vouched(user, Some(*revision)),
        });
        call.require(is_right, "wrong-login", || format!("gives {token:?} for a wrong password"))
    }

    fn check_status(
        &self,
        call: &Call,
        header: Header,
        status: &Status,
        cluster: &Cluster,
    ) -> Checked {
        let visited = call.conduct.visited.unwrap_or_default();
        let found = (header.revision, status.progress.applied, header.term);
        same(
            "status",
            found,
            (self.model().state(visited).revision, visited, status.progress.term),
        )?;
        same("status-of-learner", status.is_learner, is_learner(cluster, call.invocation.node))?;
        // The member may have gone on while the call was stalled.
        if call.conduct.was_stalled {
            return Ok(());
        }
        let member = cluster.member(call.invocation.node);
        let view = member.view();
        let progress = status.progress;
        let found = (progress.term, progress.leader, progress.last_index, progress.commit);
        let expected = (view.durable.term, view.leader, view.log.last_index(), view.commit);
        same("progress-in-status", found, expected)?;
        same(
            "alarms-in-status",
            &status.alarms,
            &Vec::from_iter(self.model().state(visited).alarms.iter().copied()),
        )?;
        same("size-in-status", status.taken_bytes, member.taken_bytes())?;
        call.require(member.is_caught_up(), "stale", || "is served before catching up".to_owned())
    }

    /// Whether a call's failure has a cause.
    fn explains(&self, error: CallError, call: &Call, cluster: &Cluster) -> bool {
        let Invocation { node, method, needs_leader, credential, .. } = &call.invocation;
        let conduct = &call.conduct;
        let refusal = match error {
            CallError::Refused(refusal) => refusal,
            CallError::Starting(_) => Error::NotCaughtUp,
            CallError::Recipe(error) => return self.locks.explains(error, call, self.model()),
            CallError::Interrupted => return false,
        };
        let issued_at = credential.as_deref().and_then(Tokens::made_at).map(LogIndex);
        // Only a quorum can tell whether a token exists that the member does not know.
        let asks_quorum = issued_at.is_some_and(|at| at > conduct.applied) || conduct.is_starting;
        let timeout = cluster.nodes[*node].config.request_timeout_ns;
        let has_tried_for_long = cluster.now - conduct.began_at >= timeout / 2;
        let passes_refusals_on = match method {
            Method::Acquire { lease, .. } => lease.is_none() && conduct.lock.requests == 1,
            Method::Unlock(_) | Method::Resign(_) | Method::Observe(_) => false,
            Method::Backup | Method::Defragment => asks_quorum || has_tried_for_long,
            Method::Status | Method::Members | Method::TimeToLive(None) | Method::RevokeNoLease => {
                asks_quorum
            }
            _ => true,
        };
        let is_passed_on = conduct.refusal == Some(refusal);
        match refusal {
            Error::TimedOut => call.is_late(cluster) && !matches!(method, Method::Observe(_)),
            Error::NoLeader if !is_passed_on => {
                conduct.has_lacked_leader
                    && (*needs_leader || asks_quorum && method.same_rights().is_some())
            }
            Error::Learner => {
                let is_local =
                    matches!(method, Method::Status | Method::Backup | Method::Defragment)
                        || matches!(method, Method::Single(request) if request.is_serializable());
                is_learner(cluster, *node) && !is_local
            }
            Error::NotCaughtUp => conduct.is_starting,
            Error::NoSpace | Error::Corrupt => is_passed_on && conduct.lock.requests > 0,
            Error::Store(_) if matches!(method, Method::RevokeNoLease) => self.is_permitted(call),
            Error::Auth(AuthError::OldRevision) if matches!(method, Method::LogIn { .. }) => {
                conduct.refusals > 2
            }
            Error::Auth(AuthError::AuthenticationFailed) => {
                let Method::LogIn { user, password } = method else { return false };
                self.window(call).any(|at| !self.model().has_password(user, password, at))
            }
            Error::Auth(AuthError::InvalidToken)
                if issued_at.is_some_and(|at| at <= self.tokens_lost_to[*node]) =>
            {
                true
            }
            Error::Auth(AuthError::InvalidToken) => {
                let is_invalid = |at| self.model().identify(at, credential.as_deref()).is_err();
                let exists =
                    credential.as_ref().is_some_and(|it| self.model().tokens.contains_key(it));
                self.window(call).filter(|at| !exists || Some(*at) >= issued_at).any(is_invalid)
            }
            Error::Auth(AuthError::OldRevision) => is_passed_on && passes_refusals_on,
            // As in etcd, a write has no user if it was proposed before authentication was enabled.
            Error::Auth(AuthError::UserEmpty) if is_passed_on && conduct.lock.requests > 0 => true,
            Error::Auth(_) => match rights_of(method) {
                Some(like) => self.verdicts(call, &like).any(|verdict| verdict == Err(refusal)),
                None => is_passed_on,
            },
            _ => is_passed_on && passes_refusals_on,
        }
    }

    /// Judges the calls that wait, when nothing is left to do at this moment.
    pub(super) fn check_settled(&self, calls: &[Call], cluster: &Cluster) -> Checked {
        let limit = MAX_TIMEOUTS * cluster.nodes[0].config.request_timeout_ns;
        for call in calls.iter().filter(|call| !call.is_stalled()) {
            let has_no_end = match call.invocation.method {
                Method::Acquire { .. } => call.conduct.lock.has_written(),
                Method::Observe(_) | Method::Defragment => true,
                _ => false,
            };
            let is_in_time = cluster.now - call.conduct.running_since <= limit;
            call.require(has_no_end || is_in_time, "never-ends", || {
                "does not time out".to_owned()
            })?;
        }
        self.locks.check_holders(&self.log)
    }
}

fn is_learner(cluster: &Cluster, node: usize) -> bool {
    cluster.nodes[node].config.founders.is_none()
}

/// A request that needs the rights which etcd asks of a call, unless its own requests do.
fn rights_of(method: &Method) -> Option<Request> {
    let delete = method.released_key().map(|key| {
        Request::DeleteRange(DeleteRangeRequest { key: key.clone(), ..Default::default() })
    });
    method.same_rights().or(delete.filter(|_| matches!(method, Method::Unlock(_))))
}
