//! Gives clients their operations as JSON. The engine draws those of the models `register` and `kv`,
//! and `maelstrom` its workloads.

use quorate_engine::Stream;
use quorate_engine::workload::{self, OperationKind, Transactions};
use quorate_history::{Model, Op, RegisterOp, RegisterResult};
use serde_json::{Value, json};

use crate::plan::Plan;
use crate::workloads::maelstrom::{ClientWorkload, Generator, KeyLimits};

const MAX_TRANSACTION: u64 = 4;

#[derive(Clone, Debug)]
pub(super) struct Workload {
    model: Model,
    pub(super) operations: Vec<String>,
    keys: u32,
    single: workload::Workload,
    drawn: u64,
    transactions: Option<Transactions>,
    maelstrom: Option<Generator>,
}

impl Workload {
    pub(super) fn new(plan: &Plan) -> Workload {
        let nodes = plan.nodes.len();
        let plan = &plan.clients;
        let keys = KeyLimits { key_count: plan.keys, ..KeyLimits::default() };
        let (transactions, maelstrom) = match plan.workload {
            Some(ClientWorkload::Elle(kind)) => (Some(Transactions::new(kind, plan.keys)), None),
            Some(ClientWorkload::Maelstrom(it)) => (None, Some(Generator::new(it, keys, nodes))),
            None => (None, None),
        };
        Workload {
            model: plan.model(),
            operations: plan.operations.clone(),
            keys: plan.keys,
            // A branch of the run may change the kinds, so each draw names its own.
            single: workload::Workload::new(&[OperationKind::Read], plan.keys.max(1))
                .expect("it has keys"),
            drawn: 0,
            transactions,
            maelstrom,
        }
    }

    pub(super) fn draw(&mut self, client: usize, chance: &mut Stream) -> Value {
        if let Some(generator) = &mut self.maelstrom {
            return generator.draw(client, chance);
        } else if let Some(transactions) = &mut self.transactions {
            return json!(transactions.draw(chance));
        }
        let kind = chance.pick(&self.operations).clone();
        self.of_kind(&kind, chance)
    }

    fn of_kind(&mut self, kind: &str, chance: &mut Stream) -> Value {
        let kind = serde_json::from_value(json!(kind)).unwrap_or(OperationKind::Write);
        let key = chance.below(self.keys.into()) as u32;
        self.drawn += 1;
        // A repro file holds only the seed of its operations, and stored ones rely on these draws.
        if kind == OperationKind::Txn {
            self.single.draw_on(OperationKind::Get, key, chance);
            let count = 1 + self.drawn % MAX_TRANSACTION;
            let part = |_| self.of_kind(chance.pick::<&str>(&["get", "append"]), chance);
            return json!({ "f": "txn", "ops": (0..count).map(part).collect::<Vec<_>>() });
        }
        json!(match self.single.draw_on(kind, key, chance) {
            // Many clients cannot compare with a missing key.
            Op::Register(RegisterOp::Cas {
                key,
                old: quorate_history::Value::Null,
                new: value,
            }) if self.operations.iter().any(|kind| kind == "write") => {
                RegisterOp::Write { key, value }.into()
            }
            other => other,
        })
    }

    /// Records the value that a read returned.
    pub(super) fn observe(&mut self, client: usize, operation: &Value, result: &Value) {
        if let Some(generator) = &mut self.maelstrom {
            generator.observe(client, operation, result);
        } else if let (Some(key), Some(value)) =
            (operation["key"].as_str(), result["value"].as_i64())
        {
            let read = RegisterResult::Read { value: Some(quorate_history::Value::Integer(value)) };
            self.single.observe(&RegisterOp::Read { key: key.into() }.into(), &read.into());
        }
    }

    /// The operation with this number in a client's final round: it reads every key, and then
    /// changes one. What holds only eventually is read once the cluster `is_settled`.
    pub(super) fn final_operation(
        &mut self,
        client: usize,
        number: u32,
        is_settled: bool,
        chance: &mut Stream,
    ) -> Option<Value> {
        if let Some(generator) = &mut self.maelstrom {
            return match is_settled {
                true => generator.final_operation(client, number, chance),
                false => (number == 0).then(|| generator.draw(client, chance)),
            };
        } else if let Some(transactions) = &mut self.transactions {
            return transactions.final_transaction(number).map(|transaction| json!(transaction));
        }
        let read = if self.model == Model::Register { "read" } else { "get" };
        if number < self.keys {
            return Some(json!({ "f": read, "key": format!("k{number}") }));
        }
        let change = self
            .operations
            .iter()
            .find(|kind| *kind != read)
            .filter(|_| number == self.keys)?
            .clone();
        Some(self.of_kind(&change, chance))
    }
}
