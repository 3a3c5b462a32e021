//! The limits of the verifier's search. A search that reaches a limit proves nothing.

/// The limits of one verification, and what is left of them afterwards.
pub struct Budget<'a> {
    steps: u64,
    memory_bytes: u64,
    /// The memory for the copy of the history and the search together.
    free_bytes: u64,
    out_of_time: &'a dyn Fn() -> bool,
    is_exhausted: bool,
}

impl<'a> Budget<'a> {
    /// Steps are weighed by the size of what they copy, so that a million take about a second.
    pub fn new(steps: u64, memory_bytes: u64, out_of_time: &'a dyn Fn() -> bool) -> Self {
        Self { steps, memory_bytes, free_bytes: u64::MAX, out_of_time, is_exhausted: false }
    }

    /// Also limits the verifier's copy of the history. A search gets at most half of the rest,
    /// since it only estimates its use.
    #[must_use]
    pub fn with_free_memory(self, free_bytes: u64) -> Self {
        Self { free_bytes, ..self }
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        self.free_bytes
    }

    /// Takes the memory for a copy of the history, which replaces any earlier copy.
    pub(crate) fn hold_history(&mut self, bytes: u64) -> Result<(), String> {
        let Some(rest) = self.free_bytes.checked_sub(bytes) else {
            self.is_exhausted = true;
            return Err(format!(
                "the verifier needs about {} MiB of memory, and {} MiB are left",
                bytes.div_ceil(1 << 20),
                self.free_bytes >> 20
            ));
        };
        self.memory_bytes = self.memory_bytes.min(rest / 2);
        Ok(())
    }

    /// The steps that were not taken.
    pub fn steps_left(&self) -> u64 {
        self.steps
    }

    /// Whether a limit was reached.
    pub fn is_exhausted(&self) -> bool {
        self.is_exhausted
    }

    /// Ends a search at a limit of its own.
    pub(crate) fn give_up<T>(&mut self) -> Option<T> {
        self.is_exhausted = true;
        None
    }

    /// Takes steps and memory; `None` once a limit is reached.
    pub(crate) fn spend(&mut self, steps: usize, bytes: usize) -> Option<()> {
        let (steps, bytes) = (steps as u64, bytes as u64);
        self.is_exhausted |=
            steps > self.steps || bytes > self.memory_bytes || (self.out_of_time)();
        self.steps = self.steps.saturating_sub(steps);
        self.memory_bytes = self.memory_bytes.saturating_sub(bytes);
        (!self.is_exhausted).then_some(())
    }
}
