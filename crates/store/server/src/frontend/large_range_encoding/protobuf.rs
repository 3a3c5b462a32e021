//! Encodes a list as a gRPC message in chunks. The output equals prost's for the whole message.

use prost::Message as _;
use prost::encoding::{WireType, encode_key, encode_varint, encoded_len_varint, message};
use quorate_mvcc::{KeyValue, LeaseId};
use quorate_proto::etcdserverpb::RangeResponse;
use quorate_proto::etcdserverpb::response_op::Response;
use tonic::Status;

use super::{Envelope, Format};
use crate::api::large_range::Outline;
use crate::net::codec::prefix;

/// The numbers of the fields for keys in the responses to a range, a put and a delete.
pub(super) const KVS_FIELD: u32 = 2;
pub(super) const PREV_KV_FIELD: u32 = 2;
pub(super) const PREV_KVS_FIELD: u32 = 3;
/// The numbers of `TxnResponse.responses`, and of the fields of `ResponseOp`.
const RESPONSES_FIELD: u32 = 3;
const RANGE_FIELD: u32 = 1;
const PUT_FIELD: u32 = 2;
const DELETE_FIELD: u32 = 3;
const TXN_FIELD: u32 = 4;

pub(in crate::frontend) const PROTOBUF: Format =
    Format { envelope, key_value: message::encode, separator: b"", has_trailers: true };

/// The encoded size of a key. A field's tag takes a byte, and a field that is zero is omitted.
pub(super) fn size(kv: &KeyValue, value_len: usize) -> u64 {
    let number = |value: u64| if value == 0 { 0 } else { 1 + encoded_len_varint(value) as u64 };
    let bytes = |len: u64| number(len) + len;
    let numbers = [kv.create_revision.0, kv.mod_revision.0, kv.version, LeaseId::to_wire(kv.lease)];
    let numbers: u64 = numbers.into_iter().map(|value| number(value as u64)).sum();
    bytes(numbers + bytes(kv.key.len() as u64) + bytes(value_len as u64))
}

fn envelope(outline: Outline) -> Result<Envelope, Status> {
    let message = Encoded::of(outline.response, &mut outline.sizes.into_iter());
    Ok(Encoded::new(prefix(message.len)?.to_vec()).then(message).envelope)
}

/// A message with gaps for keys.
struct Encoded {
    envelope: Envelope,
    /// The length including the keys.
    len: u64,
}

impl Encoded {
    fn new(bytes: Vec<u8>) -> Encoded {
        Encoded { len: bytes.len() as u64, envelope: vec![bytes] }
    }

    fn of(response: Response, sizes: &mut impl Iterator<Item = u64>) -> Encoded {
        match response {
            Response::ResponseRange(range) if range.kvs.is_empty() => {
                Encoded::new(range.encode_to_vec())
            }
            Response::ResponseRange(range) => {
                let before = RangeResponse { header: range.header, ..RangeResponse::default() };
                let behind = RangeResponse { header: None, kvs: Vec::new(), ..range };
                Encoded::new(before.encode_to_vec())
                    .then(Encoded::gap(sizes))
                    .then(Encoded::new(behind.encode_to_vec()))
            }
            Response::ResponsePut(mut put) => {
                let gap = put.prev_kv.take().map(|_| Encoded::gap(sizes));
                gap.into_iter().fold(Encoded::new(put.encode_to_vec()), Encoded::then)
            }
            Response::ResponseDeleteRange(mut delete) => {
                let gap = delete.prev_kvs.pop().map(|_| Encoded::gap(sizes));
                gap.into_iter().fold(Encoded::new(delete.encode_to_vec()), Encoded::then)
            }
            Response::ResponseTxn(mut txn) => {
                let responses =
                    std::mem::take(&mut txn.responses).into_iter().filter_map(|op| op.response);
                responses.fold(Encoded::new(txn.encode_to_vec()), |message, response| {
                    let field = match response {
                        Response::ResponseRange(_) => RANGE_FIELD,
                        Response::ResponsePut(_) => PUT_FIELD,
                        Response::ResponseDeleteRange(_) => DELETE_FIELD,
                        Response::ResponseTxn(_) => TXN_FIELD,
                    };
                    message.then(
                        Encoded::of(response, sizes).in_field(field).in_field(RESPONSES_FIELD),
                    )
                })
            }
        }
    }

    fn gap(sizes: &mut impl Iterator<Item = u64>) -> Encoded {
        let len = sizes.next().expect("each placeholder has a size");
        Encoded { envelope: vec![Vec::new(); 2], len }
    }

    fn in_field(self, number: u32) -> Encoded {
        let mut head = Vec::new();
        encode_key(number, WireType::LengthDelimited, &mut head);
        encode_varint(self.len, &mut head);
        Encoded::new(head).then(self)
    }

    fn then(mut self, next: Encoded) -> Encoded {
        let mut rest = next.envelope.into_iter();
        let last = self.envelope.last_mut().expect("bytes follow the last gap");
        last.extend(rest.next().unwrap_or_default());
        self.envelope.extend(rest);
        self.len += next.len;
        self
    }
}
