//! Checks that clients could do exactly what their permissions allow.
//!
//! Auth changes set facts, such as the roles of a user and the permissions of a role. The check
//! does not search. For each answer it computes the possible values of each fact, from the changes
//! that certainly or possibly came before. A success is wrong if none of these values permits it,
//! and a refusal if all do. Facts are treated as independent, which can miss a violation but not
//! invent one.
//!
//! Header revisions often order an auth change and a concurrent write. So a write is wrong if it
//! took effect after its permission was revoked, even if it was invoked before.
//!
//! Permissions for the changing keys of leases are not judged: a client that attaches a key to a
//! lease needs more permissions than the request shows, and may be refused for that.
//!
//! A history without auth changes has no authentication, and is skipped.

use std::collections::BTreeMap;

use quorate_history::{Allows, AuthChange, ClientId, Data, EtcdOp, LeaseId, Op, OpResult, Txn};

use crate::budget::Budget;
use crate::etcd::model::classify_operations::is_local_read;
use crate::etcd::report::findings::{CheckError, Finding, OpRef, PermissionFault};
use crate::operation_intervals::{NEVER, Operation, Operations, Outcome};

/// The role that allows everything.
const ROOT_ROLE: &str = "root";

/// A statement about the auth state. A permission holds for reading, for writing, or both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fact<'a> {
    /// Authentication is on.
    Enabled,
    /// This user exists.
    User(&'a str),
    /// This user has this role.
    HasRole(&'a str, &'a str),
    /// This role has a permission for these keys.
    Permission(&'a str, &'a Data, Option<&'a Data>),
}

/// The value of a fact: `None` where it does not hold.
type Value = Option<Allows>;
const HOLDS: Value = Some(Allows::ReadWrite);

/// The known bounds on when an operation took effect.
#[derive(Clone, Copy, Debug)]
struct Moment {
    invoked: u64,
    completed: u64,
    /// The store's revision at that moment.
    revision: Option<u64>,
}

/// The value that a change gives to a fact, and when.
#[derive(Clone, Copy, Debug)]
struct Setting {
    at: Moment,
    value: Value,
}

/// The user of a client.
#[derive(Clone, Copy, Debug)]
enum Identity<'a> {
    Anonymous,
    User(&'a str),
    /// The outcome of the client's login is unknown.
    Unknown,
}

/// A permission that an operation requires.
#[derive(Clone, Copy, Debug)]
enum Requirement<'a> {
    Keys {
        allows: Allows,
        key: &'a Data,
        range_end: Option<&'a Data>,
    },
    /// The root role.
    Root,
}

/// Judges every operation against the permissions of its user.
pub(crate) fn check<'a>(
    operations: &Operations<'a>,
    budget: &mut Budget<'_>,
) -> Result<(), CheckError<'a>> {
    let facts = Facts::of(operations);
    if facts.0.is_empty() {
        return Ok(());
    }
    let mut clients: BTreeMap<ClientId, Identity<'_>> = BTreeMap::new();
    for operation in &operations.0 {
        let Op::Etcd(op) = operation.op else {
            unreachable!("a history holds operations of its model only");
        };
        let identity = clients.entry(operation.client).or_insert(Identity::Anonymous);
        if let EtcdOp::Authenticate { name } = op {
            *identity = match operation.outcome {
                Outcome::Ok(_) => Identity::User(name),
                Outcome::Failed(_) => *identity,
                Outcome::Unknown => Identity::Unknown,
            };
            continue;
        }
        let mut needs = Vec::new();
        if matches!(identity, Identity::Unknown) || !collect(op, &mut needs) {
            continue;
        }
        budget.spend(facts.0.len() as u64)?;
        facts.judge(*identity, op, operation, &needs)?;
    }
    Ok(())
}

/// Collects the permissions that an operation needs; false if that is not judged.
fn collect<'a>(op: &'a EtcdOp, needs: &mut Vec<Requirement<'a>>) -> bool {
    let mut keys = |allows, key, range_end: Option<&'a Data>| {
        needs.push(Requirement::Keys { allows, key, range_end });
    };
    match op {
        EtcdOp::Range(range) => keys(Allows::Read, &range.key, range.range_end.as_ref()),
        EtcdOp::Put(put) => {
            keys(Allows::Write, &put.key, None);
            if put.prev_kv {
                keys(Allows::Read, &put.key, None);
            }
        }
        EtcdOp::DeleteRange(delete) => {
            keys(Allows::Write, &delete.key, delete.range_end.as_ref());
            if delete.prev_kv {
                keys(Allows::Read, &delete.key, delete.range_end.as_ref());
            }
        }
        EtcdOp::Txn(Txn { compare, then, or_else }) => {
            for compare in compare {
                keys(Allows::Read, &compare.key, compare.range_end.as_ref());
            }
            return then.iter().chain(or_else).all(|op| collect(op, needs));
        }
        EtcdOp::Auth(_) => needs.push(Requirement::Root),
        _ => return false,
    }
    true
}

