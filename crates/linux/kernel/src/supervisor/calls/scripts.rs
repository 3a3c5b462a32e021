//! Refuses scripts that were saved for Windows. Linux and the shell take a carriage return for a
//! letter, so such a script is "not found", or silently passes on other arguments.

use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use super::paths::At;
use crate::host_files::head_of;
use crate::supervisor::answer::{Answer, NoResult};
use crate::supervisor::call::Call;

const SHELLS: [&str; 7] = ["sh", "ash", "bash", "dash", "ksh", "mksh", "zsh"];
/// The endings of the files that shells include.
const INCLUDED_ENDINGS: [&str; 3] = [".sh", ".bash", ".env"];
const CHECKED_SCRIPT_BYTES: u64 = 1 << 20;

/// Checks the line that names the interpreter, if this executable has one.
pub(super) fn check_interpreter_line(path: &Path, head: &[u8]) -> Answer<()> {
    let line = head.split_inclusive(|byte| *byte == b'\n').next().unwrap_or_default();
    match line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line).starts_with(b"#!") {
        true => check_form(path, line),
        false => Ok(()),
    }
}

/// Checks a file that is opened by the path `given`, if a shell is about to run it.
pub(super) fn check_shell_script(call: &Call<'_>, path: &Path, given: At) -> Answer<()> {
    let process = call.host_proc();
    let program = process.join("exe").read_link().unwrap_or_default();
    // BusyBox is the program by whose name it was started.
    let program = match call.hides_host() && program.ends_with("busybox") {
        true => Path::new(&call.kernel.processes[call.process].execution.name),
        false => &program,
    };
    if !SHELLS.iter().any(|shell| program.ends_with(shell)) {
        return Ok(());
    }
    let given = given.text(call)?;
    let line = std::fs::read(process.join("cmdline")).unwrap_or_default();
    let script = line.split(|byte| *byte == 0).skip(1).find(|word| !word.starts_with(b"-"));
    let name = path.as_os_str().as_bytes();
    let is_included = INCLUDED_ENDINGS.iter().any(|end| name.ends_with(end.as_bytes()));
    match is_included || script == Some(&given[..]) {
        true => check_form(path, &head_of(path, CHECKED_SCRIPT_BYTES)),
        false => Ok(()),
    }
}

fn check_form(path: &Path, text: &[u8]) -> Answer<()> {
    let ends_with_return = |line: &[u8]| line.ends_with(b"\r");
    // A script may carry binary data after its commands.
    let is_text = |line: &&[u8]| !line.contains(&0) && !line.starts_with(b"\x1f\x8b");
    let form = match text {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, ..] | [_, 0, ..] => "is saved as UTF-16",
        [0xef, 0xbb, 0xbf, ..] => "begins with a byte-order mark",
        _ if text.split(|byte| *byte == b'\n').take_while(is_text).any(ends_with_return) => {
            "ends its lines with a carriage return (CRLF or CR)"
        }
        _ => return Ok(()),
    };
    Err(NoResult::Refused {
        action: format!("runs the script {}, which {form}", path.display()),
        remedy: "save it as UTF-8 without a byte-order mark, with Unix line endings (LF)",
    })
}
