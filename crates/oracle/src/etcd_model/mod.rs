//! The reference model: a sequential etcd in memory, which computes each request's response.
//!
//! It shares the types of requests and responses with the members, and none of their logic. It
//! forgets nothing, so it can answer as of any entry of the log: members apply the same entry at
//! different times.

mod auth;
mod kv;
mod leases;
mod members;
mod permissions;
mod request_kinds;
#[cfg(test)]
mod store_tests;
#[cfg(test)]
mod tests;
pub mod validation;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use auth::ROOT;
use bytes::Bytes;
pub use kv::{contains, every_key};
pub use members::Members;
use quorate_auth::{
    AuthRevision, Error as AuthError, Identity, Request as AuthRequest, Response as AuthResponse,
};
use quorate_member::{Alarm, AlarmRequest, Error, Request, ResponseBody};
use quorate_mvcc::{
    CompactResponse, Error as StoreError, Event, EventKind, KeyValue, KvHash, Lease, LeaseId,
    Revision, TxnResponse,
};
use quorate_raft::{Configuration, LogIndex};
pub use request_kinds::{Kind, Part, Route, any_part, needs_space};

/// A response, or the reason for a refusal.
pub type Outcome = Result<ResponseBody, Error>;

#[derive(Clone, Debug, Default)]
pub struct Model {
    /// The state after each entry; the first one is that of the empty log.
    states: Vec<State>,
    keys: BTreeMap<Bytes, Versions<Revision, KeyValue>>,
    leases: BTreeMap<LeaseId, Versions<LogIndex, Lease>>,
    ever_attached: BTreeSet<(LeaseId, Bytes)>,
    /// All changes of keys, in order.
    pub events: Vec<Event>,
    /// The index at which each token was issued, and its login.
    pub tokens: BTreeMap<String, (LogIndex, Identity)>,
    pub last_login: LogIndex,
}

/// The state after an entry, apart from keys and leases.
#[derive(Clone, Debug, Default)]
pub struct State {
    pub revision: Revision,
    pub compacted: Revision,
    pub key_count: u64,
    grants: u64,
    pub alarms: BTreeSet<Alarm>,
    pub auth: Arc<auth::Auth>,
    pub members: Arc<Members>,
}

/// The versions of a key or a lease, each with its start; `None` marks a deletion.
#[derive(Clone, Debug)]
struct Versions<Time, T>(Vec<(Time, Option<T>)>);

impl<Time: Ord, T> Versions<Time, T> {
    fn at(&self, time: Time) -> Option<&T> {
        self.0.iter().rfind(|(since, _)| *since <= time)?.1.as_ref()
    }
}

/// A request being executed, with its pending changes. An error discards them.
struct Execution<'a> {
    model: &'a Model,
    /// The index of the state on which the request runs.
    at: LogIndex,
    state: State,
    events: Vec<Event>,
    leases: Vec<(LeaseId, Option<Lease>)>,
}

fn require(condition: bool, refusal: impl Into<Error>) -> Result<(), Error> {
    if condition { Ok(()) } else { Err(refusal.into()) }
}

impl Model {
    pub fn new() -> Model {
        let empty = State { revision: Revision(1), compacted: Revision(-1), ..State::default() };
        Model { states: vec![empty], ..Model::default() }
    }

    pub fn last_index(&self) -> LogIndex {
        LogIndex(self.states.len() as u64 - 1)
    }

    pub fn state(&self, at: LogIndex) -> &State {
        &self.states[at.0 as usize]
    }

    /// Appends an entry without effect.
    pub fn skip(&mut self) {
        self.states.push(self.state(self.last_index()).clone());
    }

    /// Appends a change of the membership. `urls` are those of a member that joins.
    pub fn reconfigure(&mut self, configuration: Configuration, urls: &[String]) {
        let last = self.state(self.last_index());
        let members = Arc::new(last.members.reconfigured(configuration, urls));
        self.states.push(State { members, ..last.clone() });
    }

    /// Appends an entry with a valid request.
    pub fn apply(&mut self, by: Option<&Identity>, request: &Request) -> Outcome {
        let (at, index) = (self.last_index(), LogIndex(self.states.len() as u64));
        let mut execution = self.begin(at);
        let outcome = self.admit(at, by, request).and_then(|()| execution.run(request));
        let Execution { mut state, events, leases, .. } = execution;
        let response = outcome.inspect_err(|_| self.skip())?;
        for Event { kind, kv, prev_kv } in &events {
            let value = (*kind == EventKind::Put).then(|| kv.clone());
            state.revision = kv.mod_revision;
            state.key_count += u64::from(value.is_some());
            state.key_count -= u64::from(prev_kv.is_some());
            self.ever_attached.extend(kv.lease.map(|id| (id, kv.key.clone())));
            let versions = self.keys.entry(kv.key.clone()).or_insert(Versions(Vec::new()));
            versions.0.push((kv.mod_revision, value));
        }
        self.events.extend(events);
        for (id, lease) in leases {
            self.leases.entry(id).or_insert(Versions(Vec::new())).0.push((index, lease));
        }
        if let Request::Auth(AuthRequest::Authenticate { name, .. }) = request
            && let ResponseBody::Auth { response: AuthResponse::Token(token), .. } = &response
        {
            let login = Identity { user: name.clone(), revision: state.auth.revision() };
            self.tokens.insert(token.clone(), (index, login));
            self.last_login = index;
        }
        self.states.push(state);
        Ok(response)
    }

