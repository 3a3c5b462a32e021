//! Hands a parsed TOML document to serde.
//!
//! The crate `toml` can do that too, but it offers every kind of value to every type, and has three
//! kinds of tables. The compiler then builds each struct's reader four times, which made up a third
//! of the code of `quorate-sim`. Here a struct is offered one kind of table and nothing else.

use std::borrow::Cow;
use std::cell::Cell;
use std::fmt::{self, Display};
use std::ops::Range;
use std::vec;

use quorate_base::spelling::{closest, meant};
use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{self, DeserializeSeed, Error as _, Expected, Unexpected, Visitor};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::names::OneOf;
use super::{GENERAL_REMEDY, refusal, remedy_for_unknown, syntax_errors};

#[derive(Debug)]
pub(super) struct Error(pub(super) Box<Mistake>);

#[derive(Clone, Debug)]
pub(super) struct Mistake {
    pub(super) what: String,
    pub(super) remedy: String,
    /// The remedy for any format, if the usual one shows TOML.
    plain_remedy: Option<String>,
    /// Its offset in the text, once that is known.
    pub(super) offset: Option<usize>,
    /// The name of a field, if the mistake is that it is missing.
    pub(super) missing_field: Option<&'static str>,
    /// If the mistake is an unknown field, those that its writer may have meant.
    pub(super) meant_fields: Vec<&'static str>,
}

/// A type that asks for a newtype of this name gets a single value as a list of one. The remedy for
/// a wrong value then says that a list is possible too, which the value's own type cannot know.
#[doc(hidden)]
pub const ONE_OR_LIST: &str = "$one_or_list";

impl Error {
    fn new(what: impl Into<String>, remedy: impl Into<String>) -> Error {
        Error(Box::new(Mistake {
            what: what.into(),
            remedy: remedy.into(),
            plain_remedy: None,
            offset: None,
            missing_field: None,
            meant_fields: Vec::new(),
        }))
    }

    fn with_plain_remedy(mut self, remedy: impl Into<String>) -> Error {
        self.0.plain_remedy = Some(remedy.into());
        self
    }

    pub(super) fn without_toml(mut self) -> Error {
        if let Some(remedy) = self.0.plain_remedy.take() {
            self.0.remedy = remedy;
        }
        self
    }

    fn or_list(mut self) -> Error {
        self.0.remedy += "; a list of such values is possible too";
        self
    }

    /// Places the mistake, unless a value further inside has done so.
    fn at(mut self, offset: usize) -> Error {
        self.0.offset.get_or_insert(offset);
        self
    }

    /// Asks for what serde expects, in the words of TOML.
    fn expecting(what: String, expected: &dyn Expected) -> Error {
        let expected = expected.to_string();
        let expected = match expected.as_str() {
            "u8" => "a whole number from 0 to 255",
            "u16" => "a whole number from 0 to 65535",
            "u32" => "a whole number from 0 to 4294967295",
            "u64" | "usize" => "a whole number that is not negative",
            "i32" | "i64" => "a whole number",
            "a boolean" => "true or false, without quotes",
            "f32" | "f64" => "a number",
            "a string" | "path string" => "a string in quotes",
            "a sequence" => "a list in [brackets]",
            other => other,
        };
        Error::new(what, format!("give {expected}"))
    }
}

thread_local! {
    /// erased-serde carries an error through each level of a value as its text. When that text comes
    /// back, this restores its place and its remedy.
    static LAST_DISPLAYED: Cell<Option<(String, Box<Mistake>)>> = const { Cell::new(None) };
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{}; {}", self.0.what, self.0.remedy);
        LAST_DISPLAYED.set(Some((text.clone(), self.0.clone())));
        f.write_str(&text)
    }
}

impl std::error::Error for Error {}

impl de::Error for Error {
    fn custom<T: Display>(message: T) -> Error {
        if let Some((text, mistake)) = LAST_DISPLAYED.take()
            && text == message.to_string()
        {
            return Error(mistake);
        }
        let error = refusal::to_error(&message);
        Error::new(error.what, error.remedy.as_deref().unwrap_or(GENERAL_REMEDY))
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Error {
        let found = match found {
            Unexpected::Seq => Unexpected::Other("list"),
            Unexpected::Map => Unexpected::Other("table"),
            other => other,
        };
        Error::expecting(format!("invalid type: {found}"), expected)
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Error {
        Error::expecting(format!("invalid value: {found}"), expected)
    }

    fn invalid_length(len: usize, expected: &dyn Expected) -> Error {
        Error::expecting(format!("invalid length {len}"), expected)
    }

    fn unknown_variant(name: &str, known: &'static [&'static str]) -> Error {
        // Unlike an unknown field, the entry may be required, so removing it is no remedy.
        let remedy = match closest(name, known.iter().copied()) {
            Some(_) => remedy_for_unknown(name, known),
            None => format!("choose from {}", known.join(", ")),
        };
        Error::new(format!("unknown value '{name}'"), remedy)
    }

    fn unknown_field(name: &str, known: &'static [&'static str]) -> Error {
        let mut error =
            Error::new(format!("unknown field '{name}'"), remedy_for_unknown(name, known));
        let similar = closest(name, known.iter().copied());
        error.0.meant_fields = similar.map_or_else(|| known.to_vec(), |field| vec![field]);
        error
    }

