//! Values as our models hold them. Equal values get the same text, however the file writes them:
//! the order in a map or a set, blanks, escapes and the spelling of a number make no difference.

use std::borrow::Cow;

use super::edn::{Form, Kind};
use crate::{Data, Value};

/// The canonical EDN of a value.
pub(super) fn canonical(form: Form<'_>) -> Cow<'_, str> {
    if form.is_canonical() { form.text.into() } else { rewritten(form, " ").into() }
}

/// Like [`canonical`], but without spaces, since a space ends an element of a list.
pub(super) fn element(form: Form<'_>) -> Cow<'_, str> {
    if form.is_canonical() {
        return form.text.into();
    }
    rewritten(form, ",").replace(' ', "\\u0020").into()
}

/// Like [`element`], but without quotes: JSON quotes a name as the key of a map, and not elsewhere.
pub(super) fn unquoted(form: Form<'_>) -> String {
    let name = element(form);
    Some(name.trim_matches('"')).filter(|inner| !inner.is_empty()).unwrap_or(&name).to_owned()
}

fn rewritten(form: Form<'_>, blank: &str) -> String {
    let inner = |form| rewritten(form, blank);
    let sorted = |mut parts: Vec<String>| {
        parts.sort_unstable();
        parts.join(blank)
    };
    let text = match form.kind {
        Kind::Nil => "nil".to_owned(),
        Kind::Text => serde_json::Value::from(form.string()).to_string(),
        Kind::Sequence => format!("[{}]", form.items().map(inner).collect::<Vec<_>>().join(blank)),
        Kind::Set => format!("#{{{}}}", sorted(form.items().map(inner).collect())),
        Kind::Map => {
            let entry = |(key, value)| inner(key) + blank + &inner(value);
            format!("{{{}}}", sorted(form.entries().map(entry).collect()))
        }
        Kind::Number => form.integer().map_or_else(|| number(form.body()), |it| it.to_string()),
        Kind::Bool | Kind::Keyword | Kind::Other => form.body().to_owned(),
    };
    match form.tag() {
        "" => text,
        tag => format!("{tag}{blank}{text}"),
    }
}

/// Normalizes a number that is not an `i64`. Integers and exact decimals (`1.5M`) keep all their
/// digits.
fn number(written: &str) -> String {
    let written = written.trim_start_matches('+');
    match (written.parse::<f64>(), written.strip_suffix('M')) {
        // Adding zero turns -0.0 into 0.0, which equals it.
        (Ok(float), _) if written.contains(['.', 'e', 'E']) => format!("{:?}", float + 0.0),
        (_, Some(exact)) if exact.contains('.') && !exact.contains(['e', 'E']) => {
            format!("{}M", exact.trim_end_matches('0').trim_end_matches('.'))
        }
        _ => written.trim_end_matches('N').to_owned(),
    }
}

/// Converts a form to a key. A string loses its quotes.
pub(super) fn key(form: Form<'_>) -> Data {
    form.string().unwrap_or_else(|| canonical(form)).as_ref().into()
}

/// The value of a register, if the model `register` has a type for it.
pub(super) fn scalar(form: Form<'_>) -> Option<Value> {
    match form.kind {
        Kind::Nil => Some(Value::Null),
        Kind::Bool => Some(Value::Bool(form.body() == "true")),
        Kind::Text | Kind::Keyword => Some(Value::Data(key(form))),
        _ => form.integer().map(Value::Integer),
    }
}

/// Writes lists as texts in which each element ends with a space. It keeps its buffer from list to
/// list.
#[derive(Default)]
pub(super) struct ListWriter(Vec<u8>);

impl ListWriter {
    pub(super) fn of<'a>(&mut self, elements: impl IntoIterator<Item = Form<'a>>) -> Data {
        self.0.clear();
        for form in elements {
            self.0.extend_from_slice(element(form).as_bytes());
            self.0.push(b' ');
        }
        self.0[..].into()
    }

    /// Writes the items of a collection. `nil` has none.
    pub(super) fn of_items(&mut self, list: Form<'_>) -> Data {
        if self.copy_numbers(list.inside()) { self.0[..].into() } else { self.of(list.items()) }
    }

    /// Copies a list of plain natural numbers, of which most of a large history consists, without
    /// parsing it. Returns false for any other list.
    fn copy_numbers(&mut self, written: &str) -> bool {
        self.0.clear();
        self.0.resize(written.len() + 1, b' ');
        let (mut length, mut is_plain) = (0, true);
        let (mut is_in_number, mut is_after_zero) = (false, false);
        // The loop has no branch, since the processor cannot predict where a number ends.
        for byte in written.bytes() {
            let is_digit = byte.is_ascii_digit();
            is_plain &= (is_digit & !is_after_zero) | (byte == b' ') | (byte == b',');
            self.0[length] = if is_digit { byte } else { b' ' };
            length += usize::from(is_digit | is_in_number);
            (is_in_number, is_after_zero) = (is_digit, !is_in_number & (byte == b'0'));
        }
        self.0.truncate(length + usize::from(is_in_number));
        is_plain
    }
}
