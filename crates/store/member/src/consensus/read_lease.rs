//! The read lease, during which a leader may answer reads without a round of heartbeats.
//!
//! A follower that confirms a round votes for no other member for one election timeout after it
//! received the heartbeat, which was after the round *began*. So the leader counts from the round's
//! beginning, less the drift of two clocks (dissertation 6.4.1). If a clock exceeds the stated
//! drift, the lease may outlive the leadership.

use std::collections::VecDeque;

use quorate_raft::Round;

use crate::time::Time;

#[derive(Debug)]
pub(crate) struct ReadLease {
    duration_ns: u64,
    /// The unconfirmed rounds and their start times, in order.
    begun: VecDeque<(Round, Time)>,
    /// The latest confirmed round and its start time.
    held: Option<(Round, Time)>,
}

impl ReadLease {
    /// `clock_drift_ppm` bounds each clock's drift, in parts per million.
    pub(crate) fn new(election_timeout_ns: u64, clock_drift_ppm: u32) -> ReadLease {
        let (fast, slow) =
            (1_000_000 + clock_drift_ppm, 1_000_000_u32.saturating_sub(clock_drift_ppm));
        // A follower's clock may be fast and this one slow.
        let duration = u128::from(election_timeout_ns) * u128::from(slow) / u128::from(fast);
        let duration_ns = u64::try_from(duration).expect("it is shorter than the timeout");
        ReadLease { duration_ns, begun: VecDeque::new(), held: None }
    }

    pub(crate) fn begun(&mut self, round: Round, now: Time) {
        if self.begun.back().is_some_and(|(last, _)| last.term != round.term) {
            self.begun.clear();
        }
        self.begun.push_back((round, now));
    }

    pub(crate) fn confirmed(&mut self, round: Round) {
        while self.begun.front().is_some_and(|(begun, _)| *begun <= round) {
            self.held = self.begun.pop_front();
        }
    }

    /// Drops the lease and all rounds, whose age is unknown after the clock was set back.
    pub(crate) fn forget(&mut self) {
        self.begun.clear();
        self.held = None;
    }

    /// The round whose lease holds at `now`.
    pub(crate) fn at(&self, now: Time) -> Option<Round> {
        let (round, begun) = self.held?;
        (now.0 - begun.0 < self.duration_ns).then_some(round)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_raft::Term;

    fn round(term: u64, number: u64) -> Round {
        Round { term: Term(term), number }
    }

    #[test]
    fn a_lease_counts_from_when_its_round_began() {
        let mut lease = ReadLease::new(1_000, 0);
        lease.begun(round(1, 1), Time(100));
        lease.begun(round(1, 2), Time(400));
        assert_eq!(lease.at(Time(400)), None, "nobody has confirmed anything");
        lease.confirmed(round(1, 1));
        assert_eq!(lease.at(Time(1_099)), Some(round(1, 1)));
        assert_eq!(lease.at(Time(1_100)), None, "whenever the answers came");
        lease.confirmed(round(1, 2));
        assert_eq!(lease.at(Time(1_399)), Some(round(1, 2)));
        assert_eq!(lease.at(Time(1_400)), None);
    }

    #[test]
    fn it_is_shorter_by_what_two_clocks_may_differ() {
        let mut lease = ReadLease::new(1_000_000, 10_000);
        lease.begun(round(1, 1), Time(0));
        lease.confirmed(round(1, 1));
        assert_eq!(lease.at(Time(980_197)), Some(round(1, 1)));
        assert_eq!(lease.at(Time(980_198)), None, "0.99 / 1.01 of the timeout");
    }

    #[test]
    fn rounds_of_another_term_are_forgotten() {
        let mut lease = ReadLease::new(1_000, 0);
        lease.begun(round(1, 7), Time(0));
        lease.begun(round(2, 1), Time(10));
        lease.confirmed(round(2, 1));
        assert_eq!(lease.at(Time(20)), Some(round(2, 1)));
    }
}
