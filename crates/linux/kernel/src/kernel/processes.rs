//! Jobs, processes and threads, with ids of the simulation.
//!
//! No id is ever used twice, on any machine. Programs see these ids, except in a container, each
//! start of which has a [`PidNamespace`].

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Index, IndexMut};
use std::path::PathBuf;
use std::sync::Arc;

use nix::errno::Errno;
use nix::libc;
use quorate_world::{Nanos, NodeId};

use super::credentials::Credentials;
use super::fs::{Directory, InodeId};
use super::ids::{AddressSpace, FileId, IdMap, JobId, ProcessId, TerminalId, ThreadId, TimerId};
use super::limits::Limits;
use super::notices::{Execution, ExitStatus, Service};
use super::pid_namespace::PidNamespace;
use super::placeholders::Placeholders;
use super::signals::SignalSet;
use crate::container::ProcessRole;

/// Ids of threads and processes begin above this one.
const FIRST_ID: u32 = 100;
/// Nothing has this id.
const UNUSED_ID: u32 = FIRST_ID;
pub(crate) const INIT_PID: u32 = 1;

#[derive(Clone, Debug, Default)]
pub struct Processes {
    jobs: IdMap<JobId, Job>,
    processes: IdMap<ProcessId, Process>,
    threads: IdMap<ThreadId, Thread>,
    /// How many threads there have been.
    created: u32,
    /// Of the containers that run.
    main: BTreeMap<NodeId, MainProcess>,
    /// Of each container's latest start.
    namespaces: BTreeMap<NodeId, PidNamespace>,
}

/// The process with which a container ends.
#[derive(Clone, Debug)]
pub(crate) struct MainProcess {
    pub(crate) id: ProcessId,
    /// Otherwise the kernel plays the part of `docker-init`, which is no process here.
    pub(crate) is_init: bool,
    /// The standard input, output and error of `docker-init`.
    pub(crate) files_of_init: Vec<FileId>,
    /// Those with which it has started, and which `docker-init` keeps.
    pub(crate) first_credentials: Credentials,
}

#[derive(Clone, Debug)]
struct Job {
    first: ProcessId,
    /// How the first process has ended, unless it succeeded and left others behind.
    status: Option<ExitStatus>,
    /// The end of its standard input to which the simulation writes.
    input: Option<FileId>,
    /// Whether it ends with its first process, and takes the others along.
    ends_with_first: bool,
    /// Whether `status` has a success too, so that no process that is left behind decides.
    keeps_status_of_first: bool,
}

#[derive(Clone, Debug)]
pub struct Process {
    pub node: NodeId,
    pub(crate) job: JobId,
    /// The last part of its program's path.
    pub name: String,
    pub(crate) execution: Arc<Execution>,
    /// The stack pointer with which its program has begun.
    pub(crate) start_of_stack: u64,
    pub(crate) placeholders: Placeholders,
    pub(crate) parent: Option<ProcessId>,
    /// Only the first process of a container's command has one.
    pub(crate) role: Option<ProcessRole>,
    /// Whether it adopts the orphans among its descendants.
    pub(crate) is_subreaper: bool,
    pub(crate) group: u32,
    pub(crate) session: u32,
    /// Its controlling terminal.
    pub(crate) terminal: Option<TerminalId>,
    /// For a session's leader: the foreground group at a hang-up, which learns of it at the leader's end.
    pub(super) hung_up_group: Option<u32>,
    pub(crate) threads: Vec<ThreadId>,
    pub(crate) directory: Directory,
    /// Its program, if that is a simulated file.
    pub(crate) program: Option<InodeId>,
    pub(crate) umask: u32,
    pub(crate) credentials: Credentials,
    pub(crate) limits: Limits,
    pub(crate) address_space: AddressSpace,
    /// Whether its parent waits in `vfork` for it.
    pub(crate) suspends_parent: bool,
    /// The timers of `setitimer`, by their numbers. The first is also that of `alarm`.
    pub(crate) interval_timers: [Option<TimerId>; 3],
    /// How many timers it has got from `timer_create`.
    pub(crate) timers_created: u32,
    /// The signal that it gets when its parent ends, or 0.
    pub(crate) parent_death_signal: i32,
    pub(crate) nice: i32,
    /// By its machine's monotonic clock.
    pub(crate) start_time: u64,
    /// Whether it has a program of its own, and not that of its parent.
    pub(crate) has_executed: bool,
    /// The addresses of the listening sockets that it has closed, by itself or by its end.
    pub(super) closed_services: BTreeSet<Service>,
    pub(crate) is_stopped: bool,
    /// A stop or its end, until the parent has learnt of it.
    pub(crate) change: Option<ExitStatus>,
    /// The processor time of the threads that have ended.
    used: Nanos,
    /// The exit status, until the parent reaps the process.
    pub(super) status: Option<ExitStatus>,
}

