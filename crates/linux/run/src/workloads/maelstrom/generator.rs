//! Draws the operations of Maelstrom's workloads.
//!
//! An operation is the body of Maelstrom's request with `f` in the place of `type`, and with
//! `"final": true` after the faults. Its result is the body of the reply.

use std::collections::BTreeMap;

use quorate_engine::Stream;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Workload;

/// A register of `lin-kv` gets this many operations, which keeps its history easy to judge.
const OPERATIONS_PER_REGISTER: u64 = 64;
const REGISTER_VALUES: u64 = 5;
/// One poll in this many turns to other keys.
const ASSIGNMENT_INTERVAL: u64 = 8;
/// A client's final polls of some logs end after this many in a row that brought nothing.
const MAX_EMPTY_POLLS: u32 = 50;
const LOGS_PER_FINAL_POLL: usize = 16;

/// The keys of logs and transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KeyLimits {
    /// How many keys are in use at a time.
    pub(crate) key_count: u32,
    pub(crate) max_txn_length: u32,
    /// After this many writes a new key takes a key's place.
    pub(crate) max_writes_per_key: u32,
}

impl Default for KeyLimits {
    fn default() -> KeyLimits {
        KeyLimits { key_count: 10, max_txn_length: 4, max_writes_per_key: 16 }
    }
}

type Offsets = BTreeMap<String, i64>;

/// The source of all clients' operations.
#[derive(Clone, Debug)]
pub(crate) struct Generator {
    workload: Workload,
    limits: KeyLimits,
    /// How many clients share a register.
    group_size: usize,
    last_value: u64,
    /// The writes to each slot's present and earlier keys. For registers, all operations.
    uses: BTreeMap<u64, u64>,
    /// Each log's highest offset that any client has seen, or -1.
    ends: Offsets,
    consumers: BTreeMap<usize, Consumer>,
}

/// A client as a reader of logs.
#[derive(Clone, Debug, Default)]
struct Consumer {
    /// Where it goes on in each of its logs.
    offsets: Offsets,
    empty_polls: u32,
}

impl Generator {
    pub(crate) fn new(workload: Workload, limits: KeyLimits, nodes: usize) -> Generator {
        let (uses, ends, consumers) = Default::default();
        Generator { workload, limits, group_size: 2 * nodes, last_value: 0, uses, ends, consumers }
    }

    pub(crate) fn draw(&mut self, client: usize, chance: &mut Stream) -> Value {
        let reads = chance.below(2) == 0;
        self.draw_read_or_change(client, reads, chance)
    }

    /// A read if this is the name of one, and otherwise a change.
    pub(crate) fn draw_like(&mut self, name: &str, client: usize, chance: &mut Stream) -> Value {
        self.draw_read_or_change(client, matches!(name, "read" | "poll"), chance)
    }

    /// The key of a register that no other operation has had, or will have.
    pub(crate) fn unused_register(&mut self, client: usize) -> u64 {
        let group = (client / self.group_size) as u64;
        let uses = self.uses.entry(group).or_default();
        let number = uses.div_ceil(OPERATIONS_PER_REGISTER);
        *uses = (number + 1) * OPERATIONS_PER_REGISTER;
        register_key(group, number)
    }

    fn draw_read_or_change(&mut self, client: usize, reads: bool, chance: &mut Stream) -> Value {
        match self.workload {
            Workload::Echo => json!({ "f": "echo", "echo": format!("echo {}", self.new_value()) }),
            Workload::UniqueIds => json!({ "f": "generate" }),
            Workload::LinKv => self.draw_for_register(client, reads, chance),
            Workload::TxnListAppend => self.draw_transaction("append", chance),
            Workload::TxnRwRegister => self.draw_transaction("w", chance),
            Workload::Kafka if reads => self.draw_poll(client, chance),
            Workload::Kafka => {
                let (key, value) = self.draw_key(true, chance);
                self.ends.entry(key.to_string()).or_insert(-1);
                json!({ "f": "send", "key": key.to_string(), "msg": value })
            }
            _ if reads => json!({ "f": "read" }),
            Workload::Broadcast => json!({ "f": "broadcast", "message": self.new_value() }),
            Workload::GSet => json!({ "f": "add", "element": self.new_value() }),
            Workload::GCounter => json!({ "f": "add", "delta": chance.below(5) }),
            Workload::PnCounter => json!({ "f": "add", "delta": chance.below(10) as i64 - 5 }),
        }
    }

