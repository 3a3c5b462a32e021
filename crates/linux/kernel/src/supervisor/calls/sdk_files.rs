//! The files that Antithesis puts on each machine, and the system call of the SDKs' library.

use std::collections::BTreeSet;
use std::path::Path;

use memchr::memmem;

use super::printing::print;
use super::target::Target;
use crate::host_files::head_of;
use crate::kernel::OutputStream;
use crate::kernel::fs::{Contents, InodeKind};
use crate::kernel::output::{MAX_LINE_BYTES, Output};
use crate::supervisor::answer::{Answer, NoResult};
use crate::supervisor::call::Call;
use crate::{PAGE_BYTES, STOP_FAULTS_PROGRAM, own_libraries, sdk_library};

/// The note `NT_GNU_ABI_TAG`, which each program that was linked with glibc has in its first page.
const GLIBC_NOTE: &[u8] = b"\x04\0\0\0\x10\0\0\0\x01\0\0\0GNU\0";

/// `None` if the path is not that of such a file. A file of the host at the same path is hidden.
pub(super) fn find(call: &mut Call<'_>, path: &Path) -> Option<Target> {
    let contents = if sdk_library::is_at(path) {
        let library = own_libraries::contents(&call.mounts().host, path, call.hides_host())?;
        can_load_libraries(call).then(|| Contents::of(library))
    } else if path == Path::new(STOP_FAULTS_PROGRAM) {
        Some(Contents::of(call.kernel.world.config.stop_faults_script.as_bytes()))
    } else {
        return None;
    };
    let target = Target::pseudo(call, path.to_owned(), contents.map(InodeKind::File));
    if let Target::Entry(entry) = &target
        && let Some(inode) = entry.node
    {
        call.tree()[inode].permissions |= 0o111;
    }
    Some(target)
}

/// `dlopen` always fails in a program that is linked statically with musl. The SDKs for Go and C++
/// abort if the library exists and cannot be loaded, so such a program must not see it.
fn can_load_libraries(call: &Call<'_>) -> bool {
    let mappings = call.tracees[call.thread].tracee.mappings();
    let code = mappings.iter().filter(|it| it.is_executable && !it.is_shared && it.inode != 0);
    let has_loaded_one = BTreeSet::from_iter(code.map(|it| it.inode)).len() > 1;
    let head = || head_of(&call.host_proc().join("exe"), PAGE_BYTES);
    has_loaded_one || memmem::find(&head(), GLIBC_NOTE).is_some()
}

/// Passes a message in JSON on, like a line of a file of assertions.
pub(super) fn send_message(call: &mut Call<'_>, address: u64, len: u64) -> Answer {
    if len >= MAX_LINE_BYTES as u64 {
        // The SDKs look at no result, so a failed assertion would be lost.
        return Err(NoResult::Refused {
            action: format!("sends a message of {len} bytes to libvoidstar.so"),
            remedy: "give its assertions fewer details",
        });
    }
    let mut line = call.memory.read(address, len as usize)?;
    // In JSON a newline can only be white space.
    line.iter_mut().filter(|byte| **byte == b'\n').for_each(|byte| *byte = b' ');
    line.push(b'\n');
    let mut output = Output::new(call.caller().job, OutputStream::Assertions);
    print(&mut call.kernel.world, &mut output, &line)
}
