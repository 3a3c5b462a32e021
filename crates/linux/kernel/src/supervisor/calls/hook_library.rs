//! Gets the library of hooks into JVMs and CPython, and answers its calls that end a turn.
//!
//! No variable of the environment is used. Tests would see it, build tools would replace it, and the
//! JVM prints a line for each of its own.

use std::path::Path;

use quorate_hooks::protocol::Reply;
use quorate_world::{Nanos, NodeId};

use crate::bytecode::Class;
use crate::kernel::Config;
use crate::kernel::fs::{Contents, InodeKind};
use crate::supervisor::answer::Answer;
use crate::supervisor::call::Call;
use crate::tracee::{Memory, Tracee};
use crate::{COVERAGE_LIBRARY, HOOK_LIBRARY, JAVA_TESTS_LIBRARY, own_libraries};

/// glibc's dynamic linker first loads the libraries that this file names.
const PRELOAD_LIST: &str = "/etc/ld.so.preload";
pub(super) const PATHS: [&str; 4] =
    [HOOK_LIBRARY, COVERAGE_LIBRARY, JAVA_TESTS_LIBRARY, PRELOAD_LIST];
const MAX_CLASS_BYTES: u64 = 16 << 20;

/// Whether a thread finds a file of this module at a path, in the place of the host's.
pub(super) fn hides_host(config: &Config, node: NodeId, tracee: &Tracee, path: &Path) -> bool {
    let is_at = |own: &str| path.as_os_str() == own;
    config.has_hooks && (is_at(HOOK_LIBRARY) || is_at(PRELOAD_LIST))
        || config.adapts_java && is_at(JAVA_TESTS_LIBRARY)
        || node < config.covered_machines
            && (is_at(COVERAGE_LIBRARY) || is_at(PRELOAD_LIST) && is_python(tracee))
}

/// The path of the library that the caller's machine uses.
fn library_of(call: &Call<'_>) -> Option<&'static str> {
    let config = &call.kernel.world.config;
    let of_hooks = config.has_hooks.then_some(HOOK_LIBRARY);
    // With hooks the program is slowed down anyway.
    let is_skipped = call.kernel.skips_coverage && !config.has_hooks;
    (call.node < config.covered_machines && !is_skipped).then_some(COVERAGE_LIBRARY).or(of_hooks)
}

/// The library, and for CPython the list that names it.
pub(super) fn find(call: &Call<'_>, path: &Path) -> Option<InodeKind> {
    let bytes = match path.to_str()? {
        HOOK_LIBRARY | COVERAGE_LIBRARY | JAVA_TESTS_LIBRARY => {
            own_libraries::contents(&call.mounts().host, path, call.hides_host())?
        }
        PRELOAD_LIST if is_python(&call.tracees[call.thread].tracee) => {
            library_of(call)?.as_bytes()
        }
        _ => return None,
    };
    Some(InodeKind::File(Contents::of(bytes)))
}

/// The program behind a script or a virtual environment's link has a name like `python3.12`.
fn is_python(tracee: &Tracee) -> bool {
    let program = tracee.program().unwrap_or_default();
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.') == "python"
}

/// What takes the place of the first argument of a program that is no script, if it is Java's
/// launcher. `list` is the address of its arguments.
pub(super) fn java_arguments(call: &Call<'_>, name: &str, list: u64) -> Option<Vec<Vec<u8>>> {
    let for_tests = call.kernel.world.config.adapts_java.then_some(JAVA_TESTS_LIBRARY);
    let agents = Vec::from_iter(library_of(call).into_iter().chain(for_tests).map(agent_option));
    if name != "java" || agents.is_empty() {
        return None;
    }
    let [first] = call.memory.read_words(list).ok()?;
    Some([vec![call.memory.read_c_string(first).ok()?], agents].concat())
}

fn agent_option(library: &str) -> Vec<u8> {
    format!("-agentpath:{library}").into()
}

/// The caller has loaded another program.
pub(super) fn note_program(call: &mut Call<'_>) {
    let Some(library) = library_of(call).filter(|_| call.kernel.world.config.has_hooks) else {
        return;
    };
    let option = call.caller().execution.arguments.split(|byte| *byte == 0).nth(1);
    if option == Some(&agent_option(library)) {
        call.kernel.note_jvm(call.process);
    }
}

/// Lets other threads run for as long as the caller says that it has computed.
pub(super) fn pass_time(call: &mut Call<'_>, nanoseconds: u32) -> Answer {
    let kernel = &mut *call.kernel;
    kernel.scheduler.pause_busily(
        &mut kernel.world,
        call.thread,
        Nanos::from_nanos(nanoseconds.into()),
    );
    Ok(Reply { period: call.tracees.hooks.period(kernel), must_stall: false }.encode())
}

/// A class without hooks is no error, whatever the reason.
pub(super) fn load_class(call: &mut Call<'_>, arguments: [u64; 6]) -> Answer {
    Ok(instrument(call, arguments).unwrap_or(0))
}

pub(super) fn adapt_class(call: &Call<'_>, arguments: [u64; 4]) -> Answer {
    Ok(adapt(call.memory, arguments).unwrap_or(0))
}

fn adapt(memory: Memory, [file, len, buffer, room]: [u64; 4]) -> Option<u64> {
    let mut class = Class::parse(&memory.read(file, len.min(MAX_CLASS_BYTES) as usize).ok()?)?;
    class.adapt()?;
    write_class(memory, &class.to_bytes(), buffer, room)
}

fn instrument(
    call: &mut Call<'_>,
    [file, len, buffer, room, loader, origin]: [u64; 6],
) -> Option<u64> {
    let memory = call.memory;
    let text =
        |address| Some(String::from_utf8_lossy(&memory.read_c_string(address).ok()?).into_owned());
    let file = memory.read(file, len.min(MAX_CLASS_BYTES) as usize).ok()?;
    let hooked = if loader == 0 {
        let mut collection = Class::parse(&file)?;
        collection.hook_writes();
        collection.to_bytes()
    } else {
        instrument_own(call, &file, &text(loader)?, &text(origin)?)?
    };
    write_class(memory, &hooked, buffer, room)
}

/// Returns its length.
fn write_class(memory: Memory, file: &[u8], buffer: u64, room: u64) -> Option<u64> {
    let len = Some(file.len() as u64).filter(|len| *len <= room)?;
    memory.write(buffer, file).ok().map(|()| len)
}

/// The probes of coverage come second, so that they get no hooks.
fn instrument_own(call: &mut Call<'_>, file: &[u8], loader: &str, origin: &str) -> Option<Vec<u8>> {
    let config = &call.kernel.world.config;
    let hooks = &mut call.tracees.hooks;
    let hooked =
        config.has_hooks.then(|| hooks.java_classes.instrument(file, loader, origin)).flatten();
    if call.node >= config.covered_machines {
        return hooked;
    }
    let image = call.kernel.mounts[call.node].image.as_ref().map_or(0, |_| 1 + call.node.index());
    hooks.java_lines.instrument(hooked.as_deref().unwrap_or(file), loader, origin, image).or(hooked)
}
