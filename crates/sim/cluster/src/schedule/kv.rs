//! A client's operation as an entry of a schedule.
//!
//! Each operation is one line of text, so that a schedule of a thousand operations can still be
//! read. `12000us n2 put k3 v17` says: 12 ms after the last operation ended, ask member n2 to put.

use std::fmt;
use std::str::FromStr;

use quorate_engine::{Nanos, NodeId};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::schedule::auth::AuthAction;
use crate::schedule::key::Key;
use crate::schedule::leases::LeaseAction;
use crate::schedule::syntax::{Word, action_syntax, named_enum, number, serde_as_string};

/// A value that is unique within its schedule, such as `v17`. `v17+2048` ends in 2,048 zeros, which
/// a log must not mistake for unwritten sectors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Value {
    /// The number that makes the value unique.
    pub number: u32,
    /// The number of zero bytes at its end.
    pub zeros: u32,
}

/// More zeros would only cost memory.
const MAX_ZEROS: u32 = 1 << 20;
/// More reads would only cost memory.
const MAX_READS: u32 = 1_000;

/// The operations of one client, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClientPlan {
    /// The user as which the client logs in, if authentication is on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The operations.
    pub operations: Vec<PlannedOperation>,
}

/// An operation of a client, its time, and the member that the client asks first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedOperation {
    /// How long the client waits after its last operation ended, in whole microseconds.
    pub think: Nanos,
    /// The member that the client asks.
    pub member: NodeId,
    /// The request.
    pub action: Action,
}

/// The kinds of operations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Write a key.
    Put(Key, Value),
    /// Read a key, linearizably.
    Get(Key),
    /// Read a key from the member's own state.
    GetSerializable(Key),
    /// Read a key as it was some revisions ago.
    GetBack(Key, u32),
    /// Read the first keys there are, at most this many (0: all).
    List(u32),
    /// Read the first keys from the member's own state.
    ListSerializable(u32),
    /// Read all keys from one on, whichever client wrote them.
    ListFrom(Key),
    /// Delete a key.
    Delete(Key),
    /// Delete the half-open range between the keys.
    DeleteRange(Key, Key),
    /// Write a key if nobody wrote it since this client last saw it; else read it.
    CompareAndSwap(Key, Value),
    /// Write both keys and read the first, if the first exists; else write the second alone.
    WriteBoth(Key, Key, Value),
    /// Write a key by a transaction within a transaction.
    WriteNested(Key, Value),
    /// Write a key, and read its value of this many revisions ago, in one transaction.
    WriteReadingBack(Key, Value, u32),
    /// Read a range with options that the number selects.
    ListWith(u32),
    /// Write a key that exists, and keep its value, its lease or both.
    PutKeeping(Keeps, Key, Value),
    /// Write the first key if a comparison (selected by the number) holds, else read both.
    WriteIf(Key, Key, Value, u32),
    /// Any request of the KV API, mostly a transaction: the two keys, the value and the number
    /// determine it. With [`Key::ANY`] as the second key, it is a request of any kind from any
    /// user.
    Anything(Key, Key, Value, u32),
    /// Read a key at a revision after the last one that the client knows of, or compact there. The
    /// number chooses the revision, and whether the read is alone or in a transaction that also
    /// writes the key.
    ReadAhead(Key, Value, u32),
    /// Write a key and read it this many times, in one transaction.
    WriteReadingOften(Key, Value, u32),
    /// Read two keys at one instant.
    ReadBoth(Key, Key),
    /// Compact all but the last revisions that the client knows of; this many are kept.
    Compact(u32),
    /// Change users, roles or permissions.
    Auth(AuthAction),
    /// Use a lease.
    Lease(LeaseAction),
}

named_enum! {
    /// The parts of a key that a write leaves as they are.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Keeps {
        /// The value: the given one is not written.
        Value => "value",
        /// The lease that the key is attached to.
        Lease => "lease",
        /// Both.
        Both => "both",
    }
}

