//! Mapped files. A program maps a copy of the file that Linux keeps in memory.

use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

use super::inode::{Device, InodeKind};
use super::paths::errno_of;
use crate::kernel::Kernel;
use crate::kernel::syscall_result::{Answer, Call, fail, has, require};
use crate::tracee::SharedPages;

/// In a memory map, the number of a simulated file's inode follows this.
const NAME_PREFIX: &str = "quorate-inode-";

impl Kernel {
    pub(in crate::kernel) fn mmap(&mut self, call: Call, arguments: [u64; 6]) -> Answer {
        let [address, len, protection, flags, descriptor, offset] = arguments;
        let file = self.file(call, descriptor)?;
        let is_writable = self.files[file].is_writable();
        let stores = has(flags, libc::MAP_SHARED) && has(protection, libc::PROT_WRITE);
        require(self.files[file].is_readable() && (is_writable || !stores), Errno::EACCES)?;
        let inode = self.open_inode(file, Errno::ENODEV)?.inode.clone();
        let name = format!("{NAME_PREFIX}{}", inode.borrow().number);
        let path = match &mut inode.borrow_mut().kind {
            InodeKind::File(contents) => SharedPages::path_of(
                contents.copy_for_mapping(&name, stores).map_err(|error| errno_of(&error))?,
            ),
            InodeKind::Device(Device::Zero) => {
                let anonymous = flags | libc::MAP_ANONYMOUS as u64;
                return self.execute(
                    call,
                    Sysno::mmap,
                    &[address, len, protection, anonymous, u64::MAX, 0],
                );
            }
            _ => return fail(Errno::ENODEV),
        };
        let path = self.write_scratch(call, &path)?;
        // A read-only mapping must never become writable, since its writes would go unnoticed.
        let access = if stores { libc::O_RDWR } else { libc::O_RDONLY };
        let copy = self.execute(call, Sysno::open, &[path, access as u64])?;
        let mapped =
            self.execute(call, Sysno::mmap, &[address, len, protection, flags, copy, offset]);
        self.execute(call, Sysno::close, &[copy])?;
        mapped
    }

    /// Syncs the whole file that is mapped at an address.
    pub(in crate::kernel) fn msync(&mut self, call: Call, address: u64, flags: u64) -> Answer {
        let maps = std::fs::read(self.host_proc(call.thread).join("maps")).unwrap_or_default();
        let maps = String::from_utf8_lossy(&maps);
        let holds_it = |line: &&str| {
            let mut bounds =
                line.split(['-', ' ']).map(|digits| u64::from_str_radix(digits, 16).unwrap_or(0));
            bounds.next() <= Some(address) && Some(address) < bounds.next()
        };
        let line = maps.lines().find(holds_it).ok_or(Errno::ENOMEM)?;
        let number =
            line.split_once(NAME_PREFIX).and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
        let inodes = self.machine(call.node).tree.walk();
        match inodes.iter().find(|(_, inode)| Some(inode.borrow().number) == number) {
            Some((_, inode)) if has(flags, libc::MS_SYNC) => self.sync_inode(call, inode),
            _ => Ok(0),
        }
    }
}
