//! What the simulator holds a member to, in a whole cluster and in the drills of its components.
//!
//! | modules | job |
//! | --- | --- |
//! | [`consensus`] | the safety invariants of Raft, for any implementation |
//! | [`etcd_model`] | a sequential etcd, which predicts each answer |
//! | [`follower_contacts`], [`raft_to_spec_messages`] | what a leader can know from its messages |
//! | [`disk_layout`], [`starts_as_previewed`], [`damage_counts`] | a member's files, and what it has to report about them |
//! | [`symptom`], [`mention`] | what a failed check has seen, as data |
//!
//! Only what `quorate-sim` re-exports is a stable API.
#![allow(missing_docs, reason = "most items are public only for quorate's own simulator")]

pub mod consensus;
pub mod damage_counts;
pub mod disk_layout;
pub mod etcd_model;
pub mod follower_contacts;
pub mod mention;
pub mod raft_to_spec_messages;
pub mod starts_as_previewed;
pub mod symptom;