impl ClientPlan {
    /// Whether the client works only while a member's state is held open.
    #[doc(hidden)]
    pub fn is_aimed(&self) -> bool {
        self.operations.iter().any(PlannedOperation::is_aimed)
    }
}

impl PlannedOperation {
    /// In place of a member, written `held`: the client waits until a member's state is held open,
    /// and asks that member.
    pub const HELD: NodeId = NodeId(u32::MAX);

    pub(crate) fn is_aimed(&self) -> bool {
        self.member == PlannedOperation::HELD
    }
}

impl Action {
    /// An action that reads the same keys and changes nothing.
    #[must_use]
    pub fn reading(&self) -> Action {
        match self {
            Action::Compact(_) => Action::List(1),
            Action::Lease(lease) => lease.reading(),
            Action::Get(_)
            | Action::GetSerializable(_)
            | Action::GetBack(..)
            | Action::List(_)
            | Action::ListSerializable(_)
            | Action::ListFrom(_)
            | Action::ListWith(_)
            | Action::ReadBoth(..)
            | Action::Auth(_) => self.clone(),
            write => match write.clone().keys_mut() {
                (keys, false) if keys.len() == 2 => Action::ReadBoth(*keys[0], *keys[1]),
                (keys, _) => Action::Get(*keys[0]),
            },
        }
    }

    /// The keys that the action names, and whether they are the ends of a range.
    #[doc(hidden)]
    pub fn keys_mut(&mut self) -> (Vec<&mut Key>, bool) {
        match self {
            Action::Put(key, _)
            | Action::Get(key)
            | Action::GetSerializable(key)
            | Action::GetBack(key, _)
            | Action::ListFrom(key)
            | Action::Delete(key)
            | Action::CompareAndSwap(key, _)
            | Action::WriteNested(key, _)
            | Action::WriteReadingBack(key, ..)
            | Action::ReadAhead(key, ..)
            | Action::PutKeeping(_, key, _)
            | Action::WriteReadingOften(key, ..)
            | Action::Anything(key, Key::ANY, ..)
            | Action::Lease(LeaseAction::Put(key, ..)) => (vec![key], false),
            Action::DeleteRange(from, to) => (vec![from, to], true),
            Action::WriteBoth(one, other, _)
            | Action::WriteIf(one, other, ..)
            | Action::Anything(one, other, ..)
            | Action::ReadBoth(one, other) => (vec![one, other], false),
            Action::Auth(action) => action.keys_mut(),
            Action::List(_)
            | Action::ListSerializable(_)
            | Action::ListWith(_)
            | Action::Compact(_)
            | Action::Lease(_) => (Vec::new(), false),
        }
    }
}

/// Why a text is not an operation.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("'{text}' is not an operation: {reason}")]
pub struct OperationError {
    text: String,
    reason: &'static str,
}

impl Value {
    /// A value without zeros at its end.
    #[must_use]
    pub fn short(number: u32) -> Value {
        Value { number, zeros: 0 }
    }

    /// The value's bytes.
    #[must_use]
    pub fn bytes(self) -> bytes::Bytes {
        let mut bytes = Value::short(self.number).to_string().into_bytes();
        bytes.resize(bytes.len() + self.zeros as usize, 0);
        bytes::Bytes::from(bytes)
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.zeros {
            0 => write!(f, "v{}", self.number),
            zeros => write!(f, "v{}+{zeros}", self.number),
        }
    }
}

