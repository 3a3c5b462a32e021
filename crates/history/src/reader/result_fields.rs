//! The untyped fields of a result, and their conversion to a typed result. Their meaning depends on
//! the operation.

use quorate_history_events::observed;
use serde::Deserialize;

use crate::{
    Data, DeleteRangeResponse, EtcdOp, EtcdResponse, EtcdResult, KeyValue, KvOp, KvResult, LeaseId,
    LeaseResponse, LockResponse, MemberId, Op, OpResult, PutResponse, RangeResponse, RegisterOp,
    RegisterResult, Revision, Term, Txn, TxnResponse, Value,
};

/// Interprets `fields` as the result of `op`.
pub(crate) fn answer(fields: ResultFields, op: &Op) -> Result<OpResult, &'static str> {
    Ok(match op {
        Op::Register(RegisterOp::Read { .. }) => {
            let value = fields.value;
            RegisterResult::Read { value }.into()
        }
        Op::Register(RegisterOp::Write { .. }) => RegisterResult::Write {}.into(),
        Op::Register(RegisterOp::Cas { .. }) => {
            let succeeded = fields.succeeded;
            RegisterResult::Cas { succeeded }.into()
        }
        Op::Register(RegisterOp::Add { .. }) => RegisterResult::Add {
            value: match fields.value {
                None => None,
                Some(Value::Integer(value)) => Some(value),
                Some(_) => return Err("its value is not a whole number"),
            },
        }
        .into(),
        Op::Kv(op) => kv_answer(fields, op)?.into(),
        Op::Etcd(op) => EtcdResult {
            revision: fields.revision,
            member: fields.member,
            term: fields.term,
            response: fields.into_response(op)?,
        }
        .into(),
    })
}

fn kv_answer(fields: ResultFields, op: &KvOp) -> Result<KvResult, &'static str> {
    Ok(match op {
        KvOp::Get { .. } => KvResult::Get {
            value: match fields.value {
                Some(value) => Some(text(value).ok_or("its value is not a string")?),
                None => None,
            },
        },
        KvOp::Put { .. } => KvResult::Put {},
        KvOp::Append { .. } => KvResult::Append {},
        KvOp::Txn { ops } => {
            let Some(responses) = fields.responses else {
                return Ok(KvResult::Txn { responses: None });
            };
            if responses.len() != ops.len() {
                return Err("it needs one response for each operation of the transaction");
            }
            let responses =
                responses.into_iter().zip(ops).map(|(fields, op)| kv_answer(fields, op));
            KvResult::Txn { responses: Some(responses.collect::<Result<_, _>>()?) }
        }
    })
}

fn text(value: Value) -> Option<Data> {
    match value {
        Value::Data(data) => Some(data),
        _ => None,
    }
}

/// The union of the fields of all results.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct ResultFields {
    #[serde(default, deserialize_with = "observed")]
    value: Option<Value>,
    revision: Option<Revision>,
    member: Option<MemberId>,
    term: Option<Term>,
    #[serde(default, deserialize_with = "observed")]
    prev_kv: Option<Option<KeyValue>>,
    kvs: Option<Vec<KeyValue>>,
    count: Option<u64>,
    more: Option<bool>,
    deleted: Option<u64>,
    prev_kvs: Option<Vec<KeyValue>>,
    succeeded: Option<bool>,
    responses: Option<Vec<ResultFields>>,
    id: Option<LeaseId>,
    ttl: Option<i64>,
    key: Option<Data>,
}

impl ResultFields {
    /// Interprets the fields as the response to `op`. Fails if a transaction's branch is unknown.
    fn into_response(self, op: &EtcdOp) -> Result<EtcdResponse, &'static str> {
        Ok(match op {
            EtcdOp::Put(_) => self.into_put(),
            EtcdOp::Range(_) => self.into_range(),
            EtcdOp::DeleteRange(_) => self.into_delete_range(),
            EtcdOp::Txn(txn) => return self.into_txn(txn),
            EtcdOp::LeaseGrant { .. }
            | EtcdOp::LeaseKeepAlive { .. }
            | EtcdOp::LeaseTimeToLive { .. } => {
                EtcdResponse::Lease(LeaseResponse { id: self.id, ttl: self.ttl })
            }
            EtcdOp::Lock { .. } => EtcdResponse::Lock(LockResponse { key: self.key }),
            EtcdOp::Compact { .. }
            | EtcdOp::Alarm { .. }
            | EtcdOp::LeaseRevoke { .. }
            | EtcdOp::Watch(_)
            | EtcdOp::Unlock { .. }
            | EtcdOp::Authenticate { .. }
            | EtcdOp::Auth(_) => EtcdResponse::Done {},
        })
    }

    fn into_put(self) -> EtcdResponse {
        EtcdResponse::Put(PutResponse { prev_kv: self.prev_kv })
    }

    fn into_range(self) -> EtcdResponse {
        EtcdResponse::Range(RangeResponse { kvs: self.kvs, count: self.count, more: self.more })
    }

    fn into_delete_range(self) -> EtcdResponse {
        EtcdResponse::DeleteRange(DeleteRangeResponse {
            deleted: self.deleted,
            prev_kvs: self.prev_kvs,
        })
    }

    fn into_txn(self, txn: &Txn) -> Result<EtcdResponse, &'static str> {
        let succeeded = self.succeeded;
        let responses = match (self.responses, succeeded) {
            (None, _) => None,
            (Some(_), None) => {
                return Err("\"responses\" cannot be read without \"succeeded\": add it, or \
                            leave \"responses\" out");
            }
            (Some(responses), Some(succeeded)) => {
                let branch = if succeeded { &txn.then } else { &txn.or_else };
                let mut typed = Vec::with_capacity(responses.len());
                for (index, fields) in responses.into_iter().enumerate() {
                    typed.push(match branch.get(index) {
                        Some(op) => fields.into_response(op)?,
                        None => fields.into_guess(),
                    });
                }
                Some(typed)
            }
        };
        Ok(EtcdResponse::Txn(TxnResponse { succeeded, responses }))
    }

    /// Guesses, from its fields, the type of a response beyond the branch's last operation. Such a
    /// response is a bug of the store, which the checker has to report, not the reader.
    fn into_guess(self) -> EtcdResponse {
        if self.kvs.is_some() || self.count.is_some() {
            self.into_range()
        } else if self.deleted.is_some() {
            self.into_delete_range()
        } else if self.succeeded.is_some() {
            EtcdResponse::Txn(TxnResponse { succeeded: self.succeeded, responses: None })
        } else {
            self.into_put()
        }
    }
}
