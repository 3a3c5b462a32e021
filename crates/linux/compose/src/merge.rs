//! The rules by which a later definition changes an earlier one. Both have their long forms.

use std::collections::BTreeMap;
use std::mem::take;

use crate::keys::EXTENSION;
use crate::tree::{Entry, Node, Tag, Value};

/// Merges `later` into `base`, both at `path`. Its tags stay, since a service's apply both to the
/// one that it extends and to earlier files.
pub(crate) fn merge(base: &mut Node, later: Node, path: &[&str]) {
    if later.tag.is_some() || is_replaced(path, &later) {
        *base = later;
        return;
    }
    match (&mut base.value, later.value) {
        (_, Value::Null) => {}
        (Value::List(items), Value::List(mut further)) => {
            if let ["networks", _, "ipam", "config"] = path {
                // Only the subnets that the later definition names stay.
                items.retain(|pool| {
                    further.iter().any(|other| other.get("subnet") == pool.get("subnet"))
                });
            }
            further.retain(|item| !items.contains(item));
            items.extend(further);
        }
        (Value::Map(entries), Value::Map(further)) => {
            for entry in further {
                merge_entry(entries, entry, path);
            }
        }
        (_, value) => *base = Node { value, ..later },
    }
}

fn merge_entry(entries: &mut Vec<Entry>, later: Entry, path: &[&str]) {
    match entries.iter_mut().find(|entry| entry.key == later.key) {
        Some(entry) => {
            entry.place = later.place;
            merge(&mut entry.node, later.node, &[path, &[&later.key]].concat());
        }
        None => entries.push(later),
    }
}

fn is_replaced(path: &[&str], later: &Node) -> bool {
    match path {
        ["services", _, "command" | "entrypoint"]
        | ["services", _, "healthcheck", "test"]
        | ["services", _, "environment", _]
        | ["services", _, "build", "args", _]
        | ["secrets" | "configs", _, "environment"] => true,
        // Its lists are commands and ranges, to which nothing can be appended.
        [EXTENSION, ..] | ["services", _, EXTENSION, ..] => matches!(later.value, Value::List(_)),
        _ => false,
    }
}

/// Ends a merge: removes the tags, what `!reset` has marked, and items that later ones replace.
pub(crate) fn finish(node: &mut Node, path: &[&str]) {
    node.tag = None;
    match &mut node.value {
        Value::Map(entries) => {
            entries.retain(|entry| entry.node.tag != Some(Tag::Reset));
            for entry in entries {
                finish(&mut entry.node, &[path, &[&entry.key]].concat());
            }
        }
        Value::List(items) => {
            let mut indexes = BTreeMap::new();
            for mut item in take(items) {
                finish(&mut item, &[path, &["*"]].concat());
                let end = items.len();
                let index =
                    identity(&item, path).map_or(end, |key| *indexes.entry(key).or_insert(end));
                match (items.get_mut(index), path) {
                    (Some(earlier), ["networks", ..]) => merge(earlier, item, path),
                    (Some(earlier), _) => *earlier = item,
                    (None, _) => items.push(item),
                }
            }
        }
        _ => {}
    }
}

/// What no two items of the list at `path` have in common.
fn identity(item: &Node, path: &[&str]) -> Option<String> {
    let key = match path {
        ["services", _, "volumes" | "secrets" | "configs"] => item.get("target")?,
        ["services", _, "env_file"] => item.get("path")?,
        ["networks", _, "ipam", "config"] => item.get("subnet")?,
        ["services", _, "tmpfs"] => return item.text().ok()?.split(':').next().map(str::to_owned),
        ["services", _, "cap_add" | "cap_drop" | "group_add" | "links" | "volumes_from"]
        | ["services", _, "networks", _, "aliases"] => item,
        _ => return None,
    };
    key.text().ok()
}