action_syntax! {
    Action;
    print Action::Anything(key, Key::ANY, value, n) => format!("any-request {key} {value} {n}"),
    print Action::Auth(action) => action.to_string(),
    print Action::Lease(action) => action.to_string(),
    table:
    "put" => Put(key, value),
    "get" => Get(key),
    "get-serializable" => GetSerializable(key),
    "get-back" => GetBack(key, back),
    "list" => List(limit),
    "list-serializable" => ListSerializable(limit),
    "list-from" => ListFrom(key),
    "delete" => Delete(key),
    "delete-range" => DeleteRange(from, to),
    "compare-and-swap" => CompareAndSwap(key, value),
    "write-both" => WriteBoth(one, other, value),
    "write-nested" => WriteNested(key, value),
    "write-reading-back" => WriteReadingBack(key, value, back),
    "read-ahead" => ReadAhead(key, value, number),
    "list-with" => ListWith(number),
    "put-keeping" => PutKeeping(keeps, key, value),
    "write-if" => WriteIf(one, other, value, number),
    "anything" => Anything(one, other, value, number),
    "write-reading-often" => WriteReadingOften(key, value, reads),
    "read-both" => ReadBoth(one, other),
    "compact" => Compact(keep),
}

impl fmt::Display for PlannedOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let member = if self.is_aimed() { "held".to_owned() } else { self.member.to_string() };
        write!(f, "{}us {member} {}", self.think.as_nanos() / 1_000, self.action)
    }
}

impl FromStr for PlannedOperation {
    type Err = OperationError;

    fn from_str(text: &str) -> Result<PlannedOperation, OperationError> {
        let error = |reason| OperationError { text: text.to_owned(), reason };
        let words: Vec<&str> = text.split(' ').collect();
        let [think, member, _, ..] = words.as_slice() else {
            return Err(error("write '<time>us n<member> <action> <arguments>'"));
        };
        let think = think
            .strip_suffix("us")
            .and_then(number::<u32>)
            .ok_or_else(|| error("its first word is a time like 1500us"))?;
        let member =
            NodeId::parse(member).or((*member == "held").then_some(PlannedOperation::HELD));
        let member =
            member.ok_or_else(|| error("its second word is a member like n2, or 'held'"))?;
        let action = parse_action(&words[2..]).ok_or_else(|| {
            error(
                "the action is unknown, or its arguments are not keys (k1), values (v1; \
                 v1+2048 with that many zeros, at most 1048576), leases (l1) and numbers \
                 in its order",
            )
        })?;
        Ok(PlannedOperation { think: Nanos::from_micros(u64::from(think)), member, action })
    }
}

impl Word for Value {
    fn parse(word: &str) -> Option<Value> {
        let word = word.strip_prefix('v')?;
        let Some((word, zeros)) = word.split_once('+') else {
            return number(word).map(Value::short);
        };
        let zeros = number(zeros).filter(|zeros| (1..=MAX_ZEROS).contains(zeros))?;
        Some(Value { number: number(word)?, zeros })
    }
}

fn parse_action(words: &[&str]) -> Option<Action> {
    if let ["any-request", key, value, n] = words {
        return Some(Action::Anything(
            Key::parse(key)?,
            Key::ANY,
            Value::parse(value)?,
            number(n)?,
        ));
    }
    Action::from_words(words)
        .filter(|it| !matches!(it, Action::WriteReadingOften(.., reads) if *reads > MAX_READS))
        .or_else(|| LeaseAction::from_words(words).map(Action::Lease))
        .or_else(|| AuthAction::from_words(words).map(Action::Auth))
}

