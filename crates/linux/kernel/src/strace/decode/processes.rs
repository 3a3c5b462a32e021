//! The formats of the starts, ends and limits of processes.

use nix::libc;

use super::constants::clone_flags;
use super::signals::name_of;
use super::strings::{quote, string};
use super::value::{Value, address, list};
use crate::kernel::ExitStatus;

/// The line for a command that the supervisor has executed.
pub(in crate::strace) fn start(
    path: &[u8],
    arguments: &[impl AsRef<[u8]>],
    limit: usize,
) -> String {
    let arguments = list(arguments.iter().map(|it| quote(it.as_ref(), limit)), limit);
    format!("execve({}, {arguments}, ...) = 0", quote(path, usize::MAX))
}

pub(in crate::strace) fn end(status: ExitStatus) -> String {
    match status.code() {
        Some(code) => format!("+++ exited with {code} +++"),
        None => format!("+++ killed by {} +++", name_of(status.0)),
    }
}

fn pointers_until_null(value: Value) -> Option<impl Iterator<Item = u64>> {
    Some(value.items(u64::MAX)?.take_while(|pointer| *pointer != 0))
}

pub(super) fn argv(value: Value) -> Option<String> {
    let words = pointers_until_null(value)?.map(|word| value.with(word).show(string));
    Some(list(words, value.string_limit))
}

pub(super) fn envp(value: Value) -> Option<String> {
    let count = pointers_until_null(value)?.count();
    Some(format!("{:#x} /* {count} var{} */", value.raw, if count == 1 { "" } else { "s" }))
}

/// All arguments of `clone`. They have names, since their order differs between processors.
pub(super) fn clone_arguments(value: Value) -> Option<String> {
    let [flags, stack, parent_word, child_word, tls, _] = value.registers;
    let mut text = format!("child_stack={}, flags={}", address(stack), clone_flags(value)?);
    for (users, name, pointer) in [
        (libc::CLONE_PARENT_SETTID | libc::CLONE_PIDFD, "parent_tid", parent_word),
        (libc::CLONE_SETTLS, "tls", tls),
        (libc::CLONE_CHILD_SETTID | libc::CLONE_CHILD_CLEARTID, "child_tidptr", child_word),
    ] {
        if flags as i32 & users != 0 {
            text += &format!(", {name}={}", address(pointer));
        }
    }
    Some(text)
}

pub(super) fn wait_status(value: Value) -> Option<String> {
    let status = ExitStatus(value.load().filter(|_| value.result != 0)?);
    let condition = match (status.stop_signal(), status.code()) {
        (Some(signal), _) => format!("WIFSTOPPED(s) && WSTOPSIG(s) == {}", name_of(signal)),
        _ if status == ExitStatus::CONTINUED => "WIFCONTINUED(s)".to_owned(),
        (_, Some(code)) => format!("WIFEXITED(s) && WEXITSTATUS(s) == {code}"),
        (_, None) => format!("WIFSIGNALED(s) && WTERMSIG(s) == {}", name_of(status.0)),
    };
    Some(format!("[{{{condition}}}]"))
}

pub(super) fn rlimit(value: Value) -> Option<String> {
    let [soft, hard] = value.load::<[u64; 2]>()?.map(|limit| match limit {
        u64::MAX => "RLIM64_INFINITY".to_owned(),
        1025.. if limit.is_multiple_of(1024) => format!("{}*1024", limit / 1024),
        _ => limit.to_string(),
    });
    Some(format!("{{rlim_cur={soft}, rlim_max={hard}}}"))
}
