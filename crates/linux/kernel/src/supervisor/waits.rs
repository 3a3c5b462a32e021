//! Finds out what each thread of a traced run waits for. It only reads.

use std::collections::{BTreeMap, BTreeSet};

use quorate_world::NodeId;
use quorate_world::trace::capture::Side;
use syscalls::Sysno;

use super::Supervisor;
use super::tracees::Tracees;
use crate::kernel::Kernel;
use crate::kernel::activity::{Activity, Author};
use crate::kernel::descriptors::FileKind;
use crate::kernel::fs::{Lock, LockOwner};
use crate::kernel::ids::{FileId, JobId, ProcessId, ThreadId};
use crate::kernel::processes::Process;
use crate::kernel::scheduler::WaitKey;
use crate::kernel::waits::{Channel, FileLock, Retry, ThreadState, Wait, Waits};

impl Supervisor {
    /// `None` if the run is not traced.
    pub fn waits(&self, kernel: &Kernel) -> Option<Waits> {
        let activity = kernel.activity.as_deref()?;
        let survey = Survey { kernel, activity, tracees: &self.tracees, holders: holders(kernel) };
        let threads = kernel.processes.all().flat_map(|(_, process)| &process.threads);
        let threads = threads.filter(|id| survey.is_alive(**id)).map(|id| (*id, survey.state(*id)));
        let mut waits = Waits { threads: threads.collect(), ..Waits::default() };
        survey.add_retries(&mut waits);
        survey.add_connections(&mut waits);
        Some(waits)
    }
}

/// The processes that have a descriptor for each file.
fn holders(kernel: &Kernel) -> BTreeMap<FileId, BTreeSet<ProcessId>> {
    let mut holders = BTreeMap::<FileId, BTreeSet<ProcessId>>::new();
    for (process, _) in kernel.processes.all() {
        let numbers = kernel.descriptors.numbers(process).into_iter();
        for file in numbers.filter_map(|number| kernel.descriptors.get(process, number)) {
            holders.entry(file).or_default().insert(process);
        }
    }
    holders
}

struct Survey<'a> {
    kernel: &'a Kernel,
    activity: &'a Activity,
    tracees: &'a Tracees,
    holders: BTreeMap<FileId, BTreeSet<ProcessId>>,
}

