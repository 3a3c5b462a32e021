//! The placeholders in a cluster file's commands, such as `{address}`.
//!
//! Other braces are the shell's or the program's and stay as they are: `${HOME}`, `{"a": 1}`,
//! `{print}`, `%{http_code}`. `{literal_id}` gives a command the text `{id}`.

use std::collections::BTreeMap;

use quorate_base::user_text::single_quoted;
use quorate_linux::DATA_DIRECTORY;

use super::{Machine, NodePlan};

const EACH_PREFIX: &str = "each:";
/// Files of earlier versions keep their meaning, since those refused such a name unless `[vary]` had
/// it. Doubled braces and a backslash already had a meaning there.
pub(crate) const LITERAL_PREFIX: &str = "literal_";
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
    /// Their values may have placeholders themselves.
    pub(crate) variables: &'a BTreeMap<String, String>,
}

/// A pair of braces in a text.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Braces<'a> {
    pub(crate) text: &'a str,
    /// The offset of the first brace.
    start: usize,
    pub(crate) inside: &'a str,
}

impl<'a> Braces<'a> {
    /// Each pair comes before those within it.
    pub(crate) fn all_in(text: &'a str) -> impl Iterator<Item = Braces<'a>> {
        text.match_indices('{').filter_map(move |(start, _)| {
            Some(Braces { text, start, inside: inside_braces(&text[start + 1..])? })
        })
    }

    pub(crate) fn before(self) -> &'a str {
        &self.text[..self.start]
    }

    pub(crate) fn after(self) -> &'a str {
        &self.text[self.end()..]
    }

    fn end(self) -> usize {
        self.start + self.inside.len() + 2
    }

    pub(crate) fn is_doubled(self) -> bool {
        self.before().ends_with('{') && self.after().starts_with('}')
    }

    /// Whether they belong to the command even around a placeholder's name: as a variable of the
    /// shell, of curl's formats, or of a Python program that has one of this name.
    pub(crate) fn is_the_commands(self) -> bool {
        self.before().ends_with(['$', '%'])
            || self.is_in_f_string() && is_variable_in(self.text, self.inside)
    }

    fn is_in_f_string(self) -> bool {
        let Some(quote) = self.before().rfind(['"', '\'']) else { return false };
        let prefix = self.text[..quote].trim_end_matches(['"', '\\']);
        prefix
            .strip_suffix('f')
            .is_some_and(|rest| rest.ends_with(|it: char| " \n(=,+[".contains(it)))
    }
}

/// Whether a command, or a program within it, gives a variable of this name a value.
pub(crate) fn is_variable_in(text: &str, name: &str) -> bool {
    let is_of_word = |it: char| it.is_alphanumeric() || "_-./{".contains(it);
    text.match_indices(name).any(|(start, _)| {
        let before = &text[..start];
        let after = &text[start + name.len()..];
        if before.ends_with(is_of_word) || after.starts_with(is_of_word) {
            return false;
        }
        // `id={id}` labels or keeps the placeholder's value, and `==` compares.
        let value = after.trim_start().strip_prefix('=');
        let is_assigned = value.is_some_and(|it| !it.starts_with(['=', '{']));
        let mut earlier = before.rsplit([';', '\n']).next().unwrap_or_default().split_whitespace();
        let binds = |word: &str| ["for", "read", "as", "def", "lambda", "import"].contains(&word);
        // Only a list of names or some options may stand between the keyword and the name.
        let keyword = earlier.rfind(|word| !word.ends_with(',') && !word.starts_with('-'));
        is_assigned || keyword.is_some_and(|it| binds(it.trim_start_matches(['"', '\''])))
    })
}