/// Whether an operation may attach a key to a lease.
fn attaches(op: &EtcdOp) -> bool {
    match op {
        EtcdOp::Put(put) => put.lease.is_some_and(|lease| lease != LeaseId(0)),
        EtcdOp::Txn(txn) => txn.then.iter().chain(&txn.or_else).any(attaches),
        _ => false,
    }
}

/// Whether the operation adds a user without a name: that is refused with the same error as a
/// client that has not logged in.
fn adds_nobody(op: &EtcdOp) -> bool {
    matches!(op, EtcdOp::Auth(AuthChange::UserAdd { name }) if name.is_empty())
}

/// For each fact, the changes that set it.
struct Facts<'a>(BTreeMap<Fact<'a>, Vec<Setting>>);

impl<'a> Facts<'a> {
    fn of(operations: &Operations<'a>) -> Facts<'a> {
        let mut changes = Vec::new();
        for operation in &operations.0 {
            let revision = match operation.outcome {
                Outcome::Failed(_) => continue,
                Outcome::Ok(OpResult::Etcd(result)) => result.revision.map(|revision| revision.0),
                Outcome::Ok(_) | Outcome::Unknown => None,
            };
            if let Op::Etcd(EtcdOp::Auth(change)) = operation.op {
                let Operation { invoked, completed, .. } = *operation;
                changes.push((Moment { invoked, completed, revision }, change));
            }
        }
        let mut facts = BTreeMap::new();
        for (_, change) in &changes {
            if let Some((fact, _)) = sets(change) {
                facts.insert(fact, Vec::new());
            }
        }
        for (at, change) in changes {
            for (fact, settings) in &mut facts {
                let value = match (sets(change), *fact) {
                    (Some((set, value)), fact) if set == fact => value,
                    (_, fact) if ends(change, fact) => None,
                    _ => continue,
                };
                settings.push(Setting { at, value });
            }
        }
        Facts(facts)
    }

    /// The values that a fact may have at a moment. At first nothing holds.
    fn values(&self, fact: Fact<'_>, now: Moment) -> Vec<Value> {
        let settings = self.0.get(&fact).map_or(&[][..], Vec::as_slice);
        let is_over = |then: Option<&Setting>| {
            settings.iter().any(|later| {
                later.at.is_before(now) && then.is_none_or(|then| then.at.is_before(later.at))
            })
        };
        let mut values = Vec::new();
        if !is_over(None) {
            values.push(None);
        }
        for setting in settings {
            if !now.is_before(setting.at) && !is_over(Some(setting)) {
                values.push(setting.value);
            }
        }
        values
    }

    fn may_hold(&self, fact: Fact<'_>, now: Moment) -> bool {
        self.values(fact, now).iter().any(Option::is_some)
    }

    fn holds(&self, fact: Fact<'_>, now: Moment) -> bool {
        self.values(fact, now).iter().all(Option::is_some)
    }

    /// Whether a user meets all requirements: for certain if `certainly`, and otherwise possibly.
    fn has(&self, user: &str, needs: &[Requirement<'_>], now: Moment, certainly: bool) -> bool {
        let is_so = |fact| if certainly { self.holds(fact, now) } else { self.may_hold(fact, now) };
        if !is_so(Fact::User(user)) {
            return false;
        }
        is_so(Fact::HasRole(user, ROOT_ROLE))
            || needs.iter().all(|need| match need {
                Requirement::Root => false,
                Requirement::Keys { allows, key, range_end } => {
                    let wanted = span(key, *range_end);
                    if wanted.1.as_ref().is_some_and(|end| *end <= wanted.0) {
                        // The range is empty: a store may allow it, or find no permission for it.
                        return !certainly;
                    }
                    let permits = |value: &Value| {
                        value.is_some_and(|it| it == *allows || it == Allows::ReadWrite)
                    };
                    let permissions = self.0.keys().filter_map(|fact| {
                        let Fact::Permission(role, key, range_end) = fact else { return None };
                        if !is_so(Fact::HasRole(user, role)) {
                            return None;
                        }
                        let values = self.values(*fact, now);
                        let is_there = match certainly {
                            true => values.iter().all(permits),
                            false => values.iter().any(permits),
                        };
                        is_there.then(|| span(key, *range_end))
                    });
                    covers(permissions.collect(), wanted)
                }
            })
    }

    fn judge(
        &self,
        identity: Identity<'a>,
        op: &'a EtcdOp,
        operation: &Operation<'_>,
        needs: &[Requirement<'_>],
    ) -> Result<(), Box<Finding<'a>>> {
        let (mut now, error) = match operation.outcome {
            Outcome::Unknown => return Ok(()),
            Outcome::Failed(error) => (operation.moment(None), Some(error)),
            Outcome::Ok(OpResult::Etcd(result)) => {
                (operation.moment(result.revision.map(|revision| revision.0)), None)
            }
            Outcome::Ok(_) => unreachable!("a history holds results of its model only"),
        };
        if is_local_read(op) {
            now.invoked = 0;
        }
        // This is the most expensive test, so it is evaluated last.
        let has = |certainly| match identity {
            Identity::User(user) => self.has(user, needs, now, certainly),
            _ => false,
        };
        let may_be_on = || self.may_hold(Fact::Enabled, now);
        let fault = match error {
            None if self.holds(Fact::Enabled, now) && !has(false) => PermissionFault::CarriedOut,
            Some(error)
                if error.contains("permission denied")
                    && (!may_be_on() || !attaches(op) && has(true)) =>
            {
                PermissionFault::Refused
            }
            Some(error)
                if error.contains("user name is empty") && !adds_nobody(op) && !may_be_on() =>
            {
                PermissionFault::LoginDemanded
            }
            _ => return Ok(()),
        };
        let user = match identity {
            Identity::User(user) => Some(user),
            _ => None,
        };
        let operation = OpRef::new(operation.id, op, 0);
        Err(Finding::Permission { operation, user, fault }.into())
    }
}

impl Moment {
    /// Whether this is certainly before another moment. An operation of unknown outcome is before
    /// nothing.
    fn is_before(self, other: Moment) -> bool {
        let by_revision = self.revision.zip(other.revision).is_some_and(|(one, two)| one < two);
        self.completed != NEVER && (self.completed < other.invoked || by_revision)
    }
}

impl Operation<'_> {
    fn moment(&self, revision: Option<u64>) -> Moment {
        Moment { invoked: self.invoked, completed: self.completed, revision }
    }
}

/// The fact that a change sets, and its new value.
fn sets(change: &AuthChange) -> Option<(Fact<'_>, Value)> {
    Some(match change {
        AuthChange::Enable => (Fact::Enabled, HOLDS),
        AuthChange::Disable => (Fact::Enabled, None),
        AuthChange::UserAdd { name } => (Fact::User(name), HOLDS),
        AuthChange::UserDelete { name } => (Fact::User(name), None),
        AuthChange::UserGrantRole { name, role } => (Fact::HasRole(name, role), HOLDS),
        AuthChange::UserRevokeRole { name, role } => (Fact::HasRole(name, role), None),
        AuthChange::RoleGrantPermission { role, allows, key, range_end } => {
            (Fact::Permission(role, key, range_end.as_ref()), Some(*allows))
        }
        AuthChange::RoleRevokePermission { role, key, range_end } => {
            (Fact::Permission(role, key, range_end.as_ref()), None)
        }
        AuthChange::UserChangePassword { .. }
        | AuthChange::RoleAdd { .. }
        | AuthChange::RoleDelete { .. } => return None,
    })
}

/// Whether a change deletes the user or the role that a fact is about, so that it no longer holds.
fn ends(change: &AuthChange, fact: Fact<'_>) -> bool {
    match (change, fact) {
        (AuthChange::UserDelete { name }, Fact::HasRole(user, _)) => name == user,
        (AuthChange::RoleDelete { role }, Fact::HasRole(_, held)) => role == held,
        (AuthChange::RoleDelete { role }, Fact::Permission(of, ..)) => role == of,
        _ => false,
    }
}

/// A range of keys with an exclusive end; `None` is unbounded.
type Span = (Vec<u8>, Option<Vec<u8>>);

fn span(key: &Data, range_end: Option<&Data>) -> Span {
    let end = match range_end.map(|end| &end[..]) {
        None | Some([]) => Some([&key[..], &[0]].concat()),
        Some([0]) => None,
        Some(end) => Some(end.to_vec()),
    };
    (key.to_vec(), end)
}

fn covers(mut spans: Vec<Span>, (mut from, to): Span) -> bool {
    spans.sort_unstable();
    for (start, end) in spans {
        if start > from {
            return false;
        }
        match end {
            None => return true,
            Some(end) if end > from => from = end,
            Some(_) => {}
        }
        if to.as_ref().is_some_and(|to| *to <= from) {
            return true;
        }
    }
    false
}
