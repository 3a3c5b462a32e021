//! The consistency levels that a history can be judged by, with Elle's names.
//! `docs/concepts/transactions.md` defines them; the checker and the verifier each implement them.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use quorate_base::spelling::closest;

/// What transactions may see of each other. Each level implies those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Isolation {
    /// All keys order their writes alike.
    ReadUncommitted,
    /// Transactions read only committed versions.
    ReadCommitted,
    /// A transaction sees all writes of another, or none.
    ReadAtomic,
    /// A transaction that sees another also sees everything that the other one saw.
    Causal,
    /// A transaction reads one snapshot, and concurrent transactions write different keys.
    Snapshot,
    /// Transactions take effect one after another.
    Serializable,
}

/// Which transactions have to take effect before another, whatever they read and write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Precedence {
    /// No constraint.
    Unordered,
    /// The transactions that the same client has completed.
    Session,
    /// The transactions that completed before the other one was invoked.
    RealTime,
}

/// A consistency level, such as `snapshot-isolation`. The default is `strict-serializable`.
///
/// ```
/// use quorate_history::Consistency;
///
/// let level: Consistency = "strong-session-serializable".parse().unwrap();
/// assert!(level.implies(Consistency::SNAPSHOT_ISOLATION));
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Consistency {
    name: &'static str,
    isolation: Isolation,
    precedence: Precedence,
}

use Isolation::{Causal, ReadAtomic, ReadCommitted, ReadUncommitted, Serializable, Snapshot};
use Precedence::{RealTime, Session, Unordered};

const fn level(name: &'static str, isolation: Isolation, precedence: Precedence) -> Consistency {
    Consistency { name, isolation, precedence }
}

impl Consistency {
    /// `read-committed`.
    pub const READ_COMMITTED: Self = Self::new(ReadCommitted, Unordered);
    /// `causal`, which includes the order of sessions.
    pub const CAUSAL: Self = Self::new(Causal, Session);
    /// `snapshot-isolation`.
    pub const SNAPSHOT_ISOLATION: Self = Self::new(Snapshot, Unordered);
    /// `serializable`.
    pub const SERIALIZABLE: Self = Self::new(Serializable, Unordered);
    /// `strict-serializable`.
    pub const STRICT_SERIALIZABLE: Self = Self::new(Serializable, RealTime);
    /// `sequential`: the name of `strong-session-serializable` for single operations.
    pub const SEQUENTIAL: Self = level("sequential", Serializable, Session);
    /// `linearizable`: the name of `strict-serializable` for single operations.
    pub const LINEARIZABLE: Self = level("linearizable", Serializable, RealTime);

    /// The levels that differ in meaning. Each comes after those that it implies.
    pub const DISTINCT: &[Self] = &[
        level("read-uncommitted", ReadUncommitted, Unordered),
        level("strong-session-read-uncommitted", ReadUncommitted, Session),
        level("strong-read-uncommitted", ReadUncommitted, RealTime),
        level("read-committed", ReadCommitted, Unordered),
        level("strong-session-read-committed", ReadCommitted, Session),
        level("strong-read-committed", ReadCommitted, RealTime),
        level("read-atomic", ReadAtomic, Unordered),
        level("strong-session-read-atomic", ReadAtomic, Session),
        level("strong-read-atomic", ReadAtomic, RealTime),
        level("causal-cerone", Causal, Unordered),
        level("causal", Causal, Session),
        level("strong-causal", Causal, RealTime),
        level("snapshot-isolation", Snapshot, Unordered),
        level("strong-session-snapshot-isolation", Snapshot, Session),
        level("strong-snapshot-isolation", Snapshot, RealTime),
        level("serializable", Serializable, Unordered),
        level("strong-session-serializable", Serializable, Session),
        level("strict-serializable", Serializable, RealTime),
    ];

    /// Adya's repeatable read differs from serializability only in predicates, which histories do
    /// not have.
    const SYNONYMS: &[Self] = &[
        level("repeatable-read", Serializable, Unordered),
        level("strong-session-repeatable-read", Serializable, Session),
        level("strong-repeatable-read", Serializable, RealTime),
        level("strong-session-causal", Causal, Session),
        level("strong-serializable", Serializable, RealTime),
        Self::SEQUENTIAL,
        Self::LINEARIZABLE,
    ];

    /// The level with these two parts, under its usual name.
    #[must_use]
    pub const fn new(isolation: Isolation, precedence: Precedence) -> Self {
        Self::DISTINCT[3 * isolation as usize + precedence as usize]
    }

    /// Every level under each of its names.
    pub fn all() -> impl Iterator<Item = Self> + Clone {
        Self::DISTINCT.iter().chain(Self::SYNONYMS).copied()
    }

    /// The name on the command line and in files.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.name
    }

    /// What transactions may see of each other.
    #[must_use]
    pub const fn isolation(self) -> Isolation {
        self.isolation
    }

    /// Which transactions have to take effect before another.
    #[must_use]
    pub const fn precedence(self) -> Precedence {
        self.precedence
    }

    /// Whether this level promises all that `other` does.
    #[must_use]
    pub fn implies(self, other: Self) -> bool {
        self.isolation >= other.isolation && self.precedence >= other.precedence
    }

    /// Whether this is strict serializability, under any of its names.
    #[must_use]
    pub fn is_strict(self) -> bool {
        self.implies(Self::STRICT_SERIALIZABLE)
    }
}

impl Default for Consistency {
    fn default() -> Self {
        Self::STRICT_SERIALIZABLE
    }
}

impl fmt::Display for Consistency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}

impl fmt::Debug for Consistency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}

/// Also reads Clojure's `:read-committed` and SQL's `READ COMMITTED`.
impl FromStr for Consistency {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.trim().trim_start_matches(':').to_lowercase().replace([' ', '_'], "-");
        Self::all().find(|level| level.name == name).ok_or_else(|| {
            let remedy = match closest(&name, Self::all().map(Self::name)) {
                Some(similar) => format!("did you mean {similar}?"),
                None => "use read-uncommitted, read-committed, read-atomic, causal, repeatable-read, \
                    snapshot-isolation or serializable, alone or after strong-session- or strong-; or \
                    strict-serializable, sequential or linearizable"
                    .to_owned(),
            };
            format!("{text:?} is not a consistency level: {remedy}")
        })
    }
}

impl Serialize for Consistency {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name)
    }
}

impl<'de> Deserialize<'de> for Consistency {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_level_is_found_by_its_parts_and_by_its_name() {
        for &level in Consistency::DISTINCT {
            assert_eq!(Consistency::new(level.isolation, level.precedence), level);
        }
        for level in Consistency::all() {
            assert_eq!(level.name.parse(), Ok(level));
        }
        assert_eq!("READ COMMITTED".parse(), Ok(Consistency::READ_COMMITTED));
        let error = "serialisable".parse::<Consistency>().unwrap_err();
        assert!(error.ends_with("did you mean serializable?"), "{error}");
    }
}
