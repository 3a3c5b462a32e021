//! The specification of the consensus protocol, without any of the core's code.
//!
//! A specification is a set of plain states and the steps between them, with the properties of
//! every state. The crate `models` searches it, and `docs/internals/specification.md` explains it.
//!
//! In [`atomic`], an election, a replicated entry and a commit are one step each. In [`messages`],
//! the steps are single messages, writes and crashes. [`trace`] checks a run against the latter.
//!
//! # Properties
//! Names and numbers are those of the simulator's invariants. A model checks the properties that
//! its steps could break.
//!
//! | property | meaning |
//! | --- | --- |
//! | 1 ElectionSafety | no term has two leaders |
//! | 2 LeaderAppendOnly | a leader never overwrites its log |
//! | 3 LogMatching | two logs with an equal entry are equal up to it |
//! | 4 LeaderCompleteness | a leader has all entries that earlier terms committed |
//! | 5 StateMachineSafety | no two entries are committed at one index |
//! | 6 CommittedAppendOnly | a member's committed entries stay in its log |
//! | 7 MonotonicTermAndVote | a term never goes back, and has one vote |
//! | 8 MonotonicMatch | a match index never decreases, and the follower's disk has those entries |
//! | 9 QuorumLog | every quorum has a server with the committed entries |
//! | 10 MoreUpToDate | nobody votes for a log that ends earlier than its own |
//! | 11 MonotonicLog | terms in a log never decrease |
//! | 12 MessageTerm | no message has a later term than its sender's disk |
//! | 13 CommitCurrentTerm | a leader commits up to an entry of its own term |
//! | 14 CommittedIsDurable | every quorum has a disk with the committed entries |
//! | 16 ConfigurationFromLog | the group in force is the latest in the log |
//! | 17 OnePendingConfiguration | no log has two uncommitted membership changes |
//! | 19 ReadSafety | a read index is not below the commit index at the request |
//! | 21 SnapshotConsistent | a snapshot has the term and group of its last entry |
//!
//! Only the simulator has 15 (CandidateTermNotInLog) and 18 (NoDisjointQuorums), as early warnings
//! that ElectionSafety could fail, and 20 (LeaseExclusion).
//!
//! The specification lets any server stand for election. The code lets a learner or a removed voter
//! stand only if the others may need it.
//!
//! # Example
//!
//! ```
//! use quorate_spec::atomic::{Atomic, Group, AtomicStep};
//!
//! // Three servers, one term, logs of one entry.
//! let model = Atomic::new(1, 1, &[Group::of(0b111)], &[]);
//! let mut elected = 0;
//! model.steps(&model.initial(), |step, after| {
//!     assert!(matches!(step, AtomicStep::Elect { .. }), "only elections are possible at first");
//!     elected += after.servers.iter().filter(|server| server.leads).count();
//! });
//! assert_eq!(elected, 6, "each server wins with the vote of either other one");
//! ```

pub mod atomic;
pub mod messages;
pub mod quorum;
pub mod trace;
