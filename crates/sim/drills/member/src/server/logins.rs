//! The store of users and roles, the table of tokens and the hashes of passwords, without a member.
//! Senders may be unknown or outdated, and tokens forged, revoked or at the end of their time.

use std::collections::BTreeMap;

use quorate_auth::PermissionKind::{Read, Write};
use quorate_auth::passwords::{self, Cost};
use quorate_auth::{
    AuthRevision, AuthStore, Error as AuthError, Identity, Request as Auth, Response, Tokens,
    vouched,
};
use quorate_drill_kit::verdict::{require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{Error, MembersRequest, Request, ResponseBody};
use quorate_mvcc::Revision;
use quorate_oracle::etcd_model::Model;

use super::kv_messages;
use super::random_requests::{self, USERS};

const STEPS: u32 = 800;
/// A member has to remember the tokens of a thousand clients, and must not keep a million.
const MIN_TOKENS: u64 = 1 << 10;
const MAX_TOKENS: u64 = 1 << 20;

struct Logins {
    store: AuthStore,
    tokens: Tokens,
    model: Model,
    last_used: BTreeMap<String, u64>,
    now: u64,
    ttl: u64,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let mut logins = Logins {
        store: AuthStore::new(),
        tokens: Tokens::default(),
        model: Model::new(),
        last_used: BTreeMap::new(),
        now: 0,
        ttl: drill.magnitude(2..=u64::MAX),
    };
    drill.set_time(logins.now);
    for request in random_requests::auth_setup(drill) {
        logins.apply(None, request, drill)?;
    }
    while drill.next_step(STEPS) {
        let revision = logins.store.revision();
        let age = drill.pick(&[0, 0, 0, 0, 1, 2, 5]);
        let user = drill.pick(&USERS).to_owned();
        let login = Identity { user, revision: AuthRevision(revision.0.saturating_sub(age)) };
        let sender = Some(&login).filter(|_| !drill.one_in(8));
        match drill.within(0..=9) {
            0 if drill.one_in(20) => check_password(drill)?,
            0 => logins.check_vouched(&login, drill)?,
            1 => logins.use_token(drill)?,
            2 | 3 => logins.check_access(sender, drill)?,
            _ => logins.apply(sender, random_requests::auth(drill, revision), drill)?,
        }
    }
    if logins.store.is_enabled() && drill.one_in(16) { logins.flood(drill) } else { Ok(()) }
}

impl Logins {
    fn apply(&mut self, sender: Option<&Identity>, request: Auth, drill: &mut Drill) -> Checked {
        drill.note(|| format!("{} sends {request:?}", name_of(sender)));
        let expected = self.model.apply(sender, &Request::Auth(request.clone()));
        let index = self.model.last_index();
        let found = self.store.apply(sender, &request, index.0);
        if let (Auth::Authenticate { name, .. }, Ok(Response::Token(token))) = (request, &found) {
            same("entry-of-token", Tokens::made_at(token), Some(index.0))?;
            self.tokens.learn(token.clone(), name, self.store.revision(), self.now);
            self.last_used.insert(token.clone(), self.now);
        }
        if found == Ok(Response::Done) {
            let decoded = AuthStore::decode(self.store.encode());
            same("decoded-users-and-roles", decoded.as_ref(), Some(&self.store))?;
        }
        let found = found.map(|response| ResponseBody::Auth { revision: Revision(1), response });
        same("answer-about-users", found.map_err(Error::Auth), expected)?;
        let auth = &self.model.state(index).auth;
        let status = (self.store.is_enabled(), self.store.revision());
        same("auth-status", status, (auth.enabled, auth.revision()))
    }

    fn check_access(&self, sender: Option<&Identity>, drill: &mut Drill) -> Checked {
        let at = self.model.last_index();
        let (key, end) = kv_messages::keys(drill);
        drill.note(|| format!("{} wants the keys from {key:?} to {end:?}", name_of(sender)));
        let found = self.store.access(sender).map(|access| {
            [
                access.read(&key, &end).is_ok(),
                access.write(&key, &end).is_ok(),
                access.is_unlimited(),
            ]
        });
        let auth = &self.model.state(at).auth;
        // Any user may list the members, and only an administrator may hash the store.
        let as_user = self.model.admit(at, sender, &Request::Members(MembersRequest::List));
        let is_root = self.model.admit(at, sender, &Request::Hash).is_ok();
        let may =
            |need| is_root || sender.is_some_and(|it| auth.permits(&it.user, need, (&key, &end)));
        let expected = as_user.map(|()| [may(Read), may(Write), is_root]);
        same("access", found.map_err(Error::Auth), expected)
    }

    fn check_vouched(&mut self, login: &Identity, drill: &mut Drill) -> Checked {
        drill.note(|| format!("the server vouches for {}", name_of(Some(login))));
        let auth = &self.model.state(self.model.last_index()).auth;
        let is_unchanged = self.store.is_unchanged_since(&login.user, login.revision);
        same("user-is-unchanged", is_unchanged, auth.keeps_watches_of(login))?;
        let signed_at = Some(login.revision).filter(|_| !drill.one_in(4));
        let is_valid = signed_at.is_none() || auth.honours(login);
        same("entry-of-token", Tokens::made_at(&vouched("u.1", signed_at)), None)?;
        self.expect_user(&vouched(&login.user, signed_at), is_valid.then_some(&login.user))
    }

    fn use_token(&mut self, drill: &mut Drill) -> Checked {
        // The clock does not overflow in steps of this length.
        self.now += drill.within(0..=2) * self.ttl.div_ceil(5).min(1 << 53);
        drill.set_time(self.now);
        let Some(token) = drill.any(self.last_used.keys().cloned()) else {
            return self.expect_user(drill.pick(&["", "forged.1", "\0root", "\0x\0root"]), None);
        };
        drill.note(|| format!("the token {token} is used"));
        let (_, login) = self.model.tokens[&token].clone();
        let is_honoured = self.model.state(self.model.last_index()).auth.honours(&login);
        if is_honoured && self.now - self.last_used[&token] < self.ttl {
            self.last_used.insert(token.clone(), self.now);
            return self.expect_user(&token, Some(&login.user));
        }
        self.last_used.remove(&token);
        self.expect_user(&token, None)
    }

    /// The table stays bounded, at the cost of the tokens that were unused for the longest time.
    fn flood(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| {
            "root logs in until its first token is dropped, and keeps using the second".to_owned()
        });
        let root = "root".to_owned();
        self.tokens = Tokens::default();
        self.ttl = u64::MAX;
        let dropped_at = (0..MAX_TOKENS).find(|&time| {
            self.tokens.learn(time.to_string(), root.clone(), self.store.revision(), time);
            let mut knows =
                |token, at| self.tokens.identify(token, &self.store, at, self.ttl).is_ok();
            // A use at time 0 leaves the first token the oldest.
            time % 16 == 3 && !(knows("1", time) && knows("0", 0))
        });
        let last = dropped_at.unwrap_or(0);
        require(last >= MIN_TOKENS, "table-of-tokens", || {
            "a member keeps too few tokens, or all".to_owned()
        })?;
        [1, last, last - drill.below(last / 4)]
            .iter()
            .try_for_each(|it| self.expect_user(&it.to_string(), Some(&root)))
    }

    fn expect_user(&mut self, token: &str, user: Option<&String>) -> Checked {
        let found = self.tokens.identify(token, &self.store, self.now, self.ttl);
        let expected = user.cloned().map(|user| Identity { user, revision: self.store.revision() });
        same("user-of-token", found, expected.ok_or(AuthError::InvalidToken))
    }
}

