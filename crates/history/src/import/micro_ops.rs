//! The parts of a transaction, as Elle and Knossos write them.

use super::edn::{Form, Kind};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Function {
    Append,
    Read,
    Write,
}

/// An operation in a transaction, as `[:append 5 1]`.
pub(super) struct MicroOp<'a> {
    pub(super) f: Function,
    pub(super) key: Form<'a>,
    pub(super) value: Form<'a>,
    /// False for `[:r 5]`, whose value stands as nil.
    pub(super) has_value: bool,
}

impl<'a> MicroOp<'a> {
    pub(super) fn of(form: Form<'a>) -> Option<Self> {
        let mut items = form.items();
        let (f, key, value) = (items.next()?, items.next()?, items.next());
        let f = match f.word()? {
            "append" => Function::Append,
            "r" | "read" => Function::Read,
            "w" | "write" => Function::Write,
            _ => return None,
        };
        let has_value = value.is_some();
        let fits = form.kind == Kind::Sequence && items.next().is_none();
        let value = value.unwrap_or(Form::nil(key.at));
        (fits && (has_value || f == Function::Read)).then_some(Self { f, key, value, has_value })
    }
}

/// Whether a value is a list of one or more micro-operations.
pub(super) fn is_transaction(value: Form<'_>) -> bool {
    value.kind == Kind::Sequence && value.items().next().and_then(MicroOp::of).is_some()
}

/// Whether a value is `[key transaction]`.
pub(super) fn is_keyed_transaction(value: Form<'_>) -> bool {
    let is_one = |(_, inner): (_, Form<'_>)| is_transaction(inner) || inner.tuple::<0>().is_some();
    value.pair().is_some_and(is_one) && !is_transaction(value)
}
