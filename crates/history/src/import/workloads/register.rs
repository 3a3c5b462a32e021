//! Jepsen's tests of registers: reads, writes, and compare-and-sets (`:cas`) of one or of many.
//!
//! Tests of one register write `v`, those of many `[key v]`, and those of etcd `[key [version v]]`.
//! Since `v` may be a pair itself, the invocations of the whole history decide which of these it
//! is.

use crate::import::ImportError;
use crate::import::canonical_values::{canonical, key, scalar};
use crate::import::edn::{Form, Kind};
use crate::import::event_pairing::{Event, Type, Workload, of_clients};
use crate::{Data, Model, Op, OpResult, RegisterOp, RegisterResult, Value};

/// The key of the register in a test with only one.
const SINGLE_KEY: Data = Data::short(b"register");

/// Turns forms into values of the model `register`. A value for which the model has no type becomes
/// its text.
#[derive(Default)]
pub(super) struct Values {
    /// If any value becomes its text, strings keep their quotes, so that `"1.5"` is not `1.5`.
    quotes_strings: bool,
}

impl Values {
    pub(super) fn among<'a>(mut all: impl Iterator<Item = Form<'a>>) -> Self {
        Self { quotes_strings: all.any(|form| scalar(form).is_none()) }
    }

    pub(super) fn of(&self, form: Form<'_>) -> Value {
        let value = scalar(form).filter(|_| !(self.quotes_strings && form.kind == Kind::Text));
        value.unwrap_or_else(|| canonical(form).as_ref().into())
    }
}

pub(super) struct Register {
    /// Whether a `:fail` of a compare-and-set says that the compare did not hold. Otherwise it says
    /// only that nothing happened.
    fail_is_mismatch: bool,
    is_keyed: bool,
    pub(super) has_versions: bool,
    values: Values,
}

impl Register {
    pub(super) fn of(events: &[Event<'_>], fail_is_mismatch: bool) -> Self {
        let invocations = || of_clients(events).filter(|event| event.kind == Type::Invoke);
        let with_values = || {
            let is_answer = |event: &Event<'_>| event.kind == Type::Ok && event.f == "read";
            of_clients(events).filter(move |event| event.kind == Type::Invoke || is_answer(event))
        };
        // The majority of invocations decides, so that a malformed one is refused and does not
        // change the meaning of the others. Reads are the best evidence: they have no value that
        // could be a pair.
        let has_reads = invocations().any(|event| event.f == "read");
        let deciding = || invocations().filter(|event| event.f == "read" || !has_reads);
        let keyed = deciding().filter(|event| unwrapped(event.f, event.value).is_some()).count();
        let is_keyed = 2 * keyed > deciding().count();
        // A client does not know the version when it invokes an operation.
        let writes_pairs = invocations().filter_map(version).any(|it| !it.is_nil());
        let asks_for_versions = invocations()
            .any(|event| event.f == "read" && version(event).is_some_and(Form::is_nil));
        let has_versions = is_keyed
            && (asks_for_versions || !writes_pairs)
            && with_values().any(|event| version(event).is_some());
        let shape = Self { fail_is_mismatch, is_keyed, has_versions, values: Values::default() };
        let values = with_values().filter_map(|event| {
            let (_, value) = shape.split_value(event).ok()?;
            if event.f == "cas" { value.tuple() } else { Some([value; 2]) }
        });
        Self { values: Values::among(values.flatten()), ..shape }
    }

    /// Splits an event's value into the register's key and the argument.
    fn split_value<'a>(&self, event: &Event<'a>) -> Result<(Data, Form<'a>), ImportError> {
        if !self.is_keyed {
            return Ok((SINGLE_KEY, event.value));
        }
        let (name, value) = unwrapped(event.f, event.value).ok_or_else(|| self.misfit(event))?;
        let versioned = unwrapped(event.f, value).filter(|_| self.has_versions);
        Ok((key(name), versioned.map_or(value, |(_, value)| value)))
    }

    fn misfit(&self, event: &Event<'_>) -> ImportError {
        let form = match (self.is_keyed, event.f) {
            (true, "cas") => "[key [old new]]",
            (true, _) => "[key value]",
            (false, _) => "[old new]",
        };
        event
            .value
            .error(format!("{} is not a register's value, of the form {form}", event.value.text))
    }
}

/// Splits a key or a version from the argument of the function `f`, if the form has one.
fn unwrapped<'a>(f: &str, form: Form<'a>) -> Option<(Form<'a>, Form<'a>)> {
    form.pair().filter(|(_, argument)| f != "cas" || argument.pair().is_some())
}

/// The version, if the event's value is read as `[key [version v]]`.
fn version<'a>(event: &Event<'a>) -> Option<Form<'a>> {
    Some(unwrapped(event.f, event.value.pair()?.1)?.0)
}

impl Workload for Register {
    const MODEL: Model = Model::Register;

    fn invoke_to_op(&mut self, event: &Event<'_>) -> Result<Op, ImportError> {
        if !matches!(event.f, "read" | "write" | "cas") {
            return Err(event.unknown_function(":read, :write and :cas"));
        }
        let (key, value) = self.split_value(event)?;
        let op = match event.f {
            "read" => RegisterOp::Read { key },
            "write" => RegisterOp::Write { key, value: self.values.of(value) },
            _ => {
                let (old, new) = value.pair().ok_or_else(|| self.misfit(event))?;
                RegisterOp::Cas { key, old: self.values.of(old), new: self.values.of(new) }
            }
        };
        Ok(op.into())
    }

    fn ok_to_result(&mut self, invoked: &Op, event: &Event<'_>) -> Result<OpResult, ImportError> {
        let answer = match invoked {
            Op::Register(RegisterOp::Read { key: invoked }) => {
                let (key, read) = self.split_value(event)?;
                if key != *invoked {
                    let message =
                        format!("this answers for {key}, but its invocation reads {invoked}");
                    return Err(event.value.error(message));
                }
                RegisterResult::Read { value: Some(self.values.of(read)) }
            }
            Op::Register(RegisterOp::Cas { .. }) => RegisterResult::Cas { succeeded: Some(true) },
            _ => RegisterResult::Write {},
        };
        Ok(answer.into())
    }

    fn fail_to_result(&self, invoked: &Op, event: &Event<'_>) -> Option<OpResult> {
        let is_mismatch = self.fail_is_mismatch
            && event.error.is_none()
            && matches!(invoked, Op::Register(RegisterOp::Cas { .. }));
        is_mismatch.then(|| RegisterResult::Cas { succeeded: Some(false) }.into())
    }
}
