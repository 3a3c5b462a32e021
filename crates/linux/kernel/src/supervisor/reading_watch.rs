//! Makes each reading of a clock a place at which a thread can stall.
//!
//! A hit without a stall must change nothing, but a reading by a system call would be a step, and end
//! the turn. So the vDSO gets its readings one at a time. It stops the thread for want of the next,
//! and unless the thread stalls there, it begins the function again and answers as it always does.

use super::breakpoints::Breakpoints;
use crate::kernel::Kernel;
use crate::kernel::ids::ThreadId;
use crate::machine_settings::Stall;
use crate::places::{CLOCK_READING, Place};
use crate::tracee::{SharedPages, Tracee};

/// It lasts for one turn.
pub(super) struct ReadingWatch {
    /// The readings that the vDSO would still answer in this turn.
    withheld: u64,
}

/// What becomes of a thread that has stopped at a system call.
pub(super) enum Watched {
    /// It would have stopped there without the watch too.
    Call,
    /// It goes on with its turn.
    Passed,
    /// It stalls, and then reads the clock by the system call.
    Stalls(Stall, Place),
}

impl ReadingWatch {
    /// The clocks have to be set for the turn.
    pub(super) fn begin(pages: &SharedPages) -> ReadingWatch {
        ReadingWatch { withheld: pages.replace_readings(0) }
    }

    pub(super) fn handle_call(
        &mut self,
        kernel: &mut Kernel,
        breakpoints: &mut Breakpoints,
        pages: &SharedPages,
        thread: ThreadId,
        tracee: &mut Tracee,
    ) -> Watched {
        if !pages.has_refused_reading() {
            return Watched::Call;
        }
        if breakpoints.stalls.want_readings()
            && let Some((stall, place)) =
                breakpoints.stall_at_site(kernel, thread, tracee, CLOCK_READING)
        {
            return Watched::Stalls(stall, place);
        } else if self.withheld == 0 {
            return Watched::Call;
        }
        let granted = if breakpoints.stalls.want_readings() { 1 } else { self.withheld };
        self.withheld -= granted;
        pages.replace_readings(granted);
        SharedPages::repeat_reading(tracee);
        Watched::Passed
    }
}
