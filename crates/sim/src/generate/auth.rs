//! Generates users, roles and permissions, and an administrator who keeps changing them.
//!
//! There are three users and three roles. The first user keeps all permissions, so that some
//! operations succeed whatever happens to the others.

use std::cmp::Ordering;

use crate::engine::{Nanos, NodeId, Stream};
use crate::generate::{Draw, whole_micros};
use crate::scenario::Spec;
use crate::schedule::{
    Action, AuthAction, ClientPlan, Key, Keys, Permits, PlannedOperation, ROOT, Schedule,
};

/// The number of users, and of roles.
const NAMES: u64 = 3;
/// Changed permissions begin and end at one of this many keys.
const BOUNDARY_KEYS: u32 = 4;
/// The kinds of changes, each as likely as any other.
const KINDS: u64 = 16;

/// The share of runs in which tokens expire.
const SHORT_TOKENS_SHARE: u32 = 300_000;

/// Assigns users to the clients and to every second watcher, and adds the administrator.
pub(super) fn draw(spec: &Spec, draw: Draw, members: u32, schedule: &mut Schedule) {
    let mut wanted = draw.stream("auth", 0, 0);
    let auth = spec.auth.as_ref().filter(|auth| wanted.chance(auth.share.0));
    let Some(auth) = auth else { return };
    for (index, client) in schedule.clients.iter_mut().enumerate() {
        client.user = Some(user(index as u64));
    }
    // The other watchers stay logged in as `root`, so that somebody is notified of every change.
    for (index, watcher) in schedule.watchers.iter_mut().enumerate().skip(1).step_by(2) {
        watcher.user = Some(user(1 + index as u64 / 2 % (NAMES - 1)));
    }
    let keys = spec.workload.keys.draw(&mut draw.stream("keys", 0, 0));
    let mut stream = draw.stream("auth-changes", 0, 0);
    let mut operations = Vec::new();
    let mut plan = |think: Nanos, action, stream: &mut Stream| {
        let think = whole_micros(think);
        let member = NodeId(stream.below(u64::from(members)) as u32);
        operations.push(PlannedOperation { think, member, action: Action::Auth(action) });
    };
    for action in initial_actions(keys) {
        plan(Nanos::ZERO, action, &mut stream);
    }
    for _ in 0..auth.changes.draw(&mut stream) {
        for action in draw_change(keys, &mut stream) {
            let think = auth.think.draw(&mut stream);
            plan(think, action, &mut stream);
        }
    }
    schedule.clients.push(ClientPlan { user: Some(ROOT.to_owned()), operations });
}

/// Draws, for some runs, a token TTL so short that tokens expire while clients use them.
pub(super) fn token_ttl(spec: &Spec, draw: Draw) -> Option<Nanos> {
    let mut stream = draw.stream("token-ttl", 0, 0);
    let is_short = spec.auth.is_some() && stream.chance(SHORT_TOKENS_SHARE);
    // The token has to outlive a request that waits for its whole timeout.
    let timeout = spec.cluster.client_timeout;
    is_short.then(|| stream.between(timeout, timeout * 5))
}

fn user(number: u64) -> String {
    format!("u{}", number % NAMES)
}

fn role(number: u64) -> String {
    format!("r{}", number % NAMES)
}

/// Adds users, roles and permissions, and at last enables authentication.
fn initial_actions(keys: u32) -> Vec<AuthAction> {
    let root = || ROOT.to_owned();
    let mut actions = vec![AuthAction::AddUser(root()), AuthAction::GrantRole(root(), root())];
    for number in 0..NAMES {
        actions.push(AuthAction::AddUser(user(number)));
        actions.push(AuthAction::AddRole(role(number)));
        actions.push(AuthAction::GrantRole(user(number), role(number)));
    }
    let first_keys = Keys::Between(Key(0), Key(1 + keys.min(10) / 2));
    actions.extend([
        AuthAction::Permit(role(0), Permits::ReadWrite, Keys::All),
        AuthAction::Permit(role(1), Permits::ReadWrite, first_keys),
        AuthAction::Permit(role(1), Permits::Write, Keys::One(Key(keys - 1))),
        AuthAction::Permit(role(2), Permits::Read, Keys::All),
        AuthAction::Enable,
    ]);
    actions
}