#[derive(Clone, Debug)]
pub struct Thread {
    pub process: ProcessId,
    pub(crate) node: NodeId,
    /// The address of the futex that is woken when the thread exits.
    pub(crate) clear_at_exit: u64,
    /// Whether it has ended. Linux keeps a process's first thread until all have, and so does the
    /// kernel.
    pub(crate) has_exited: bool,
    pub(crate) used: Nanos,
    /// The signals that it blocks.
    pub(crate) mask: SignalSet,
}

/// The processes that a call such as `kill` or `wait4` means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Selection {
    One(ProcessId),
    Group(u32),
    All,
}

impl Selection {
    pub(crate) fn includes(self, id: ProcessId, process: &Process) -> bool {
        match self {
            Selection::One(one) => id == one,
            Selection::Group(group) => process.group == group,
            Selection::All => true,
        }
    }
}

impl Processes {
    /// Makes a job's first process, with one thread.
    pub(super) fn start_job(
        &mut self,
        job: JobId,
        node: NodeId,
        directory: PathBuf,
        input: Option<FileId>,
    ) -> ProcessId {
        let id = self.next_process();
        self.jobs.insert(
            job,
            Job {
                first: id,
                status: None,
                input,
                ends_with_first: false,
                keeps_status_of_first: false,
            },
        );
        self.add(Process {
            node,
            job,
            name: "sh".to_owned(),
            execution: Arc::default(),
            parent: None,
            role: None,
            is_subreaper: false,
            group: id.0,
            session: id.0,
            terminal: None,
            hung_up_group: None,
            threads: Vec::new(),
            directory: Directory::Path(directory),
            program: None,
            umask: 0o022,
            credentials: Credentials::default(),
            limits: Limits::default(),
            address_space: AddressSpace::default(),
            suspends_parent: false,
            interval_timers: [None; 3],
            timers_created: 0,
            start_of_stack: 0,
            placeholders: Placeholders::default(),
            parent_death_signal: 0,
            nice: 0,
            start_time: 0,
            has_executed: true,
            closed_services: BTreeSet::new(),
            is_stopped: false,
            change: None,
            used: Nanos::ZERO,
            status: None,
        })
    }

    /// Makes a child, with one thread.
    pub(super) fn fork(&mut self, parent: ProcessId, address_space: AddressSpace) -> ProcessId {
        self.add(Process {
            parent: Some(parent),
            hung_up_group: None,
            role: None,
            is_subreaper: false,
            threads: Vec::new(),
            address_space,
            suspends_parent: false,
            interval_timers: [None; 3],
            timers_created: 0,
            parent_death_signal: 0,
            has_executed: false,
            closed_services: BTreeSet::new(),
            change: None,
            used: Nanos::ZERO,
            ..self[parent].clone()
        })
    }

    fn next_process(&self) -> ProcessId {
        ProcessId(FIRST_ID + self.created + 1)
    }

    fn add(&mut self, process: Process) -> ProcessId {
        let id = self.next_process();
        self.processes.insert(id, process);
        self.add_thread(id);
        id
    }

    pub(super) fn add_thread(&mut self, process: ProcessId) -> ThreadId {
        self.created += 1;
        let id = ThreadId(FIRST_ID + self.created);
        let node = self[process].node;
        if let Some(namespace) = self.namespaces.get_mut(&node) {
            namespace.add(id.0);
        }
        let used = Nanos::ZERO;
        self.insert_thread(
            id,
            Thread { process, node, clear_at_exit: 0, has_exited: false, used, mask: 0 },
        );
        id
    }

    fn insert_thread(&mut self, id: ThreadId, thread: Thread) {
        self.processes[thread.process].threads.push(id);
        self.threads.insert(id, thread);
    }

    pub(super) fn remove_thread(&mut self, id: ThreadId) -> Thread {
        let thread = self.threads.remove(&id).expect("the thread exists");
        let process = &mut self[thread.process];
        process.threads.retain(|other| *other != id);
        process.used += thread.used;
        thread
    }

