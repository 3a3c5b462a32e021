//! Newtypes for the ids and numbers of a history. The checker defines their meaning.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{Error, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

/// Reads an integer, even if a spreadsheet or a script has appended `.0`.
pub fn whole<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: TryFrom<u64> + TryFrom<i64>,
{
    deserializer.deserialize_u64(Whole(PhantomData))
}

struct Whole<T>(PhantomData<T>);

impl<T: TryFrom<u64> + TryFrom<i64>> Visitor<'_> for Whole<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a whole number")
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<T, E> {
        T::try_from(number).map_err(|_| E::invalid_value(Unexpected::Unsigned(number), &self))
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<T, E> {
        T::try_from(number).map_err(|_| E::invalid_value(Unexpected::Signed(number), &self))
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<T, E> {
        match as_whole(number).map(T::try_from) {
            Some(Ok(number)) => Ok(number),
            _ => Err(E::invalid_value(Unexpected::Float(number), &self)),
        }
    }
}

/// Converts a float without a fraction to an integer, if it is small enough to be exact.
pub fn as_whole(number: f64) -> Option<i64> {
    const MAX_EXACT_FLOAT: f64 = (1_u64 << 53) as f64;
    (number.fract() == 0.0 && number.abs() <= MAX_EXACT_FLOAT).then_some(number as i64)
}

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(
            Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize,
        )]
        #[serde(transparent)]
        pub struct $name(pub $inner);

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                whole(deserializer).map(Self)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl From<$inner> for $name {
            fn from(number: $inner) -> Self {
                Self(number)
            }
        }
    };
}

number! {
    /// A moment on the one global clock of a history, in nanoseconds.
    Time(u64)
}
number! {
    /// A client. It issues operations one after another, and has at most one open.
    ClientId(u64)
}
number! {
    /// An operation's unique id, which its invocation and its completion share.
    OperationId(u64)
}
number! {
    /// A revision of an etcd store. An empty store is at 1.
    Revision(u64)
}
number! {
    /// How often a key was written in its current generation: 1 when it was just created.
    Version(u64)
}
number! {
    /// A lease. 0 stands for none.
    LeaseId(i64)
}
number! {
    /// The member of a cluster that answered.
    MemberId(u64)
}
number! {
    /// The Raft term in which a member answered.
    Term(u64)
}
