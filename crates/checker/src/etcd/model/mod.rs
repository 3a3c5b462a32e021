//! The checker's own sequential model of etcd: a multi-version store and its requests.

pub(super) mod by_revision;
pub(super) mod duplicate_keys;
pub(super) mod key_range;
pub(super) mod ranked_requests;
pub(super) mod store;
pub(super) mod writes;
