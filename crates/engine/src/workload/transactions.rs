//! Draws the transactions of Elle's two workloads, as operations of the model `kv`.

use quorate_history::{Data, KvOp};
use serde::{Deserialize, Serialize};

use super::MAX_TRANSACTION_OPERATIONS;
use crate::Stream;

/// After this many writes a new key replaces the old one, so that lists stay short.
const MAX_WRITES_PER_KEY: u64 = 32;

/// What transactions do to their keys, by Elle's names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum TransactionKind {
    /// Transactions get lists and append to them. A list is a text with a space after each element.
    ListAppend,
    /// Transactions get and put values. A read reveals less than the read of a list.
    RwRegister,
}

/// The source of the transactions of all clients in one run. Each of a few slots holds one active
/// key, whose writes have the values 1, 2 and so on.
#[derive(Clone, Debug)]
pub struct Transactions {
    pub(super) kind: TransactionKind,
    /// For each slot, the writes of its active key and of its retired ones.
    writes: Vec<u64>,
}

impl Transactions {
    /// Transactions on `keys` active keys, and at least one.
    #[must_use]
    pub fn new(kind: TransactionKind, keys: u32) -> Transactions {
        Transactions { kind, writes: vec![0; keys.max(1) as usize] }
    }

    /// Draws a transaction of one to four reads and writes.
    pub fn draw(&mut self, stream: &mut Stream) -> KvOp {
        let ops = (0..=stream.below(MAX_TRANSACTION_OPERATIONS)).map(|_| {
            let slot = stream.below(self.writes.len() as u64) as usize;
            match stream.below(2) {
                0 => KvOp::Get { key: self.key(slot, self.generation(slot)) },
                _ => self.write(slot),
            }
        });
        KvOp::Txn { ops: ops.collect() }
    }

    /// The transaction with this number in a client's final round, which reads the newest keys of
    /// each slot and then writes once.
    pub fn final_transaction(&mut self, number: u32) -> Option<KvOp> {
        let slot = number as usize;
        let ops = match self.writes.len().checked_sub(slot)? {
            0 => vec![self.write(0)],
            _ => (0..=self.generation(slot))
                .rev()
                .take(MAX_TRANSACTION_OPERATIONS as usize)
                .map(|generation| KvOp::Get { key: self.key(slot, generation) })
                .collect(),
        };
        Some(KvOp::Txn { ops })
    }

    fn write(&mut self, slot: usize) -> KvOp {
        let key = self.key(slot, self.generation(slot));
        let value = self.writes[slot] % MAX_WRITES_PER_KEY + 1;
        self.writes[slot] += 1;
        match self.kind {
            TransactionKind::ListAppend => KvOp::Append { key, value: format!("{value} ").into() },
            TransactionKind::RwRegister => KvOp::Put { key, value: value.to_string().into() },
        }
    }

    /// How many keys of a slot are retired.
    fn generation(&self, slot: usize) -> u64 {
        self.writes[slot] / MAX_WRITES_PER_KEY
    }

    fn key(&self, slot: usize, generation: u64) -> Data {
        format!("k{}", generation * self.writes.len() as u64 + slot as u64).into()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;
    use crate::NoiseSeed;

    #[test]
    fn no_write_repeats_and_keys_are_retired() {
        let mut transactions = Transactions::new(TransactionKind::ListAppend, 3);
        let mut stream = Stream::new(NoiseSeed(1), "test", 0, 0);
        let (mut lengths, mut lists) = (BTreeSet::new(), BTreeMap::<_, BTreeSet<_>>::new());
        for _ in 0..500 {
            let KvOp::Txn { ops } = transactions.draw(&mut stream) else { unreachable!() };
            lengths.insert(ops.len());
            for op in ops {
                if let KvOp::Append { key, value } = op {
                    assert!(lists.entry(key).or_default().insert(value));
                }
            }
        }
        assert_eq!(lengths, BTreeSet::from([1, 2, 3, 4]));
        let active = lists.values().filter(|list| list.len() as u64 != MAX_WRITES_PER_KEY);
        assert!(active.count() <= 3 && lists.len() > 10);
        assert_eq!((0..).map_while(|number| transactions.final_transaction(number)).count(), 4);
    }
}
