//! What all drills of whole members share.

mod checks;
mod cluster;
mod committed_log;
mod judged;
mod requests;
mod step;
mod traffic;

pub(crate) use checks::{await_agreement, check_outputs, sent_messages};
pub(crate) use cluster::{
    Cluster, Delivery, Intervals, MAX_JUMP, MILLISECOND, Node, Record, SECOND, attributes_of,
    id_of, node_of,
};
pub(crate) use committed_log::{CommittedLog, Logged};
pub(crate) use judged::Judged;
pub(crate) use requests::{
    USER, auth_setup, compact, describe, get, grant, put, revoke, sender, txn,
};
pub(crate) use step::{DrillStep, State};
pub(crate) use traffic::Traffic;