impl Values<'_> {
    /// Replaces the placeholders. The error is the name of one that is part of its own value.
    pub(crate) fn expand(self, template: &str) -> Result<String, String> {
        self.expand_within(template, &[])
    }

    /// The template is part of the values of the `outer` variables.
    fn expand_within(self, template: &str, outer: &[&str]) -> Result<String, String> {
        let mut text = String::new();
        let mut done = 0;
        for braces in Braces::all_in(template) {
            let value = match self.literal(braces.inside) {
                _ if braces.start < done || braces.is_the_commands() => continue,
                Some(literal) => format!("{{{literal}}}"),
                None if self.knows(braces.inside) => self.value(braces.inside, outer)?,
                None => continue,
            };
            text += &template[done..braces.start];
            text += &value;
            done = braces.end();
        }
        Ok(text + &template[done..])
    }

    /// The word that is to stay in its braces, if this asks for that.
    pub(crate) fn literal(self, inside: &str) -> Option<&str> {
        let word = inside.strip_prefix(LITERAL_PREFIX)?;
        (self.resembles_placeholder(inside) && !self.knows(inside)).then_some(word)
    }

    /// Whether this is a placeholder when it stands in braces.
    pub(crate) fn knows(self, inside: &str) -> bool {
        let (group, name) = split_group(inside);
        let is_known = match group {
            Some(_) => ["address", "addresses", "count", "name"].contains(&name),
            None => NAMES.contains(&name) || self.variables.contains_key(name),
        };
        (is_known || name.starts_with(EACH_PREFIX)) && self.members(group).next().is_some()
    }

    /// Whether this has the form of a placeholder, known or not.
    pub(crate) fn resembles_placeholder(self, inside: &str) -> bool {
        let (group, name) = split_group(inside);
        // Programs have such as `{order.customer.name}` of their own.
        if group.is_some_and(|it| it.contains('.')) && self.members(group).next().is_none() {
            return false;
        }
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

    fn value(self, whole: &str, outer: &[&str]) -> Result<String, String> {
        let (group, name) = split_group(whole);
        let first = self.members(group).next().ok_or(whole)?;
        let each = |template: &str| {
            let each = self
                .members(group)
                .map(|machine| Values { machine, ..self }.expand_within(template, outer));
            Ok(each.collect::<Result<Vec<_>, String>>()?.join(","))
        };
        match (name, name.strip_prefix(EACH_PREFIX)) {
            (_, Some(template)) => each(template),
            ("addresses", _) => each("{address}"),
            ("count", _) => Ok(self.members(group).count().to_string()),
            ("address" | "name", _) if group.is_some() => {
                Values { machine: first, ..self }.own_value(name, outer)
            }
            _ => self.own_value(whole, outer),
        }
    }

    fn own_value(self, name: &str, outer: &[&str]) -> Result<String, String> {
        Ok(match name {
            "id" => match self.machine {
                Machine::Client(id) => id.to_string(),
                Machine::Node(id) => {
                    let (before, rest) = self.nodes.split_at(id as usize);
                    before.iter().filter(|it| it.group == rest[0].group).count().to_string()
                }
            },
            "name" => self.machine.name(self.nodes),
            "address" => self.machine.address(self.nodes).to_string(),
            "data" => DATA_DIRECTORY.to_owned(),
            "start" => self.start.to_string(),
            "seed" => self.seed.to_string(),
            "quorate" => single_quoted(self.quorate),
            _ if outer.contains(&name) => return Err(name.to_owned()),
            _ => self.expand_within(&self.variables[name], &[outer, &[name]].concat())?,
        })
    }
}

pub(crate) fn is_name(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_lowercase())
        && text.chars().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '_')
}

pub(crate) fn is_host_name(text: &str) -> bool {
    is_name(&text.replace(['-', '.'], "_"))
        && !text.split('.').any(str::is_empty)
        && text.len() < 64
}

/// Takes `GROUP.NAME` apart. The group may have dots, and so may a template behind a colon.
fn split_group(inside: &str) -> (Option<&str>, &str) {
    let head = inside.split(':').next().unwrap_or(inside);
    match head.rsplit_once('.') {
        Some((group, _)) if is_host_name(group) => (Some(group), &inside[group.len() + 1..]),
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
    fn a_literal_gives_a_word_in_braces() {
        assert_eq!(expand("/rooms/{literal_id}/{id}").unwrap(), "/rooms/{id}/1");
        assert_eq!(expand("{each:{literal_size}}").unwrap(), "{size},{size},{size}");
        assert_eq!(
            expand("{literal_literal_id} {literal_a: 1}").unwrap(),
            "{literal_id} {literal_a: 1}"
        );
        let groups = [Some("db"), Some("db")];
        assert_eq!(expand_among(&groups, "{literal_db.count}").unwrap(), "{db.count}");
    }

    #[test]
    fn the_braces_of_other_programs_stay() {
        for command in [
            "curl -w '%{http_code} %{size}'",
            "awk '{print} {n++} END {exit}'",
            "jq '{key, value} | {total}'",
            "find . -exec rm {} + ; echo ${data} {a,b} {1..3}",
            "tool --format '{{range .Items}}{{.Name}}{{end}}'",
            r#"python3 -c 'for id in range(3): count = 2; print(f"id={id} {count} {other}")'"#,
        ] {
            assert_eq!(expand(command).unwrap(), command);
        }
        let script = r#"python3 -c 'print(f"id={id} in {data}")'"#;
        assert_eq!(expand(script).unwrap(), r#"python3 -c 'print(f"id=1 in /quorate/data")'"#);
    }
}
