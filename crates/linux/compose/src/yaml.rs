//! Builds trees from YAML: the types of scalars, anchors, merge keys and Compose's two tags.

use std::collections::BTreeMap;

use saphyr_parser::{Event, Marker, Parser, ScalarStyle, ScanError, StrInput};

use crate::limits::{Budget, check_depth, check_entries};
use crate::problem::{Place, Problem, Result, suggest};
use crate::tree::{Entry, Node, Tag, Value};
use crate::yaml_dialect::Rewritten;

/// The documents of a file, except the empty ones.
pub(crate) fn parse(text: &str, file: &Place, budget: &mut Budget) -> Result<Vec<Node>> {
    // The parser would take it for the end of the file.
    if let Some(index) = text.lines().position(|line| line.contains('\0')) {
        return Err(file.at(index + 1, 1).problem("this line has a null byte", "remove it"));
    }
    let rewritten = Rewritten::new(text);
    let text = rewritten.text();
    let parser = Parser::new_from_str(&text);
    let mut builder = Builder { parser, file, rewritten, anchors: BTreeMap::new(), budget };
    let mut documents = Vec::new();
    loop {
        match builder.next()?.0 {
            Event::DocumentStart(_) => {
                documents.extend(builder.node(0)?.filter(|node| !node.is_null()))
            }
            Event::StreamEnd => return Ok(documents),
            _ => {}
        }
    }
}

struct Builder<'a> {
    parser: Parser<'a, StrInput<'a>>,
    file: &'a Place,
    rewritten: Rewritten,
    anchors: BTreeMap<usize, Node>,
    budget: &'a mut Budget,
}

impl<'a> Builder<'a> {
    fn next(&mut self) -> Result<(Event<'a>, Place)> {
        match self.parser.next() {
            Some(Ok((event, span))) => Ok((event, self.place(&span.start))),
            Some(Err(error)) => Err(self.syntax_error(&error)),
            None => Ok((Event::StreamEnd, self.file.clone())),
        }
    }

    fn place(&self, marker: &Marker) -> Place {
        self.file.at(marker.line(), self.rewritten.original_column(marker) + 1)
    }

    fn syntax_error(&self, error: &ScanError) -> Problem {
        // Text from a web page often has these, and the parser stumbles only some lines later.
        let text = self.rewritten.text();
        let is_suspect = |line: &str| {
            line.contains(":\u{a0}") || line.trim_start_matches([' ', '-']).starts_with('\u{a0}')
        };
        if let Some(index) = text.lines().take(error.marker().line()).position(is_suspect) {
            let what = "this line has a no-break space, which is no space to YAML";
            return self.file.at(index + 1, 1).problem(what, "type an ordinary one");
        }
        let line = text.lines().nth(error.marker().line().saturating_sub(1)).unwrap_or_default();
        let remedy = match error.info() {
            // The headers and the JSON of a pasted command have `: ` in them.
            info if info.starts_with("mapping values") && line.contains(" curl ") => {
                "write `|` in the place of the command, and the command on the next line"
            }
            info if info.split(' ').any(|word| word.starts_with("tab")) => "indent with spaces",
            info if info.contains("anchor") => "define `&name` above `*name`, or use quotes",
            info if info.contains("escape") => "double the backslash, or use single quotes",
            info if info.ends_with(" quoted scalar") => "close the quote that begins here",
            _ => "check the indentation, the quotes and the brackets here and just above",
        };
        self.place(error.marker()).problem(format!("this is not YAML: {}", error.info()), remedy)
    }

