//! Encodes a list as JSON in chunks. The output equals that of
//! [`protobuf_to_json`](super::protobuf_to_json).

use std::io::Write as _;

use base64::display::Base64Display;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use quorate_proto::etcdserverpb::response_op::Response;
use quorate_proto::mvccpb::KeyValue;
use tonic::Status;

use super::protobuf_to_json::to_json;
use crate::api::large_range::Outline;
use crate::frontend::large_range_encoding::{Envelope, Format};
use crate::proto_descriptors;

pub(super) const JSON: Format =
    Format { envelope, key_value, separator: b",", has_trailers: false };

fn envelope(outline: Outline) -> Result<Envelope, Status> {
    let (name, bytes) = match outline.response {
        Response::ResponseRange(range) => ("etcdserverpb.RangeResponse", range.encode_to_vec()),
        Response::ResponseTxn(txn) => ("etcdserverpb.TxnResponse", txn.encode_to_vec()),
        Response::ResponsePut(put) => ("etcdserverpb.PutResponse", put.encode_to_vec()),
        Response::ResponseDeleteRange(delete) => {
            ("etcdserverpb.DeleteRangeResponse", delete.encode_to_vec())
        }
    };
    let kind = proto_descriptors::services().get_message_by_name(name).expect("the service has it");
    // An outline contains no user data and no line break, so line breaks can mark the gaps.
    let json = to_json(&kind, &bytes[..])?;
    let json = json.replace("kvs\":[{}]", "kvs\":[\n]").replace("prev_kv\":{}", "prev_kv\":\n");
    Ok(json.lines().map(Vec::from).collect())
}

fn key_value(_field: u32, kv: &KeyValue, json: &mut Vec<u8>) {
    let mut write = || {
        let KeyValue { key, create_revision, mod_revision, version, value, lease } = kv;
        write!(json, r#"{{"key":"{}""#, Base64Display::new(key, &STANDARD))?;
        write!(json, r#","create_revision":"{create_revision}","mod_revision":"{mod_revision}""#)?;
        write!(json, r#","version":"{version}""#)?;
        if !value.is_empty() {
            write!(json, r#","value":"{}""#, Base64Display::new(value, &STANDARD))?;
        }
        if *lease != 0 {
            write!(json, r#","lease":"{lease}""#)?;
        }
        write!(json, "}}")
    };
    write().expect("a vector takes any bytes");
}
