//! A checker that tries every order and every choice of unknown outcomes. It is slow and obvious.

use std::collections::BTreeMap;

use quorate_history::*;

use super::generate::{GeneratedOp, Outcome};
use super::reference_store::{COMPACTED, FUTURE, ReferenceStore};

/// Whether some order of the operations explains everything that was answered.
pub(crate) fn is_valid(made: &[GeneratedOp]) -> bool {
    let relevant: Vec<&GeneratedOp> = made.iter().filter(|one| tells_something(one)).collect();
    match made.first().map(|one| one.op.model()) {
        None => true,
        Some(Model::Etcd) => {
            let reads = Vec::from_iter(made.iter().filter_map(read_of_header));
            let all = Vec::from_iter(relevant.into_iter().chain(&reads));
            place(&all, &mut vec![false; all.len()], &ReferenceStore::new())
        }
        Some(Model::Kv) => place(&relevant, &mut vec![false; relevant.len()], &Texts::new()),
        Some(Model::Register) => place(&relevant, &mut vec![false; relevant.len()], &Value::Null),
    }
}

/// A refusal for another reason than its revision says only that nothing happened.
fn tells_something(one: &GeneratedOp) -> bool {
    !matches!(one.outcome, Outcome::Fail(error) if error != COMPACTED && error != FUTURE)
}

/// etcd reads the revision for a compaction's answer in a step of its own.
fn read_of_header(one: &GeneratedOp) -> Option<GeneratedOp> {
    let (Op::Etcd(EtcdOp::Compact { .. }), Outcome::Ok(OpResult::Etcd(result))) =
        (&one.op, &one.outcome)
    else {
        return None;
    };
    let mut read = result.revision.map(|_| result.clone())?;
    read.response = EtcdResponse::Range(Default::default());
    Some(GeneratedOp {
        op: Op::Etcd(EtcdOp::Range(Range { key: "any".into(), ..Range::default() })),
        outcome: Outcome::Ok(OpResult::Etcd(read)),
        ..*one
    })
}

trait Object: Clone {
    /// The object afterwards, if it would have answered so.
    fn step(&self, one: &GeneratedOp) -> Option<Self>;
}

fn place<O: Object>(made: &[&GeneratedOp], placed: &mut Vec<bool>, object: &O) -> bool {
    let open = |i: usize| made[i].outcome != Outcome::Info;
    if (0..made.len()).all(|i| placed[i] || !open(i)) {
        return true;
    }
    for i in 0..made.len() {
        if placed[i] {
            continue;
        }
        let invoked = if is_serializable(made[i]) { 0 } else { made[i].invoked };
        let too_early = (0..made.len())
            .any(|other| !placed[other] && open(other) && made[other].completed < invoked);
        if too_early {
            continue;
        }
        if let Some(after) = object.step(made[i]) {
            placed[i] = true;
            if place(made, placed, &after) {
                return true;
            }
            placed[i] = false;
        }
    }
    false
}

fn is_serializable(one: &GeneratedOp) -> bool {
    matches!(&one.op, Op::Etcd(EtcdOp::Range(range)) if range.serializable)
}

impl Object for ReferenceStore {
    fn step(&self, one: &GeneratedOp) -> Option<Self> {
        let Op::Etcd(op) = &one.op else { panic!("a history of one model") };
        let mut after = self.clone();
        let fits = match (&one.outcome, after.execute(op)) {
            (Outcome::Info, _) => true,
            (Outcome::Fail(observed), _) if matches!(op, EtcdOp::Txn(_)) => {
                return refusal_possible(op, self, observed).then(|| self.clone());
            }
            (Outcome::Fail(observed), Err(error)) => *observed == error,
            (Outcome::Ok(OpResult::Etcd(observed)), Ok(expected)) => {
                let revision_fits = match op {
                    EtcdOp::Compact { .. } => {
                        observed.revision.is_none() || observed.revision >= expected.revision
                    }
                    _ => observed.revision == expected.revision,
                };
                revision_fits && response_fits(&observed.response, &expected.response)
            }
            _ => false,
        };
        fits.then_some(after)
    }
}

/// Which branch a refused transaction would have taken is nowhere recorded; the checker allows
/// either, on purpose.
fn refusal_possible(op: &EtcdOp, store: &ReferenceStore, error: &str) -> bool {
    match op {
        EtcdOp::Range(Range { at: Some(at), .. }) => match error {
            COMPACTED => at.0 != 0 && at.0 < store.compacted(),
            _ => at.0 > store.revision(),
        },
        EtcdOp::Txn(txn) => {
            let mut ops = txn.then.iter().chain(&txn.or_else);
            ops.any(|op| refusal_possible(op, store, error))
        }
        _ => false,
    }
}

fn fits<T: PartialEq>(observed: &Option<T>, expected: &Option<T>) -> bool {
    observed.is_none() || observed == expected
}

