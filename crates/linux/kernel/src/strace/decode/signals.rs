//! The formats of signals, of their sets and actions, and the line for a delivery.

use nix::libc;
use nix::sys::signal::Signal;

use super::constants::action_flags;
use super::value::{Value, address};
use crate::kernel::signals::{MAX_SIGNAL, SignalInfo, bit};

/// As Linux counts. C libraries keep the first few for themselves.
const FIRST_REAL_TIME: i32 = 32;
/// A set with two thirds of all signals is shown by those that it lacks.
const MIN_INVERTED: u32 = 42;

pub(super) fn name_of(signal: i32) -> String {
    match (Signal::try_from(signal), signal) {
        (Ok(known), _) => known.to_string(),
        (_, FIRST_REAL_TIME) => "SIGRTMIN".to_owned(),
        (_, FIRST_REAL_TIME..=MAX_SIGNAL) => format!("SIGRT_{}", signal - FIRST_REAL_TIME),
        _ => signal.to_string(),
    }
}

pub(super) fn signal(value: Value) -> Option<String> {
    Some(name_of(value.raw as i32))
}

pub(super) fn sigset(value: Value) -> Option<String> {
    value.load().map(show_set)
}

fn show_set(set: u64) -> String {
    if set.count_ones() >= MIN_INVERTED {
        return format!("~{}", show_set(!set));
    }
    let members = (1..=MAX_SIGNAL).filter(|signal| set & bit(*signal) != 0);
    let names = members.map(|signal| name_of(signal).replacen("SIG", "", 1));
    format!("[{}]", Vec::from_iter(names).join(" "))
}

pub(super) fn sigaction(value: Value) -> Option<String> {
    let [handler, flags, restorer, mask] = value.load::<[u64; 4]>()?;
    let handler = match handler as usize {
        libc::SIG_DFL => "SIG_DFL".to_owned(),
        libc::SIG_IGN => "SIG_IGN".to_owned(),
        _ => address(handler),
    };
    let mask = show_set(mask);
    let flags = action_flags(value.with(flags))?;
    let restorer =
        if restorer == 0 { String::new() } else { format!(", sa_restorer={restorer:#x}") };
    Some(format!("{{sa_handler={handler}, sa_mask={mask}, sa_flags={flags}{restorer}}}"))
}

/// `own_user` is the real one of the recipient.
pub(in crate::strace) fn delivery(info: SignalInfo, own_user: u32) -> String {
    let sender = format!(", si_pid={}, si_uid={}", info.sender, info.user.unwrap_or(own_user));
    let status = info.value as i32;
    let details = match (info.signal, info.code) {
        (_, libc::SI_USER | libc::SI_TKILL | libc::SI_QUEUE) => sender,
        (libc::SIGCHLD, libc::CLD_EXITED) => format!("{sender}, si_status={status}"),
        (libc::SIGCHLD, _) => format!("{sender}, si_status={}", name_of(status)),
        _ => String::new(),
    };
    let name = name_of(info.signal);
    let code = name_of_code(info).map_or_else(|| info.code.to_string(), str::to_owned);
    format!("--- {name} {{si_signo={name}, si_code={code}{details}}} ---")
}

fn name_of_code(info: SignalInfo) -> Option<&'static str> {
    Some(match (info.signal, info.code) {
        (_, libc::SI_USER) => "SI_USER",
        (_, libc::SI_KERNEL) => "SI_KERNEL",
        (_, libc::SI_QUEUE) => "SI_QUEUE",
        (_, libc::SI_TIMER) => "SI_TIMER",
        (_, libc::SI_TKILL) => "SI_TKILL",
        (libc::SIGCHLD, libc::CLD_EXITED) => "CLD_EXITED",
        (libc::SIGCHLD, libc::CLD_KILLED) => "CLD_KILLED",
        (libc::SIGCHLD, libc::CLD_STOPPED) => "CLD_STOPPED",
        (libc::SIGCHLD, libc::CLD_CONTINUED) => "CLD_CONTINUED",
        (libc::SIGBUS, libc::BUS_ADRERR) => "BUS_ADRERR",
        (libc::SIGSEGV, 1) => "SEGV_MAPERR",
        (libc::SIGSEGV, 2) => "SEGV_ACCERR",
        (libc::SIGFPE, 1) => "FPE_INTDIV",
        (libc::SIGILL, 2) => "ILL_ILLOPN",
        _ => return None,
    })
}
