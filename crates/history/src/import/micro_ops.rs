//! The parts of a transaction, as Elle and Knossos write them.

use super::ImportError;
use super::edn::{Form, Kind};
use super::event_pairing::Event;
use super::independent_keys::qualified;
use crate::Data;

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

    /// Refuses a completion that is about another key or function than its invocation.
    pub(super) fn expect(
        &self,
        event: &Event<'_>,
        is_read: bool,
        invoked: &Data,
    ) -> Result<(), ImportError> {
        if is_read == (self.f == Function::Read) && qualified(event, self.key) == *invoked {
            return Ok(());
        }
        let verb = if is_read { "reads" } else { "writes" };
        Err(self
            .key
            .error(format!("this does not match its invocation, which {verb} {invoked} here")))
    }
}

/// Whether a value is a list of one or more micro-operations.
pub(super) fn is_transaction(value: Form<'_>) -> bool {
    value.kind == Kind::Sequence && value.items().next().and_then(MicroOp::of).is_some()
}