fn kv_fits(observed: &KeyValue, expected: &KeyValue) -> bool {
    observed.key == expected.key
        && fits(&observed.value, &expected.value)
        && fits(&observed.create, &expected.create)
        && fits(&observed.modified, &expected.modified)
        && fits(&observed.version, &expected.version)
        && fits(&observed.lease, &expected.lease)
}

fn kvs_fit(observed: &Option<Vec<KeyValue>>, expected: &Option<Vec<KeyValue>>) -> bool {
    match (observed, expected) {
        (None, _) => true,
        (Some(observed), Some(expected)) => {
            observed.len() == expected.len()
                && observed.iter().zip(expected).all(|(o, e)| kv_fits(o, e))
        }
        (Some(_), None) => false,
    }
}

fn response_fits(observed: &EtcdResponse, expected: &EtcdResponse) -> bool {
    match (observed, expected) {
        (EtcdResponse::Put(o), EtcdResponse::Put(e)) => match (&o.prev_kv, &e.prev_kv) {
            (None | Some(None), None) | (None | Some(None), Some(None)) => true,
            (None, Some(_)) => true,
            (Some(Some(o)), Some(Some(e))) => kv_fits(o, e),
            _ => false,
        },
        (EtcdResponse::Range(o), EtcdResponse::Range(e)) => {
            kvs_fit(&o.kvs, &e.kvs) && fits(&o.count, &e.count) && fits(&o.more, &e.more)
        }
        (EtcdResponse::DeleteRange(o), EtcdResponse::DeleteRange(e)) => {
            fits(&o.deleted, &e.deleted) && kvs_fit(&o.prev_kvs, &e.prev_kvs)
        }
        (EtcdResponse::Txn(o), EtcdResponse::Txn(e)) => {
            fits(&o.succeeded, &e.succeeded)
                && match (&o.responses, &e.responses) {
                    (None, _) => true,
                    (Some(o), Some(e)) => {
                        o.len() == e.len() && o.iter().zip(e).all(|(o, e)| response_fits(o, e))
                    }
                    (Some(_), None) => false,
                }
        }
        (EtcdResponse::Done {}, EtcdResponse::Done {}) => true,
        _ => false,
    }
}

/// One register.
impl Object for Value {
    fn step(&self, one: &GeneratedOp) -> Option<Self> {
        let Op::Register(op) = &one.op else { panic!("a history of one model") };
        let result = match &one.outcome {
            Outcome::Ok(OpResult::Register(result)) => Some(result),
            _ => None,
        };
        match (op, result) {
            (RegisterOp::Read { .. }, Some(RegisterResult::Read { value: Some(value) })) => {
                (value == self).then(|| self.clone())
            }
            (RegisterOp::Read { .. }, _) => Some(self.clone()),
            (RegisterOp::Write { value, .. }, _) => Some(value.clone()),
            (RegisterOp::Add { value, .. }, result) => {
                let held = if let Value::Integer(held) = self { *held } else { 0 };
                let told = match result {
                    Some(RegisterResult::Add { value }) => *value,
                    _ => None,
                };
                let fits = told.is_none_or(|told| told == held + value);
                fits.then_some(Value::Integer(held + value))
            }
            (RegisterOp::Cas { old, new, .. }, result) => {
                let observed = match result {
                    Some(RegisterResult::Cas { succeeded }) => *succeeded,
                    _ => None,
                };
                let holds = old == self;
                observed
                    .is_none_or(|observed| observed == holds)
                    .then(|| if holds { new.clone() } else { self.clone() })
            }
        }
    }
}

/// All texts, by key.
type Texts = BTreeMap<Data, String>;

impl Object for Texts {
    fn step(&self, one: &GeneratedOp) -> Option<Self> {
        let Op::Kv(op) = &one.op else { panic!("a history of one model") };
        let answer = match &one.outcome {
            Outcome::Ok(OpResult::Kv(answer)) => Some(answer),
            _ => None,
        };
        let mut after = self.clone();
        let (ops, answers) = match (op, answer) {
            (KvOp::Txn { ops }, Some(KvResult::Txn { responses: Some(answers) })) => {
                (&ops[..], &answers[..])
            }
            (KvOp::Txn { ops }, _) => (&ops[..], &[][..]),
            _ => (std::slice::from_ref(op), answer.map_or(&[][..], std::slice::from_ref)),
        };
        for (at, op) in ops.iter().enumerate() {
            let text = |data: &Data| String::from_utf8_lossy(data).into_owned();
            let held = after.entry(op.key().clone()).or_default();
            match (op, answers.get(at)) {
                (KvOp::Get { .. }, Some(KvResult::Get { value: Some(value) }))
                    if text(value) != *held =>
                {
                    return None;
                }
                (KvOp::Put { value, .. }, _) => *held = text(value),
                (KvOp::Append { value, .. }, _) => *held += &text(value),
                _ => {}
            }
        }
        Some(after)
    }
}