    /// Gives the only thread of a process the id of the first.
    pub(super) fn exec(&mut self, caller: ThreadId, name: String) {
        let thread = self.remove_thread(caller);
        (self[thread.process].name, self[thread.process].has_executed) = (name, true);
        self.insert_thread(thread.process.first_thread(), Thread { clear_at_exit: 0, ..thread });
    }

    /// Hands the children of a process that has ended to the next subreaper or to the init, and
    /// returns them. Without either they have no parent.
    pub(super) fn abandon_children(&mut self, id: ProcessId) -> Vec<ProcessId> {
        let ancestors = std::iter::successors(self[id].parent, |it| self.get(*it)?.parent);
        let subreapers = ancestors.filter(|it| self[*it].is_subreaper);
        let mut reapers = subreapers.chain(self.init(self[id].node));
        let reaper = reapers.find(|it| self.get(*it).is_some_and(Process::is_alive));
        let orphans = self.processes.ids(|child| child.parent == Some(id));
        orphans.iter().for_each(|orphan| self[*orphan].parent = reaper);
        orphans
    }

    /// Keeps the init from adopting the processes of a job that is about to be killed. PostgreSQL
    /// takes any child that dies by a signal for a crash.
    pub(super) fn detach_job(&mut self, job: JobId) {
        for id in self.of_job(job) {
            let Some(init) = self.init(self[id].node) else { return };
            if self[id].parent != Some(init) {
                self[id].parent = None;
                if !self[id].is_alive() {
                    self.reap(id);
                }
            }
        }
    }

    pub(crate) fn reap(&mut self, id: ProcessId) {
        self.processes.remove(&id);
    }

    /// The first selected child that has an end or a change for which the options of `waitid` ask.
    pub(crate) fn changed_child(
        &self,
        parent: ProcessId,
        selection: Selection,
        options: i32,
    ) -> Result<Option<(ProcessId, ExitStatus)>, Errno> {
        let is_meant = |(id, child): &(ProcessId, &Process)| {
            let may_change = child.is_alive() || options & libc::WEXITED != 0;
            child.parent == Some(parent) && selection.includes(*id, child) && may_change
        };
        let is_wanted = |status: &ExitStatus| match *status {
            _ if status.stop_signal().is_some() => options & libc::WSTOPPED != 0,
            ExitStatus::CONTINUED => options & libc::WCONTINUED != 0,
            _ => true,
        };
        let mut children = self.all().filter(is_meant).peekable();
        children.peek().ok_or(Errno::ECHILD)?;
        Ok(children
            .find_map(|(id, child)| Some((id, child.status.or(child.change).filter(is_wanted)?))))
    }

    /// Says whether a job ends with its first process, as a command at a prompt does.
    pub fn set_ends_with_first(&mut self, job: JobId, does_end: bool) {
        self.jobs.get_mut(&job).into_iter().for_each(|job| job.ends_with_first = does_end);
    }

    /// Gives a job the status of its first process, even if others outlive that.
    pub fn keep_status_of_first(&mut self, job: JobId) {
        self.jobs.get_mut(&job).into_iter().for_each(|job| job.keeps_status_of_first = true);
    }

    /// That status, while only such others are left.
    pub fn status_of_first(&self, job: JobId) -> Option<ExitStatus> {
        self.jobs.get(&job)?.status
    }

    /// Records the end of a process in its job. Returns the job's status if it was the last one.
    pub(super) fn note_end(
        &mut self,
        id: JobId,
        process: ProcessId,
        status: ExitStatus,
    ) -> Option<ExitStatus> {
        let job = self.jobs.get_mut(&id)?;
        if job.first == process && job.ends_with_first {
            return Some(status);
        } else if job.first == process && (job.keeps_status_of_first || !status.is_success()) {
            job.status = Some(status);
        }
        let is_left = self.processes.values().any(|other| other.job == id && other.is_alive());
        (!is_left).then(|| job.status.unwrap_or(status))
    }

    /// The programs that a job's living processes have executed.
    pub fn programs_of(&self, job: JobId) -> impl Iterator<Item = &Execution> {
        let own = self.processes.values().filter(move |it| it.job == job && it.is_alive());
        own.filter(|it| it.has_executed).map(|it| &*it.execution)
    }

    /// The programs of a job's living processes that have no living child to wait for.
    pub fn innermost_programs_of(&self, job: JobId) -> impl Iterator<Item = &Execution> {
        let own = move || self.all().filter(move |(_, it)| it.job == job && it.is_alive());
        let has_child = move |id: ProcessId| own().any(|(_, it)| it.parent == Some(id));
        own().filter(move |(id, _)| !has_child(*id)).map(|(_, it)| &*it.execution)
    }