serde_as_string!(PlannedOperation);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::{Keys, Lease, Permits, ROOT};

    #[test]
    fn every_action_is_written_so_that_it_can_be_read() {
        let (k, other, v) = (Key(3), Key(11), Value::short(17));
        let padded = Value { number: 17, zeros: 2048 };
        let name = || "u1".to_owned();
        for action in [
            Action::Auth(AuthAction::Enable),
            Action::Auth(AuthAction::Disable),
            Action::Auth(AuthAction::AddUser(name())),
            Action::Auth(AuthAction::AddUser("a b".to_owned())),
            Action::Auth(AuthAction::AddUserWithoutPassword(String::new())),
            Action::Auth(AuthAction::DeleteUser(name())),
            Action::Auth(AuthAction::ChangePassword(name())),
            Action::Auth(AuthAction::GrantRole(name(), ROOT.to_owned())),
            Action::Auth(AuthAction::RevokeRole(name(), ROOT.to_owned())),
            Action::Auth(AuthAction::AddRole(name())),
            Action::Auth(AuthAction::DeleteRole(name())),
            Action::Auth(AuthAction::Permit(name(), Permits::Read, Keys::All)),
            Action::Auth(AuthAction::Permit(name(), Permits::Write, Keys::One(k))),
            Action::Auth(AuthAction::Permit(name(), Permits::ReadWrite, Keys::Between(k, other))),
            Action::Auth(AuthAction::Permit(name(), Permits::Write, Keys::From(k))),
            Action::Auth(AuthAction::Forbid(name(), Keys::All)),
            Action::WriteNested(k, v),
            Action::WriteReadingBack(k, v, 5),
            Action::ReadAhead(k, v, 6),
            Action::Put(k, v),
            Action::Put(k, padded),
            Action::Get(k),
            Action::GetSerializable(k),
            Action::GetBack(k, 5),
            Action::List(0),
            Action::ListSerializable(4),
            Action::ListFrom(Key(Key::ODD + 3)),
            Action::Delete(k),
            Action::DeleteRange(k, other),
            Action::CompareAndSwap(k, v),
            Action::WriteBoth(k, other, v),
            Action::ListWith(1234),
            Action::PutKeeping(Keeps::Value, k, v),
            Action::PutKeeping(Keeps::Lease, k, v),
            Action::PutKeeping(Keeps::Both, k, v),
            Action::WriteIf(k, other, v, 99),
            Action::WriteReadingOften(k, v, 128),
            Action::ReadBoth(k, other),
            Action::Anything(k, Key::ANY, v, 5),
            Action::Compact(10),
            Action::Lease(LeaseAction::Grant(Lease(7), 3)),
            Action::Lease(LeaseAction::Put(k, v, Lease(7))),
            Action::Lease(LeaseAction::KeepAlive(Lease(7))),
            Action::Lease(LeaseAction::TimeToLive(Lease(7))),
            Action::Lease(LeaseAction::Keys(Lease(7))),
            Action::Lease(LeaseAction::Revoke(Lease(7))),
        ] {
            let operation =
                PlannedOperation { think: Nanos::from_micros(1_500), member: NodeId(2), action };
            assert_eq!(operation.to_string().parse(), Ok(operation));
        }
    }

    #[test]
    fn odd_keys_contain_any_bytes_and_are_all_different() {
        let odd: Vec<bytes::Bytes> = (0..40).map(|odd| Key(Key::ODD + odd).bytes()).collect();
        assert_eq!(odd[..6], [&b"k"[..], b"k\0", b"\0", b"\xff", b"k\xff", b"k\0\0"]);
        let different: std::collections::BTreeSet<_> = odd.iter().collect();
        assert_eq!(different.len(), odd.len());
    }

    #[test]
    fn a_value_ends_in_as_many_zeros_as_it_says() {
        assert_eq!(Value::short(17).bytes(), "v17");
        assert_eq!(Value { number: 17, zeros: 3 }.bytes(), "v17\0\0\0");
    }

    #[test]
    fn an_invalid_operation_is_refused_with_a_reason() {
        for text in [
            "",
            "5us n1",
            "5 n1 get k1",
            "5us 1 get k1",
            "5us n1 put k1",
            "5us n1 get v1",
            "5us n1 put k1 v1+",
            "5us n1 put k1 v1+0",
            "5us n1 put k1 v1+1048577",
            "5us n1 put-keeping nothing k1 v1",
            "5us n1 write-reading-often k1 v1 1001",
            "5us n1 fly k1",
            "5us n1 enable-auth now",
            "5us n1 add-user u-1",
            "5us n1 permit r1 everything all",
            "5us n1 forbid r1 k1-k2",
            "+5us n1 get k1",
        ] {
            let error = text.parse::<PlannedOperation>().expect_err(text);
            assert!(error.to_string().contains("is not an operation: "), "{error}");
        }
    }
}
