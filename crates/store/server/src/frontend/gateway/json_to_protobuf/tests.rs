use std::collections::BTreeSet;

use prost::Message as _;
use quorate_proto::etcdserverpb::compare::{CompareTarget, TargetUnion};
use quorate_proto::etcdserverpb::request_op::Request;
use quorate_proto::etcdserverpb::{Compare, PutRequest, RangeRequest, RequestOp, TxnRequest};

use super::*;
use crate::proto_descriptors::services;

fn read<M: prost::Message + Default>(kind: &str, json: &str) -> Result<M, String> {
    let kind = services().get_message_by_name(&format!("etcdserverpb.{kind}"));
    let bytes = to_message(&kind.expect("it is described"), json.as_bytes());
    let bytes = bytes.map_err(|status| status.message().to_owned())?;
    assert_eq!(bytes[..PREFIX_BYTES], u64::to_be_bytes((bytes.len() - PREFIX_BYTES) as u64)[3..]);
    Ok(M::decode(&bytes[PREFIX_BYTES..]).expect("it is a message"))
}

fn range(json: &str) -> Result<RangeRequest, String> {
    read("RangeRequest", json)
}

#[test]
fn an_integer_may_be_written_in_any_form_that_names_it_exactly() {
    let limit = |text: &str| range(&format!("{{\"limit\":{text}}}")).map(|range| range.limit);
    for text in ["100", "\"100\"", "1e2", "\"1e2\"", "100.0", "\"1000e-1\""] {
        assert_eq!(limit(text), Ok(100), "{text}");
    }
    assert_eq!(limit("-9223372036854775808"), Ok(i64::MIN));
    assert_eq!(limit("\"9223372036854775807\""), Ok(i64::MAX));
    let rounded = "9007199254740993.0";
    for text in ["1.5", "9223372036854775808", rounded, "\"\"", "\" 1\"", "\"inf\"", "true", "[1]"]
    {
        let error = limit(text).expect_err(text);
        assert!(
            error.contains("an integer of 64 bits for the field \"limit\" at line 1"),
            "{error}"
        );
    }
}

#[test]
fn bytes_may_be_in_either_alphabet_without_padding_and_in_lines() {
    let key = |text: &str| range(&format!("{{\"key\":\"{text}\"}}")).map(|range| range.key);
    for text in ["+/+/+w==", "+/+/+w", "-_-_-w==", "+/+/\\r\\n+w==\\n", "+\\/+\\/+x=="] {
        assert_eq!(key(text).as_deref(), Ok(&[0xfb, 0xff, 0xbf, 0xfb][..]), "{text}");
    }
    for text in ["a", "a b=", "aw==aw==", "é"] {
        assert!(key(text).expect_err(text).contains("base64"));
    }
}

#[test]
fn nested_messages_lists_and_enumerators_are_read_and_what_is_unknown_is_passed_over() {
    let json = r#"{"compare":[{"target":"MOD","result":"ALMOST","value":null,"modRevision":0}],
        "other":{"deep":[1,{}]}, "failure":null,
        "success":[{},{"request_put":{"key":"aw==","prevKv":true,"ignore_lease":false}}]}"#;
    let put = PutRequest { key: "k".into(), prev_kv: true, ..PutRequest::default() };
    let compare = Compare {
        target: CompareTarget::Mod as i32,
        target_union: Some(TargetUnion::ModRevision(0)),
        ..Compare::default()
    };
    let success = vec![RequestOp::default(), RequestOp { request: Some(Request::RequestPut(put)) }];
    let txn = TxnRequest { compare: vec![compare], success, failure: Vec::new() };
    assert_eq!(
        read::<TxnRequest>("TxnRequest", json).map(|txn| txn.encode_to_vec()),
        Ok(txn.encode_to_vec())
    );
}

#[test]
fn an_ambiguous_or_misshapen_object_is_refused_with_its_field() {
    let nested = r#"{"success":[{"request_txn":"#.repeat(1_000);
    for (json, what) in [
        (r#"{"success":[],"success":[]}"#, "duplicate field \"success\""),
        (r#"{"compare":[{"rangeEnd":"","range_end":""}]}"#, "duplicate field \"range_end\""),
        (r#"{"compare":[{"version":1,"value":""}]}"#, "the second field of target_union"),
        (r#"{"success":{}}"#, "a list for the field \"success\""),
        (r#"{"success":[null]}"#, "an object for the field \"success\""),
        (r#"{"success":[[]]}"#, "an object for the field \"success\""),
        (&nested, "recursion limit"),
    ] {
        let error = read::<TxnRequest>("TxnRequest", json).expect_err(json);
        assert!(error.contains(what), "{error}");
    }
}

/// A field of another kind needs code in `Value`.
#[test]
fn requests_have_only_fields_of_the_kinds_that_are_read() {
    let methods = services().services().flat_map(|service| service.methods().collect::<Vec<_>>());
    let mut kinds: Vec<MessageDescriptor> = methods.map(|method| method.input()).collect();
    let mut seen = BTreeSet::new();
    while let Some(kind) = kinds.pop() {
        for field in kind.fields().filter(|field| seen.insert(field.full_name().to_owned())) {
            match field.kind() {
                Kind::Message(kind) if !field.is_map() => kinds.push(kind),
                Kind::Int64 | Kind::Uint64 | Kind::Enum(_) => {}
                Kind::Bool | Kind::Bytes | Kind::String => {}
                other => panic!("{} is a {other:?}", field.full_name()),
            }
        }
    }
}
