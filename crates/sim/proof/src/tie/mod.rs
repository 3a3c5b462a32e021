//! Ties the proof to a run of a model or of the real code, without a solver.
//!
//! The caller shows each server after each of its events. The tie proposes steps of `raft.proof` that
//! could lead there, and the text decides: it has to allow each step, and its state afterwards has to
//! be the server's. So a wrong proposal can cause a false alarm, but cannot hide a wrong step. A run
//! that the tie follows to its end is one of those that the proof is about.
//!
//! A vote or an acknowledgement that a server sends is a step too. The step for a damaged log is
//! proposed only if a fault has damaged that disk. On the way, the tie evaluates the axioms, the
//! invariant and the lemmas on the run's own logs and sets, which shows that the axioms do not
//! contradict each other.
//!
//! `cargo test` follows each model for some thousand steps, and `.ci/run full-size` for more.
//!
//! # Limits
//! The simulator's other invariants check what the tie does not see of the code:
//!
//! - Reads. The tie follows those of the specification. Of the code it sees only that a leader may
//!   give a follower a read index, and not who has confirmed it.
//! - Leases. No run takes the proof's steps of a lease; only one scripted test does. The tie sees
//!   that a member which takes itself for bound to its leader stays so until its election timeout.
//! - What a starting member has heard from its peers. Tests of the member check that.
//! - A sole voter, which stands as soon as it starts.
//! - A run in which a new machine takes a removed member's id, from that moment on.

mod execution;
mod explanation;
mod facts;
mod observation;
mod shipped_code;
mod values;
mod words;

use std::collections::BTreeMap;
use std::fmt;

use self::execution::{Execution, theory};
use self::explanation::Explanation;
pub use self::observation::{Ballot, End, Group, Log, Observation, Promise, Role, Servers};
pub use self::shipped_code::Shipped;
use self::values::Values;
use crate::evaluation::Element;

/// The steps of the proof that a run has taken so far.
#[derive(Clone, Debug)]
pub struct Tie {
    execution: Execution,
    /// What the proof calls term zero and the empty log.
    founding: End,
    hints: Hints,
}

/// What helps to find the arguments of a step. Nothing here is trusted.
#[derive(Clone, Debug, Default)]
struct Hints {
    /// By term, its leader's log.
    sent: BTreeMap<Element, Element>,
    /// By term, its leader's latest commit.
    committed: BTreeMap<Element, Element>,
    /// By term and server, the log with which it has entered the term.
    entered: BTreeMap<(Element, usize), Element>,
    /// By term and server, the longest log that it has acknowledged.
    acknowledged: BTreeMap<(Element, usize), Element>,
}

/// Why a run is none of the proof's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The name of the step that the proof does not allow, or of the state or the fact that differs.
    pub rule: &'static str,
    /// What has happened, and what the proof requires.
    pub reason: String,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

impl std::error::Error for Refusal {}

impl Tie {
    /// A run of servers with numbers below `servers`. At first, none has more than the entries up to
    /// `founding`, which have made the group of `founders`.
    #[must_use]
    pub fn new(servers: usize, founders: Group, founding: End) -> Tie {
        let execution = Execution::new(Values::new(servers, founders));
        Tie { execution, founding, hints: Hints::default() }
    }

    /// Follows an event of a server, in which it has sent these promises.
    ///
    /// # Errors
    /// If the proof does not allow the event. The tie is then of no further use.
    pub fn follow(
        &mut self,
        seen: &Observation,
        log: &dyn Log,
        sent: &[Promise],
    ) -> Result<(), Refusal> {
        Explanation::new(self, seen, log).event(sent)
    }

    /// Follows a server that has started again from its disk. Only if a fault `may_have_damaged`
    /// that, may it have another log than it has written.
    ///
    /// # Errors
    /// Like [`Tie::follow`].
    pub fn restart(
        &mut self,
        seen: &Observation,
        log: &dyn Log,
        may_have_damaged: bool,
    ) -> Result<(), Refusal> {
        Explanation::new(self, seen, log).restart(may_have_damaged)
    }

    /// Follows a leader that takes its commit index for a read index.
    ///
    /// # Errors
    /// Like [`Tie::follow`].
    pub fn ask(&mut self, leader: usize) -> Result<(), Refusal> {
        self.take("ask", &[leader])
    }

    /// Follows a server that confirms the leader of the latest read.
    ///
    /// # Errors
    /// Like [`Tie::follow`].
    pub fn confirm(&mut self, server: usize) -> Result<(), Refusal> {
        self.take("confirm", &[server])
    }

    /// The names of the steps so far.
    pub fn steps(&self) -> impl Iterator<Item = &'static str> {
        self.execution.steps()
    }

    /// The number of different logs so far. The time of [`Tie::check_facts`] grows with its cube.
    #[must_use]
    pub fn logs(&self) -> usize {
        self.execution.values.sizes().logs
    }

    /// Evaluates the axioms, the invariant and the lemmas on the run's own logs and sets. If the
    /// solver is right, only a false axiom can make this fail.
    ///
    /// # Errors
    /// The first of them that is false.
    pub fn check_facts(&self) -> Result<(), Refusal> {
        facts::first_false(&self.execution).map_or(Ok(()), |fact| {
            let reason = format!("the proof's {} is false: {}", fact.name, fact.meaning);
            Err(Refusal { rule: &fact.name, reason })
        })
    }

    fn take(&mut self, name: &str, arguments: &[Element]) -> Result<(), Refusal> {
        let step = theory().steps.iter().find(|it| it.name == name).expect("the proof has it");
        self.execution
            .take(step, arguments)
            .map_err(|guard| self.refuse_step(step, arguments, guard))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No run proposes the steps of a lease, so this shows that they can be taken.
    #[test]
    fn a_lease_keeps_its_followers_loyal_until_it_ends_and_the_facts_hold_meanwhile() {
        let mut tie = Tie::new(3, Group { voters: 0b111, outgoing: 0 }, End::default());
        tie.execution.values.include_term(2);
        let quorum = tie.execution.values.set(0b011);
        let empty = values::EMPTY;
        for (step, arguments) in [
            ("stand", &[0, 1, 0][..]),
            ("persist", &[0, 1, empty]),
            ("send_vote", &[0, 1, 0]),
            ("enter", &[1, 1]),
            ("vote", &[1, 0, empty, 0]),
            ("persist", &[1, 1, empty]),
            ("send_vote", &[1, 1, 0]),
            ("win", &[0, quorum]),
            ("begin_round", &[0]),
            ("hear_round", &[1]),
            ("take_lease", &[0, quorum]),
        ] {
            assert_eq!(tie.take(step, arguments), Ok(()));
        }
        assert_eq!(tie.execution.get("leased", &[]), 1);
        assert_eq!(tie.check_facts(), Ok(()));
        assert!(tie.take("time_out", &[1]).is_err() && tie.take("stand", &[1, 2, 1]).is_err());

        for (step, arguments) in [("end_lease", &[][..]), ("time_out", &[1]), ("stand", &[1, 2, 1])]
        {
            assert_eq!(tie.take(step, arguments), Ok(()));
        }
        assert_eq!(tie.check_facts(), Ok(()));
    }
}
