//! Raft consensus as a deterministic state machine.
//!
//! [`Raft`] takes a [`RaftEvent`] with [`Raft::handle`] and hands out [`Effect`]s with
//! [`Raft::poll`], which its driver carries out: write to disk, send, arm a timer, apply.
//! [`Raft::view`] is the one projection of its state that invariants, model checkers and traces
//! read.
//!
//! It never reads a clock, draws a random number, touches a file or sees a payload byte. The driver
//! keeps the deadlines, their jitter and the payloads; this crate knows only the number and size of
//! payloads. Therefore a [`Raft`] is small and `Clone + Eq + Hash`, and simulators and model
//! checkers explore the code that runs in production.
//!
//! ```
//! use quorate_raft::{
//!     Effect, MembershipChange, NodeId, Options, Raft, RaftEvent, Restored, TimerKind,
//! };
//!
//! // A group of one needs no other votes.
//! let founding = MembershipChange::found([NodeId(1)]);
//! let mut raft = Raft::new(Restored::founder(NodeId(1), founding, 0, Options::default()))?;
//! let mut applied = Vec::new();
//! for event in [
//!     RaftEvent::Timer(TimerKind::Election),
//!     RaftEvent::Timer(TimerKind::Jitter),
//!     RaftEvent::Propose { sizes: 100.into() },
//! ] {
//!     raft.handle(event);
//!     while let Some(effect) = raft.poll() {
//!         match effect {
//!             // A real driver writes, and reports it later.
//!             Effect::Persist { id, .. } => raft.handle(RaftEvent::Persisted(id)),
//!             Effect::Commit(range) => applied.extend(range.first.0..=range.last.0),
//!             _ => {}
//!         }
//!     }
//! }
//! assert_eq!(applied, [1, 2, 3], "its founding, its leader's own entry, and the proposal");
//! # Ok::<(), quorate_raft::InvalidState>(())
//! ```
//!
//! The example `three_nodes` is a whole group in memory.
//!
//! # Modules
//! | modules | contents |
//! | --- | --- |
//! | `events_effects_messages`, `initial_state`, `inspection_view`, `newtypes`, `small_list` | the types of the interface |
//! | `raft`, `leader_state` | the state, and the dispatch of events |
//! | `protocol` | the rules: one file for each subject, such as elections or replication |
//! | `effect_queue`, `pending_writes` | effects that wait for the driver, and for a write |
//! | [`quorum`], `configuration`, `configuration_history`, `progress`, `log_metadata`, `votes` | pure data structures |
//!
//! # Time
//! The core sets three timers, and the driver reports when they fire ([`TimerKind`]). Safety never
//! depends on them, with one exception that has to be switched on ([`Options::lease_reads`]): a
//! leader may answer a read without a round of heartbeats while its lease holds
//! ([`RaftEvent::LeaseRead`]). Leases require that every member's clock measures
//! [`TimerKind::Election`] within a bound that the driver states. If no clock is wrong by more than
//! a share ρ, a lease for an election timeout T lasts for `T · (1 - ρ) / (1 + ρ)` from
//! [`Effect::RoundBegun`] on.
//!
//! # The driver's contract
//! 1. After [`Raft::handle`], drain [`Raft::poll`]. A driver may handle a batch of events before it
//!    drains: then their effects are written, sent and answered together. An effect names only
//!    entries that the log has when the effect is handed out; a later message of the batch may have
//!    replaced the entries of an earlier one. If an event of the batch resets a timer, the core
//!    ignores a later event of the batch which says that this timer fired. Drain [`Raft::poll`]
//!    before a [`RaftEvent::Compact`]: effects that wait may need the entries that it removes.
//! 2. Carry out [`Effect::Persist`] in the order given, and report each with
//!    [`RaftEvent::Persisted`] once it is durable. The driver may write several of them together
//!    (group commit). A crash may leave only a prefix of the writes: within one write the snapshot
//!    comes first, then the entries in order, then the hard state.
//! 3. Hold an [`Effect::Send`] back until the write that its `after` names is durable. A message
//!    whose write is lost in a crash is never sent.
//! 4. Messages may be lost, duplicated, delayed and reordered, but never forged or changed. Deliver
//!    a message with entries or a snapshot together with their payloads.
//! 5. Report whether a snapshot arrived ([`RaftEvent::SnapshotReport`]), and report a failure if
//!    the transfer takes too long: until the report the leader sends nothing else to that follower.
//! 6. A timer that is set again does not fire for the earlier time any more, not even if it has
//!    fired and its event has not been handled yet: leases rest on that.
//! 7. Give a member that lost its disk a new id ([`NodeId`]). Under its old id the leader brings it
//!    up to date as well, but until it has heard from that leader, it may cast a second vote in a
//!    term whose vote it has forgotten. If a disk has lost a part of the log, but not the hard
//!    state, start the member with the rest of its log and report the loss
//!    ([`Restored::doubtful`]): its leader sends the lost entries again, and until then the
//!    member votes only for a log that has them. If no log has them all, piece one together
//!    ([`RaftEvent::Repair`]).
//!
//! # Limits
//! - Lease reads can be stale if a clock drifts more than the driver has stated, or stops during a
//!   suspend. ReadIndex, the default, relies on no clock.
//! - A follower may not catch up if the network reorders appends while clients write quickly. Use
//!   an ordered transport, as the server does.
//! - `Options::max_uncommitted_bytes` counts only payloads, so the driver has to limit empty
//!   entries itself.
//!
//! Sources: Ongaro and Ousterhout, *In Search of an Understandable Consensus Algorithm* (2014), of
//! which section numbers are quoted as §5.2 and so on; Ongaro's dissertation (2014), quoted as
//! *dissertation 6.4*.

mod configuration;
mod configuration_history;
mod effect_queue;
mod events_effects_messages;
mod initial_state;
mod inspection_view;
mod leader_state;
mod log_metadata;
mod newtypes;
mod pending_writes;
mod progress;
mod protocol;
pub mod quorum;
mod raft;
mod small_list;
mod votes;

pub use configuration::{
    Change, ChangeError, Configuration, MembershipChange, Snapshot, Transition,
};
pub use configuration_history::Membership;
pub use events_effects_messages::{
    AppendOutcome, Body, DropReason, Effect, EntryMeta, EntryRange, Message, RaftEvent, TimerKind,
};
pub use initial_state::{InvalidState, Options, Restored};
pub use inspection_view::{ProtocolView, Role};
pub use log_metadata::Log;
pub use newtypes::{HardState, IoId, LogIndex, NodeId, ReadId, Round, Term};
pub use progress::{Inflight, Progress, ProgressState, Window};
pub use raft::Raft;
pub use small_list::List;
