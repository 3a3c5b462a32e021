//! The short form in which the tables of a scenario are declared.

use crate::engine::Nanos;

/// Defines a table in which every field has a default. After `=>` comes the function that reads a
/// field, if its type does not.
macro_rules! table {
    ($(#[$meta:meta])* $table:ident {
        $($(#[$doc:meta])* $field:ident: $type:ty = $default:expr $(=> $read:literal)?,)+
    }) => {
        #[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        #[serde(deny_unknown_fields, default)]
        $(#[$meta])*
        pub(crate) struct $table {
            $($(#[$doc])* $(#[serde(deserialize_with = $read)])? pub(crate) $field: $type,)+
        }

        impl Default for $table {
            fn default() -> $table {
                $table { $($field: $default,)+ }
            }
        }
    };
}

pub(super) use table;

pub(super) const fn ms(n: u64) -> Nanos {
    Nanos::from_millis(n)
}
