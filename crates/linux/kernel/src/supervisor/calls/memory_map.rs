//! `/proc/PID/maps`, without the devices, inodes and paths of the host.

use std::fmt::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::kernel::ids::ProcessId;
use crate::supervisor::call::Call;
use crate::tracee::{Mapping, SharedPages};

pub(super) fn text(call: &Call<'_>, id: ProcessId) -> String {
    let mut mappings = call.tracees[call.kernel.processes.running_thread(id)].tracee.mappings();
    if call.hides_host() {
        hide_host(&mut mappings);
    }
    let mut text = String::new();
    for mapping in mappings {
        let Mapping { addresses: Range { start, end }, offset, .. } = mapping;
        let modes = String::from_iter([
            if mapping.is_readable { 'r' } else { '-' },
            if mapping.is_writable { 'w' } else { '-' },
            if mapping.is_executable { 'x' } else { '-' },
            if mapping.is_shared { 's' } else { 'p' },
        ]);
        let inode = u8::from(mapping.inode != 0);
        let path = copied_file(call, id, &mapping.path)
            .unwrap_or_else(|| call.mounts().shown(&mapping.path));
        let path = path.display();
        let _ = writeln!(text, "{start:08x}-{end:08x} {modes} {offset:08x} 00:00 {inode} {path}");
    }
    text
}

/// The path of the file of a container whose copy has this name in a memory map.
fn copied_file(call: &Call<'_>, id: ProcessId, name: &Path) -> Option<PathBuf> {
    let storage = &call.kernel.storage[call.mounts().container?.index()];
    let inode = match name.to_str()? {
        "/memfd:program (deleted)" => call.kernel.processes[id].program?,
        name => storage.mapped_file(name)?.0,
    };
    storage.tree.path_on(call.node, inode).map(|path| call.mounts().shown(&path))
}

/// Kernels differ in whether they have a page for very old programs, and in which neighbours they merge.
fn hide_host(mappings: &mut Vec<Mapping>) {
    mappings.retain(|it| it.path.as_os_str() != "[vsyscall]");
    for pages in mappings.iter_mut().filter(|it| SharedPages::is_mapped_by(it)) {
        pages.path = if pages.is_executable { "[vdso]" } else { "[vvar]" }.into();
        pages.is_shared = false;
        pages.offset = 0;
        pages.inode = 0;
    }
    mappings.dedup_by(|next, previous| {
        let is_merged = continues(next, previous);
        if is_merged {
            previous.addresses.end = next.addresses.end;
        }
        is_merged
    });
}

fn continues(next: &Mapping, previous: &Mapping) -> bool {
    let modes = |it: &Mapping| [it.is_readable, it.is_writable, it.is_executable, it.is_shared];
    let Range { start, end } = previous.addresses;
    next.addresses.start == end
        && modes(next) == modes(previous)
        && next.path == previous.path
        && (next.inode == 0 || next.offset == previous.offset + (end - start))
}
