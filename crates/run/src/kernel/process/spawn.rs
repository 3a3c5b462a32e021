//! New threads, new processes and new programs.

use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

use super::{Process, ProcessId, ThreadId};
use crate::kernel::Kernel;
use crate::kernel::fs::{Follow, HostPath, Target};
use crate::kernel::scheduler::{OnSignal, WaitKey};
use crate::kernel::syscall_result::{Answer, Call, NoResult, fail, has, linux_answer, unsupported};
use crate::tracee::Stop;

/// The flags that the kernel carries out itself, since they concern ids and waiting.
const SIMULATED_FLAGS: i32 = libc::CLONE_PARENT_SETTID
    | libc::CLONE_CHILD_SETTID
    | libc::CLONE_CHILD_CLEARTID
    | libc::CLONE_VFORK
    | libc::CLONE_UNTRACED;
const NAMESPACE_FLAGS: i32 = libc::CLONE_NEWNS
    | libc::CLONE_NEWCGROUP
    | libc::CLONE_NEWUTS
    | libc::CLONE_NEWIPC
    | libc::CLONE_NEWUSER
    | libc::CLONE_NEWPID
    | libc::CLONE_NEWNET;

impl Kernel {
    pub(in crate::kernel) fn clone_task(&mut self, call: Call, arguments: [u64; 5]) -> Answer {
        let [flags, stack, parent_word, child_word, tls] = arguments;
        if call.is_retry {
            return self.wait_in_vfork(call);
        }
        let is_thread = has(flags, libc::CLONE_THREAD);
        if has(flags, NAMESPACE_FLAGS) {
            return fail(Errno::EPERM);
        } else if has(flags, libc::CLONE_PIDFD) {
            return fail(Errno::EINVAL);
        } else if is_thread != has(flags, libc::CLONE_FILES) {
            return unsupported(
                "clone with descriptors that are shared otherwise than among threads",
            );
        }
        // Each process becomes a child of the tracer, so that Linux sends no program a signal.
        let real_flags = flags & !(SIMULATED_FLAGS as u64) | libc::CLONE_PARENT as u64;
        let parent = &mut self.threads[call.thread].tracee;
        let tid =
            match parent.begin(&mut self.tracer, Sysno::clone, &[real_flags, stack, 0, 0, tls]) {
                Stop::Spawned(tid) => tid,
                stop => return linux_answer(parent.result(stop)),
            };
        parent.finish(&mut self.tracer);
        let tracee = parent.child(&mut self.tracer, tid, !is_thread)?;
        let child_memory = tracee.memory();
        let child = match is_thread {
            true => self.add_thread(call.process, tracee),
            false => {
                let process = self.forked(call.process, flags);
                self.add_process(process, tracee).1
            }
        };
        if has(flags, libc::CLONE_PARENT_SETTID) {
            call.memory.write_u32(parent_word, child.0)?;
        }
        if has(flags, libc::CLONE_CHILD_SETTID) {
            child_memory.write_u32(child_word, child.0)?;
        }
        if has(flags, libc::CLONE_CHILD_CLEARTID) {
            self.threads[child].clear_at_exit = child_word;
        }
        self.progress(call).done = child.0.into();
        self.wait_in_vfork(call)
    }

    fn forked(&mut self, id: ProcessId, flags: u64) -> Process {
        let (new_space, parent) = (self.new_id(), &self.processes[id]);
        parent.descriptors.values().for_each(|file| self.files[*file].references += 1);
        Process {
            parent: Some(id),
            threads: Vec::new(),
            address_space: if has(flags, libc::CLONE_VM) {
                parent.address_space
            } else {
                new_space
            },
            suspends_parent: has(flags, libc::CLONE_VFORK),
            pending: Vec::new(),
            alarm: None,
            used: quorate_engine::Nanos::ZERO,
            ..parent.clone()
        }
    }

    /// Returns the child's id once its parent may go on.
    fn wait_in_vfork(&mut self, call: Call) -> Answer {
        let child = self.progress(call).done;
        match self.processes.get(&ProcessId(child as u32)) {
            Some(Process { suspends_parent: true, .. }) => {
                self.block(call, &[WaitKey::Child(call.process)], OnSignal::Ignore)
            }
            _ => Ok(child),
        }
    }

    pub(super) fn release_parent(&mut self, process: ProcessId) {
        self.processes[process].suspends_parent = false;
        if let Some(parent) = self.processes[process].parent {
            self.wake_all(WaitKey::Child(parent));
        }
    }

