//! The formats of descriptors, and of the attributes and locks of files.

use std::mem::offset_of;

use nix::libc;

use super::constants::{descriptor_flags, file_type, lock_type, open_flags, whence};
use super::value::{Value, hex, int, octal};

pub(super) fn directory(value: Value) -> Option<String> {
    if value.raw as i32 == libc::AT_FDCWD { Some("AT_FDCWD".to_owned()) } else { int(value) }
}

pub(super) fn file_mode(value: Value) -> Option<String> {
    let permissions = octal(value.with(value.raw & 0o777))?;
    Some(format!("{}|{permissions}", file_type(value.with(value.raw & !0o777))?))
}

pub(super) fn stat(value: Value) -> Option<String> {
    let mode: u32 = value.offset(offset_of!(libc::stat, st_mode)).load()?;
    let detail = if matches!(mode & libc::S_IFMT, libc::S_IFCHR | libc::S_IFBLK) {
        let device = value.offset(offset_of!(libc::stat, st_rdev)).load()?;
        format!("st_rdev=makedev({:#x}, {:#x})", libc::major(device), libc::minor(device))
    } else {
        format!("st_size={}", value.offset(offset_of!(libc::stat, st_size)).load::<u64>()?)
    };
    Some(format!("{{st_mode={}, {detail}, ...}}", file_mode(value.with(mode))?))
}

pub(super) fn statx(value: Value) -> Option<String> {
    let mode: u16 = value.offset(offset_of!(rustix::fs::Statx, stx_mode)).load()?;
    let size: u64 = value.offset(offset_of!(rustix::fs::Statx, stx_size)).load()?;
    Some(format!("{{stx_mode={}, stx_size={size}, ...}}", file_mode(value.with(mode))?))
}

pub(super) fn file_lock(value: Value) -> Option<String> {
    let [kind, origin] = value.load::<[u16; 2]>()?;
    let [_, start, len] = value.load::<[i64; 3]>()?;
    let kind = lock_type(value.with(kind))?;
    let origin = whence(value.with(origin))?;
    Some(format!("{{l_type={kind}, l_whence={origin}, l_start={start}, l_len={len}}}"))
}

/// The result of `F_GETFD` or `F_GETFL`.
pub(super) fn returned_flags(value: Value) -> Option<String> {
    let names = match value.registers[1] as i32 {
        libc::F_GETFD if value.raw == 0 => return int(value),
        libc::F_GETFD => descriptor_flags(value)?,
        _ => open_flags(value)?,
    };
    Some(format!("{} (flags {names})", hex(value)?))
}
