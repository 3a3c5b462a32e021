//! Conversions between the member's types and protobuf messages, which are mostly etcd's.

pub(crate) mod alarms;
mod auth;
pub mod conf_change;
mod entries;
pub mod kv;
pub mod leader_requests;
mod leases;
pub(crate) mod members;

pub(crate) use entries::{Header, decode, encode};

/// The request in an entry's payload, if it has one.
#[must_use]
pub fn request_in_entry(payload: &bytes::Bytes) -> Option<crate::api::request::Request> {
    decode(payload).ok().map(|(_, request)| request)
}