    pub(super) fn has_job(&self, job: JobId) -> bool {
        self.jobs.contains_key(&job)
    }

    pub(super) fn first_of(&self, job: JobId) -> Option<ProcessId> {
        self.jobs.get(&job).map(|job| job.first)
    }

    pub(super) fn input_of(&self, job: JobId) -> Option<FileId> {
        self.jobs.get(&job)?.input
    }

    /// Forgets a job, and returns its input.
    pub(super) fn remove_job(&mut self, job: JobId) -> Option<FileId> {
        self.jobs.remove(&job)?.input
    }

    pub(super) fn ids(&self, condition: impl Fn(&Process) -> bool) -> Vec<ProcessId> {
        self.processes.ids(condition)
    }

    pub(super) fn of_job(&self, job: JobId) -> Vec<ProcessId> {
        self.processes.ids(|process| process.job == job)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = (ProcessId, &Process)> {
        self.processes.iter().map(|(id, process)| (*id, process))
    }

    pub(crate) fn on(&self, node: NodeId) -> impl Iterator<Item = (ProcessId, &Process)> {
        self.all().filter(move |(_, process)| process.node == node)
    }

    /// The processes on the machine of this one that have its real user. Some limits count for all
    /// of them together.
    pub(crate) fn of_same_user(
        &self,
        id: ProcessId,
    ) -> impl Iterator<Item = (ProcessId, &Process)> {
        let user_of = |process: &Process| (process.node, process.credentials.user.real);
        self.all().filter(move |(_, other)| user_of(other) == user_of(&self[id]))
    }

    /// The number of threads, or that of processes if many have ended and are not reaped.
    pub(crate) fn count(&self) -> usize {
        self.threads.len().max(self.processes.len())
    }

    pub(crate) fn get(&self, id: ProcessId) -> Option<&Process> {
        self.processes.get(&id)
    }

    pub(crate) fn thread(&self, id: ThreadId) -> Option<&Thread> {
        self.threads.get(&id)
    }

    /// The process on a machine that its programs know by this id, or by that of a thread.
    pub(crate) fn find(&self, node: NodeId, pid: u32) -> Result<ProcessId, Errno> {
        let id = self.id_of_pid(node, pid);
        let id = self.thread(ThreadId(id)).map_or(ProcessId(id), |thread| thread.process);
        self.get(id).filter(|process| process.node == node).map(|_| id).ok_or(Errno::ESRCH)
    }

    /// A thread of a process that is alive. The first one may have exited before the others.
    pub(crate) fn running_thread(&self, id: ProcessId) -> ThreadId {
        let mut threads = self[id].threads.iter().copied();
        threads.find(|thread| !self[*thread].has_exited).unwrap_or(id.first_thread())
    }

    /// The simulated processor time of a process, in nanoseconds.
    pub(crate) fn processor_time(&self, id: ProcessId) -> u64 {
        let threads = self[id].threads.iter().map(|thread| self[*thread].used);
        threads.fold(self[id].used, Nanos::saturating_add).as_nanos()
    }
}

/// Process 1, and the other numbers that programs see.
impl Processes {
    /// Lets the pids of a container start over, with its main process.
    pub(super) fn renew_namespace(&mut self, node: NodeId, main: &MainProcess) {
        let mut namespace = PidNamespace::default();
        // What quorate has started in the stopped container goes on, and knows its numbers.
        for (id, process) in self.on(node).filter(|(id, _)| *id != main.id) {
            let threads = process.threads.iter().map(|thread| thread.0);
            for id in threads.chain([id.0, process.group, process.session]) {
                namespace.insert(id, self.pid_of(node, id));
            }
        }
        if !main.is_init {
            // `docker-init` has the first.
            namespace.take_pid();
        }
        namespace.add(main.id.0);
        self.namespaces.insert(node, namespace);
    }

    pub(super) fn set_main(&mut self, node: NodeId, main: MainProcess) {
        self.main.insert(node, main);
    }

    pub(super) fn remove_main(&mut self, node: NodeId) -> Option<MainProcess> {
        self.main.remove(&node)
    }

    pub(crate) fn init(&self, node: NodeId) -> Option<ProcessId> {
        self.main.get(&node).filter(|main| main.is_init).map(|main| main.id)
    }

    /// The main process of a container whose process 1 is `docker-init`.
    pub(crate) fn under_init(&self, node: NodeId) -> Option<&MainProcess> {
        self.main.get(&node).filter(|main| !main.is_init)
    }

