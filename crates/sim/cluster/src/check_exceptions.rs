//! The table of exceptions: the cases in which a check demands less than its statement says.
//!
//! A campaign's summary counts each exception's uses, which exposes both overused and unused ones.

use std::cell::Cell;

macro_rules! exceptions {
    ($($(#[doc = $reason:literal])+ $name:ident,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Exception { $($(#[doc = $reason])+ $name,)* }

        const MARKS: &[&str] = &[$(concat!("exception:", stringify!($name)),)*];
    };
}

// Each reason begins with the check that makes the exception. An entry has to fit one of the groups.
exceptions! {
    // No protocol could do better: the data is gone, or nobody can know what happened.

    /// StartsAgain: a damaged member whose log names no peer, or may have lost the entries that
    /// did, has nobody to ask for what it lost.
    RefusesAsSoleMember,
    /// StartsAgain: damage has hit a log of 0.6.0 before any start could give it a witness, so the
    /// member's vote or its ids may be gone.
    RefusesWithoutWitness,
    /// Liveness: such a member waits for a person.
    RefusingMemberStaysDown,
    /// Liveness: damage has hit a quorum. The intact entries make no log that reaches what it may
    /// have lost, or no other store has a record that one lacks. If that ends, the cluster has half its
    /// bound from then on.
    BeyondRepair,
    /// StopsForItsDisk: a member without peers has no copy of a damaged record. It must take no
    /// further write, which the restoring of a backup would lose.
    StopsAsSoleMember,
    /// RepairsAlone: neither a checksum nor the log can restore the bytes
    /// (`docs/operating/recovery.md`).
    BeyondRepairAlone,
    /// AcknowledgedIsDurable: damage has destroyed entries from the log's first rot on, or all
    /// snapshots. The member has to be in doubt instead.
    EntriesLostToDamage,
    /// DamageHasCause: a read of such files has failed at this member, or has gone astray. StartsAgain:
    /// several reads of one snapshot have.
    MisreadTakenForDamage,
    /// MonotonicMatch: a follower has reported such a loss, so its match index goes back.
    MatchLostToDamage,
    /// PromotedInStep: the leader has not heard yet what the learner lost to damage or to a later
    /// leader.
    LearnerLostEntries,
    /// The history: a clock jumped forward by too little to tell it from the passing of time, so the
    /// checker judges all but the length of leases. NoEarlyExpiry allows them to be shorter by just
    /// those jumps.
    LeaseShortenedByClock,
    /// LeaseExclusion, ReadSafety: a clock jumped during a read lease, which rests on clocks alone
    /// and is off by default. The run ends there, and its history so far is judged.
    ReadLeaseVoidedByClock,
    /// CorruptionNoticed: the altered write was refused or is compacted, so that no store differs.
    AlterationVanished,
    /// PlaceKept: a client may have deleted a range with the lock's key, which ends a lock in etcd.
    LockKeyDeleted,
    /// PlaceKept: a release that its client had given up was carried out within the request timeout,
    /// and cannot be told from a new one.
    LateRelease,
    /// ReadSafety: no quorum has confirmed a backup within the request timeout. The member gives what
    /// it has, since it cannot tell whether the others still exist.
    BackupWithoutQuorum,
    /// Liveness: a member that was to stay down is started, since a quorum or the operator needs
    /// it.
    AbsentMemberNeeded,

    // Progress takes as long as its work does. Each gets more time only while it advances.

    /// Liveness: faults may hold up dozens of changes, so the cluster has half its bound after
    /// each.
    OperatorBacklog,
    /// Liveness: a watcher with a small window gets more time while it advances every second.
    SlowWatcher,
    /// Liveness: under constant writes a follower may be behind at every poll. It gets a second to
    /// apply what its leader had applied at the deadline.
    FollowerBehind,
    /// Liveness: all else is done, and a member with rot has not finished a whole scrub yet.
    SlowScrub,
    /// Liveness: a disk batch that a fault has slowed outlasts the fault, so the bound counts from
    /// the batch's end.
    SlowedDiskBatch,
    /// Liveness: the operator or a compaction waits for a hash, which gets more time while a member
    /// works on it.
    SlowHash,

    // One run cannot test everything at once. Other runs do what this one leaves out.

    /// Fault model: this run spares a quorum of disks, so that it has to recover whatever happens.
    DamageLeftOut,
    /// SurvivesRollback: no member is rolled back in a group that is joint, has one voter or a damaged
    /// disk, or whose leader does not know yet what is committed.
    RollbackLeftOut,
    /// CorruptionNoticed: no store is altered while a disk is damaged, since a repair may replace it.
    AlterationLeftOut,
    /// Liveness: the operator skips a change that makes no sense any more, and records why.
    OperatorSkipped,

    // The simulator is harsher than a real cluster: its operator reuses ids, which a server never does.

    /// Fault model: a new machine without a leader does not hear that its id has run before from a
    /// peer that has missed the removal.
    AnswerAboutFormerMachine,
    /// Fault model: a peer that has missed an id's return does not refuse it.
    RemovedIdReturns,
    /// FollowsProof: a server of the proof keeps its term, so the tie follows a run only until a new
    /// machine takes part under an old id.
    NewMachineHasOldId,

    // A check knows less than the member, and has to allow either answer.

    /// RefusalHasCause: a follower seems fit again, but has reported lost entries in this term, or
    /// was silent, which a leader whose clock was set back remembers longer. Or a voter only lags.
    ChangeRefused,
    /// AsDocumented: a write has waited for its token, and the step that refuses it has also
    /// applied a snapshot or an entry that frees space, before which the store may have been full.
    StoreMayBeFull,
    /// DamageHasCause: a failed sync drops what it could not write, and the member may read that before
    /// it hears of the failure. If the batch succeeds, the next upkeep is judged for the same report.
    SyncUnderWay,

    // The store could do better, at a price. `docs/operating/limits.md` has each as a limit.

    /// Liveness: a half-connected leader keeps its quorum, and the members that it does not reach
    /// serve nobody. They would have to pass their messages through the others.
    LeaderOutOfReach,
    /// StopsForItsDisk: a member has lost a segment, and has no peer or has asked in vain for a store.
    /// It halts, since only a start goes back to an older snapshot.
    StopsForDamage,
}

impl Exception {
    /// The mark that counts this exception. A node passes it to `Io::mark`.
    pub(crate) fn mark(self) -> &'static str {
        MARKS[self as usize]
    }
}

/// How often each exception applied in a run.
#[derive(Debug)]
pub(crate) struct Exceptions([Cell<u64>; MARKS.len()]);

impl Default for Exceptions {
    fn default() -> Exceptions {
        Exceptions(std::array::from_fn(|_| Cell::new(0)))
    }
}

impl Exceptions {
    /// Returns `applies`, and counts the exception if so. Call it only where the check would
    /// otherwise fail: `ensure(holds || exceptions.allow(…), …)`.
    pub(crate) fn allow(&self, exception: Exception, applies: bool) -> bool {
        let count = &self.0[exception as usize];
        count.set(count.get() + u64::from(applies));
        applies
    }

    pub(crate) fn marks(&self) -> impl Iterator<Item = (&'static str, u64)> {
        MARKS.iter().copied().zip(self.0.iter().map(Cell::get)).filter(|(_, count)| *count > 0)
    }
}