    /// A client's next operation after the faults, of which `answered` have succeeded.
    pub(crate) fn final_operation(
        &mut self,
        client: usize,
        answered: u32,
        chance: &mut Stream,
    ) -> Option<Value> {
        match self.workload {
            Workload::Kafka => self.final_poll(client, answered),
            _ if answered > 0 => None,
            workload if workload.has_final_reads() => Some(json!({ "f": "read", "final": true })),
            _ => Some(self.draw(client, chance)),
        }
    }

    /// Takes in the result of an operation that has succeeded.
    pub(crate) fn observe(&mut self, client: usize, operation: &Value, result: &Value) {
        let mut seen = highest_offsets(result);
        if operation["f"] == "poll" {
            let consumer = self.consumers.entry(client).or_default();
            consumer.empty_polls += 1;
            for (key, next) in &mut consumer.offsets {
                if let Some(highest) = seen.get(key).filter(|highest| **highest >= *next) {
                    (*next, consumer.empty_polls) = (highest.saturating_add(1), 0);
                }
            }
        } else if let (Some(key), Some(offset)) =
            (operation["key"].as_str(), result["offset"].as_i64())
        {
            seen.insert(key.to_owned(), offset);
        }
        for (key, offset) in seen {
            self.ends.entry(key).and_modify(|end| *end = offset.max(*end));
        }
    }

    fn new_value(&mut self) -> u64 {
        self.last_value += 1;
        self.last_value - 1
    }

    fn draw_for_register(&mut self, client: usize, reads: bool, chance: &mut Stream) -> Value {
        let group = (client / self.group_size) as u64;
        let uses = self.uses.entry(group).or_default();
        let key = register_key(group, *uses / OPERATIONS_PER_REGISTER);
        *uses += 1;
        let [from, to] = [(); 2].map(|()| chance.below(REGISTER_VALUES));
        match chance.below(3) {
            _ if reads => json!({ "f": "read", "key": key }),
            0 => json!({ "f": "write", "key": key, "value": to }),
            _ => json!({ "f": "cas", "key": key, "from": from, "to": to }),
        }
    }

    /// An active key, and the next value to write to it. As in Elle, a few keys get most requests,
    /// so that they conflict.
    fn draw_key(&mut self, is_written: bool, chance: &mut Stream) -> (u64, u64) {
        let [slots, max_writes] =
            [self.limits.key_count, self.limits.max_writes_per_key].map(u64::from);
        let slot = u64::from(chance.next_u64().leading_zeros()) % slots;
        let uses = self.uses.entry(slot).or_default();
        let drawn = (*uses / max_writes * slots + slot, *uses % max_writes + 1);
        *uses += u64::from(is_written);
        drawn
    }

    fn draw_transaction(&mut self, write: &str, chance: &mut Stream) -> Value {
        let parts = (0..=chance.below(self.limits.max_txn_length.into())).map(|_| {
            let is_written = chance.below(2) == 0;
            let (key, value) = self.draw_key(is_written, chance);
            if is_written { json!([write, key, value]) } else { json!(["r", key, null]) }
        });
        json!({ "f": "txn", "txn": Vec::from_iter(parts) })
    }

