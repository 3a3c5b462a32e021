//! A correct store of texts and its workload: 50 % gets, 40 % appends and 10 % puts.

use quorate_history::{Data, KvOp, KvResult, Op, OpResult};

use super::random::Random;
use super::{Store, Values};

pub(super) struct Texts {
    keys: Vec<Data>,
    texts: Vec<Data>,
}

impl Texts {
    pub(super) fn new(keys: Vec<Data>) -> Self {
        Self { texts: vec![Data::default(); keys.len()], keys }
    }
}

impl Store for Texts {
    fn draw_request(&mut self, random: &mut Random, values: &mut Values) -> Op {
        let key = self.keys[random.index(&self.keys)].clone();
        let mut value = |random| Data::from(format!("{} ", values.next(random)));
        Op::Kv(match random.below(10) {
            0..5 => KvOp::Get { key },
            5..9 => KvOp::Append { key, value: value(random) },
            _ => KvOp::Put { key, value: value(random) },
        })
    }

    fn answer(&mut self, op: &Op) -> OpResult {
        let Op::Kv(op) = op else { unreachable!("`draw_request` made the request") };
        let at = self.keys.binary_search(op.key()).expect("`draw_request` made the request");
        let text = &mut self.texts[at];
        OpResult::Kv(match op {
            KvOp::Get { .. } => KvResult::Get { value: Some(text.clone()) },
            KvOp::Put { value, .. } => {
                text.clone_from(value);
                KvResult::Put {}
            }
            KvOp::Txn { .. } => unreachable!("this workload has no transactions"),
            KvOp::Append { value, .. } => {
                *text = [&text[..], &value[..]].concat().into();
                KvResult::Append {}
            }
        })
    }
}
