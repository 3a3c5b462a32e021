//! Proves the condition of the step `time_out` in arithmetic, for any timeout and any drift.
//!
//! The lease has the length that the store gives it, which is the election timeout times
//! `(1 - drift) / (1 + drift)`, or less. The follower starts its timer after the round began.

pub(crate) const MEANING: &str = "a lease ends before the election timeout of a follower that has heard the leader since its round";

pub(crate) const SCRIPT: &str = "\
(set-logic QF_NRA)
(declare-const timeout Real)
(declare-const drift Real)
(declare-const slow Real)
(declare-const fast Real)
(declare-const lease Real)
(declare-const since_round Real)
(declare-const since_heard Real)
(assert (and (<= 0 drift) (< drift 1) (= slow (- 1 drift)) (= fast (+ 1 drift))))
(assert (<= lease (* (/ timeout fast) slow)))
; In real time, the follower has heard the leader after the round began.
(assert (and (<= 0 since_heard) (<= since_heard since_round)))
; By the slowest clock the lease is not over, and yet by the fastest the timeout has passed.
(assert (< (* since_round slow) lease))
(assert (>= (* since_heard fast) timeout))
";
