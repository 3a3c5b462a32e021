//! A client's operation as an entry of a schedule.
//!
//! Each operation is one line of text, so that a schedule of a thousand operations can still be
//! read. `12000us n2 put k3 v17` says: 12 ms after the last operation ended, ask member n2 to put.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use thiserror::Error;

use crate::engine::{Nanos, NodeId};
use crate::schedule::auth::{self, AuthAction};
use crate::schedule::leases::{Lease, LeaseAction};

/// One of the workload's keys, such as `k3`. From [`Key::ODD`] on, keys contain bytes 0 and 255.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(pub u32);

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

/// The parts of a key that a write leaves as they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keeps {
    /// The value: the given one is not written.
    Value,
    /// The lease that the key is attached to.
    Lease,
    /// Both.
    Both,
}

impl Action {
    /// An action that reads the same keys and changes nothing.
    #[must_use]
    pub fn reading(&self) -> Action {
        match self {
            Action::Put(key, _)
            | Action::Delete(key)
            | Action::DeleteRange(key, _)
            | Action::WriteNested(key, _)
            | Action::WriteReadingBack(key, ..)
            | Action::ReadAhead(key, ..)
            | Action::WriteReadingOften(key, ..)
            | Action::PutKeeping(_, key, _)
            | Action::Anything(key, Key::ANY, ..)
            | Action::CompareAndSwap(key, _) => Action::Get(*key),
            Action::WriteBoth(one, other, _)
            | Action::WriteIf(one, other, ..)
            | Action::Anything(one, other, ..) => Action::ReadBoth(*one, *other),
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
        }
    }
}

impl Action {
    /// The keys that the action names, and whether they are the ends of a range.
    pub(crate) fn keys_mut(&mut self) -> (Vec<&mut Key>, bool) {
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

impl Key {
    /// The first binary key.
    pub const ODD: u32 = 2_000_000;
    /// A marker that is not a key of the store: see [`Action::Anything`].
    pub const ANY: Key = Key(u32::MAX);

    /// The key's bytes.
    #[must_use]
    pub fn bytes(self) -> bytes::Bytes {
        let Some(odd) = self.0.checked_sub(Key::ODD) else {
            return bytes::Bytes::from(self.to_string());
        };
        let more = (odd / 4) as usize;
        bytes::Bytes::from(match odd % 4 {
            0 => [&b"k"[..], &vec![u8::MAX; more]].concat(),
            1 => [&b"k\0"[..], &vec![0; more]].concat(),
            2 => [&b"\0"[..], &vec![b'k'; more]].concat(),
            _ => vec![u8::MAX; more + 1],
        })
    }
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

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "k{}", self.0)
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

impl Keeps {
    const ALL: [Keeps; 3] = [Keeps::Value, Keeps::Lease, Keeps::Both];
}

impl fmt::Display for Keeps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Keeps::Value => "value",
            Keeps::Lease => "lease",
            Keeps::Both => "both",
        })
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Put(key, value) => write!(f, "put {key} {value}"),
            Action::Get(key) => write!(f, "get {key}"),
            Action::GetSerializable(key) => write!(f, "get-serializable {key}"),
            Action::GetBack(key, back) => write!(f, "get-back {key} {back}"),
            Action::List(limit) => write!(f, "list {limit}"),
            Action::ListSerializable(limit) => write!(f, "list-serializable {limit}"),
            Action::ListFrom(key) => write!(f, "list-from {key}"),
            Action::Delete(key) => write!(f, "delete {key}"),
            Action::DeleteRange(from, to) => write!(f, "delete-range {from} {to}"),
            Action::CompareAndSwap(key, value) => write!(f, "compare-and-swap {key} {value}"),
            Action::WriteBoth(one, other, value) => write!(f, "write-both {one} {other} {value}"),
            Action::WriteNested(key, value) => write!(f, "write-nested {key} {value}"),
            Action::WriteReadingBack(key, value, back) => {
                write!(f, "write-reading-back {key} {value} {back}")
            }
            Action::ReadAhead(key, value, number) => write!(f, "read-ahead {key} {value} {number}"),
            Action::ListWith(number) => write!(f, "list-with {number}"),
            Action::PutKeeping(keeps, key, value) => write!(f, "put-keeping {keeps} {key} {value}"),
            Action::WriteIf(one, other, value, number) => {
                write!(f, "write-if {one} {other} {value} {number}")
            }
            Action::Anything(key, Key::ANY, value, number) => {
                write!(f, "any-request {key} {value} {number}")
            }
            Action::Anything(one, other, value, number) => {
                write!(f, "anything {one} {other} {value} {number}")
            }
            Action::WriteReadingOften(key, value, reads) => {
                write!(f, "write-reading-often {key} {value} {reads}")
            }
            Action::ReadBoth(one, other) => write!(f, "read-both {one} {other}"),
            Action::Compact(keep) => write!(f, "compact {keep}"),
            Action::Auth(action) => action.fmt(f),
            Action::Lease(lease) => lease.fmt(f),
        }
    }
}

impl fmt::Display for PlannedOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}us {} {}", self.think.as_nanos() / 1_000, self.member, self.action)
    }
}

