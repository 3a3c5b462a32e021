//! The rules of the protocol, as methods of [`Raft`](crate::Raft): one file for each subject.

mod conf_change;
mod election;
mod forgetting;
mod leader_transfer;
mod read;
mod repair;
mod replication;
mod snapshot;
