//! How a schedule appears in the report of a failure.

use std::io;
use std::path::Path;

use super::Shrink;
use crate::campaign::{Happening, Outcome, Program, ShrinkLimits, Size};
use crate::trace::TraceEvent;
use crate::{NodeId, ScheduledFault};

/// What shrinking has left of a schedule, in words. The defaults list its faults.
pub trait Describe: Shrink {
    /// The usual reasons why two runs of one schedule differ.
    const NONDETERMINISM: &'static str = "the order of a HashMap or HashSet; a real clock; random \
        numbers that do not come from the seed; threads; real files or sockets; state that \
        outlives a run, in a static or a thread_local";

    /// The number of the schedule's entries.
    fn size(&self) -> Size {
        Size { faults: self.faults().len(), changes: 0, operations: 0 }
    }

    /// Describes the schedule's entries, one per line.
    fn describe(&self) -> Vec<String> {
        self.faults().iter().map(|fault| self.describe_fault(fault)).collect()
    }

    /// A copy that describes its entries with the times of this run's trace. `None` if the
    /// schedule's own times are those already.
    #[doc(hidden)]
    fn on_clock_of(&self, _run: &Outcome) -> Option<Self> {
        None
    }

    /// One of the schedule's faults in words, with its time.
    #[doc(hidden)]
    fn describe_fault(&self, fault: &ScheduledFault) -> String {
        fault.describe(&|node| self.node_name(node))
    }

    /// The name of a node in the descriptions of faults.
    fn node_name(&self, node: NodeId) -> String {
        node.to_string()
    }

    /// The few events of a trace by which a report compares the failing run with a passing one.
    fn chronicle(_trace: &[TraceEvent]) -> Vec<Happening> {
        Vec::new()
    }

    /// The most steps of this trace that a report shows, if it needs its lines for something else.
    #[doc(hidden)]
    fn max_reported_steps(&self, _trace: &[TraceEvent]) -> Option<usize> {
        None
    }

    /// What runs of variants tell about the failure of this shrunk schedule, whose run had
    /// `outcome`. The report adds the text to the failure's message. The runs keep to `limits`, and
    /// may be [written](crate::campaign::write_run) below `folder`.
    ///
    /// # Errors
    /// The operating system's error when a file cannot be written.
    fn try_variants(
        &self,
        _outcome: &Outcome,
        _limits: ShrinkLimits,
        _folder: &Path,
        _program: &Program,
    ) -> io::Result<Option<String>> {
        Ok(None)
    }
}
