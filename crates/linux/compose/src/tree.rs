//! A YAML value in which each key and each value knows its place.

use serde::{Serialize, Serializer};

use crate::problem::{Place, Problem, Result, suggest};

/// It serializes as its plain value.
#[derive(Clone, Debug, Default)]
pub struct Node {
    pub place: Place,
    pub value: Value,
    pub(crate) tag: Option<Tag>,
    /// Whether it is a scalar without quotes, whose type follows from its text.
    pub(crate) is_plain: bool,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub enum Value {
    #[default]
    Null,
    Bool(bool),
    Integer(i64),
    Float(f64),
    String(String),
    List(Vec<Node>),
    /// In the order of the files. No key is there twice.
    Map(Vec<Entry>),
}

#[derive(Clone, Debug)]
pub struct Entry {
    pub key: String,
    /// Where the key is.
    pub place: Place,
    pub node: Node,
}

/// What a value does to the one that it would be merged with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tag {
    Reset,
    Override,
}

impl Node {
    /// The value of a key, unless that is null.
    pub fn get(&self, key: &str) -> Option<&Node> {
        self.entry(key).map(|entry| &entry.node).filter(|node| !node.is_null())
    }

    /// Where a key such as `a.b` or `list.0.c` is, or else the nearest key above it.
    pub fn place_of(&self, path: &str) -> Option<&Place> {
        let (first, rest) = path.split_once('.').unwrap_or((path, ""));
        let (place, node) = match &self.value {
            Value::List(items) => {
                items.get(first.parse::<usize>().ok()?).map(|item| (&item.place, item))?
            }
            _ => self.entry(first).map(|entry| (&entry.place, &entry.node))?,
        };
        node.place_of(rest).or(Some(place))
    }

    pub(crate) fn new(place: &Place, value: Value) -> Node {
        Node { place: place.clone(), value, ..Node::default() }
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    pub(crate) fn entry(&self, key: &str) -> Option<&Entry> {
        let Value::Map(entries) = &self.value else { return None };
        entries.iter().find(|entry| entry.key == key)
    }

    /// The value at a path of keys such as `deploy.replicas`.
    pub(crate) fn at(&self, path: &str) -> Option<&Node> {
        path.split('.').try_fold(self, Node::get)
    }

    pub(crate) fn get_mut(&mut self, key: &str) -> Option<&mut Node> {
        let Value::Map(entries) = &mut self.value else { return None };
        let entry = entries.iter_mut().find(|entry| entry.key == key)?;
        Some(&mut entry.node).filter(|node| !node.is_null())
    }

    /// The items of a list, or the values of a mapping.
    pub(crate) fn children_mut(&mut self) -> Vec<&mut Node> {
        match &mut self.value {
            Value::List(items) => items.iter_mut().collect(),
            Value::Map(entries) => entries.iter_mut().map(|entry| &mut entry.node).collect(),
            _ => Vec::new(),
        }
    }

    /// Sets a key, which gets the place of this node. What is no mapping becomes one.
    pub(crate) fn set(&mut self, key: &str, value: Value) {
        self.insert(key, Node::new(&self.place, value));
    }

    pub(crate) fn insert(&mut self, key: &str, node: Node) {
        self.remove(key);
        let entry = Entry { key: key.to_owned(), place: node.place.clone(), node };
        match &mut self.value {
            Value::Map(entries) => entries.push(entry),
            other => *other = Value::Map(vec![entry]),
        }
    }

    pub(crate) fn remove(&mut self, key: &str) -> Option<Node> {
        let Value::Map(entries) = &mut self.value else { return None };
        let index = entries.iter().position(|entry| entry.key == key)?;
        Some(entries.remove(index).node)
    }
}

/// Reading as a type. A variable always gives a string, so strings stand for the other scalars too.
impl Node {
    pub(crate) fn text(&self) -> Result<String> {
        match &self.value {
            Value::String(text) => Ok(text.clone()),
            Value::Bool(flag) => Ok(flag.to_string()),
            Value::Integer(number) => Ok(number.to_string()),
            Value::Float(number) => Ok(format_as_go(*number)),
            Value::Map(_) => Err(self
                .place
                .problem("a mapping is not a string", "put a string that has `: ` in quotes")),
            _ => Err(self.expected("a string")),
        }
    }

    /// The text of a key that takes another form too, which the remedy then names.
    pub(crate) fn text_or(&self, other_form: &str) -> Result<String> {
        self.text().map_err(|mut problem| {
            problem.remedy += &format!(", or give {other_form}");
            problem
        })
    }

    pub(crate) fn flag(&self) -> Result<bool> {
        match self.text().unwrap_or_default().to_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Ok(true),
            "false" | "no" | "n" | "off" => Ok(false),
            _ => Err(self.expected("`true` or `false`")),
        }
    }

