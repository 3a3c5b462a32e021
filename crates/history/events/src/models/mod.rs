//! The operations and results of each [`Model`](crate::Model).

pub(crate) mod etcd_auth;
pub(crate) mod etcd_requests;
pub(crate) mod etcd_responses;
pub(crate) mod kv;
pub(crate) mod register;