fn name_of(sender: Option<&Identity>) -> String {
    sender.map_or("a stranger".to_owned(), |it| {
        format!("'{}' of revision {}", it.user, it.revision.0)
    })
}

/// A hash matches its password and no other. With any part altered or missing, it matches none.
fn check_password(drill: &mut Drill) -> Checked {
    let Cost { memory_kib, passes } = Cost::MIN;
    let cost = Cost { memory_kib, passes: passes + drill.within(0..=1) as u32 };
    let password = drill.pick(&["", "secret"]);
    let hash = passwords::hash(password, &drill.next_u64().to_le_bytes(), cost);
    let mut altered = hash.clone();
    let position = drill.within(0..=hash.len() as u64 - 1) as usize;
    match drill.within(0..=3) {
        0 => altered.truncate(hash.len() - drill.pick(&[3, 7, 43, 44])),
        1 => altered = hash.replace(&format!("m={memory_kib}"), &format!("m={}", u32::MAX)),
        _ => {
            let other = if hash[position..].starts_with('9') { "8" } else { "9" };
            altered.replace_range(position..=position, other);
        }
    }
    drill.note(|| format!("{password:?} has the hash {hash}, which is altered to {altered}"));
    let attempts = [(password, &hash), ("wrong", &hash), (password, &altered)];
    let matches = attempts.map(|(password, hash)| passwords::verify(password, hash));
    same("right-wrong-and-altered-password", matches, [true, false, false])
}
