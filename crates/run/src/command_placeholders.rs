//! The placeholders in a cluster file's commands, such as `{address}`.
//!
//! Other braces are the shell's or the program's and stay as they are: `${HOME}`, `{"a": 1}`,
//! `{ print }`.

use std::collections::BTreeMap;

use quorate_linux::DATA_DIRECTORY;

use crate::plan::{Machine, NodePlan};

const EACH_PREFIX: &str = "each:";
/// The names that every command may use.
pub(crate) const NAMES: [&str; 9] =
    ["id", "name", "address", "addresses", "count", "data", "start", "seed", "quorate"];

/// The values of the placeholders.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Values<'a> {
    pub(crate) machine: Machine,
    pub(crate) nodes: &'a [NodePlan],
    /// How often the command was started before.
    pub(crate) start: u32,
    pub(crate) seed: u64,
    /// The path of the program that runs.
    pub(crate) quorate: &'a str,
    pub(crate) variables: &'a BTreeMap<String, String>,
    /// Whether the values of `variables` may have placeholders themselves.
    pub(crate) expands_variables: bool,
}

impl Values<'_> {
    /// Replaces the placeholders. The error is the name of one that is unknown.
    pub(crate) fn expand(self, template: &str) -> Result<String, String> {
        let (mut text, mut rest) = (String::new(), template);
        while let Some((before, after)) = rest.split_once('{') {
            text.push_str(before);
            match inside_braces(after)
                .filter(|inside| !before.ends_with('$') && self.is_placeholder(inside))
            {
                Some(inside) => {
                    text.push_str(&self.value(inside)?);
                    rest = &after[inside.len() + 1..];
                }
                None => {
                    text.push('{');
                    rest = after;
                }
            }
        }
        Ok(text + rest)
    }

    fn is_placeholder(self, inside: &str) -> bool {
        let (group, name) = split_group(inside);
        // Only a cluster with groups can have meant one, rightly or not.
        let is_group = self.members(group).next().is_some()
            || NAMES.contains(&name) && self.nodes.iter().any(|node| node.group.is_some());
        let is_list = name == "addresses" || name.starts_with(EACH_PREFIX);
        is_list || is_name(name) && (group.is_none() || is_group)
    }

    /// The nodes of a group, or else all.
    fn members(self, group: Option<&str>) -> impl Iterator<Item = Machine> {
        let nodes = self.nodes.iter().zip(0..);
        let members = nodes.filter(move |(it, _)| group.is_none() || it.group.as_deref() == group);
        members.map(|(_, id)| Machine::Node(id))
    }

    fn value(self, whole: &str) -> Result<String, String> {
        let (group, name) = split_group(whole);
        let first = self.members(group).next().ok_or(whole)?;
        let each = |template: &str| {
            let each =
                self.members(group).map(|machine| Values { machine, ..self }.expand(template));
            Ok(each.collect::<Result<Vec<_>, String>>()?.join(","))
        };
        match (name, name.strip_prefix(EACH_PREFIX)) {
            (_, Some(template)) => each(template),
            ("addresses", _) => each("{address}"),
            ("count", _) => Ok(self.members(group).count().to_string()),
            ("address" | "name", _) if group.is_some() => {
                Values { machine: first, ..self }.own_value(name)
            }
            _ => self.own_value(whole),
        }
    }

    fn own_value(self, name: &str) -> Result<String, String> {
        Ok(match name {
            "id" => match self.machine {
                Machine::Client(id) => id.to_string(),
                Machine::Node(id) => {
                    let (before, rest) = self.nodes.split_at(id as usize);
                    before.iter().filter(|it| it.group == rest[0].group).count().to_string()
                }
            },
            "name" => self.machine.name(self.nodes),
            "address" => self.machine.address().to_string(),
            "data" => DATA_DIRECTORY.to_owned(),
            "start" => self.start.to_string(),
            "seed" => self.seed.to_string(),
            "quorate" => format!("'{}'", self.quorate.replace('\'', r"'\''")),
            _ if self.expands_variables => {
                // A value that leads back to its own name ends as an unknown one.
                let mut others = self.variables.clone();
                let value = others.remove(name).ok_or(name)?;
                Values { variables: &others, ..self }.expand(&value)?
            }
            _ => self.variables.get(name).cloned().ok_or(name)?,
        })
    }
}