impl FromStr for PlannedOperation {
    type Err = OperationError;

    fn from_str(text: &str) -> Result<PlannedOperation, OperationError> {
        let error = |reason| OperationError { text: text.to_owned(), reason };
        let words: Vec<&str> = text.split(' ').collect();
        let [think, member, name, arguments @ ..] = words.as_slice() else {
            return Err(error("write '<time>us n<member> <action> <arguments>'"));
        };
        let think = number(think.strip_suffix("us"))
            .ok_or_else(|| error("its first word is a time like 1500us"))?;
        let member = number(member.strip_prefix('n'))
            .ok_or_else(|| error("its second word is a member like n2"))?;
        let action = action(name, arguments).ok_or_else(|| {
            error("the action is none that there is, or its arguments are not keys (k1), values (v1; v1+2048 with that many zeros, at most 1048576), leases (l1) and numbers in its order")
        })?;
        Ok(PlannedOperation {
            think: Nanos::from_micros(u64::from(think)),
            member: NodeId(member),
            action,
        })
    }
}

pub(super) fn key(word: &str) -> Option<Key> {
    number(word.strip_prefix('k')).map(Key)
}

fn action(name: &str, arguments: &[&str]) -> Option<Action> {
    let value = |word: &str| {
        let word = word.strip_prefix('v')?;
        let Some((word, zeros)) = word.split_once('+') else {
            return number(Some(word)).map(Value::short);
        };
        let zeros = number(Some(zeros)).filter(|zeros| (1..=MAX_ZEROS).contains(zeros))?;
        Some(Value { number: number(Some(word))?, zeros })
    };
    let plain = |word: &str| number(Some(word));
    let lease = |word: &str| number(word.strip_prefix('l')).map(Lease);
    Some(match (name, arguments) {
        ("put", [k, v]) => Action::Put(key(k)?, value(v)?),
        ("get", [k]) => Action::Get(key(k)?),
        ("get-serializable", [k]) => Action::GetSerializable(key(k)?),
        ("get-back", [k, back]) => Action::GetBack(key(k)?, plain(back)?),
        ("list", [limit]) => Action::List(plain(limit)?),
        ("list-serializable", [limit]) => Action::ListSerializable(plain(limit)?),
        ("list-from", [k]) => Action::ListFrom(key(k)?),
        ("delete", [k]) => Action::Delete(key(k)?),
        ("delete-range", [from, to]) => Action::DeleteRange(key(from)?, key(to)?),
        ("compare-and-swap", [k, v]) => Action::CompareAndSwap(key(k)?, value(v)?),
        ("write-both", [one, other, v]) => Action::WriteBoth(key(one)?, key(other)?, value(v)?),
        ("write-nested", [k, v]) => Action::WriteNested(key(k)?, value(v)?),
        ("write-reading-back", [k, v, back]) => {
            Action::WriteReadingBack(key(k)?, value(v)?, plain(back)?)
        }
        ("read-ahead", [k, v, number]) => Action::ReadAhead(key(k)?, value(v)?, plain(number)?),
        ("list-with", [number]) => Action::ListWith(plain(number)?),
        ("put-keeping", [what, k, v]) => {
            let keeps = Keeps::ALL.into_iter().find(|keeps| keeps.to_string() == *what)?;
            Action::PutKeeping(keeps, key(k)?, value(v)?)
        }
        ("write-if", [one, other, v, number]) => {
            Action::WriteIf(key(one)?, key(other)?, value(v)?, plain(number)?)
        }
        ("any-request", [k, v, number]) => {
            Action::Anything(key(k)?, Key::ANY, value(v)?, plain(number)?)
        }
        ("anything", [one, other, v, number]) => {
            Action::Anything(key(one)?, key(other)?, value(v)?, plain(number)?)
        }
        ("write-reading-often", [k, v, reads]) => {
            let reads = plain(reads).filter(|reads| *reads <= MAX_READS)?;
            Action::WriteReadingOften(key(k)?, value(v)?, reads)
        }
        ("read-both", [one, other]) => Action::ReadBoth(key(one)?, key(other)?),
        ("compact", [keep]) => Action::Compact(plain(keep)?),
        ("lease-grant", [l, ttl]) => Action::Lease(LeaseAction::Grant(lease(l)?, plain(ttl)?)),
        ("put-leased", [k, v, l]) => Action::Lease(LeaseAction::Put(key(k)?, value(v)?, lease(l)?)),
        ("lease-keep-alive", [l]) => Action::Lease(LeaseAction::KeepAlive(lease(l)?)),
        ("lease-time-to-live", [l]) => Action::Lease(LeaseAction::TimeToLive(lease(l)?)),
        ("lease-keys", [l]) => Action::Lease(LeaseAction::Keys(lease(l)?)),
        ("lease-revoke", [l]) => Action::Lease(LeaseAction::Revoke(lease(l)?)),
        _ => Action::Auth(auth::parse(name, arguments)?),
    })
}

fn number(digits: Option<&str>) -> Option<u32> {
    digits.filter(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()))?.parse().ok()
}

impl Serialize for PlannedOperation {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for PlannedOperation {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<PlannedOperation, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::{Keys, Permits, ROOT};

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
