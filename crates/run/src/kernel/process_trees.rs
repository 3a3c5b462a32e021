//! Jobs: the commands that the caller starts, each with all processes that descend from it.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use nix::libc;
use nix::sys::signal::Signal;
use quorate_engine::NodeId;

use super::descriptors::{FileId, FileKind};
use super::fs::Device;
use super::process::{Process, ProcessId, Recipient, SignalInfo};
use super::{Kernel, Notice, OutputStream};
use crate::tracee::{Program, core_dump, launch};

/// A longer line is reported in parts.
const MAX_LINE_BYTES: usize = 64 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct JobId(u32);

#[derive(Debug)]
pub(super) struct Job {
    first: ProcessId,
    /// How the first process has ended, unless it succeeded and left others behind.
    status: Option<ExitStatus>,
    /// The end of its standard input to which the caller writes.
    input: Option<FileId>,
}

/// How a process has ended, as `wait` reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ExitStatus(pub(super) i32);

impl ExitStatus {
    pub(super) const KILLED: ExitStatus = ExitStatus(libc::SIGKILL);

    pub(super) fn of_code(code: u64) -> ExitStatus {
        ExitStatus(i32::from(code as u8) << 8)
    }

    pub(crate) fn is_success(self) -> bool {
        self.0 == 0
    }

    /// `None` if a signal has ended the process.
    pub(crate) fn code(self) -> Option<i32> {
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

/// A job's standard output or error.
#[derive(Debug)]
pub(super) struct Output {
    job: JobId,
    stream: OutputStream,
    /// The line that is not complete yet.
    line: Vec<u8>,
}

impl Output {
    pub(super) fn write(&mut self, bytes: &[u8], notices: &mut impl Extend<Notice>) {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(part);
            if part.ends_with(b"\n") || self.line.len() > MAX_LINE_BYTES {
                notices.extend(self.flush());
            }
        }
    }

    pub(super) fn flush(&mut self) -> Option<Notice> {
        let line = Some(std::mem::take(&mut self.line)).filter(|line| !line.is_empty())?;
        let line = String::from_utf8_lossy(&line).trim_end_matches(['\n', '\r']).to_owned();
        Some(Notice::Output { job: self.job, stream: self.stream, line })
    }
}

impl Kernel {
    /// Starts a command on a machine, which has power from then on. Without `has_input` it reads
    /// `/dev/null`.
    pub(crate) fn spawn(
        &mut self,
        node: NodeId,
        program: &Program,
        has_input: bool,
    ) -> io::Result<JobId> {
        let tracee = launch(&mut self.tracer, program)?;
        self.machine(node).has_power = true;
        let job = JobId(self.new_id());
        let (stdin, input) = match has_input {
            true => <(_, _)>::from(self.new_pipe(node).map(Some)),
            false => (None, None),
        };
        let stdin =
            stdin.unwrap_or_else(|| self.add_file(node, Device::Null.open(), libc::O_RDONLY));
        let [stdout, stderr] = [OutputStream::Output, OutputStream::Error].map(|stream| {
            let output = Output { job, stream, line: Vec::new() };
            self.add_file(node, FileKind::Output(output), libc::O_WRONLY)
        });
        let mut process = Process::new(node, job, program.shown_directory.clone());
        process.descriptors = [(0, stdin), (1, stdout), (2, stderr)].into();
        let (first, thread) = self.add_process(process, tracee);
        self.jobs.insert(job, Job { first, status: None, input });
        self.prepare_program(thread)?;
        Ok(job)
    }

    /// Appends to the standard input of a job that has one.
    pub(crate) fn write_input(&mut self, job: JobId, bytes: &[u8]) {
        if let Some(input) = self.jobs.get(&job).and_then(|job| job.input) {
            self.write_to_pipe(input, bytes);
        }
    }

    /// Sends a signal to each process of a job, as a service manager does.
    pub(crate) fn signal_job(&mut self, job: JobId, signal: Signal) {
        for process in self.processes.ids(|process| process.job == job) {
            self.raise(Recipient::Process(process), SignalInfo::from_kernel(signal as i32));
        }
    }

    /// Ends a job without a notice.
    pub(crate) fn kill_job(&mut self, job: JobId) {
        let input = self.jobs.remove(&job).and_then(|job| job.input);
        for process in self.processes.ids(|process| process.job == job) {
            self.end_process(process, ExitStatus::KILLED);
        }
        input.into_iter().for_each(|input| self.release_file(input));
    }

    /// Reports the end of a job, if this was its last process.
    pub(super) fn note_end_in_job(&mut self, id: JobId, process: ProcessId, status: ExitStatus) {
        let Some(job) = self.jobs.get_mut(&id) else { return };
        if job.first == process && !status.is_success() {
            job.status = Some(status);
        }
        if !self.processes.values().any(|other| other.job == id && other.status.is_none()) {
            self.notices.push_back(Notice::Ended { job: id, status: job.status.unwrap_or(status) });
            self.kill_job(id);
        }
    }

    /// Writes a core file of each process on a machine into a folder. Returns the programs and
    /// their files.
    pub(crate) fn write_core_files(
        &self,
        node: NodeId,
        folder: &Path,
    ) -> io::Result<Vec<(PathBuf, PathBuf)>> {
        let processes =
            self.processes.iter().filter(|(_, it)| it.node == node && it.status.is_none());
        let write = |(id, process): (&ProcessId, &Process)| {
            let threads: Vec<_> =
                process.threads.iter().map(|id| (id.0, &self.threads[*id].tracee)).collect();
            let file = folder.join(format!("core.{}.{}", process.name, id.0));
            Ok((core_dump::write(&threads, &file)?, file))
        };
        processes.map(write).collect()
    }
}
