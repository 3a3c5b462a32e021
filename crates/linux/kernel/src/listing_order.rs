//! The order in which directories are listed. POSIX promises none.
//!
//! ext4 lists by a hash whose seed differs between disks. But no real file system reorders a
//! directory that nobody has changed. So a directory keeps the order of its first listing, and one
//! that was listed before a checkpoint varies only at a new start. `/proc`, `/sys` and `/dev` are
//! always sorted.

use std::collections::BTreeMap;

use quorate_world::{NoiseSeed, Stream};
use serde::{Deserialize, Serialize};

/// Each is an order of the names alone, so no entry moves when others come and go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ListingOrder {
    #[default]
    Sorted,
    Reversed,
    /// By a hash of the paths with this seed, so two directories with the same names differ.
    Hashed(u32),
    /// For experiments: the names that come first in some directories. All others are sorted.
    Given(BTreeMap<String, Vec<String>>),
}

impl ListingOrder {
    pub fn is_sorted(&self) -> bool {
        *self == ListingOrder::Sorted
    }

    /// Reorders the sorted entries of the directory at a path.
    pub(crate) fn arrange<T>(&self, path: &str, entries: &mut [T], name_of: impl Fn(&T) -> String) {
        match self {
            ListingOrder::Sorted => {}
            ListingOrder::Reversed => entries.reverse(),
            ListingOrder::Hashed(seed) => entries.sort_by_cached_key(|entry| {
                let key = format!("{path}/{}", name_of(entry));
                Stream::new(NoiseSeed((*seed).into()), &key, 0, 0).next_u64()
            }),
            ListingOrder::Given(lists) => {
                let ranks = BTreeMap::from_iter(lists.get(path).into_iter().flatten().zip(0..));
                entries
                    .sort_by_cached_key(|it| ranks.get(&name_of(it)).copied().unwrap_or(u32::MAX));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_directories_with_the_same_names_have_orders_of_their_own() {
        let listed = |path| {
            let mut names = Vec::from_iter('a'..='z');
            ListingOrder::Hashed(1).arrange(path, &mut names, char::to_string);
            names
        };
        assert_eq!(listed("/one"), listed("/one"));
        assert_ne!(listed("/one"), listed("/other"));
    }
}