    pub(crate) fn count(&self) -> Result<u32> {
        self.parse("a whole number from 0 to 4294967295", |text| text.parse().ok())
    }

    pub(crate) fn parse<T>(&self, expected: &str, parse: impl Fn(&str) -> Option<T>) -> Result<T> {
        self.text().ok().and_then(|text| parse(&text)).ok_or_else(|| self.expected(expected))
    }

    pub(crate) fn one_of<T: Copy>(&self, choices: &[(&str, T)]) -> Result<T> {
        let names: Vec<_> = choices.iter().map(|(name, _)| format!("`{name}`")).collect();
        self.parse(&format!("one of {}", names.join(", ")), |text| {
            choices.iter().find(|(name, _)| *name == text).map(|(_, choice)| *choice)
        })
    }

    pub(crate) fn items(&self) -> Result<&[Node]> {
        match &self.value {
            Value::List(items) => Ok(items),
            Value::Null => Ok(&[]),
            _ => Err(self.expected("a list")),
        }
    }

    pub(crate) fn entries(&self) -> Result<&[Entry]> {
        match &self.value {
            Value::Map(entries) => Ok(entries),
            Value::Null => Ok(&[]),
            _ => Err(self.expected("a mapping of keys to values")),
        }
    }

    pub(crate) fn optional<T>(
        &self,
        path: &str,
        read: impl FnOnce(&Node) -> Result<T>,
    ) -> Result<Option<T>> {
        self.at(path).map(read).transpose()
    }

    pub(crate) fn required(&self, key: &str) -> Result<&Node> {
        self.entries()?;
        self.get(key).ok_or_else(|| self.place.problem(format!("`{key}` is missing"), "add it"))
    }

    /// An empty text counts as none, so that a variable can leave a key out.
    pub(crate) fn text_at(&self, path: &str) -> Result<Option<String>> {
        Ok(self.optional(path, Node::text)?.filter(|text| !text.is_empty()))
    }

    pub(crate) fn flag_at(&self, path: &str) -> Result<bool> {
        self.at(path).map_or(Ok(false), Node::flag)
    }

    pub(crate) fn items_at(&self, path: &str) -> Result<&[Node]> {
        self.at(path).map_or(Ok(&[]), Node::items)
    }

    pub(crate) fn texts_at(&self, path: &str) -> Result<Vec<String>> {
        self.items_at(path)?.iter().map(Node::text).collect()
    }

    pub(crate) fn entries_at(&self, path: &str) -> Result<&[Entry]> {
        self.at(path).map_or(Ok(&[]), Node::entries)
    }

    /// What a document defines as `name` in a section such as `volumes`. `place` refers to it.
    pub(crate) fn definition(&self, section: &str, name: &str, place: &Place) -> Result<&Entry> {
        let entries = self.entries_at(section)?;
        entries.iter().find(|entry| entry.key == name).ok_or_else(|| {
            let known = entries.iter().map(|entry| entry.key.as_str());
            let remedy = suggest(name, known, &format!("add it to the top-level `{section}`"));
            place.problem(format!("there is no {} `{name}`", section.trim_end_matches('s')), remedy)
        })
    }

    pub(crate) fn expected(&self, expected: &str) -> Problem {
        let found = match &self.value {
            Value::List(_) => "a list".to_owned(),
            Value::Map(_) => "a mapping".to_owned(),
            Value::Null => "an empty value".to_owned(),
            _ => format!("{:?}", format!("{:.80}", self.text().unwrap_or_default())),
        };
        self.place.problem(format!("{found} is not valid here"), format!("write {expected}"))
    }
}

/// A container gets a number as Go prints it, so `1.10` as `1.1` and `0.00001` as `1e-05`.
fn format_as_go(number: f64) -> String {
    let scientific = format!("{number:e}");
    let parts = scientific.split_once('e');
    match parts.map(|(digits, exponent)| (digits, exponent.parse::<i32>())) {
        Some((digits, Ok(exponent @ (..-4 | 6..)))) => format!("{digits}e{exponent:+03}"),
        _ => number.to_string(),
    }
}

/// Places do not count.
impl PartialEq for Node {
    fn eq(&self, other: &Node) -> bool {
        self.value == other.value
    }
}

impl PartialEq for Entry {
    fn eq(&self, other: &Entry) -> bool {
        self.key == other.key && self.node == other.node
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Value {
        Value::String(text.to_owned())
    }
}

impl Serialize for Node {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        match &self.value {
            Value::Null => serializer.serialize_none(),
            Value::Bool(flag) => flag.serialize(serializer),
            Value::Integer(number) => number.serialize(serializer),
            Value::Float(number) => number.serialize(serializer),
            Value::String(text) => text.serialize(serializer),
            Value::List(items) => items.serialize(serializer),
            Value::Map(entries) => {
                serializer.collect_map(entries.iter().map(|entry| (&entry.key, &entry.node)))
            }
        }
    }
}
