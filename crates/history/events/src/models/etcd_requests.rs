//! Operations of the model `etcd`, in the shape of etcd's own requests. The checker defines their
//! semantics.

use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{self, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value as Json};

use crate::{AuthChange, Data, LeaseId, MemberId, Revision, Version};

const fn is_false(flag: &bool) -> bool {
    !*flag
}

const fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// A request to an etcd store.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "snake_case", remote = "Self", deny_unknown_fields)]
pub enum EtcdOp {
    /// Writes one key.
    Put(Put),
    /// Reads one key, or those of a range.
    Range(Range),
    /// Deletes one key, or those of a range.
    DeleteRange(DeleteRange),
    /// Several operations as one, chosen by comparisons.
    Txn(Txn),
    /// Discards the history before a revision.
    Compact {
        /// The lowest revision that can still be read afterwards.
        at: Revision,
    },
    /// Lists, raises or disarms alarms. It changes no key.
    Alarm {
        /// The action.
        action: AlarmAction,
        /// The alarm's member; absent for all members.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        member: Option<MemberId>,
        /// The kind of alarm; absent for all kinds.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        alarm: Option<AlarmKind>,
    },
    /// Grants a lease.
    LeaseGrant {
        /// The requested id; 0 lets the server choose.
        #[serde(default)]
        id: LeaseId,
        /// Time to live, in seconds.
        ttl: i64,
    },
    /// Revokes a lease, which deletes the keys attached to it.
    LeaseRevoke {
        /// The lease.
        id: LeaseId,
    },
    /// Renews a lease for its granted TTL.
    LeaseKeepAlive {
        /// The lease.
        id: LeaseId,
    },
    /// Queries a lease's remaining TTL.
    LeaseTimeToLive {
        /// The lease.
        id: LeaseId,
    },
    /// Opens a watch: a stream of responses that carry the operation's id.
    Watch(Watch),
    /// Acquires a lock, or wins an election. The underlying requests are separate operations, under
    /// other client ids.
    Lock {
        /// The name of the lock or election.
        name: Data,
        /// The holder's lease.
        lease: LeaseId,
    },
    /// Releases a lock, or resigns.
    Unlock {
        /// The ownership key that the lock returned.
        key: Data,
    },
    /// Logs in. After the answer, the client's requests run as this user.
    Authenticate {
        /// The user's name.
        name: String,
    },
    /// Changes users, roles or permissions.
    Auth(AuthChange),
}

impl EtcdOp {
    /// The value of the field `f`.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Put(_) => "put",
            Self::Range(_) => "range",
            Self::DeleteRange(_) => "delete_range",
            Self::Txn(_) => "txn",
            Self::Compact { .. } => "compact",
            Self::Alarm { .. } => "alarm",
            Self::LeaseGrant { .. } => "lease_grant",
            Self::LeaseRevoke { .. } => "lease_revoke",
            Self::LeaseKeepAlive { .. } => "lease_keep_alive",
            Self::LeaseTimeToLive { .. } => "lease_time_to_live",
            Self::Watch(_) => "watch",
            Self::Lock { .. } => "lock",
            Self::Unlock { .. } => "unlock",
            Self::Authenticate { .. } => "authenticate",
            Self::Auth(_) => "auth",
        }
    }
}

impl Serialize for EtcdOp {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

/// The tag `f` usually comes first. Then the other fields need no buffering, which is much slower.
impl<'de> Deserialize<'de> for EtcdOp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(OpVisitor)
    }
}

struct OpVisitor;

impl<'de> Visitor<'de> for OpVisitor {
    type Value = EtcdOp;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an operation like {\"f\":\"put\",\"key\":\"a\",\"value\":\"1\"}")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<EtcdOp, A::Error> {
        let mut fields = Map::new();
        while let Some(name) = map.next_key::<Data>()? {
            if &name[..] != b"f" || !fields.is_empty() {
                fields.insert(String::from_utf8_lossy(&name).into_owned(), map.next_value()?);
                continue;
            }
            let kind: Json = map.next_value()?;
            let rest = MapAccessDeserializer::new;
            match kind.as_str() {
                Some("put") => return Put::deserialize(rest(map)).map(EtcdOp::Put),
                Some("range") => return Range::deserialize(rest(map)).map(EtcdOp::Range),
                Some("txn") => return Txn::deserialize(rest(map)).map(EtcdOp::Txn),
                Some("delete_range") => {
                    return DeleteRange::deserialize(rest(map)).map(EtcdOp::DeleteRange);
                }
                _ => fields.insert("f".to_owned(), kind),
            };
        }
        EtcdOp::deserialize(Json::Object(fields)).map_err(de::Error::custom)
    }
}

/// The action of an alarm request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AlarmAction {
    /// Lists the alarms.
    Get,
    /// Raises an alarm.
    Activate,
    /// Disarms an alarm.
    Deactivate,
}

/// The kind of an alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AlarmKind {
    /// The member has no space left for writes.
    Nospace,
    /// The member's state differs from the others'.
    Corrupt,
}

/// A put.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Put {
    /// The key.
    pub key: Data,
    /// Its new value.
    #[serde(default)]
    pub value: Data,
    /// The lease that the key is attached to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<LeaseId>,
    /// Whether to return the key's previous state.
    #[serde(default, skip_serializing_if = "is_false")]
    pub prev_kv: bool,
    /// Whether the value stays as it is.
    #[serde(default, skip_serializing_if = "is_false")]
    pub ignore_value: bool,
    /// Whether the lease stays as it is.
    #[serde(default, skip_serializing_if = "is_false")]
    pub ignore_lease: bool,
}

