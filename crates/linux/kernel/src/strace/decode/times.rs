//! The formats of times and of the settings of timers.

use nix::libc;

use super::value::{Format, Value};

pub(super) fn timespec(value: Value) -> Option<String> {
    let [seconds, nanos] = value.load::<[i64; 2]>()?;
    Some(format!("{{tv_sec={seconds}, tv_nsec={nanos}}}"))
}

pub(super) fn timeval(value: Value) -> Option<String> {
    let [seconds, micros] = value.load::<[i64; 2]>()?;
    Some(format!("{{tv_sec={seconds}, tv_usec={micros}}}"))
}

pub(super) fn itimerspec(value: Value) -> Option<String> {
    timer_setting(value, timespec)
}

pub(super) fn itimerval(value: Value) -> Option<String> {
    timer_setting(value, timeval)
}

fn timer_setting(value: Value, time: Format) -> Option<String> {
    let first = time(value.offset(size_of::<libc::timespec>()))?;
    Some(format!("{{it_interval={}, it_value={first}}}", time(value)?))
}