    /// The outcome that an [admitted](Model::admit) request would have after an entry. Hashes are
    /// 0, and a lease has all of its time left.
    pub fn answer(&self, at: LogIndex, request: &Request) -> Outcome {
        self.begin(at).run(request)
    }

    fn begin(&self, at: LogIndex) -> Execution<'_> {
        let state = self.state(at).clone();
        Execution { model: self, at, state, events: Vec::new(), leases: Vec::new() }
    }

    /// The user that a credential identifies after an entry. Token expiry is ignored.
    pub fn identify(
        &self,
        at: LogIndex,
        credential: Option<&str>,
    ) -> Result<Option<Identity>, Error> {
        self.identify_if(at, credential, auth::Auth::honours)
    }

    /// Like [`Model::identify`], with another rule for the validity of a login.
    pub fn identify_if(
        &self,
        at: LogIndex,
        credential: Option<&str>,
        is_valid: fn(&auth::Auth, &Identity) -> bool,
    ) -> Result<Option<Identity>, Error> {
        let auth = &self.state(at).auth;
        let Some(credential) = credential.filter(|_| auth.enabled) else { return Ok(None) };
        // A server vouches for the user of a certificate, and for the user and revision of a signed
        // token.
        let login = match credential.strip_prefix('\0').and_then(|rest| rest.split_once('\0')) {
            Some(("", user)) => {
                return Ok(Some(Identity { user: user.into(), revision: auth.revision() }));
            }
            Some((signed, user)) => signed
                .parse()
                .ok()
                .map(|at| Identity { user: user.into(), revision: AuthRevision(at) }),
            None => self.tokens.get(credential).filter(|it| it.0 <= at).map(|it| it.1.clone()),
        };
        let login = login.filter(|login| is_valid(auth, login)).ok_or(AuthError::InvalidToken)?;
        Ok(Some(Identity { revision: auth.revision(), ..login }))
    }
}

impl Execution<'_> {
    /// A request's first change of a key increments the revision.
    fn revision(&self) -> Revision {
        Revision(self.state.revision.0 + i64::from(!self.events.is_empty()))
    }

    fn run(&mut self, request: &Request) -> Outcome {
        let State { revision, compacted, .. } = self.state;
        Ok(match request {
            Request::Range(range) => ResponseBody::Range(self.range(range)?),
            Request::Put(put) => ResponseBody::Put(self.put(put)?),
            Request::DeleteRange(delete) => ResponseBody::DeleteRange(self.delete_range(delete)),
            Request::Txn(txn) => {
                let response = self.txn(txn)?;
                ResponseBody::Txn(TxnResponse { revision: self.revision(), ..response })
            }
            Request::Compact(compact) => {
                require(compact.revision > compacted, StoreError::Compacted)?;
                require(compact.revision <= revision, StoreError::FutureRevision)?;
                self.state.compacted = compact.revision;
                ResponseBody::Compact(CompactResponse { revision })
            }
            Request::Lease(lease) => ResponseBody::Lease(self.lease_request(lease)?),
            Request::Alarm(alarm) => ResponseBody::Alarm { revision, alarms: self.alarm(*alarm) },
            Request::Auth(auth) => {
                let response = self.state.auth.execute(auth, LogIndex(self.at.0 + 1))?;
                ResponseBody::Auth { revision, response }
            }
            Request::Hash => ResponseBody::Hash { revision, hash: 0 },
            Request::HashKv(at) => {
                let (hash_revision, compact_revision) =
                    (self.readable(*at)?.unwrap_or(revision), compacted);
                ResponseBody::HashKv(KvHash { revision, hash: 0, hash_revision, compact_revision })
            }
            Request::Members(members) => {
                self.state.members.execute(members)?;
                self.state.member_list()
            }
            Request::ChangeMembers(_) => self.state.member_list(),
            Request::TransferLeadership(_) => ResponseBody::Transferred { revision },
        })
    }

    fn alarm(&mut self, request: AlarmRequest) -> Vec<Alarm> {
        let active = &mut self.state.alarms;
        match request {
            AlarmRequest::List(kind) => active
                .iter()
                .filter(|it| kind.is_none_or(|kind| it.kind == kind))
                .copied()
                .collect(),
            AlarmRequest::Activate(alarm) => {
                active.insert(alarm);
                vec![alarm]
            }
            AlarmRequest::Disarm(alarm) => active.take(&alarm).into_iter().collect(),
        }
    }
}

impl State {
    pub fn member_list(&self) -> ResponseBody {
        ResponseBody::Members {
            revision: self.revision,
            configuration: self.members.configuration.clone(),
            members: self.members.known.values().cloned().collect(),
        }
    }
}
