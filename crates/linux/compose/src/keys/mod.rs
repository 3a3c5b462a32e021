//! Refuses unknown keys, and reports those that are not simulated.
//!
//! The first holds for each document. The second holds only for what is left after merging and
//! profiles, so that a further file can take a key away.

mod table;

use std::collections::BTreeMap;

use self::table::{SECTIONS, Section, Treatment, USUAL_VALUES};
use crate::files::Context;
use crate::problem::{Problem, Result, suggest};
use crate::tree::{Entry, Node, Value};

pub(crate) const EXTENSION: &str = "x-quorate";

/// Checks that the specification has each key within `node`, which is at `path`.
pub(crate) fn check_known(node: &Node, path: &str) -> Result<()> {
    walk(node, path, &mut |entry, path, section| {
        let is_known = match entry.key.starts_with("x-") {
            true if entry.key == EXTENSION => ["", "services.*"].contains(&path),
            true => true,
            false => treatment(section, &entry.key).is_some(),
        };
        if is_known { Ok(true) } else { Err(unknown(entry, path, section)) }
    })
}

/// Warns of or refuses the keys of a service, a volume or the like, which is defined under `kind`.
pub(crate) fn report_unsimulated(
    kind: &str,
    definition: &Entry,
    context: &mut Context,
) -> Result<()> {
    let root = format!("{kind}.*");
    walk(&definition.node, &root, &mut |entry, path, section| {
        let path = join(path, &entry.key);
        let key = &path[root.len() + 1..];
        let owner = kind.trim_end_matches('s');
        let what = format!("`{key}` of the {owner} `{}` is not simulated", definition.key);
        match treatment(section, &entry.key) {
            Some(Treatment::Read) => return Ok(true),
            None | Some(Treatment::NoEffect) => {}
            _ if is_usual(&path, &entry.node) => {}
            Some(Treatment::Warned(instead)) => context.warn(&entry.place, what, instead),
            Some(Treatment::Refused(remedy)) => return Err(entry.place.problem(what, remedy)),
        }
        Ok(false)
    })
}

/// The keys of a service that no program of a run can see, with their values as JSON.
pub(crate) fn unsimulated_in_service(definition: &Node) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    _ = walk(definition, "services.*", &mut |entry, path, section| {
        let treatment = treatment(section, &entry.key);
        if matches!(treatment, Some(Treatment::NoEffect | Treatment::Warned(_))) {
            all.insert(join(path, &entry.key), serde_json::json!(entry.node).to_string());
        }
        // Compose leaves `build` out of a service's hash.
        Ok(matches!(treatment, Some(Treatment::Read)) && entry.key != "build")
    });
    all
}

/// Other extensions are ignored, so a misspelling of ours would lose all its settings unnoticed.
pub(crate) fn extension(node: &Node, context: &mut Context) -> Result<Option<Node>> {
    if node.entry(EXTENSION).is_none() {
        for entry in node.entries()? {
            let name = entry.key.to_lowercase();
            let name = name.trim_start_matches("x-");
            if quorate_base::spelling::closest(name, ["quorate"].into_iter()).is_some() {
                let what = format!("`{}` is ignored", entry.key);
                context.warn(&entry.place, what, &format!("did you mean `{EXTENSION}`?"));
            }
        }
    }
    Ok(node.get(EXTENSION).cloned())
}

/// Visits the keys of each mapping that has a section. `visit` says whether to look into the value.
fn walk(
    node: &Node,
    path: &str,
    visit: &mut impl FnMut(&Entry, &str, &Section) -> Result<bool>,
) -> Result<()> {
    let entries = match &node.value {
        Value::Map(entries) => entries,
        Value::List(items) => return items.iter().try_for_each(|item| walk(item, path, visit)),
        _ => return Ok(()),
    };
    let section = SECTIONS.iter().find(|section| section.paths.contains(&path));
    for entry in entries {
        match section {
            None => walk(&entry.node, &join(path, "*"), visit)?,
            Some(section) if visit(entry, path, section)? => {
                walk(&entry.node, &join(path, &entry.key), visit)?
            }
            Some(_) => {}
        }
    }
    Ok(())
}

fn join(path: &str, key: &str) -> String {
    if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") }
}

fn treatment(section: &Section, key: &str) -> Option<Treatment> {
    let row = section.rows.iter().find(|(keys, _)| keys.split(' ').any(|known| known == key));
    row.map(|(_, treatment)| *treatment)
}

fn is_usual(path: &str, node: &Node) -> bool {
    match &node.value {
        Value::List(items) => items.is_empty(),
        Value::Map(entries) => entries.is_empty(),
        _ => {
            let text = node.text().unwrap_or_default();
            let usual = USUAL_VALUES.iter().filter(|(known, _)| *known == path);
            text.is_empty()
                || usual.flat_map(|(_, values)| values.split(' ')).any(|value| value == text)
        }
    }
}

fn unknown(entry: &Entry, path: &str, section: &Section) -> Problem {
    let key = &entry.key;
    let home = SECTIONS.iter().find(|section| treatment(section, key).is_some());
    let otherwise = match home {
        _ if entry.node.get("image").or(entry.node.get("build")).is_some() => {
            "put a service directly under `services`".to_owned()
        }
        Some(home) => {
            format!("check its indentation, since it is a key {}", describe(home.paths[0]))
        }
        None => "remove it, or begin a key of your own with `x-`".to_owned(),
    };
    let known = section.rows.iter().flat_map(|(keys, _)| keys.split(' ')).chain([EXTENSION]);
    let remedy = match key == EXTENSION {
        true => "put it at the top level or directly in a service".to_owned(),
        false => suggest(&key.to_lowercase(), known, &otherwise),
    };
    entry.place.problem(format!("there is no key `{key}` {}", describe(path)), remedy)
}

fn describe(path: &str) -> String {
    match path.split_once(".*") {
        None if path.is_empty() => "at the top level".to_owned(),
        None => format!("in `{path}`"),
        Some((kind, "")) => format!("in a {}", kind.trim_end_matches('s')),
        Some((_, inner)) => format!("in `{}`", inner.trim_matches(['.', '*'])),
    }
}
