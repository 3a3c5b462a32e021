//! What the log says of a request: its method, keys and size, but never a value or a password.

use std::fmt;

use bytes::Bytes;
use quorate_member::{LeaseRequest, Request};
use quorate_mvcc::{RequestOp, TxnRequest};

/// Kubernetes' keys are shorter than this.
const MAX_KEY_BYTES: usize = 512;

/// Each request of keys gets one before it is known to be slow, so it copies and formats nothing.
#[derive(Debug, Default)]
pub(super) struct Summary {
    method: &'static str,
    /// Of a transaction's keys, the first range, or else the first key.
    key: Bytes,
    range_end: Bytes,
    /// The compares and operations that name keys.
    parts: u32,
    /// The size of all keys and values.
    bytes: usize,
    pub(super) reads_keys: bool,
}

impl Summary {
    pub(super) fn of(request: &Request) -> Summary {
        let reads_keys =
            matches!(request, Request::Range(_) | Request::Txn(_)) && request.is_read_only();
        let mut summary = Summary { method: method_of(request), reads_keys, ..Summary::default() };
        match request {
            Request::Range(range) => summary.add(&range.key, &range.range_end, 0),
            Request::Put(put) => summary.add(&put.key, &Bytes::new(), put.value.len()),
            Request::DeleteRange(delete) => summary.add(&delete.key, &delete.range_end, 0),
            Request::Txn(txn) => summary.add_txn(txn),
            _ => {}
        }
        summary
    }

    fn add_txn(&mut self, txn: &TxnRequest) {
        for compare in &txn.compare {
            self.add(&compare.key, &compare.range_end, 0);
        }
        for operation in txn.success.iter().chain(&txn.failure) {
            match operation {
                RequestOp::Range(range) => self.add(&range.key, &range.range_end, 0),
                RequestOp::Put(put) => self.add(&put.key, &Bytes::new(), put.value.len()),
                RequestOp::DeleteRange(delete) => self.add(&delete.key, &delete.range_end, 0),
                RequestOp::Txn(nested) => self.add_txn(nested),
            }
        }
    }

    fn add(&mut self, key: &Bytes, range_end: &Bytes, value_bytes: usize) {
        if self.parts == 0 || self.range_end.is_empty() && !range_end.is_empty() {
            self.key = key.clone();
            self.range_end = range_end.clone();
        }
        self.parts += 1;
        self.bytes += key.len() + range_end.len() + value_bytes;
    }
}

fn method_of(request: &Request) -> &'static str {
    match request {
        Request::Range(_) => "Range",
        Request::Put(_) => "Put",
        Request::DeleteRange(_) => "DeleteRange",
        Request::Txn(_) => "Txn",
        Request::Compact(_) => "Compact",
        Request::Alarm(_) => "Alarm",
        Request::Auth(_) => "Auth",
        Request::Lease(LeaseRequest::Grant { .. }) => "LeaseGrant",
        Request::Lease(LeaseRequest::Revoke(_)) => "LeaseRevoke",
        Request::Lease(LeaseRequest::KeepAlive(_)) => "LeaseKeepAlive",
        Request::Lease(LeaseRequest::TimeToLive { .. }) => "LeaseTimeToLive",
        Request::Lease(LeaseRequest::List) => "LeaseLeases",
        Request::Lease(LeaseRequest::Checkpoint(_)) => "LeaseCheckpoint",
        Request::HashKv(_) => "HashKV",
        Request::Hash => "Hash",
        Request::Members(_) | Request::ChangeMembers(_) => "Cluster",
        Request::TransferLeadership(_) => "MoveLeader",
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.method)?;
        for (name, key) in [("key", &self.key), ("range_end", &self.range_end)] {
            let (shown, rest) = key.split_at(key.len().min(MAX_KEY_BYTES));
            let more = if rest.is_empty() { "" } else { "…" };
            if !key.is_empty() {
                write!(f, " {name}:\"{}{more}\"", shown.escape_ascii())?;
            }
        }
        match self.parts {
            0 => Ok(()),
            1 => write!(f, " size:{}", self.bytes),
            parts => write!(f, " parts:{parts} size:{}", self.bytes),
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_mvcc::{PutRequest, RangeRequest};

    use super::*;

    #[test]
    fn a_transaction_is_named_by_its_range_as_text_and_without_values() {
        let put = PutRequest { key: "a".into(), value: "secret".into(), ..Default::default() };
        let range =
            RangeRequest { key: "\"\n".into(), range_end: "\0".into(), ..Default::default() };
        let success = vec![RequestOp::Put(put), RequestOp::Range(range)];
        let summary = Summary::of(&Request::Txn(TxnRequest { success, ..Default::default() }));
        assert_eq!(summary.to_string(), r#"Txn key:"\"\n" range_end:"\x00" parts:2 size:10"#);
    }
}
