//! Notes each system call of a traced run in the kernel's [`Activity`].

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use quorate_world::NodeId;
use syscalls::Sysno;

use super::answer::{Answer, NoResult};
use super::call::Call;
use crate::kernel::activity::{Activity, Attempt, Author, Creation, Streak};
use crate::kernel::fs::InodeId;
use crate::kernel::ids::FileId;
use crate::kernel::waits::{CallResult, Repeats};

/// Each start of a program searches these, mostly in vain.
#[rustfmt::skip]
const SYSTEM_FOLDERS: [&str; 10] = [
    "/etc", "/proc", "/sys", "/dev/null", "/dev/tty", "/dev/urandom", "/usr/share", "/run/nscd",
    "/var/run/nscd", "/selinux",
];
/// The same holds for folders of these names, except in `/var`.
const PROGRAM_FOLDERS: [&str; 6] = ["bin", "sbin", "lib", "lib64", "node_modules", "__pycache__"];
/// The errors of calls without a path that a sound program does not get again and again.
const TELLING_ERRORS: [Errno; 6] =
    [Errno::EPIPE, Errno::EADDRINUSE, Errno::EMFILE, Errno::ENOSPC, Errno::EIO, Errno::EBADF];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Send,
    Receive,
    Connect,
    Lock,
    Inspect,
    Create,
}

fn purpose(name: Sysno) -> Option<Purpose> {
    use Sysno as S;
    Some(match name {
        S::write | S::writev | S::sendto | S::sendmsg | S::sendmmsg | S::sendfile => Purpose::Send,
        S::read | S::readv | S::recvfrom | S::recvmsg | S::recvmmsg => Purpose::Receive,
        S::bind | S::listen | S::accept | S::accept4 | S::connect => Purpose::Connect,
        S::flock | S::fcntl => Purpose::Lock,
        S::stat | S::lstat | S::newfstatat | S::statx => Purpose::Inspect,
        S::access | S::faccessat | S::faccessat2 => Purpose::Inspect,
        S::open | S::openat | S::creat | S::mkdir | S::mkdirat => Purpose::Create,
        S::link | S::linkat | S::symlink | S::symlinkat => Purpose::Create,
        _ => return None,
    })
}

/// Follows each run of a handler.
pub(super) fn note_call(call: &mut Call<'_>, number: u64, answer: &Answer) {
    let Some(mut activity) = call.kernel.activity.take() else { return };
    let looked_up = activity.looked_up.take();
    if let Some(name) = Sysno::new(number as usize)
        && let Some(purpose) = purpose(name)
        && call.kernel.processes.thread(call.thread).is_some()
    {
        let handled = HandledCall { call, name, purpose, answer };
        if let Some(file) = call.first_used_file() {
            handled.note_file(&mut activity, file);
        }
        if let Some((path, inode)) = looked_up.filter(|(path, _)| !is_of_system(path)) {
            handled.note_path(&mut activity, path, inode);
        }
    }
    call.kernel.activity = Some(activity);
}

fn is_of_system(path: &Path) -> bool {
    let has_programs = path.iter().any(|part| PROGRAM_FOLDERS.iter().any(|name| part == *name));
    has_programs && !path.starts_with("/var")
        || SYSTEM_FOLDERS.iter().any(|folder| path.starts_with(folder))
}

struct HandledCall<'a> {
    call: &'a Call<'a>,
    name: Sysno,
    purpose: Purpose,
    answer: &'a Answer,
}

