//! What the check of the host has found out about one facility or limit.

use std::io;

use quorate_base::Error;
use rustix::io::Errno;
use serde::Serialize;

#[derive(Clone, Debug, Serialize)]
pub struct Finding {
    pub name: &'static str,
    pub status: Status,
    /// What was tried, a limit's value, or what is wrong and what follows from that.
    pub detail: String,
    pub remedy: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    Ok,
    /// Programs run, but something is slower or not possible.
    Limited,
    /// No program can run.
    Missing,
    /// It needs something that is missing.
    Untried,
}

impl Finding {
    pub(super) fn ok(name: &'static str, detail: impl Into<String>) -> Finding {
        Finding { name, status: Status::Ok, detail: detail.into(), remedy: None }
    }

    pub(super) fn limited(name: &'static str, problem: Error) -> Finding {
        Finding { name, status: Status::Limited, detail: problem.what, remedy: problem.remedy }
    }

    pub(super) fn missing(name: &'static str, problem: Error) -> Finding {
        Finding { status: Status::Missing, ..Finding::limited(name, problem) }
    }

    pub(super) fn untried(name: &'static str, lacking: &str) -> Finding {
        Finding { status: Status::Untried, ..Finding::ok(name, format!("it needs {lacking}")) }
    }

    /// Makes a missing facility a mere limit, with this consequence.
    pub(super) fn with_fallback(self, consequence: &str) -> Finding {
        if self.status != Status::Missing {
            return self;
        }
        let detail = format!("{}, so {consequence}", self.detail);
        Finding { status: Status::Limited, detail, ..self }
    }

    pub(super) fn to_error(&self) -> Error {
        let mut error = Error::new(&self.detail);
        error.remedy.clone_from(&self.remedy);
        error
    }
}

/// What to do if this error says that one of the host's limits is reached.
pub fn remedy_for_limit(error: &io::Error) -> Option<&'static str> {
    Some(match Errno::from_io_error(error)? {
        Errno::MFILE | Errno::NFILE => "raise ulimit -n, or use fewer jobs",
        Errno::AGAIN => "raise ulimit -u, ulimit -v or the cgroup's pids.max, or use fewer jobs",
        Errno::NOMEM => "raise ulimit -v and ulimit -d, or free some memory",
        _ => return None,
    })
}