    fn missing_field(name: &'static str) -> Error {
        let mut error = Error::new(format!("the field '{name}' is missing"), "add it");
        error.0.missing_field = Some(name);
        error
    }
}

/// A value, and where it stands in the text.
pub(super) struct Value {
    kind: Kind,
    span: Range<usize>,
}

enum Kind {
    Boolean(bool),
    Signed(i64),
    Unsigned(u64),
    Float(f64),
    Text(String),
    /// The name of an entry. Unlike a text, it can stand for a number.
    Name(Cow<'static, str>),
    List(Vec<Value>),
    /// Names and values in turn.
    Table(Vec<Value>),
}

impl Value {
    pub(super) fn parse(text: &str) -> Result<Value, Error> {
        let root = DeTable::parse(text).map_err(|error| {
            let offset = error.span().map_or(0, |span| span.start);
            let (what, remedy) = syntax_errors::explain(error.message(), text, offset);
            Error::new(what, remedy).at(offset)
        })?;
        Value::of(&Spanned::new(root.span(), DeValue::Table(root.into_inner())))
    }

    fn of(value: &Spanned<DeValue<'_>>) -> Result<Value, Error> {
        let span = value.span();
        let too_large = || Error::new("the number is too large", "give a smaller one");
        let kind = match value.get_ref() {
            DeValue::Boolean(value) => Some(Kind::Boolean(*value)),
            DeValue::Integer(it) => (i64::from_str_radix(it.as_str(), it.radix())
                .map(Kind::Signed))
            .or_else(|_| u64::from_str_radix(it.as_str(), it.radix()).map(Kind::Unsigned))
            .ok(),
            DeValue::Float(it) => it.as_str().parse().ok().map(Kind::Float),
            DeValue::String(text) => Some(Kind::Text(text.to_string())),
            DeValue::Datetime(date) => Some(Kind::Text(date.to_string())),
            DeValue::Array(list) => {
                Some(Kind::List(list.iter().map(Value::of).collect::<Result<_, _>>()?))
            }
            DeValue::Table(table) => {
                let mut entries = Vec::new();
                for (name, value) in table {
                    let kind = Kind::Name(name.get_ref().to_string().into());
                    entries.extend([Value { kind, span: name.span() }, Value::of(value)?]);
                }
                Some(Kind::Table(entries))
            }
        };
        Ok(Value { kind: kind.ok_or_else(|| too_large().at(span.start))?, span })
    }

    /// The entries of a table, which is to become the struct `name` or, without a name, a map.
    fn entries(self, name: &str, fields: &[&'static str]) -> Result<Items, Error> {
        let Range { start, end } = self.span;
        let here = |kind| Value { kind, span: start..end };
        // `toml::Spanned` and `toml::value::Datetime` ask for themselves by such names.
        let entries = if name.starts_with("$__") {
            let values =
                [self, here(Kind::Unsigned(end as u64)), here(Kind::Unsigned(start as u64))];
            let names = fields.iter().rev().map(|name| here(Kind::Name(Cow::Borrowed(name))));
            names.zip(values).flat_map(<[Value; 2]>::from).collect()
        } else if let Kind::Table(mut entries) = self.kind {
            entries.iter_mut().step_by(2).for_each(|key| key.respell(fields));
            entries
        } else {
            return Err(self.is_no_table(fields));
        };
        Ok(Items(entries.into_iter()))
    }

    /// Takes `power-loss` for `power_loss`, if only that is among the names.
    fn respell(&mut self, names: &[&'static str]) {
        let text = match &mut self.kind {
            Kind::Text(text) | Kind::Name(Cow::Owned(text)) => text,
            _ => return,
        };
        if let Some(name) = meant(text, names.iter().copied()) {
            name.clone_into(text);
        }
    }

    /// Reads a name as the number that it spells.
    fn or_number(self) -> Value {
        let Kind::Name(name) = &self.kind else { return self };
        let number = DeValue::parse(name).ok().and_then(|value| Value::of(&value).ok());
        number.unwrap_or(self)
    }

    fn is_no_table(&self, fields: &[&str]) -> Error {
        let is_table = |value: &Value| matches!(value.kind, Kind::Table(_));
        match (&self.kind, fields) {
            (Kind::List(values), _) if values.iter().any(is_table) => Error::new(
                "this is a list of tables, and there can be only one",
                "write its header in single brackets",
            )
            .with_plain_remedy("give its fields without a list around them"),
            (_, []) => self
                .is_not(&"a table, as in { name = value }")
                .with_plain_remedy("give names, each with its value"),
            _ => self.is_not(&format!("a table, whose fields are {}", fields.join(", ")).as_str()),
        }
    }

    /// Only the type of a list's items knows their forms, so the value is offered to it as one.
    fn refuse_as_list<'de>(self, visitor: impl Visitor<'de>) -> Error {
        let mut error = self.is_not(&visitor);
        if matches!(self.kind, Kind::Table(_)) {
            error.0.remedy += ", or tables with headers in [[double brackets]]";
            return error.with_plain_remedy("give a list");
        }
        if let Err(item) = visitor.visit_seq(Items(vec![self].into_iter())) {
            error.0.remedy += &format!("; for each item, {}", item.without_toml().0.remedy);
        }
        error
    }

    fn is_not(&self, expected: &dyn Expected) -> Error {
        let found = match &self.kind {
            Kind::Boolean(value) => Unexpected::Bool(*value),
            Kind::Signed(number) => Unexpected::Signed(*number),
            Kind::Unsigned(number) => Unexpected::Unsigned(*number),
            Kind::Float(number) => Unexpected::Float(*number),
            Kind::Text(text) => Unexpected::Str(text),
            Kind::Name(name) => Unexpected::Str(name),
            Kind::List(_) => Unexpected::Seq,
            Kind::Table(_) => Unexpected::Map,
        };
        Error::invalid_type(found, expected)
    }
}

macro_rules! deserialize_numbers {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.or_number().deserialize_any(visitor)
        }
    )*};
}

