//! Draws the operations of the models `register` and `kv`.
//!
//! The engine draws Elle's transactions, and `maelstrom` its workloads. The engine draws single
//! operations in another way than this module, and a repro file holds only their seed.

use std::collections::BTreeMap;

use quorate_engine::Stream;
use quorate_engine::workload::Transactions;
use quorate_history::Model;
use serde_json::{Value, json};

use crate::maelstrom::{ClientWorkload, Generator, KeyLimits};
use crate::plan::Plan;

const MAX_TRANSACTION: u64 = 4;

#[derive(Clone, Debug)]
pub(super) struct Workload {
    model: Model,
    pub(super) operations: Vec<String>,
    keys: u32,
    /// Every value is written once, so that a read tells which write it saw.
    last_value: u64,
    /// The last value written to each register, so that compare-and-set often succeeds.
    likely: BTreeMap<String, u64>,
    transactions: Option<Transactions>,
    maelstrom: Option<Generator>,
}

impl Workload {
    pub(super) fn new(plan: &Plan) -> Workload {
        let (nodes, plan) = (plan.nodes.len(), &plan.clients);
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
            last_value: 0,
            likely: BTreeMap::new(),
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
        let key = format!("k{}", chance.below(self.keys.into()));
        self.last_value += 1;
        let value = self.last_value;
        match kind {
            "read" | "get" => json!({ "f": kind, "key": key }),
            "put" | "append" => json!({ "f": kind, "key": key, "value": format!("{value},") }),
            "add" => json!({ "f": kind, "key": key, "value": 1 + chance.below(9) }),
            "txn" => {
                let part = |_| self.of_kind(chance.pick::<&str>(&["get", "append"]), chance);
                json!({ "f": kind, "ops": (0..1 + value % MAX_TRANSACTION).map(part).collect::<Vec<_>>() })
            }
            _ => match self.likely.insert(key.clone(), value) {
                Some(old) if kind == "cas" => {
                    json!({ "f": kind, "key": key, "old": old, "new": value })
                }
                _ if kind == "cas" && !self.operations.iter().any(|other| other == "write") => {
                    json!({ "f": kind, "key": key, "old": null, "new": value })
                }
                _ => json!({ "f": "write", "key": key, "value": value }),
            },
        }
    }

    /// Records the value that a read returned.
    pub(super) fn observe(&mut self, client: usize, operation: &Value, result: &Value) {
        if let Some(generator) = &mut self.maelstrom {
            generator.observe(client, operation, result);
        } else if let (Some(key), Some(value)) =
            (operation["key"].as_str(), result["value"].as_u64())
        {
            self.likely.insert(key.to_owned(), value);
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
