//! The [drills](quorate_drill_kit) of whole members, and the list of all components that have drills.
//!
//! The drills of `raft`, `wal` and `mvcc` have a crate each, whose harness also serves that crate's
//! own tests. Each component reports one violation:
//!
//! - `wal` (LogAsWritten): The files hold what was appended, in the released format. A crash loses
//!   nothing durable, and a damaged log loses only what the damage explains. Syncs, bytes and
//!   rounds of scrubbing are bounded.
//! - `raft` (RaftDuties): The group is safe, and each member keeps its contract with the driver. It
//!   votes, refuses or repeats a message only with a reason, and priorities decide who wins an
//!   election. The time and traffic to recover and to catch up are bounded, also after a slow disk.
//! - `store` (StoreCost): The store has the right state after a crash. Dead space, copied bytes and
//!   the duration of a compaction are bounded.
//! - `store-memory` (StoreMemory): The memory of the index and the cache is bounded, and so is the
//!   work to read one page of keys.
//! - `reads` (ReadsAsPromised): Each answer and each hash is exactly right. Memory, work and disk
//!   reads are bounded.
//! - `watches` (WatchesAsPromised): Each watch gets exactly its events. There are bounds on how
//!   much is sent at a time, and on how long a watcher that is behind has to wait.
//! - `files`, `copies` (StoreFiles): All damage is reported, and nothing else. A copy of a store
//!   equals the original and is durable, and each part is fetched once.
//! - `recovery` (RecoversLocally): A member recovers as much as its damaged disk allows. The length
//!   of the log and the disk space of an idle member are bounded.
//! - `repair` (RepairsFromPeers): The bytes, messages and time of a snapshot transfer or a repair
//!   are bounded.
//! - `membership` (MembershipDecisions): A risky change is refused, and any other only with a
//!   reason. A read lease ends in time. There is a bound on how often a member announces its name
//!   and URLs.
//! - `requests`, `leases` (ServesClients): A request waits or is refused only with a reason. No
//!   lease ends before its TTL or long after it, and one that is renewed in time survives.
//! - `maintenance` (MaintenanceOnTime): The quota and the alarms work, and a leader with a hung
//!   disk hands over. The history that is retained is bounded.
//! - `server` (ServesItsDriver): What the server asks of a member is right: backups, logins,
//!   permissions, counters and the lists of peers.
//! - `calls`, `locks` (ServesCalls): A call waits or fails only with a cause, and tells the truth.
//!   A lock has one holder, who keeps it, and nobody else stays in its queue. No token lives long
//!   after its TTL.
//! - `budgets` (SharesFairly): Unread answers, uploads, logins and connections stay within their
//!   budgets. A client waits, is refused or is evicted only when those are used up, and the greedy one first.
//!
//! Only quorate's own tests and simulator use this crate, and its API may change with any release.

mod budgets;
#[doc(hidden)]
pub mod call_task;
mod calls;
mod clients;
mod damage;
mod harness;
mod maintenance;
mod membership;
mod server;

use quorate_drill_kit::Component;

/// A new one goes last: a schedule of the formats 6 to 8 finds its component by its place here.
pub const COMPONENTS: &[Component] = &[
    clients::LEASES,
    clients::REQUESTS,
    quorate_mvcc_drills::COPIES,
    quorate_mvcc_drills::FILES,
    damage::RECOVERY,
    damage::REPAIR,
    maintenance::COMPONENT,
    membership::COMPONENT,
    quorate_raft_drills::COMPONENT,
    quorate_mvcc_drills::READS,
    server::COMPONENT,
    quorate_mvcc_drills::STORE,
    quorate_mvcc_drills::STORE_MEMORY,
    quorate_wal_drills::COMPONENT,
    quorate_mvcc_drills::WATCHES,
    budgets::COMPONENT,
    calls::CALLS,
    calls::LOCKS,
];
