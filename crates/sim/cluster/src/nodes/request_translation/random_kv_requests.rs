//! Draws arbitrary KV requests: any options and comparisons, nested transactions, deletes and puts
//! of the same keys, and inverted ranges.
//!
//! A bug may hide in a request that nobody thought of. Each request follows from one number, so
//! schedules stay readable and replay exactly. The store has to refuse some of them.

use bytes::Bytes;
use quorate_checker::Random;
use quorate_member::Request;
use quorate_mvcc as mvcc;
use quorate_mvcc::RequestOp;

use crate::nodes::knowledge::Knowledge;
use crate::nodes::request_translation::{END_KEY, FIRST_KEY, kv_parts, options};
use crate::schedule::{Keeps, Key};

/// The maximum nesting of transactions.
const MAX_DEPTH: u32 = 2;
const MAX_COMPARISONS: u32 = 3;
const MAX_OPERATIONS: u32 = 3;

/// The keys and the value of a request, and the random numbers that decide the rest.
struct Draws<'a> {
    keys: [Key; 2],
    value: &'a Bytes,
    knowledge: &'a Knowledge,
    random: Random,
}

pub(super) fn request(keys: [Key; 2], value: &Bytes, number: u32, known: &Knowledge) -> Request {
    let mut draws = Draws { keys, value, knowledge: known, random: Random::new(number.into()) };
    match draws.below(8) {
        0 => Request::Range(draws.range()),
        1 => Request::Put(draws.put()),
        2 => Request::DeleteRange(draws.delete()),
        _ => Request::Txn(draws.txn(0)),
    }
}

impl Draws<'_> {
    fn below(&mut self, of: u32) -> u32 {
        (self.random.next() % u64::from(of)) as u32
    }

    fn key(&mut self) -> Key {
        self.keys[self.below(2) as usize]
    }

    /// Draws a key alone, or a range that ends at either key, after the workload's keys, or at
    /// once.
    fn keys(&mut self) -> (Bytes, Bytes) {
        let key = self.key().bytes();
        let end = match self.below(8) {
            0 => self.keys[1].bytes(),
            1 => self.keys[0].bytes(),
            2 => Bytes::from_static(END_KEY),
            3 => [&key[..], &[0]].concat().into(),
            _ => Bytes::new(),
        };
        (key, end)
    }

    fn range(&mut self) -> mvcc::RangeRequest {
        let mut range = options::list(self.random.next() as u32, self.knowledge);
        (range.key, range.range_end) = match self.below(4) {
            0 => (Bytes::from_static(FIRST_KEY), Bytes::from_static(END_KEY)),
            1 => (self.key().bytes(), Bytes::from_static(&[0])),
            _ => self.keys(),
        };
        range
    }

    fn put(&mut self) -> mvcc::PutRequest {
        let key = self.key();
        let mut put = match Keeps::ALL.get(self.below(8) as usize) {
            Some(keeps) => options::put(*keeps, key, self.value.clone()),
            None => kv_parts::put(key, self.value.clone()),
        };
        put.prev_kv = self.below(2) == 0;
        put
    }

    fn delete(&mut self) -> mvcc::DeleteRangeRequest {
        let (key, range_end) = self.keys();
        mvcc::DeleteRangeRequest { key, range_end, prev_kv: self.below(2) == 0 }
    }

    fn txn(&mut self, depth: u32) -> mvcc::TxnRequest {
        let compare = (0..self.below(MAX_COMPARISONS + 1)).map(|_| {
            let (one, other) = (self.key(), self.key());
            let number = self.random.next() as u32;
            options::compare(one, other, number, self.knowledge)
        });
        let compare = compare.collect();
        let [success, failure] = [(), ()].map(|()| {
            let count = self.below(MAX_OPERATIONS + 1);
            (0..count).map(|_| self.operation(depth)).collect()
        });
        mvcc::TxnRequest { compare, success, failure }
    }

    fn operation(&mut self, depth: u32) -> RequestOp {
        match self.below(8) {
            0 | 1 => RequestOp::Range(self.range()),
            2 => RequestOp::DeleteRange(self.delete()),
            3 if depth < MAX_DEPTH => RequestOp::Txn(self.txn(depth + 1)),
            _ => RequestOp::Put(self.put()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn depth(txn: &mvcc::TxnRequest) -> usize {
        let all = txn.success.iter().chain(&txn.failure);
        let nested = all.filter_map(|operation| match operation {
            RequestOp::Txn(nested) => Some(depth(nested)),
            _ => None,
        });
        1 + nested.max().unwrap_or(0)
    }

    #[test]
    fn every_kind_of_request_is_drawn_and_its_number_determines_it() {
        let (knowledge, value) = (Knowledge::default(), Bytes::from_static(b"v"));
        let request = |number| request([Key(1), Key(2)], &value, number, &knowledge);
        let all: Vec<_> = (0..2_000).map(request).collect();
        assert_eq!(all[7], request(7));
        let has = |is: &dyn Fn(&Request) -> bool| all.iter().any(is);
        assert!(has(
            &|request| matches!(request, Request::Range(range) if range.range_end[..] == [0])
        ));
        assert!(has(&|request| matches!(request, Request::Put(put) if put.ignore_lease)));
        assert!(has(&|request| matches!(request, Request::DeleteRange(delete)
            if !delete.range_end.is_empty() && delete.range_end < delete.key)));
        let deepest = MAX_DEPTH as usize + 1;
        assert!(has(&|request| matches!(request, Request::Txn(txn) if depth(txn) == deepest)));
    }
}
