//! Correct registers and their workload: half reads, half writes. If values repeat, a third of the
//! writes are compare-and-sets on the current value.

use quorate_history::{Data, Op, OpResult, RegisterOp, RegisterResult, Value};

use super::random::Random;
use super::{Store, Values};

pub(super) struct Registers {
    keys: Vec<Data>,
    stored: Vec<Value>,
}

impl Registers {
    pub(super) fn new(keys: Vec<Data>) -> Self {
        Self { stored: vec![Value::Null; keys.len()], keys }
    }
}

impl Store for Registers {
    fn draw_request(&mut self, random: &mut Random, values: &mut Values) -> Op {
        let at = random.index(&self.keys);
        let key = self.keys[at].clone();
        let is_ambiguous = values.different.is_some();
        let mut value = |random| Value::Integer(values.next(random) as i64);
        Op::Register(match random.below(6) {
            0..3 => RegisterOp::Read { key },
            5 if is_ambiguous => {
                RegisterOp::Cas { key, old: self.stored[at].clone(), new: value(random) }
            }
            _ => RegisterOp::Write { key, value: value(random) },
        })
    }

    fn answer(&mut self, op: &Op) -> OpResult {
        let Op::Register(op) = op else { unreachable!("`draw_request` made the request") };
        let at = self.keys.binary_search(op.key()).expect("`draw_request` made the request");
        let stored = &mut self.stored[at];
        OpResult::Register(match op {
            RegisterOp::Read { .. } => RegisterResult::Read { value: Some(stored.clone()) },
            RegisterOp::Write { value, .. } => {
                stored.clone_from(value);
                RegisterResult::Write {}
            }
            RegisterOp::Cas { old, new, .. } => {
                let succeeded = stored == old;
                if succeeded {
                    stored.clone_from(new);
                }
                RegisterResult::Cas { succeeded: Some(succeeded) }
            }
            RegisterOp::Add { value, .. } => {
                *stored = stored.plus(*value);
                RegisterResult::Add { value: None }
            }
        })
    }
}