impl HandledCall<'_> {
    fn note_file(&self, activity: &mut Activity, file: FileId) {
        let kernel = &*self.call.kernel;
        let is_socket = kernel.network().is_open(file);
        if is_socket {
            self.note_traffic(activity, file);
        } else if self.purpose == Purpose::Lock {
            return self.note_lock(activity, file);
        }
        let result = match self.answer {
            Ok(0) if is_socket && self.purpose == Purpose::Receive => CallResult::EndOfStream,
            Err(NoResult::Failed(it)) if TELLING_ERRORS.contains(it) => CallResult::Failed(*it),
            // A loop may also log each of its failures, or read a file.
            Ok(_) if is_socket => return drop(activity.streaks.remove(&self.attempt(None))),
            _ => return,
        };
        activity.note_attempt(self.attempt(None), self.streak(result));
    }

    fn note_traffic(&self, activity: &mut Activity, file: FileId) {
        let now = self.call.kernel.now();
        let is_new = !activity.uses.contains_key(&file);
        if is_new && self.purpose == Purpose::Receive {
            // A server sees one end of a stream for each client that only tries its port.
            activity.streaks.remove(&self.attempt(None));
        }
        let used = activity.note_use(file, self.author(), now);
        used.end = self.call.kernel.network().captured_end(file).or(used.end);
        match (self.purpose, self.answer) {
            (Purpose::Send, Ok(1..)) => used.traffic.sent = Some(now),
            (Purpose::Receive, Ok(1..)) => used.traffic.received = Some(now),
            _ => {}
        }
    }

    fn note_lock(&self, activity: &mut Activity, file: FileId) {
        let kernel = &*self.call.kernel;
        let progress = kernel.scheduler.progress(self.call.thread);
        let lock = progress.and_then(|it| it.lock.clone());
        match self.answer {
            Ok(_) => {
                activity.note_use(file, self.author(), kernel.now());
                // A successful `fcntl` may have set a flag, or locked another part of the file.
                if self.name == Sysno::flock {
                    activity.streaks.remove(&self.attempt(kernel.path_of_file(file)));
                }
            }
            Err(NoResult::Failed(_)) if lock.is_some() => {
                let attempt = self.attempt(kernel.path_of_file(file));
                activity.note_attempt(attempt, Streak { lock, ..self.streak(CallResult::Locked) });
            }
            Err(_) => {}
        }
    }

    fn note_path(&self, activity: &mut Activity, path: PathBuf, inode: Option<InodeId>) {
        let result = match (self.answer, inode) {
            (Ok(_), None) => {
                let node = self.call.node;
                let creation =
                    Creation { at: self.call.kernel.now(), node, job: self.author().job };
                activity.creations.insert((node, path.clone()), creation);
                return drop(activity.streaks.remove(&self.attempt(Some(path))));
            }
            (Ok(_), Some(_)) => CallResult::Found,
            (Err(NoResult::Failed(errno)), _) => CallResult::Failed(*errno),
            (Err(_), _) => return,
        };
        let creation = inode.and_then(|inode| self.creation_of(activity, inode));
        activity.note_attempt(self.attempt(Some(path)), Streak { creation, ..self.streak(result) });
    }

    /// Another container may have made the file, at another path.
    fn creation_of(&self, activity: &Activity, inode: InodeId) -> Option<Creation> {
        let kernel = &*self.call.kernel;
        let tree = &kernel.storage[self.call.node.index()].tree;
        (0..kernel.world.config.machines.len() as u32)
            .map(NodeId)
            .filter(|node| kernel.host_of(*node) == kernel.host_of(self.call.node))
            .filter_map(|node| activity.creations.get(&(node, tree.path_on(node, inode)?)))
            .max_by_key(|creation| creation.at)
            .copied()
    }

    fn author(&self) -> Author {
        let Call { thread, process, .. } = *self.call;
        let caller = &self.call.kernel.processes[process];
        Author { thread, process, parent: caller.parent, job: caller.job }
    }

    fn attempt(&self, path: Option<PathBuf>) -> Attempt {
        Attempt { job: self.author().job, call: self.name.name(), path }
    }

    fn streak(&self, result: CallResult) -> Streak {
        Streak {
            result,
            repeats: Repeats::once(self.call.kernel.now()),
            threads: BTreeSet::new(),
            last_by: self.author(),
            lock: None,
            creation: None,
        }
    }
}