    pub(in crate::kernel) fn execve(
        &mut self,
        call: Call,
        [path, arguments, environment]: [u64; 3],
    ) -> Answer {
        let host = match self.resolve(call, libc::AT_FDCWD as u64, path, Follow::Yes)? {
            Target::Host(host) => host,
            Target::Entry(entry) if entry.node.is_none() => return fail(Errno::ENOENT),
            _ => {
                return Err(NoResult::Refused {
                    action:
                        "executes a file in {data} or in a temporary folder, which is not simulated"
                            .to_owned(),
                    remedy: "put the file beside the cluster file, or hand a script to its interpreter",
                });
            }
        };
        host.check_interpreter_line()?;
        self.mounts.note_opened(&host);
        let stand_in = self.enter_folder_of(call, &host)?;
        let path = match &stand_in {
            Some(stand_in) => self.write_scratch(call, &[stand_in, &[0][..]].concat())?,
            None => self.host_argument(call, &host, path)?,
        };
        let tracee = &mut self.threads[call.thread].tracee;
        match tracee.begin(&mut self.tracer, Sysno::execve, &[path, arguments, environment]) {
            Stop::Exec(_) => {}
            stop => {
                let result = tracee.result(stop);
                if stand_in.is_some() {
                    self.restore_directory(call)?;
                }
                return linux_answer(result);
            }
        }
        // Linux has ended the other threads, and the caller goes on with the id of the process.
        let mut thread = self.remove_thread(call.thread);
        for other in self.processes[call.process].threads.clone() {
            self.remove_thread(other);
        }
        (thread.call, thread.clear_at_exit) = (None, 0);
        let id = ThreadId(call.process.0);
        self.threads.insert(id, thread);
        self.scheduler.add(id);
        let process = &mut self.processes[call.process];
        process.threads.push(id);
        process.name = host.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        process.actions.retain(|_, action| action.is_ignored());
        let alarm = process.alarm;
        self.remove_timers(call.process, alarm);
        self.release_parent(call.process);
        if self.prepare_program(id).is_err() {
            return unsupported("a program that is not made for 64-bit x86");
        }
        self.forget_closed_descriptors(id);
        if let Some(stand_in) = stand_in {
            let tracee = &self.threads[id].tracee;
            tracee.replace_program_path(&stand_in, host.shown.as_os_str().as_bytes())?;
            self.restore_directory(Call { thread: id, memory: tracee.memory(), ..call })?;
        }
        Err(NoResult::Handled)
    }

    /// Linux copies a program's path onto its stack, where a real path would move every address.
    /// So the caller enters the folder of a program in a mount, and executes a stand-in such as
    /// `.////name`, which is as long as the shown path and is overwritten by it.
    fn enter_folder_of(&mut self, call: Call, host: &HostPath) -> Answer<Option<Vec<u8>>> {
        let is_needed = !host.is_as_given && host.path != host.shown && host.path.is_file();
        let (true, Some(folder), Some(name)) =
            (is_needed, host.path.parent(), host.path.file_name())
        else {
            return Ok(None);
        };
        self.chdir_in_linux(call, folder)?;
        let slashes = vec![b'/'; host.shown.as_os_str().len() - name.len() - 1];
        Ok(Some([b".", &slashes[..], name.as_bytes()].concat()))
    }

    fn restore_directory(&mut self, call: Call) -> Answer {
        let process = &self.processes[call.process];
        match process.is_in_host_directory {
            true => self.chdir_in_linux(call, &self.mounts.real(&process.directory)),
            false => Ok(0),
        }
    }

    fn chdir_in_linux(&mut self, call: Call, real: &Path) -> Answer {
        let path = self.write_scratch(call, &[real.as_os_str().as_bytes(), &[0]].concat())?;
        self.execute(call, Sysno::chdir, &[path])
    }

    /// Prepares a thread whose `execve` has just loaded a program.
    pub(in crate::kernel) fn prepare_program(&mut self, id: ThreadId) -> nix::Result<()> {
        let (address_space, thread) = (self.new_id(), &mut self.threads[id]);
        let random = self.machines[thread.node.index()].random.next_u128().to_le_bytes();
        let process = &mut self.processes[thread.process];
        process.scratch = self.pages.install(&mut thread.tracee, &mut self.tracer, random)?;
        process.address_space = address_space;
        Ok(())
    }
}
