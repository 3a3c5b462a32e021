//! One cluster member as a deterministic state machine.
//!
//! [`Member`] joins consensus, log and store behind one request type. It takes an [`Input`] with
//! [`Member::handle`] and hands out [`Output`]s with [`Member::poll`]. Its driver owns the clock,
//! the network, the disk and the clients, and carries the outputs out. The member decides the
//! order: write, then send, then apply, then answer.
//!
//! It never reads a clock (the time is an argument), draws a random number, starts a thread or
//! touches a file except through the [`Disk`](quorate_vfs::Disk) that it is started from.
//!
//! # The map
//! A module imports only from its own row and the rows above it.
//!
//! | module | contents |
//! | --- | --- |
//! | `api`, `config` | inputs, outputs, requests, responses, errors; settings |
//! | [`layout`] | the paths in a data directory |
//! | `codec` | conversions to and from etcd's protobuf messages |
//! | `consensus` | Raft, its log on the way to the disk, the queue of committed entries |
//! | `state` | the applied state: store, alarms, members, permissions |
//! | `core`, `actions` | the state that features share, and the actions that they request |
//! | `requests` | pending requests: proposals, reads, scans, lease queries |
//! | `features` | leases, watches, snapshots, membership, maintenance |
//! | `member` | [`Member`]: dispatches inputs, applies entries, carries out actions |
//! | `recovery` | [`Member::start`], and its read-only [`RecoveryPreview`] |
//! | `backup` | reads a backup from a member, and founds a member from one |
//! | [`recipes`] | locks and elections, which clients build from several requests |

mod actions;
mod activity;
pub mod alarms;
mod announcements;
mod apply_queue;
mod auth_wire;
mod authority;
mod auto_compaction;
mod backup;
mod cluster_state;
mod codec;
mod config;
mod consensus;
mod core;
mod error;
mod first_start;
mod forwards;
mod hashes;
mod health;
mod io;
mod journal;
pub mod leader_request_codec;
mod lease_questions;
mod lease_requests;
mod leases;
mod lessor;
mod log_upkeep;
mod member;
mod member_changes;
mod members;
pub mod membership;
mod opening;
mod pending_requests;
mod proposals;
mod quota;
mod read_lease;
mod reads;
pub mod recipes;
mod recovery;
mod request;
mod scans;
mod snapshots;
mod store_messages;
mod transfers;
mod upkeep;
mod watches;
pub mod wire;

/// The old name of [`leader_request_codec`].
#[doc(hidden)]
#[deprecated(note = "it is called `leader_request_codec`")]
pub mod for_leader {
    pub use crate::leader_request_codec::{from_refusal, to_refusal};
}

pub use activity::Activity;
pub use alarms::{Alarm, AlarmKind, AlarmRequest};
pub use backup::{BackupStart, write_out};
pub use cluster_state::ClusterState;
pub use config::{Config, Retention, Time};
pub use error::Error;
pub use first_start::FirstStartMessage;
pub use forwards::Ticket;
pub use health::Health;
pub use io::{
    BatchId, HaltReason, Input, Output, PeerMessage, StreamRequest, StreamResponse, Timer,
};
pub use journal::{Entry, EntryKind};
pub use lease_requests::{LeaseMessage, LeaseRequest, LeaseResponse, LeaseState};
pub use member::Member;
pub use members::{Attributes, KnownMember, MembersRequest, Version};
pub use recovery::{NothingLeft, Recovery, RecoveryError};
pub use request::{Request, RequestToken, Response, ResponseBody};
pub use store_messages::StoreMessage;
