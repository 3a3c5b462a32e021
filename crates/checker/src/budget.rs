//! The limits of a check. Steps and memory are counted, so the verdict is the same on every machine
//! unless the caller sets a deadline.

use std::fmt;

use crate::ruling::Ruling;

/// Limits of one check.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// The maximum number of search steps, on top of two for each operation. A step tries one
    /// operation at one position; an unambiguous history needs at most one for each operation. The
    /// default is one million, which takes about a second.
    pub steps: u64,
    /// The maximum memory of the search, not counting the history itself.
    pub memory_bytes: u64,
    /// The number of operations in a window. A long `etcd` history is first checked window by
    /// window, which takes less time and memory, and decides most valid histories.
    pub window: usize,
    /// Polled periodically; returns whether the time is up. The check itself reads no clock.
    pub out_of_time: Option<&'a dyn Fn() -> bool>,
}

impl Options<'_> {
    /// Polls `out_of_time`, if it is set.
    #[must_use]
    pub fn is_out_of_time(&self) -> bool {
        self.out_of_time.is_some_and(|is_over| is_over())
    }
}

impl Default for Options<'_> {
    fn default() -> Self {
        Self { steps: 1_000_000, memory_bytes: 256 << 20, window: 4096, out_of_time: None }
    }
}

impl fmt::Debug for Options<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("steps", &self.steps)
            .field("memory_bytes", &self.memory_bytes)
            .field("window", &self.window)
            .field("out_of_time", &self.out_of_time.map(|_| "…"))
            .finish()
    }
}

/// Which limit was reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exhausted {
    Steps(u64),
    Memory(u64),
    Time,
}

impl fmt::Display for Exhausted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Steps(steps) => write!(f, "the limit of {steps} steps of search was reached"),
            Self::Memory(bytes) => write!(f, "the limit of {bytes} bytes of memory was reached"),
            Self::Time => write!(f, "the time was up"),
        }
    }
}

/// Reading the caller's clock costs more than a quick step. But with many pending operations a step
/// may take 0.1 ms.
const STEPS_PER_DEADLINE_CHECK: u64 = 64;
/// The polling interval for operations that are scanned without a search.
const OPERATIONS_PER_DEADLINE_CHECK: u64 = 1024;
const LOOKS_PER_DEADLINE_CHECK: u64 = 1 << 18;

/// In each of the first two rounds of `in_turn`, all parts together get the limit divided by this.
const FIRST_ROUND_DIVISOR: u64 = 16;
const SECOND_ROUND_DIVISOR: u64 = 4;

/// Counts steps and memory against the limits.
pub(crate) struct Budget<'a> {
    options: &'a Options<'a>,
    limit: u64,
    /// The value of `steps` at which the current attempt ends.
    share: u64,
    steps: u64,
    /// The number of operations scanned without a search.
    passed: u64,
    /// How many more operations of unknown outcome the search may look at.
    looks_left: u64,
    memory_bytes: u64,
}

impl<'a> Budget<'a> {
    pub(crate) const fn new(options: &'a Options<'a>, operations: usize) -> Self {
        let limit = options.steps.saturating_add(2 * operations as u64);
        Self {
            options,
            limit,
            share: limit,
            steps: 0,
            passed: 0,
            looks_left: u64::MAX,
            memory_bytes: 0,
        }
    }

    /// Limits the looks at operations of unknown outcome. With thousands of those, they are nearly
    /// all the work of a step.
    pub(crate) const fn with_looks(self, looks_left: u64) -> Self {
        Self { looks_left, ..self }
    }

    pub(crate) const fn looks_left(&self) -> u64 {
        self.looks_left
    }