/// A change, with the changes that have to follow it. Every kind takes the same number of draws.
fn draw_change(keys: u32, stream: &mut Stream) -> Vec<AuthAction> {
    let kind = stream.below(KINDS);
    // The keys are few, so that permissions begin and end at each other's borders.
    let key = |stream: &mut Stream| Key(stream.below(u64::from(keys.min(BOUNDARY_KEYS))) as u32);
    let (from, to) = (key(stream), key(stream));
    // The store compares bytes: k10 comes before k2.
    let range = match (stream.below(6), from.to_string().cmp(&to.to_string())) {
        (0 | 1, _) | (_, Ordering::Equal) => Keys::One(from),
        (2, _) => Keys::From(from),
        (_, Ordering::Less) => Keys::Between(from, to),
        (_, Ordering::Greater) => Keys::Between(to, from),
    };
    let permits = *stream.pick(&Permits::ALL);
    let (user, role) = (user(1 + stream.below(NAMES - 1)), role(1 + stream.below(NAMES - 1)));
    match kind {
        0 => vec![AuthAction::Disable, AuthAction::Enable],
        1 => vec![AuthAction::ChangePassword(user)],
        2 => vec![
            AuthAction::DeleteUser(user.clone()),
            AuthAction::AddUser(user.clone()),
            AuthAction::GrantRole(user, role),
        ],
        3 => vec![
            AuthAction::DeleteRole(role.clone()),
            AuthAction::AddRole(role.clone()),
            AuthAction::Permit(role.clone(), permits, range),
            AuthAction::GrantRole(user, role),
        ],
        4 | 5 => vec![AuthAction::Forbid(role, range)],
        6 | 7 => vec![AuthAction::RevokeRole(user, role)],
        8 => vec![AuthAction::GrantRole(user, role)],
        // The role is granted twice, and revoking it once is enough.
        9 => vec![
            AuthAction::GrantRole(user.clone(), role.clone()),
            AuthAction::GrantRole(user.clone(), role.clone()),
            AuthAction::RevokeRole(user, role),
        ],
        // The next role of this name belongs to no user.
        10 => vec![
            AuthAction::DeleteRole(role.clone()),
            AuthAction::AddRole(role.clone()),
            AuthAction::Permit(role, permits, Keys::All),
        ],
        11 => odd_name_actions(),
        12 => vec![
            AuthAction::Permit(role.clone(), permits, Keys::From(from)),
            AuthAction::Forbid(role, Keys::From(from)),
        ],
        // Nobody can log in as this user until it was deleted and added again.
        13 => vec![
            AuthAction::DeleteUser(user.clone()),
            AuthAction::AddUserWithoutPassword(user.clone()),
            AuthAction::ChangePassword(user.clone()),
            AuthAction::DeleteUser(user.clone()),
            AuthAction::AddUser(user.clone()),
            AuthAction::GrantRole(user, role),
        ],
        // The same range is granted again, with another access.
        14 => vec![
            AuthAction::Permit(role.clone(), Permits::Read, range),
            AuthAction::Permit(role.clone(), Permits::Write, range),
            AuthAction::Permit(role, permits, range),
        ],
        _ => vec![AuthAction::Permit(role, permits, range)],
    }
}

/// Empty names, a name with a space, and roles that cannot be removed while authentication is on.
fn odd_name_actions() -> Vec<AuthAction> {
    let (none, spaced) = (String::new, || "a b".to_owned());
    let root = || ROOT.to_owned();
    vec![
        AuthAction::AddUser(none()),
        AuthAction::AddRole(none()),
        AuthAction::AddUser(spaced()),
        AuthAction::AddRole(spaced()),
        AuthAction::GrantRole(spaced(), spaced()),
        AuthAction::DeleteRole(spaced()),
        AuthAction::DeleteUser(spaced()),
        AuthAction::GrantRole(none(), none()),
        AuthAction::RevokeRole(root(), root()),
        AuthAction::DeleteRole(root()),
    ]
}