impl<'de> de::Deserializer<'de> for Value {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.kind {
            Kind::Boolean(value) => visitor.visit_bool(value),
            Kind::Signed(number) => visitor.visit_i64(number),
            Kind::Unsigned(number) => visitor.visit_u64(number),
            Kind::Float(number) => visitor.visit_f64(number),
            Kind::Text(text) | Kind::Name(Cow::Owned(text)) => visitor.visit_str(&text),
            Kind::Name(Cow::Borrowed(name)) => visitor.visit_borrowed_str(name),
            Kind::List(_) => self.deserialize_seq(visitor),
            Kind::Table(_) => self.deserialize_map(visitor),
        }
    }

    /// A value that is written down is not `None`.
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        if name == ONE_OR_LIST && !matches!(self.kind, Kind::List(_)) {
            return visitor.visit_seq(Items(vec![self].into_iter())).map_err(Error::or_list);
        }
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.kind {
            Kind::List(values) => visitor.visit_seq(Items(values.into_iter())),
            _ => Err(self.refuse_as_list(visitor)),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_struct("", &[], visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let table = self.entries(name, fields)?;
        visitor.visit_map(table)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        mut self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.respell(variants);
        match &self.kind {
            Kind::Text(variant) | Kind::Name(Cow::Owned(variant)) => {
                visitor.visit_enum(StrDeserializer::new(variant))
            }
            Kind::Table(entries) if entries.len() == 2 => {
                let table = self.entries("", &[])?;
                visitor.visit_enum(MapAccessDeserializer::new(table))
            }
            _ => Err(self.is_not(&OneOf(variants))),
        }
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match &self.kind {
            Kind::Text(name) | Kind::Name(Cow::Owned(name)) => visitor.visit_str(name),
            Kind::Name(Cow::Borrowed(name)) => visitor.visit_str(name),
            _ => Err(self.is_not(&visitor)),
        }
    }

    deserialize_numbers! {
        deserialize_bool deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64
    }

    serde::forward_to_deserialize_any! {
        u128 i128 f32 f64 char str string bytes byte_buf unit unit_struct tuple tuple_struct
        ignored_any
    }
}

/// The rest of a list or of a table.
struct Items(vec::IntoIter<Value>);

impl<'de> de::SeqAccess<'de> for Items {
    type Error = Error;

    // A struct has one call for each field, and would grow by each field's reader.
    #[inline(never)]
    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Error> {
        let Some(value) = self.0.next() else { return Ok(None) };
        let offset = value.span.start;
        match seed.deserialize(value) {
            Ok(value) => Ok(Some(value)),
            Err(error) => Err(error.at(offset)),
        }
    }
}

impl<'de> de::MapAccess<'de> for Items {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Error> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<T::Value, Error> {
        Ok(de::SeqAccess::next_element_seed(self, seed)?.expect("each name has a value"))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Deserialize)]
    enum Choice {
        Plain,
        With { number: i8 },
    }

    #[derive(Debug, PartialEq, Deserialize)]
    struct Sample {
        numbers: (u64, i64, f64, bool),
        by_number: BTreeMap<u32, Option<String>>,
        choices: Vec<Choice>,
        placed: Spanned<char>,
        date: toml::value::Datetime,
        any: toml::Value,
    }

    #[test]
    fn values_are_read_as_the_crate_toml_reads_them() {
        let text = "numbers = [0xffff_ffff_ffff_ffff, -1_000, 1_0.5e1, true]
            choices = ['Plain', { With = { number = +7 } }]
            placed = 'x'
            date = 2020-02-29
            any = { a = [1, 'two', { b = -inf }] }
            by_number.12 = 'twelve'";
        let ours = Sample::deserialize(Value::parse(text).expect("it is TOML")).expect("it fits");
        let theirs: Sample = toml::from_str(text).expect("it fits");
        assert_eq!(ours.placed.span(), theirs.placed.span());
        assert_eq!(ours, theirs);
    }
}