    /// The next value, or `None` at the end of a list or a mapping.
    fn node(&mut self, depth: usize) -> Result<Option<Node>> {
        let (event, place) = self.next()?;
        let mut node = Node::new(&place, Value::Null);
        let (anchor, tag) = match event {
            Event::Alias(anchor) => return self.alias(anchor, depth, &place).map(Some),
            Event::Scalar(text, style, anchor, tag) => {
                let is_string = tag.as_ref().is_some_and(|tag| tag.suffix == "str");
                node.is_plain = style == ScalarStyle::Plain && !is_string;
                node.value = if node.is_plain { typed(&text) } else { Value::from(&*text) };
                (anchor, tag)
            }
            Event::SequenceStart(anchor, tag) => {
                node.value = Value::List(self.list(depth + 1, &place)?);
                (anchor, tag)
            }
            Event::MappingStart(anchor, tag) => {
                node.value = Value::Map(self.mapping(depth + 1, &place)?);
                (anchor, tag)
            }
            _ => return Ok(None),
        };
        self.budget.spend(0, &place)?;
        if let Some(tag) = tag {
            apply_tag(&mut node, &tag)?;
        }
        if anchor != 0 {
            self.budget.spend_on_copy(&node, depth, &place)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(Some(node))
    }

    fn alias(&mut self, anchor: usize, depth: usize, place: &Place) -> Result<Node> {
        let Some(node) = self.anchors.get(&anchor) else {
            return Err(place.problem("this alias is within its own anchor", "remove it"));
        };
        self.budget.spend_on_copy(node, depth, place)?;
        Ok(node.clone())
    }

    fn list(&mut self, depth: usize, place: &Place) -> Result<Vec<Node>> {
        check_depth(depth, "the YAML", place)?;
        let mut items = Vec::new();
        while let Some(item) = self.node(depth)? {
            if item.tag != Some(Tag::Reset) {
                items.push(item);
            }
        }
        check_entries(items.len(), place)?;
        Ok(items)
    }

    fn mapping(&mut self, depth: usize, place: &Place) -> Result<Vec<Entry>> {
        check_depth(depth, "the YAML", place)?;
        let mut entries = Vec::new();
        let mut lines = BTreeMap::new();
        let mut inherited = Vec::new();
        while let Some(name) = self.node(depth)? {
            let key = name.text().map_err(|_| name.expected("a key, or a string in quotes"))?;
            let node = self.node(depth)?.unwrap_or_default();
            let is_merge = key == "<<" && name.is_plain;
            if let Some(line) = lines.insert(key.clone(), name.place.line) {
                let remedy = if is_merge { "write `<<: [*one, *other]`" } else { "remove one" };
                return Err(name
                    .place
                    .problem(format!("`{key}` is in line {line} already"), remedy));
            }
            match node.value {
                Value::List(items) if is_merge => inherited = items,
                _ if is_merge => inherited = vec![node],
                _ => entries.push(Entry { key, place: name.place, node }),
            }
        }
        for mapping in &inherited {
            let is_new =
                |entry: &&Entry| lines.insert(entry.key.clone(), entry.place.line).is_none();
            entries.extend(mapping.entries()?.iter().filter(is_new).cloned());
        }
        check_entries(entries.len(), place)?;
        Ok(entries)
    }
}

fn apply_tag(node: &mut Node, tag: &saphyr_parser::Tag) -> Result<()> {
    match tag.suffix.as_str() {
        "reset" => {
            node.tag = Some(Tag::Reset);
            node.value = Value::Null;
        }
        "override" => node.tag = Some(Tag::Override),
        "str" | "int" | "float" | "bool" | "null" | "seq" | "map" | "merge" => {}
        other => {
            let tag = format!("!{other}");
            let known = ["!reset", "!override"].into_iter();
            let remedy = suggest(&tag, known, "put a string that begins with `!` in quotes");
            return Err(node.place.problem(format!("the tag `{tag}` is unknown"), remedy));
        }
    }
    Ok(())
}

/// What a scalar without quotes means to Docker: as in YAML 1.2, with the numbers of 1.1.
pub(crate) fn typed(text: &str) -> Value {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" => Value::Bool(true),
        "false" | "False" | "FALSE" => Value::Bool(false),
        _ => number(text).unwrap_or_else(|| text.into()),
    }
}

fn number(text: &str) -> Option<Value> {
    if !text.starts_with(|first| matches!(first, '0'..='9' | '+' | '-' | '.')) {
        return None;
    }
    let text = text.replace('_', "").to_lowercase();
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(&text);
    let (radix, digits) = match unsigned.split_at_checked(2) {
        Some(("0x", digits)) => (16, digits),
        Some(("0o", digits)) => (8, digits),
        Some(("0b", digits)) => (2, digits),
        _ if unsigned.starts_with('0') => (8, unsigned),
        _ => (10, unsigned),
    };
    match u64::from_str_radix(digits, radix) {
        Ok(magnitude) if !digits.starts_with('+') => {
            let number = i128::from(magnitude) * if text.starts_with('-') { -1 } else { 1 };
            Some(number.try_into().map_or(Value::String(number.to_string()), Value::Integer))
        }
        _ => text.parse().ok().filter(|number: &f64| number.is_finite()).map(Value::Float),
    }
}