    /// What the programs of a machine see for the id of a thread, process, group or session.
    pub(crate) fn pid_of(&self, node: NodeId, id: u32) -> u32 {
        match self.namespaces.get(&node) {
            // Linux shows 0 for a process of another namespace.
            Some(namespace) => namespace.pid_of(id).unwrap_or(0),
            None if self.init(node) == Some(ProcessId(id)) => INIT_PID,
            None => id,
        }
    }

    /// The number of a thread in traces and reports, where it has to match the programs' own logs.
    pub(crate) fn shown_id(&self, id: ThreadId) -> u32 {
        let namespace = self.thread(id).and_then(|thread| self.namespaces.get(&thread.node));
        namespace.and_then(|it| it.pid_of(id.0)).unwrap_or(id.0)
    }

    /// The inverse of [`Processes::pid_of`].
    pub(crate) fn id_of_pid(&self, node: NodeId, pid: u32) -> u32 {
        // In calls, 0 stands for the caller.
        if let Some(namespace) = self.namespaces.get(&node).filter(|_| pid != 0) {
            return namespace.id_of(pid).unwrap_or(UNUSED_ID);
        }
        match self.init(node) {
            Some(init) if pid == INIT_PID => init.0,
            Some(init) if pid == init.0 => UNUSED_ID,
            _ => pid,
        }
    }

    /// A parent outside of the container is 0.
    pub(crate) fn parent_pid(&self, process: &Process) -> u32 {
        match (process.parent, process.role) {
            (Some(parent), _) => self.pid_of(process.node, parent.0),
            (None, Some(ProcessRole::Init | ProcessRole::Exec)) => 0,
            (None, _) => INIT_PID,
        }
    }
}

impl Process {
    pub(crate) fn is_alive(&self) -> bool {
        self.status.is_none()
    }
}

impl Index<ProcessId> for Processes {
    type Output = Process;

    fn index(&self, id: ProcessId) -> &Process {
        &self.processes[id]
    }
}

impl IndexMut<ProcessId> for Processes {
    fn index_mut(&mut self, id: ProcessId) -> &mut Process {
        &mut self.processes[id]
    }
}

impl Index<ThreadId> for Processes {
    type Output = Thread;

    fn index(&self, id: ThreadId) -> &Thread {
        &self.threads[id]
    }
}

impl IndexMut<ThreadId> for Processes {
    fn index_mut(&mut self, id: ThreadId) -> &mut Thread {
        &mut self.threads[id]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const JOB: JobId = JobId(1);

    /// A job's first process, and two children of it.
    fn family() -> (Processes, ProcessId, [ProcessId; 2]) {
        let mut processes = Processes::default();
        let parent = processes.start_job(JOB, NodeId(0), "/".into(), None);
        let children = [1, 2].map(|space| processes.fork(parent, AddressSpace(space)));
        (processes, parent, children)
    }

    #[test]
    fn a_wait_finds_only_the_selected_children() {
        let (mut processes, parent, [running, ended]) = family();
        (processes[ended].status, processes[ended].group) = (Some(ExitStatus::KILLED), 7);
        let found = Ok(Some((ended, ExitStatus::KILLED)));
        assert_eq!(processes.changed_child(parent, Selection::All, libc::WEXITED), found);
        assert_eq!(processes.changed_child(parent, Selection::Group(7), libc::WEXITED), found);
        assert_eq!(
            processes.changed_child(parent, Selection::One(running), libc::WEXITED),
            Ok(None)
        );
        assert_eq!(
            processes.changed_child(running, Selection::All, libc::WEXITED),
            Err(Errno::ECHILD)
        );
    }

    #[test]
    fn a_job_ends_with_its_last_process_and_the_failure_of_its_first() {
        let (mut processes, parent, [one, other]) = family();
        let ends = [(parent, 3), (one, 0), (other, 0)].map(|(process, code)| {
            processes[process].status = Some(ExitStatus::of_code(code));
            processes.note_end(JOB, process, ExitStatus::of_code(code))
        });
        assert_eq!(ends, [None, None, Some(ExitStatus::of_code(3))]);
    }

    #[test]
    fn an_id_names_a_process_only_on_its_own_machine() {
        let (mut processes, parent, _) = family();
        let thread = processes.add_thread(parent);
        assert_eq!(processes.find(NodeId(0), thread.0), Ok(parent));
        assert_eq!(processes.find(NodeId(1), parent.0), Err(Errno::ESRCH));
    }
}
