//! The formats of the calls that wait: `poll`, `select`, epoll and futexes.

use super::constants::{epoll_mask, futex_command, poll_events};
use super::value::{Value, list};
use crate::MAX_OPEN_FILES;

const TIMEOUT: &str = "0 (Timeout)";

/// The descriptor, the wanted events and the returned ones of each `pollfd`.
fn poll_entries(value: Value) -> Option<impl Iterator<Item = (i32, u16, u16)>> {
    let [entries, count, ..] = value.registers;
    let entries = value.with(entries).items::<[u32; 2]>(count.min(MAX_OPEN_FILES))?;
    Some(entries.map(|[fd, events]| (fd as i32, events as u16, (events >> 16) as u16)))
}

pub(super) fn pollfds(value: Value) -> Option<String> {
    let entries = poll_entries(value)?.map(|(fd, events, _)| match fd {
        ..0 => format!("{{fd={fd}}}"),
        _ => format!("{{fd={fd}, events={}}}", value.with(events).show(poll_events)),
    });
    Some(list(entries, value.string_limit))
}

pub(super) fn poll_result(value: Value) -> Option<String> {
    if value.raw == 0 {
        return Some(TIMEOUT.to_owned());
    }
    let ready = poll_entries(value)?.filter(|(.., events)| *events != 0).map(|(fd, _, events)| {
        format!("{{fd={fd}, revents={}}}", value.with(events).show(poll_events))
    });
    Some(format!("{} ({})", value.raw, list(ready, value.string_limit)))
}

pub(super) fn fd_set(value: Value) -> Option<String> {
    let count = value.registers[0].min(MAX_OPEN_FILES) as usize;
    let bits = value.read(count.div_ceil(8))?;
    let members = (0..count).filter(|fd| bits[fd / 8] & (1 << (fd % 8)) != 0);
    Some(format!("[{}]", Vec::from_iter(members.map(|fd| fd.to_string())).join(" ")))
}

pub(super) fn select_result(value: Value) -> Option<String> {
    if value.raw == 0 {
        return Some(TIMEOUT.to_owned());
    }
    let sets = ["in", "out", "except"].iter().zip(&value.registers[1..]);
    let ready = sets.filter_map(|(name, address)| {
        fd_set(value.with(*address)).filter(|set| set != "[]").map(|set| format!("{name} {set}"))
    });
    Some(format!("{} ({})", value.raw, Vec::from_iter(ready).join(", ")))
}

pub(super) fn epoll_event(value: Value) -> Option<String> {
    Some(show_event(value, value.load()?))
}

pub(super) fn ready_events(value: Value) -> Option<String> {
    Some(list(value.items(value.result)?.map(|it| show_event(value, it)), value.string_limit))
}

fn show_event(value: Value, [events, low, high]: [u32; 3]) -> String {
    let data = (u64::from(high) << 32) | u64::from(low);
    format!("{{events={}, data={{u32={low}, u64={data}}}}}", value.with(events).show(epoll_mask))
}

/// Linux has a name for each command together with this flag.
pub(super) fn futex_operation(value: Value) -> Option<String> {
    Some(futex_command(value)?.replace("|FUTEX_PRIVATE_FLAG", "_PRIVATE"))
}