    fn draw_poll(&mut self, client: usize, chance: &mut Stream) -> Value {
        let mut consumer = self.consumers.remove(&client).unwrap_or_default();
        if consumer.offsets.is_empty() || chance.below(ASSIGNMENT_INTERVAL) == 0 {
            let assigned = (0..=chance.below(self.limits.max_txn_length.into())).map(|_| {
                let key = self.draw_key(false, chance).0.to_string();
                let offset = consumer.offsets.get(&key).copied().unwrap_or(0);
                (key, offset)
            });
            consumer.offsets = assigned.collect();
        }
        let poll = json!({ "f": "poll", "offsets": consumer.offsets });
        self.consumers.insert(client, consumer);
        poll
    }

    /// Moves a client to the committed offsets of some of its logs, and returns its poll from there.
    pub(crate) fn poll_from<'a>(
        &mut self,
        client: usize,
        committed: impl Iterator<Item = (&'a String, i64)>,
    ) -> Value {
        let consumer = self.consumers.entry(client).or_default();
        // A node may say -1 for a log of which nothing is committed.
        consumer.offsets.extend(committed.map(|(key, offset)| (key.clone(), offset.max(0))));
        json!({ "f": "poll", "offsets": consumer.offsets })
    }

    /// A client reads all logs from their beginnings, until it has seen their known ends. It takes
    /// a few at a time, since a node may need a round trip for each message.
    fn final_poll(&mut self, client: usize, answered: u32) -> Option<Value> {
        let consumer = self.consumers.entry(client).or_default();
        let is_behind = consumer
            .offsets
            .iter()
            .any(|(key, next)| self.ends.get(key).is_some_and(|end| next <= end));
        let max_empty_polls = if is_behind { MAX_EMPTY_POLLS } else { 1 };
        if answered == 0 || consumer.empty_polls >= max_empty_polls {
            let last = consumer.offsets.keys().next_back().filter(|_| answered > 0);
            let keys = self.ends.keys().filter(|key| last.is_none_or(|last| *key > last));
            let offsets: Offsets =
                keys.take(LOGS_PER_FINAL_POLL).map(|key| (key.clone(), 0)).collect();
            if offsets.is_empty() && answered > 0 {
                return None;
            }
            *consumer = Consumer { offsets, empty_polls: 0 };
        }
        Some(json!({ "f": "poll", "offsets": consumer.offsets, "final": true }))
    }
}

/// Cantor's pairing gives each group of clients keys of its own.
fn register_key(group: u64, number: u64) -> u64 {
    let diagonal = group + number;
    diagonal * (diagonal + 1) / 2 + group
}

pub(crate) fn name(operation: &Value) -> &str {
    operation["f"].as_str().unwrap_or_default()
}

/// The highest offset of each log in the result of a poll.
pub(crate) fn highest_offsets(result: &Value) -> Offsets {
    let highest = |(key, pairs): (&String, &Value)| {
        Some((key.clone(), pairs.as_array()?.iter().filter_map(|pair| pair[0].as_i64()).max()?))
    };
    result["msgs"].as_object().into_iter().flatten().filter_map(highest).collect()
}

#[cfg(test)]
mod tests {
    use quorate_engine::NoiseSeed;

    use super::*;

    #[test]
    fn final_polls_read_each_log_to_its_end_and_few_at_a_time() {
        let mut generator = Generator::new(Workload::Kafka, KeyLimits::default(), 1);
        generator.ends = (0..40).map(|key| (key.to_string(), 1)).collect();
        let (chance, mut read) = (&mut Stream::new(NoiseSeed(1), "test", 0, 0), 0);
        for answered in 0.. {
            let Some(poll) = generator.final_operation(0, answered, chance) else { break };
            let offsets = poll["offsets"].as_object().unwrap();
            assert!(offsets.len() <= LOGS_PER_FINAL_POLL);
            let next = offsets.iter().filter(|(_, offset)| **offset != 2);
            let msgs = BTreeMap::from_iter(next.map(|(key, offset)| (key, json!([[offset, 7]]))));
            read += msgs.len();
            generator.observe(0, &poll, &json!({ "msgs": msgs }));
        }
        assert_eq!(read, 80);
    }
}
