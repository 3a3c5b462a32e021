//! What the kernel tells the simulation.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use nix::libc;
use nix::sys::signal::Signal;
use quorate_world::{NodeId, WorldTime};

use super::ids::{FileId, JobId, ThreadId};
use crate::fault_points::FileOperation;
use crate::machine_settings::Moment;
use crate::request_points::FiredTrigger;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// A job has printed a line.
    Output {
        job: JobId,
        stream: OutputStream,
        line: String,
        /// The program that has written its end, unless it is an assertion.
        writer: Option<Arc<Execution>>,
    },
    /// A job has printed the beginning of a line.
    LineBegun { job: JobId },
    /// A job was killed within a line, which might have gone on.
    CutLine { job: JobId, stream: OutputStream, line: String },
    /// A job's last process has ended, and not by a fault.
    Ended { job: JobId, status: ExitStatus },
    /// A process has failed or has abandoned a service, and its job goes on.
    ProcessEnded(ProcessEnd),
    /// A job takes connections or datagrams from other machines.
    Listening { job: JobId, program: Arc<Execution> },
    /// A job takes connections or datagrams from its own machine only.
    ListeningLocally { job: JobId, program: Arc<Execution> },
    /// Somebody has asked in vain for what a process has abandoned.
    Unserved { node: NodeId, service: Service },
    Moment {
        node: NodeId,
        moment: Moment,
        /// The file that it is about, if a fault waits for a path.
        path: Option<PathBuf>,
    },
    /// The trigger with this number is due. The operation has had no effect yet.
    Triggered { trigger: usize, operation: Box<FileOperation> },
    /// A trigger has found its request, of which nothing more has arrived yet.
    RequestTriggered(FiredTrigger, Connection),
    /// One of the simulation's own connections may have changed.
    ConnectionReady(Connection),
    /// A program has first done something whose timing can vary. It comes only if it is
    /// awaited, by the world's `awaited_concurrency`.
    Concurrent,
    /// These threads wait for each other's locks.
    Deadlock(Vec<ThreadId>),
    /// Code that a thread ran for the supervisor has faulted, as this text says.
    InjectedFault(String),
    /// The run cannot go on.
    Refused(Refusal),
}

/// A connection of TCP, by one of its ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Connection(pub(super) FileId);

/// Ways in which a program begins to depend on timing. Whoever awaits one, awaits the later ones too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Concurrency {
    /// It reads a clock, by which even a lone thread can notice that it was held back.
    Reading,
    /// It starts a process, as the script that launches an interpreter does too.
    Process,
    /// It starts a thread, or waits with a timeout.
    Thread,
    /// It opens [`TEST_ORDER_FILE`](crate::TEST_ORDER_FILE).
    FirstTest,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputStream {
    Output,
    Error,
    /// What the job writes to a file of [`Kernel::assertion_files`](super::Kernel), or sends
    /// through the SDKs' library.
    Assertions,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessEnd {
    pub job: JobId,
    pub program: Arc<Execution>,
    pub status: ExitStatus,
    /// Whether the process has a program of its own, and that has not succeeded.
    pub has_failed: bool,
    /// What it has offered, if no other process offers any of that. All are public, or none.
    pub abandoned: Vec<Service>,
}

/// The program that a process has executed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Execution {
    pub name: String,
    /// As in `/proc/PID/cmdline`, before the program could change them.
    pub arguments: Vec<u8>,
    pub began: WorldTime,
}

/// An address that a program has chosen for taking connections, or datagrams of UDP.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Service {
    /// A port that other machines can reach.
    Public(u16),
    /// A port that they cannot reach.
    Local(u16),
    /// The path of a Unix socket, as the program has given it.
    Path(PathBuf),
    /// The name of a Unix socket that is no file.
    Abstract(Vec<u8>),
}

impl Service {
    pub fn is_public(&self) -> bool {
        matches!(self, Service::Public(_))
    }
}

/// Something that a program has asked for, and that the simulation lacks. The program got an error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnmetRequest {
    pub kind: RequestKind,
    pub what: String,
    pub node: NodeId,
    pub program: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    /// A name or an address that no machine in the program's reach has.
    Host,
    /// A system call, or a use of one.
    Call,
}

impl UnmetRequest {
    /// The rest of a sentence that begins with the program's name.
    pub fn action(&self) -> String {
        match self.kind {
            RequestKind::Host => format!("asked for {}, which is not on its networks", self.what),
            RequestKind::Call => format!("was refused {}, which is not simulated", self.what),
        }
    }
}

/// A program did something after which the run cannot go on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub node: NodeId,
    pub program: String,
    /// The program's action, as the rest of a sentence that begins with its name.
    pub action: String,
    pub remedy: &'static str,
}

/// How a process has ended, as `wait` reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExitStatus(pub(crate) i32);

impl ExitStatus {
    pub(crate) const KILLED: ExitStatus = ExitStatus(libc::SIGKILL);
    /// Like a stop, this is no end.
    pub(crate) const CONTINUED: ExitStatus = ExitStatus(0xffff);

    pub(crate) fn of_code(code: u8) -> ExitStatus {
        ExitStatus(i32::from(code) << 8)
    }

    pub(crate) fn stopped_by(signal: i32) -> ExitStatus {
        ExitStatus(libc::W_STOPCODE(signal))
    }

    pub(crate) fn stop_signal(self) -> Option<i32> {
        libc::WIFSTOPPED(self.0).then(|| libc::WSTOPSIG(self.0))
    }

    pub fn is_success(self) -> bool {
        self.0 == 0
    }

    /// Whether it is one of the signals by which a process is told to end.
    pub fn is_requested(self) -> bool {
        [libc::SIGKILL, libc::SIGTERM, libc::SIGINT, libc::SIGHUP].contains(&self.0)
    }

    /// The signal that has ended the process, if one has.
    pub fn signal(self) -> Option<i32> {
        self.code().is_none().then_some(self.0)
    }

    /// `None` if a signal has ended the process.
    pub fn code(self) -> Option<i32> {
        libc::WIFEXITED(self.0).then(|| libc::WEXITSTATUS(self.0))
    }
}

impl fmt::Display for ExitStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.code(), Signal::try_from(self.0)) {
            (Some(code), _) => write!(f, "exit code {code}"),
            (None, Ok(signal)) => write!(f, "signal {signal}"),
            (None, Err(_)) => write!(f, "signal {}", self.0),
        }
    }
}
