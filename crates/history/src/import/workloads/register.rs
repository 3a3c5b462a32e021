//! Jepsen's tests of registers: reads, writes, and compare-and-sets (`:cas`) of one or of many.
//!
//! Tests of one register write `v`, those of many `[key v]`, and those of etcd `[key [version v]]`.
//! Since `v` may be a pair itself, the invocations of the whole history decide which of these it
//! is. A compare-and-set has `[old new]` for `v`, or is `[key old new]`.

use crate::import::ImportError;
use crate::import::canonical_values::{canonical, scalar};
use crate::import::edn::{Form, Kind};
use crate::import::event_pairing::{ProcessEvent, Type, Workload, invocations, of_clients};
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
    pub(super) has_versions: bool,
    values: Values,
}

impl Register {
    pub(super) fn of(events: &[ProcessEvent<'_>], fail_is_mismatch: bool) -> Self {
        let with_values = || {
            let is_answer = |event: &ProcessEvent<'_>| event.kind == Type::Ok && event.f == "read";
            of_clients(events).filter(move |event| event.kind == Type::Invoke || is_answer(event))
        };
        // A client does not know the version when it invokes an operation.
        let writes_pairs = invocations(events).filter_map(version).any(|it| !it.is_nil());
        let asks_for_versions = invocations(events)
            .any(|event| event.f == "read" && version(event).is_some_and(Form::is_nil));
        let has_versions = (asks_for_versions || !writes_pairs)
            && with_values().any(|event| version(event).is_some());
        let shape = Self { fail_is_mismatch, has_versions, values: Values::default() };
        let values = with_values().filter_map(|event| match event.f {
            "cas" => shape.old_and_new(event),
            f => Some([shape.argument(f, event.value); 2]),
        });
        Self { values: Values::among(values.flatten()), ..shape }
    }

    fn old_and_new<'a>(&self, event: &ProcessEvent<'a>) -> Option<[Form<'a>; 2]> {
        match event.value.tuple() {
            Some([name, old, new]) if event.key?.at == name.at => Some([old, new]),
            _ => self.argument(event.f, event.value).tuple(),
        }
    }
}

/// Splits a version from the argument of the function `f`, if the form has one.
fn versioned<'a>(f: &str, form: Form<'a>) -> Option<(Form<'a>, Form<'a>)> {
    form.pair().filter(|(_, argument)| f != "cas" || argument.pair().is_some())
}

/// The version, if the event's value is read as `[key [version v]]`.
fn version<'a>(event: &ProcessEvent<'a>) -> Option<Form<'a>> {
    event.key.and(versioned(event.f, event.value)).map(|(version, _)| version)
}

impl Workload for Register {
    const MODEL: Model = Model::Register;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        if !matches!(event.f, "read" | "write" | "cas") {
            return Err(event.unknown_function(":read, :write and :cas"));
        }
        let key = event.key_name().unwrap_or(SINGLE_KEY);
        let value = self.argument(event.f, event.value);
        let op = match event.f {
            "read" => RegisterOp::Read { key },
            "write" => RegisterOp::Write { key, value: self.values.of(value) },
            _ => {
                let [old, new] = self.old_and_new(event).ok_or_else(|| {
                    let text = event.value.text;
                    event
                        .value
                        .error(format!("{text} is not a register's value, of the form [old new]"))
                })?;
                RegisterOp::Cas { key, old: self.values.of(old), new: self.values.of(new) }
            }
        };
        Ok(op.into())
    }

    fn ok_to_result(
        &mut self,
        invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        let answer = match invoked {
            Op::Register(RegisterOp::Read { .. }) => {
                let read = self.argument(event.f, event.value);
                RegisterResult::Read { value: Some(self.values.of(read)) }
            }
            Op::Register(RegisterOp::Cas { .. }) => RegisterResult::Cas { succeeded: Some(true) },
            _ => RegisterResult::Write {},
        };
        Ok(answer.into())
    }

    fn argument<'a>(&self, f: &str, value: Form<'a>) -> Form<'a> {
        versioned(f, value).filter(|_| self.has_versions).map_or(value, |(_, argument)| argument)
    }

    fn fail_to_result(&self, invoked: &Op, event: &ProcessEvent<'_>) -> Option<OpResult> {
        let is_mismatch = self.fail_is_mismatch
            && event.error.is_none()
            && matches!(invoked, Op::Register(RegisterOp::Cas { .. }));
        is_mismatch.then(|| RegisterResult::Cas { succeeded: Some(false) }.into())
    }
}
