//! The reference model: a sequential etcd in memory, which computes each request's response.
//!
//! It shares the types of requests and responses with the members, and none of their logic. It
//! forgets nothing, so it can answer as of any entry of the log: members apply the same entry at
//! different times. [`quorate_mvcc_reference`] has its rules for keys and leases.
//!
//! A member's refusal needs a cause in the model too. A new kind of request does not compile until
//! the model has a rule for it.

mod auth;
mod leases;
mod members;
mod permissions;
mod request_kinds;
#[cfg(test)]
mod tests;
pub mod validation;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use auth::ROOT;
pub use members::Members;
use quorate_auth::{
    AuthRevision, Error as AuthError, Identity, Request as AuthRequest, Response as AuthResponse,
    passwords,
};
use quorate_member::{Alarm, AlarmRequest, Error, Request, ResponseBody};
use quorate_mvcc::{ChangeEvent, KeyValue, Revision};
use quorate_mvcc_reference::{self as kv, History};
pub use quorate_mvcc_reference::{Part, contains, every_key};
use quorate_raft::{Configuration, LogIndex};
pub use request_kinds::{Kind, Route, any_part, needs_space};

/// A response, or the reason for a refusal.
pub type Outcome = Result<ResponseBody, Error>;

#[derive(Clone, Debug, Default)]
pub struct Model {
    /// The state after each entry; the first one is that of the empty log.
    states: Vec<State>,
    history: History,
    /// All changes of keys, in order.
    pub events: Vec<ChangeEvent>,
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

/// A request being executed, with its pending changes. An error discards them.
struct Execution<'a> {
    model: &'a Model,
    /// The index of the state on which the request runs.
    at: LogIndex,
    state: State,
    kv: kv::Execution<'a>,
}

fn require(condition: bool, refusal: impl Into<Error>) -> Result<(), Error> {
    if condition { Ok(()) } else { Err(refusal.into()) }
}

impl Model {
    pub fn new() -> Model {
        let kv::State { revision, compacted, .. } = kv::State::EMPTY;
        let empty = State { revision, compacted, ..State::default() };
        Model { states: vec![empty], ..Model::default() }
    }

    pub fn last_index(&self) -> LogIndex {
        LogIndex(self.states.len() as u64 - 1)
    }

    pub fn state(&self, at: LogIndex) -> &State {
        &self.states[at.0 as usize]
    }

    /// The keys of a range at a revision, in order.
    pub fn keys<'a>(
        &'a self,
        range: (&[u8], &[u8]),
        at: Revision,
    ) -> impl Iterator<Item = &'a KeyValue> {
        self.history.keys(range, at)
    }

    /// The keys under the name of a lock or an election at a revision, the oldest first.
    pub fn queue(&self, name: &[u8], at: Revision) -> Vec<&KeyValue> {
        let [first, end] = [b"/", b"0"].map(|next| [name, next].concat());
        let mut keys = Vec::from_iter(self.keys((&first, &end), at));
        keys.sort_by_key(|kv| kv.create_revision);
        keys
    }

    /// Whether a user can log in with this password after an entry.
    pub fn has_password(&self, user: &str, password: &str, at: LogIndex) -> bool {
        let request = Request::Auth(AuthRequest::Password { name: user.to_owned() });
        match self.answer(at, &request) {
            Ok(ResponseBody::Auth { response: AuthResponse::Password { hash, .. }, .. }) => {
                hash.is_some_and(|hash| passwords::verify(password, &hash))
            }
            _ => false,
        }
    }

    /// The state after the last entry.
    pub fn present(&self) -> &State {
        self.state(self.last_index())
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
        let Execution { state, kv, .. } = execution;
        let effect = kv.finish();
        let response = outcome.inspect_err(|_| self.skip())?;
        let kv::State { revision, compacted, key_count, grants, .. } = self.history.commit(&effect);
        let state = State { revision, compacted, key_count, grants, ..state };
        self.events.extend(effect.events);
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
        let State { revision, compacted, key_count, grants, .. } = state;
        let kv =
            self.history.begin(kv::State { index: at.0, revision, compacted, key_count, grants });
        Execution { model: self, at, state, kv }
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
    fn run(&mut self, request: &Request) -> Outcome {
        let revision = self.state.revision;
        Ok(match request {
            Request::Range(range) => ResponseBody::Range(self.kv.range(range)?),
            Request::Put(put) => ResponseBody::Put(self.kv.put(put)?),
            Request::DeleteRange(delete) => ResponseBody::DeleteRange(self.kv.delete_range(delete)),
            Request::Txn(txn) => ResponseBody::Txn(self.kv.txn(txn)?),
            Request::Compact(compact) => ResponseBody::Compact(self.kv.compact(compact.revision)?),
            Request::Lease(lease) => ResponseBody::Lease(self.lease_request(lease)?),
            Request::Alarm(alarm) => ResponseBody::Alarm { revision, alarms: self.alarm(*alarm) },
            Request::Auth(auth) => {
                let response = self.state.auth.execute(auth, LogIndex(self.at.0 + 1))?;
                ResponseBody::Auth { revision, response }
            }
            Request::Hash => ResponseBody::Hash { revision, hash: 0 },
            Request::HashKv(at) => ResponseBody::HashKv(self.kv.hash_kv(*at)?),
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