/// A range: a read of one key, or of several.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Range {
    /// The first key.
    pub key: Data,
    /// The exclusive end of the range. Absent or empty means `key` alone, and a single zero byte
    /// means all keys from `key` on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range_end: Option<Data>,
    /// The revision to read; absent or 0 means the current one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Revision>,
    /// The maximum number of keys to return; 0 means all.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub limit: u64,
    /// Whether the read may be stale: it may see any committed prefix of the log.
    #[serde(default, skip_serializing_if = "is_false")]
    pub serializable: bool,
    /// Whether to return only the number of keys.
    #[serde(default, skip_serializing_if = "is_false")]
    pub count_only: bool,
    /// Whether values are left out.
    #[serde(default, skip_serializing_if = "is_false")]
    pub keys_only: bool,
    /// The order of the answer; absent means by key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sort: Option<Sort>,
    /// Leaves out keys last written before this revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_mod: Option<Revision>,
    /// Leaves out keys last written after this revision; 0 leaves out none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_mod: Option<Revision>,
    /// Leaves out keys created before this revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_create: Option<Revision>,
    /// Leaves out keys created after this revision; 0 leaves out none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_create: Option<Revision>,
}

/// The order of a range's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sort {
    /// The field to sort by.
    pub target: SortTarget,
    /// The direction.
    pub order: SortOrder,
}

/// What a range's answer is sorted by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SortTarget {
    /// The key.
    Key,
    /// The version.
    Version,
    /// The creation revision.
    Create,
    /// The modification revision.
    Mod,
    /// The value.
    Value,
}

/// The direction of a sort.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SortOrder {
    /// Unspecified, which etcd treats as ascending.
    None,
    /// Smallest first.
    Ascend,
    /// Largest first.
    Descend,
}

/// A delete of one key, or of a range.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteRange {
    /// The first key.
    pub key: Data,
    /// The key after the last, as in [`Range::range_end`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range_end: Option<Data>,
    /// Whether to return the deleted keys.
    #[serde(default, skip_serializing_if = "is_false")]
    pub prev_kv: bool,
}

/// A transaction: one branch is carried out as a whole.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Txn {
    /// `then` runs if all of these hold, or if there are none.
    #[serde(default)]
    pub compare: Vec<Compare>,
    /// Carried out if all comparisons hold. Put, range, delete_range or txn.
    #[serde(default)]
    pub then: Vec<EtcdOp>,
    /// Carried out otherwise.
    #[serde(default, rename = "else")]
    pub or_else: Vec<EtcdOp>,
}

/// One comparison of a transaction. It holds if it holds for every key of the range; a key that
/// does not exist compares as all zeros, and never by value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "CompareFields")]
pub struct Compare {
    /// The first key.
    pub key: Data,
    /// The key after the last, as in [`Range::range_end`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range_end: Option<Data>,
    /// How the key's side (left) must relate to the target's value (right).
    pub op: Relation,
    /// The field of the key to compare, and the operand.
    #[serde(flatten)]
    pub target: CompareTarget,
}

/// A comparison as the file has it. [`Compare`] flattens its target, so serde could not refuse
/// unknown fields there.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CompareFields {
    key: Data,
    range_end: Option<Data>,
    op: Relation,
    target: Target,
    value: Json,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Target {
    Version,
    Create,
    Mod,
    Value,
    Lease,
}

impl TryFrom<CompareFields> for Compare {
    type Error = serde_json::Error;

    fn try_from(fields: CompareFields) -> Result<Self, serde_json::Error> {
        let CompareFields { key, range_end, op, target, value } = fields;
        let target = match target {
            Target::Version => CompareTarget::Version(serde_json::from_value(value)?),
            Target::Create => CompareTarget::Create(serde_json::from_value(value)?),
            Target::Mod => CompareTarget::Mod(serde_json::from_value(value)?),
            Target::Value => CompareTarget::Value(serde_json::from_value(value)?),
            Target::Lease => CompareTarget::Lease(serde_json::from_value(value)?),
        };
        Ok(Self { key, range_end, op, target })
    }
}

/// How two sides of a comparison must relate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Relation {
    /// Equal.
    #[serde(rename = "=")]
    Equal,
    /// Not equal.
    #[serde(rename = "!=")]
    NotEqual,
    /// The key's side is smaller.
    #[serde(rename = "<")]
    Less,
    /// The key's side is larger.
    #[serde(rename = ">")]
    Greater,
}

/// The field of the key to compare, and the operand.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(tag = "target", content = "value", rename_all = "snake_case")]
pub enum CompareTarget {
    /// The version; 0 for a key that does not exist.
    Version(Version),
    /// The creation revision; 0 for a key that does not exist.
    Create(Revision),
    /// The modification revision; 0 for a key that does not exist.
    Mod(Revision),
    /// The value.
    Value(Data),
    /// The lease; 0 for none.
    Lease(LeaseId),
}

/// A request to create a watch.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Watch {
    /// The first key.
    pub key: Data,
    /// The key after the last, as in [`Range::range_end`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range_end: Option<Data>,
    /// The first revision to report; absent or 0 means all changes after the watch's creation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<Revision>,
    /// Whether events include the key's previous state.
    #[serde(default, skip_serializing_if = "is_false")]
    pub prev_kv: bool,
    /// Whether the server shall send progress notifications.
    #[serde(default, skip_serializing_if = "is_false")]
    pub progress: bool,
    /// Whether the server may split a large response.
    #[serde(default, skip_serializing_if = "is_false")]
    pub fragment: bool,
    /// Kinds of events that are left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub filters: Vec<WatchFilter>,
}

/// A kind of event that a watch leaves out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WatchFilter {
    /// No puts.
    NoPut,
    /// No deletes.
    NoDelete,
}
