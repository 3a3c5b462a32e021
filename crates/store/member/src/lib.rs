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
//! | `api`, `config`, `time` | inputs, outputs, requests, responses, errors; settings; the clock |
//! | [`layout`] | the paths in a data directory |
//! | `codec` | conversions to and from etcd's protobuf messages |
//! | `consensus` | Raft, its log on the way to the disk, the queue of committed entries |
//! | `state` | the applied state: store, alarms, members, permissions; its gate |
//! | `peers` | who counts as a member's peer |
//! | `disk_reads` | the reads that a step does not wait for, and their results |
//! | `core`, `action_queue` | the state that features share, and the actions that they request |
//! | `requests` | pending requests: proposals, reads, scans, lease queries |
//! | `features` | leases, watches, snapshots, membership, maintenance |
//! | `member` | [`Member`]: dispatches inputs, applies entries, carries out actions |
//! | `recovery` | [`Member::start`], and its [`RecoveryPreview`] |
//! | `backup_and_restore` | reads a backup from a member, and founds a member from one |
//! | [`budgets`] | what clients may hold: unread answers, lists, uploads, logins, idle connections |
//! | [`recipes`] | locks and elections, which clients build from several requests |
//! | [`calls`] | admission, and the calls that are more than one request: locks, logins, members, status, health, backups |

mod action_queue;
mod api;
mod backup_and_restore;
pub mod budgets;
pub mod calls;
mod codec;
mod config;
mod consensus;
mod core;
mod disk_reads;
mod features;
pub mod layout;
mod member;
mod peers;
pub mod recipes;
mod recovery;
mod requests;
mod state;
mod time;

/// Alarms, and their conversion to and from etcd's messages.
pub mod alarms {
    pub use crate::api::alarms::{Alarm, AlarmKind, AlarmRequest};
    pub use crate::codec::alarms::{from_request, to_member, to_request};
    pub use crate::state::alarms::Alarms;
}

pub use api::alarms::{Alarm, AlarmKind, AlarmRequest};
pub use api::damage_counters::Health;
pub use api::disk_reads::{ReadBatch, ReadResults, Reader};
pub use api::error::Error;
pub use api::inputs_and_outputs::{
    BatchId, DiskQueue, HaltReason, Input, Output, PeerMessage, StreamRequest, StreamResponse,
    Ticket, Timer,
};
pub use api::leases::{
    LeaseMessage, LeaseRequest, LeaseResponse, LeaseState, RenewalVerdict, Renewer,
};
pub use api::log_comparison::{LogAnswer, LogMessage, LogQuestion};
pub use api::lost_entries::{FoundEntries, RepairMessage, WantedEntries};
pub use api::members::{Attributes, KnownMember, MembersRequest, Version};
pub use api::peer_store_messages::StoreMessage;
pub use api::renewals::{RenewalRequest, RenewalResponse};
pub use api::request::{Privilege, Request, RequestToken, Response, ResponseBody};
pub use api::work_counters::Activity;
pub use backup_and_restore::{BackupStart, write_out};
#[doc(hidden)]
pub use codec::request_in_entry;
pub use codec::{conf_change as membership, kv as wire, leader_requests as leader_request_codec};
pub use config::{Config, Retention};
pub use consensus::log_journal::{Entry, EntryKind};
pub use features::membership::admission::{Admission, Standing};
pub use features::membership::first_start_check::FirstStartMessage;
pub use member::Member;
#[doc(hidden)]
pub use member::OpenStreams;
pub use recovery::{
    NothingLeft, Peers, Recovery, RecoveryError, RecoveryPreview, Remedy, StartFrom,
};
pub use state::cluster_metadata::ClusterState;
pub use time::Time;
