//! The kernel's notifications to its caller.

use std::fmt;

use quorate_engine::{Count, NodeId};

use super::{ExitStatus, JobId, Kernel, Moment};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Notice {
    /// A job has printed a line.
    Output {
        job: JobId,
        stream: OutputStream,
        line: String,
    },
    /// A job's last process has ended, and not by a fault.
    Ended {
        job: JobId,
        status: ExitStatus,
    },
    /// A job takes connections or datagrams from other machines.
    Listening {
        job: JobId,
    },
    Moment {
        node: NodeId,
        moment: Moment,
    },
    /// The run cannot go on.
    Refused(Refusal),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OutputStream {
    Output,
    Error,
}

/// A program did something that is not simulated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) node: NodeId,
    pub(crate) program: String,
    /// The program's action, as the rest of a sentence that begins with its name.
    pub(crate) action: String,
    pub(crate) remedy: &'static str,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` {}; {}", self.program, self.action, self.remedy)
    }
}

impl Kernel {
    pub(super) fn reach(&mut self, node: NodeId, moment: Moment) {
        self.notices.push_back(Notice::Moment { node, moment });
    }

    pub(super) fn count(&mut self, count: Count, times: u64) {
        self.count_name(count.name(), times);
    }

    pub(crate) fn count_name(&mut self, name: &'static str, times: u64) {
        if times > 0 {
            *self.counts.entry(name).or_default() += times;
        }
    }
}
