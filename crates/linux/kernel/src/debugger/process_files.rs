//! Gives gdb the debuggee's program and libraries by the paths that the debuggee sees, so that it
//! needs no setting for a project's folder or for an archive.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use gdbstub::common::Pid;
use gdbstub::target::TargetResult;
use gdbstub::target::ext::auxv::Auxv;
use gdbstub::target::ext::exec_file::ExecFile;
use gdbstub::target::ext::host_io::{
    HostIo, HostIoClose, HostIoCloseOps, HostIoErrno, HostIoError, HostIoFstat, HostIoFstatOps,
    HostIoOpen, HostIoOpenFlags, HostIoOpenMode, HostIoOpenOps, HostIoPread, HostIoPreadOps,
    HostIoResult, HostIoStat,
};
use rustix::fs::{MemfdFlags, memfd_create};

use super::remote_target::{RemoteTarget, copy_part};
use crate::own_libraries;

/// A file in memory.
fn file_with(contents: &[u8]) -> io::Result<File> {
    let file = File::from(memfd_create("library", MemfdFlags::CLOEXEC)?);
    file.write_all_at(contents, 0).map(|()| file)
}

impl RemoteTarget {
    fn real(&self, shown: &Path) -> PathBuf {
        match shown.file_name().filter(|_| shown.starts_with("/proc")) {
            Some(name) => Path::new("/proc").join(self.any_thread().tid.to_string()).join(name),
            None => self.state.mounts.real_of_loaded(&Path::new("/").join(shown)),
        }
    }

    fn file(&self, fd: u32) -> HostIoResult<&File, Self> {
        self.files.get(&fd).ok_or(HostIoError::Errno(HostIoErrno::EBADF))
    }
}

impl Auxv for RemoteTarget {
    fn get_auxv(&self, offset: u64, len: usize, to: &mut [u8]) -> TargetResult<usize, Self> {
        let len = len.min(to.len());
        Ok(copy_part(&std::fs::read(self.real("/proc/1/auxv".as_ref()))?, offset, &mut to[..len]))
    }
}

impl ExecFile for RemoteTarget {
    fn get_exec_file(
        &self,
        _: Option<Pid>,
        offset: u64,
        len: usize,
        to: &mut [u8],
    ) -> TargetResult<usize, Self> {
        // A program from a simulated folder has no name in Linux.
        let real = Some(self.any_thread().program()?).filter(|real| real.exists());
        let shown = real.map_or("/proc/1/exe".into(), |real| self.state.mounts.shown(&real));
        let len = len.min(to.len());
        Ok(copy_part(shown.as_os_str().as_bytes(), offset, &mut to[..len]))
    }
}

impl HostIo for RemoteTarget {
    fn support_open(&mut self) -> Option<HostIoOpenOps<'_, Self>> {
        Some(self)
    }

    fn support_close(&mut self) -> Option<HostIoCloseOps<'_, Self>> {
        Some(self)
    }

    fn support_pread(&mut self) -> Option<HostIoPreadOps<'_, Self>> {
        Some(self)
    }

    fn support_fstat(&mut self) -> Option<HostIoFstatOps<'_, Self>> {
        Some(self)
    }
}

impl HostIoOpen for RemoteTarget {
    /// Files are opened only for reading, whatever gdb asks.
    fn open(
        &mut self,
        name: &[u8],
        _: HostIoOpenFlags,
        _: HostIoOpenMode,
    ) -> HostIoResult<u32, Self> {
        let path = Path::new(OsStr::from_bytes(name));
        let file =
            match own_libraries::contents(&self.state.mounts.host, path, self.state.hides_host) {
                Some(library) => file_with(library)?,
                None => File::open(self.real(path))?,
            };
        let fd = self.files.last_key_value().map_or(0, |(last, _)| last + 1);
        self.files.insert(fd, file);
        Ok(fd)
    }
}

impl HostIoClose for RemoteTarget {
    fn close(&mut self, fd: u32) -> HostIoResult<(), Self> {
        self.files.remove(&fd);
        Ok(())
    }
}

impl HostIoPread for RemoteTarget {
    fn pread(
        &mut self,
        fd: u32,
        len: usize,
        offset: u64,
        to: &mut [u8],
    ) -> HostIoResult<usize, Self> {
        let len = len.min(to.len());
        Ok(self.file(fd)?.read_at(&mut to[..len], offset)?)
    }
}

impl HostIoFstat for RemoteTarget {
    fn fstat(&mut self, fd: u32) -> HostIoResult<HostIoStat, Self> {
        Ok(HostIoStat {
            st_size: self.file(fd)?.metadata()?.len(),
            st_mode: HostIoOpenMode::S_IFREG | HostIoOpenMode::S_IRUSR,
            st_dev: 0,
            st_ino: 0,
            st_nlink: 1,
            st_uid: 0,
            st_gid: 0,
            st_rdev: 0,
            st_blksize: crate::PAGE_BYTES,
            st_blocks: 0,
            st_atime: 0,
            st_mtime: 0,
            st_ctime: 0,
        })
    }
}