    /// Counts such looks.
    pub(crate) fn look(&mut self, looks: u64) -> Result<(), Exhausted> {
        let before = self.looks_left;
        self.looks_left = before.saturating_sub(looks);
        if self.looks_left == 0 {
            return Err(Exhausted::Steps(self.limit));
        }
        let is_due =
            before / LOOKS_PER_DEADLINE_CHECK != self.looks_left / LOOKS_PER_DEADLINE_CHECK;
        if is_due { self.check_deadline() } else { Ok(()) }
    }

    /// Raises the limit.
    pub(crate) const fn extend(&mut self, steps: u64) {
        self.limit = self.limit.saturating_add(steps);
        self.share = self.share.saturating_add(steps);
    }

    pub(crate) const fn spent(&self) -> u64 {
        self.steps
    }

    /// Takes one step.
    pub(crate) fn step(&mut self) -> Result<(), Exhausted> {
        self.spend(1)
    }

    /// Takes several steps at once.
    pub(crate) fn spend(&mut self, steps: u64) -> Result<(), Exhausted> {
        let before = self.steps;
        self.steps += steps;
        if self.steps > self.share {
            return Err(Exhausted::Steps(self.limit));
        }
        let is_due = before / STEPS_PER_DEADLINE_CHECK != self.steps / STEPS_PER_DEADLINE_CHECK;
        if is_due { self.check_deadline() } else { Ok(()) }
    }

    /// Counts a scanned operation, which costs time but no search step.
    pub(crate) fn pass(&mut self) -> Result<(), Exhausted> {
        self.passed += 1;
        let is_due = self.passed.is_multiple_of(OPERATIONS_PER_DEADLINE_CHECK);
        if is_due { self.check_deadline() } else { Ok(()) }
    }

    fn check_deadline(&self) -> Result<(), Exhausted> {
        if self.options.is_out_of_time() { Err(Exhausted::Time) } else { Ok(()) }
    }

    /// Runs `attempt` with at most `steps` steps. Also returns whether it ran out of them while the
    /// budget has more.
    pub(crate) fn attempt<T>(
        &mut self,
        steps: u64,
        attempt: impl FnOnce(&mut Self) -> T,
    ) -> (T, bool) {
        let whole = self.share;
        self.share = whole.min(self.steps.saturating_add(steps));
        let result = attempt(self);
        let may_go_on = self.steps > self.share && self.steps < whole;
        self.share = whole;
        (result, may_go_on)
    }

    /// Judges independent parts. Each gets a small share of the steps first, so that a hard part
    /// does not hide an obvious contradiction in another. The last round uses all remaining steps.
    pub(crate) fn in_turn<T>(
        &mut self,
        mut parts: Vec<T>,
        mut judge: impl FnMut(&mut T, &mut Self) -> Ruling,
    ) -> Ruling {
        for part in [FIRST_ROUND_DIVISOR, SECOND_ROUND_DIVISOR, 0] {
            let share = self.limit.checked_div(part * parts.len() as u64);
            // A single part has nothing to share with.
            let share = share.filter(|_| parts.len() > 1).unwrap_or(u64::MAX);
            let mut open = Vec::new();
            for mut part in parts {
                match self.attempt(share, |budget| judge(&mut part, budget)) {
                    (Ruling::Valid, _) => {}
                    (Ruling::Unknown { .. }, true) => open.push(part),
                    (verdict, _) => return verdict,
                }
            }
            if open.is_empty() {
                return Ruling::Valid;
            }
            parts = open;
        }
        unreachable!("the last round has no share, so that it ends with the limit")
    }

    /// Charges `bytes` to the memory limit.
    pub(crate) const fn remember(&mut self, bytes: u64) -> Result<(), Exhausted> {
        self.memory_bytes += bytes;
        if self.memory_bytes > self.options.memory_bytes {
            return Err(Exhausted::Memory(self.options.memory_bytes));
        }
        Ok(())
    }

    /// Releases bytes that `remember` charged.
    pub(crate) const fn forget(&mut self, bytes: u64) {
        self.memory_bytes = self.memory_bytes.saturating_sub(bytes);
    }
}
