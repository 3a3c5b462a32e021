//! The phases of a run, in their order. `docs/internals/simulator.md` says what each demands.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// Faults strike, until the schedule's `heal_at`.
    Faults,
    /// In some runs no client writes until the cluster is at rest. Then more faults may strike.
    Quiet,
    /// Those faults are over, and the cluster has to come to rest again.
    QuietAgain,
    /// Clients write, and every member has to serve them.
    Recovery,
    /// Some runs end by altering a follower's store. Invariants and the history stop before that.
    Corruption,
}

impl Phase {
    pub(crate) fn is_healed(self) -> bool {
        self != Phase::Faults
    }

    pub(crate) fn is_quiet(self) -> bool {
        matches!(self, Phase::Quiet | Phase::QuietAgain)
    }
}
