//! Keeps a tracer and its children on one processor. They take turns anyway, and a turn costs
//! several times as much if it wakes another processor.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

const THIS_THREAD: Pid = Pid::from_raw(0);

static CLAIMS: Mutex<Claims> = Mutex::new(Claims { counts: BTreeMap::new(), preferred: None });

struct Claims {
    /// For each processor, the number of this process's claims on it.
    counts: BTreeMap<usize, usize>,
    preferred: Option<usize>,
}

/// Keeps the thread that has made it on one processor, until it is dropped.
#[derive(Debug)]
pub struct ProcessorClaim {
    processor: usize,
    allowed_before: CpuSet,
}

impl ProcessorClaim {
    /// Claims the processor with the fewest claims.
    pub fn least_used() -> Option<ProcessorClaim> {
        let allowed = sched_getaffinity(THIS_THREAD).ok()?;
        let mut claims = claims();
        let preferred = claims.preferred.or(sched_getcpu().ok());
        let processors = (0..CpuSet::count()).filter(|it| allowed.is_set(*it) == Ok(true));
        let load = |processor: &usize| claims.counts.get(processor).copied().unwrap_or(0);
        let processor = processors.min_by_key(|it| (load(it), Some(*it) != preferred))?;
        let mut only = CpuSet::new();
        only.set(processor).ok()?;
        sched_setaffinity(THIS_THREAD, &only).ok()?;
        *claims.counts.entry(processor).or_default() += 1;
        Some(ProcessorClaim { processor, allowed_before: allowed })
    }

    pub fn processor(&self) -> usize {
        self.processor
    }

    /// Lets later claims take the processor that another process has claimed for this one.
    pub fn prefer(processor: Option<usize>) {
        claims().preferred = processor;
    }
}

impl Drop for ProcessorClaim {
    fn drop(&mut self) {
        claims().counts.entry(self.processor).and_modify(|count| *count -= 1);
        let _ = sched_setaffinity(THIS_THREAD, &self.allowed_before);
    }
}

fn claims() -> MutexGuard<'static, Claims> {
    CLAIMS.lock().unwrap_or_else(PoisonError::into_inner)
}
