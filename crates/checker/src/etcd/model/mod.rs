//! The checker's own sequential model of etcd: a multi-version store and its requests.

pub(super) mod classify_operations;
pub(super) mod duplicate_keys;
pub(super) mod key_range;
pub(super) mod ranked_requests;
pub(super) mod revision_indexed_list;
pub(super) mod store;
