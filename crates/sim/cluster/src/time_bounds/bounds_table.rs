//! The table of promises about time. `docs/guarantees.md` has it with each promise's conditions.

use quorate_member::{Config, Retention};
use quorate_mvcc::Ttl;

pub(super) const SECOND: u64 = 1_000_000_000;

/// A member's settings, and the lengths of its driver's timers in nanoseconds.
#[derive(Debug)]
pub(crate) struct Settings {
    pub(crate) config: Config,
    pub(crate) heartbeat: u64,
    pub(crate) housekeeping: u64,
    pub(crate) upkeep: u64,
    /// The longest pause between two steps of long work.
    pub(crate) work_pause: u64,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Promise {
    ForgetLeader,
    Campaign,
    WinElection,
    Send,
    Heartbeat,
    StepDown,
    AbortTransfer,
    HandOver,
    GiveWay,
    Abdicate,
    Decline,
    Replicate,
    Commit,
    Apply,
    TakeSnapshot,
    ResendSnapshot,
    RefetchChunk,
    TimeOut,
    RetryRead,
    RetryWrite,
    KeepLease(Ttl),
    ExpireLease(Ttl),
    ExpireRenewedLease(Ttl),
    /// Holds the lease's rank in the order of ids.
    AdoptLease(usize),
    RetryExpiry,
    Compact,
    DeliverEvents,
    NotifyProgress,
    Maintenance,
}

/// The earliest and the latest time for an action, in nanoseconds.
pub(super) struct Bounds {
    pub(super) min: u64,
    pub(super) max: u64,
    pub(super) action: &'static str,
}

impl Promise {
    /// The name of the promise, without the lease or the number that it is about.
    pub(super) fn name(self) -> String {
        match self {
            Self::KeepLease(_) => "KeepLease".to_owned(),
            Self::ExpireLease(_) | Self::ExpireRenewedLease(_) => "ExpireLease".to_owned(),
            Self::AdoptLease(_) => "AdoptLease".to_owned(),
            plain => format!("{plain:?}"),
        }
    }

    // Callers pass a constant, so inlining reduces the table to one row.
    #[inline(always)]
    pub(super) fn bounds(self, settings: &Settings) -> Bounds {
        let Settings { ref config, heartbeat, housekeeping, upkeep, work_pause } = *settings;
        let (election, request) = (config.election_timeout_ns, config.request_timeout_ns);
        let (snapshot, progress) = (config.snapshot_retry_ns, config.watch_progress_ns);
        let kept = if let Some(Retention::Time(kept)) = config.retention { kept } else { 0 };
        // The leader's clock may be fast, and the holder's slow.
        let drift = u64::from(config.clock_drift_ppm);
        let life = |ttl: Ttl, more: u64| {
            let second = SECOND * (1_000_000 + drift) / (1_000_000 - drift) + 1;
            ttl.0.saturating_mul(second).saturating_add(more)
        };
        let turns = |leases: usize| (leases / config.leases_a_step) as u64 + 2;
        let time_out = request + housekeeping;
        let (min, max, action) = match self {
            Self::ForgetLeader => (election, election, "give up a silent leader"),
            Self::Campaign => (election, 2 * election, "campaign"),
            Self::WinElection => (0, 0, "act on a quorum of votes"),
            Self::Send => (0, 0, "send it"),
            Self::Heartbeat => (0, heartbeat, "send heartbeats"),
            Self::StepDown => (election, 2 * election, "step down without a quorum"),
            Self::AbortTransfer => (election, 2 * election, "abort a leadership transfer"),
            Self::HandOver => (2 * election, 8 * election, "hand over for a stalled disk"),
            Self::GiveWay => (8 * election, u64::MAX, "hand over for lack of progress"),
            Self::Abdicate => (10 * election, u64::MAX, "step down for lack of progress"),
            Self::Decline => (4 * election, u64::MAX, "decline a handover for lack of progress"),
            Self::Replicate => (0, 0, "send entries that fit the window"),
            Self::Commit => (0, 0, "advance its commit index"),
            Self::Apply => (0, 2 * work_pause, "apply the next committed entry"),
            Self::TakeSnapshot => (0, 0, "take a snapshot that is due"),
            Self::ResendSnapshot => (0, snapshot + upkeep, "give up an unanswered snapshot"),
            Self::RefetchChunk => (0, snapshot / 4 + upkeep, "ask for a lost chunk again"),
            Self::TimeOut => (request, time_out, "time out an unanswered request"),
            Self::RetryRead => (0, config.read_retry_ns + housekeeping, "ask its leader again"),
            Self::RetryWrite => (0, 0, "forward a lost write to the new leader"),
            Self::KeepLease(ttl) => (ttl.0.saturating_mul(SECOND), u64::MAX, "keep it"),
            Self::ExpireLease(ttl) => (0, life(ttl, 0), "revoke it"),
            // A renewal may wait at the leader for as long as any request.
            Self::ExpireRenewedLease(ttl) => (0, life(ttl, time_out), "revoke it"),
            Self::AdoptLease(leases) => (0, turns(leases) * upkeep, "give it a deadline"),
            Self::RetryExpiry => (0, SECOND, "revoke it after an alarm"),
            // A member samples its revision ten times in a period, and compacts once.
            Self::Compact => (0, 2 * (kept + upkeep) + kept / 10, "compact a revision"),
            Self::DeliverEvents => (0, 2 * upkeep, "advance a watch that is behind"),
            // An event suppresses the next notification.
            Self::NotifyProgress => (progress, 2 * progress + 3 * upkeep, "notify an idle watch"),
            Self::Maintenance => (0, upkeep, "run its periodic tasks"),
        };
        Bounds { min, max, action }
    }
}