impl Survey<'_> {
    fn state(&self, id: ThreadId) -> ThreadState {
        let Kernel { processes, scheduler, world, .. } = self.kernel;
        let process = &processes[processes[id].process];
        let deadline = scheduler.progress(id).and_then(|call| call.deadline);
        ThreadState {
            id,
            number: processes.shown_id(id),
            process: processes[id].process,
            parent: process.parent,
            job: process.job,
            node: process.node,
            program: process.execution.clone(),
            wait: if process.is_stopped { Wait::Stopped } else { self.wait(id) },
            since: scheduler.blocked_on(id).map_or(world.now, |(_, since)| since),
            deadline: deadline.map(|it| world.clocks(process.node).world_time(it)),
            retries: Vec::new(),
        }
    }

    fn wait(&self, id: ThreadId) -> Wait {
        let Some((keys, _)) = self.kernel.scheduler.blocked_on(id) else { return Wait::Running };
        match keys.first() {
            None => Wait::Sleep,
            Some(WaitKey::File(_)) => self.wait_for_files(keys),
            Some(WaitKey::Futex(_, address)) => self.wait_for_futex(id, *address),
            Some(WaitKey::SharedFutex(..) | WaitKey::Semaphores(_)) => {
                Wait::Futex { is_shared: true }
            }
            Some(WaitKey::Child(parent)) => Wait::Children(self.awaited_children(id, *parent)),
            Some(WaitKey::Locks(_)) => self.awaited_lock(id).map_or(Wait::Running, Wait::FileLock),
        }
    }

    fn wait_for_files(&self, keys: &[WaitKey]) -> Wait {
        let mut files = BTreeSet::new();
        for key in keys {
            if let WaitKey::File(file) = key {
                self.add_watched(*file, &mut files);
            }
        }
        let mut channels = Vec::from_iter(files.iter().filter_map(|file| self.channel(*file)));
        match channels.pop_if(|_| files.len() == 1) {
            Some(only) => Wait::Channel(only),
            None => Wait::Events(channels),
        }
    }

    /// An epoll stands for the files that it watches.
    fn add_watched(&self, file: FileId, files: &mut BTreeSet<FileId>) {
        let kind = self.holders.contains_key(&file).then(|| &self.kernel.descriptors[file].kind);
        match kind {
            Some(FileKind::Epoll(epoll)) => {
                epoll.files().for_each(|it| self.add_watched(it, files))
            }
            _ => _ = files.insert(file),
        }
    }

    fn channel(&self, file: FileId) -> Option<Channel> {
        let traffic = self.activity.uses.get(&file).map(|it| it.traffic).unwrap_or_default();
        self.kernel.network().channel(&self.kernel.world, file, traffic, |it| self.holders_of(it))
    }

    fn wait_for_futex(&self, id: ThreadId, address: u64) -> Wait {
        let processes = &self.kernel.processes;
        let mut siblings = processes[processes[id].process].threads.iter().copied();
        let joined = siblings.find(|it| processes[*it].clear_at_exit == address);
        let owner = self.tracees.owner(self.kernel, id).filter(|it| self.is_alive(*it));
        let join = joined.filter(|it| self.is_alive(*it)).map(Wait::Join);
        owner.map(Wait::Mutex).or(join).unwrap_or(Wait::Futex { is_shared: false })
    }

    /// The youngest comes first, since the others mostly run in the background.
    fn awaited_children(&self, id: ThreadId, parent: ProcessId) -> Vec<ThreadId> {
        let processes = &self.kernel.processes;
        let (number, [pid, ..]) = self.tracees[id].tracee.call();
        let is_wait4 = number == Sysno::wait4.id() as u64;
        let named = processes.find(processes[id].node, pid as u32).ok().filter(|_| is_wait4);
        let children = processes.all().filter(|(_, it)| it.parent == Some(parent));
        let awaited = children.filter(|(child, _)| named.is_none_or(|it| it == *child));
        let mut threads = Vec::from_iter(awaited.filter_map(|(child, _)| self.main_thread(child)));
        threads.reverse();
        threads
    }

    fn awaited_lock(&self, id: ThreadId) -> Option<FileLock> {
        let call = self.kernel.scheduler.progress(id)?;
        let path = self.kernel.path_of_file(*call.held.values().next()?)?;
        let holders = self.lock_holders(self.kernel.processes[id].node, call.lock.as_ref()?);
        Some(FileLock { path, holders })
    }

    fn lock_holders(&self, node: NodeId, request: &Lock) -> Vec<ThreadId> {
        match self.kernel.storage[node.index()].locks.conflict(request).map(|it| it.owner) {
            Some(LockOwner::Process(process)) => Vec::from_iter(self.main_thread(process)),
            Some(LockOwner::File(file)) => self.holders_of(file),
            None => Vec::new(),
        }
    }

    /// The thread that has used a file last, if its process still has it. Others have mostly just
    /// inherited it.
    fn holders_of(&self, file: FileId) -> Vec<ThreadId> {
        let Some(holders) = self.holders.get(&file) else { return Vec::new() };
        match self.activity.uses.get(&file).filter(|it| holders.contains(&it.last_by.process)) {
            Some(used) => Vec::from_iter(self.answerable_for(used.last_by)),
            None => holders.iter().rev().filter_map(|it| self.main_thread(*it)).collect(),
        }
    }

    fn add_retries(&self, waits: &mut Waits) {
        let streaks = self.activity.streaks.iter();
        for (attempt, streak) in streaks.filter(|(_, it)| it.repeats.is_loop_at(self.kernel.now()))
        {
            let mut threads = streak.threads.clone();
            threads.extend(self.answerable_for(streak.last_by));
            let leftover = streak.creation.filter(|it| self.main_thread_of_job(it.job).is_none());
            for id in threads {
                let Some(thread) = waits.threads.get_mut(&id) else { continue };
                let holders = streak.lock.as_ref().map(|it| self.lock_holders(thread.node, it));
                thread.retries.push(Retry {
                    call: attempt.call,
                    path: attempt.path.clone(),
                    result: streak.result,
                    repeats: streak.repeats,
                    holders: holders.unwrap_or_default(),
                    left_by: leftover.map(|it| (it.node, it.at)),
                });
            }
        }
    }

    fn add_connections(&self, waits: &mut Waits) {
        let network = self.kernel.network();
        // A server may have accepted a connection, and never have read from it.
        let unread = self.holders.keys().map(|file| (*file, *file));
        for (held, file) in unread.chain(network.unaccepted()) {
            if let Some(end) = network.captured_end(file).filter(|it| it.side == Side::Server) {
                let holder = self.holders_of(held).first().copied();
                waits.servers.extend(holder.map(|it| (end.connection(), it)));
                waits.served.extend(self.channel(file));
            }
        }
        for used in self.activity.uses.values() {
            if let Some((end, thread)) = used.end.zip(self.answerable_for(used.last_by)) {
                let ends = match end.side {
                    Side::Client => &mut waits.clients,
                    Side::Server => &mut waits.servers,
                };
                ends.entry(end.connection()).or_insert(thread);
            }
        }
    }

    /// The author, or its nearest relative that is still alive.
    fn answerable_for(&self, author: Author) -> Option<ThreadId> {
        Some(author.thread)
            .filter(|it| self.is_alive(*it))
            .or_else(|| self.main_thread(author.process))
            .or_else(|| self.main_thread(author.parent?))
            .or_else(|| self.main_thread_of_job(author.job))
    }

    fn main_thread_of_job(&self, job: JobId) -> Option<ThreadId> {
        let mut own = self.kernel.processes.all().filter(|(_, it)| it.job == job);
        own.find_map(|(id, _)| self.main_thread(id))
    }

    fn main_thread(&self, id: ProcessId) -> Option<ThreadId> {
        let processes = &self.kernel.processes;
        processes.get(id).is_some_and(Process::is_alive).then(|| processes.running_thread(id))
    }

    fn is_alive(&self, id: ThreadId) -> bool {
        self.kernel.processes.thread(id).is_some_and(|thread| !thread.has_exited)
    }
}