pub(crate) fn is_name(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_lowercase())
        && text.chars().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '_')
}

pub(crate) fn is_host_name(text: &str) -> bool {
    is_name(&text.replace('-', "_")) && text.len() < 64
}

/// Takes `GROUP.NAME` apart.
fn split_group(inside: &str) -> (Option<&str>, &str) {
    match inside.split_once('.') {
        Some((group, name)) if is_host_name(group) => (Some(group), name),
        _ => (None, inside),
    }
}

/// The text up to the brace that closes the one before `after`.
fn inside_braces(after: &str) -> Option<&str> {
    let mut depth = 1;
    let closes = |character: char| {
        depth += i32::from(character == '{') - i32::from(character == '}');
        depth == 0
    };
    after.find(closes).map(|end| &after[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expand(template: &str) -> Result<String, String> {
        expand_among(&[None; 3], template)
    }

    fn expand_among(groups: &[Option<&str>], template: &str) -> Result<String, String> {
        let node = |group: &Option<&str>| NodePlan {
            group: group.map(str::to_owned),
            ..NodePlan::default()
        };
        let nodes = &Vec::from_iter(groups.iter().map(node));
        let variables =
            [("size", "7"), ("log", "{data}/{name}-{size}"), ("a", "{b}"), ("b", "{a}")];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let quorate = "/it's/quorate";
        Values {
            machine: Machine::Node(1),
            nodes,
            start: 2,
            seed: 9,
            quorate,
            variables: &variables,
            expands_variables: true,
        }
        .expand(template)
    }

    #[test]
    fn placeholders_are_replaced() {
        assert_eq!(expand("{name} {id} {address} {start} {size}").unwrap(), "n1 1 10.0.0.2 2 7");
        assert_eq!(expand("{addresses}").unwrap(), "10.0.0.1,10.0.0.2,10.0.0.3");
        assert_eq!(expand("{each:{name}=:{size}} {id}").unwrap(), "n0=:7,n1=:7,n2=:7 1");
        assert_eq!(expand("{quorate}").unwrap(), r"'/it'\''s/quorate'");
    }

    #[test]
    fn a_group_has_its_own_numbers_and_addresses() {
        let expand = |template| expand_among(&[Some("db"), Some("web"), Some("web")], template);
        assert_eq!(expand("{id} {web.count} {count} {db.address}").unwrap(), "0 2 3 10.0.0.1");
        assert_eq!(expand("{web.each:{id}@{address}}").unwrap(), "0@10.0.0.2,1@10.0.0.3");
        assert_eq!(expand("{self.size}").unwrap(), "{self.size}");
        assert_eq!(expand("{dbb.address}"), Err("dbb.address".to_owned()));
        assert_eq!(expand("{wep.addresses}"), Err("wep.addresses".to_owned()));
        assert_eq!(expand("{web.adress}"), Err("web.adress".to_owned()));
    }

    #[test]
    fn a_variable_may_have_placeholders_but_not_itself() {
        assert_eq!(expand("{log}").unwrap(), "/quorate/data/n1-7");
        assert_eq!(expand("{a}"), Err("a".to_owned()));
    }

    #[test]
    fn other_braces_stay() {
        assert_eq!(
            expand(r#"${home} {"id": {id}} { print } {} {"#).unwrap(),
            r#"${home} {"id": 1} { print } {} {"#
        );
    }

    #[test]
    fn an_unknown_name_is_an_error() {
        assert_eq!(expand("{each:{adress}}"), Err("adress".to_owned()));
    }
}
