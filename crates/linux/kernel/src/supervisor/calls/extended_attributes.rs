//! The calls that list, get, set and remove extended attributes.

use nix::errno::Errno;
use nix::libc::{XATTR_CREATE, XATTR_REPLACE};

use super::paths::{At, resolve_usable};
use super::target::Target;
use crate::kernel::fs::Entry;
use crate::supervisor::answer::{Answer, done, fail, require};
use crate::supervisor::arguments::{Ptr, Text};
use crate::supervisor::call::Call;

/// `XATTR_NAME_MAX`
const MAX_NAME_BYTES: usize = 255;
/// `XATTR_SIZE_MAX` and `XATTR_LIST_MAX`
const MAX_TRANSFER_BYTES: usize = 64 << 10;

pub(super) fn list(call: &mut Call<'_>, at: At, to: Ptr<u8>, len: usize) -> Answer {
    let Target::Entry(entry) = resolve_usable(call, at)? else { return Ok(0) };
    let names = call.tree()[entry.inode()?].extended_names(&entry.actor);
    store(call, to, len, &names)
}

pub(super) fn get(call: &mut Call<'_>, at: At, name: Ptr<Text>, to: Ptr<u8>, len: usize) -> Answer {
    let entry = supporting_file(call, at)?;
    let name = load_name(call, name)?;
    let value = call.tree()[entry.inode()?].extended_value(&entry.actor, &name)?;
    store(call, to, len, &value)
}

pub(super) fn set(
    call: &mut Call<'_>,
    at: At,
    name: Ptr<Text>,
    value: Ptr<u8>,
    len: usize,
    flags: i32,
) -> Answer {
    let entry = supporting_file(call, at)?;
    require(flags & !(XATTR_CREATE | XATTR_REPLACE) == 0, Errno::EINVAL)?;
    let name = load_name(call, name)?;
    require(len <= MAX_TRANSFER_BYTES, Errno::E2BIG)?;
    let value = call.load_all(value, len)?;
    call.kernel.world.hash_bytes(&value);
    change(call, &entry, &name, Some(&value), flags)
}

pub(super) fn remove(call: &mut Call<'_>, at: At, name: Ptr<Text>) -> Answer {
    let entry = supporting_file(call, at)?;
    let name = load_name(call, name)?;
    change(call, &entry, &name, None, 0)
}

fn change(
    call: &mut Call<'_>,
    entry: &Entry,
    name: &[u8],
    value: Option<&[u8]>,
    flags: i32,
) -> Answer {
    let now = call.file_time();
    call.tree().check_writable(entry)?;
    done(call.tree().set_extended(entry.inode()?, &entry.actor, name, value, flags, now))
}

/// Fails unless the file exists, and can have extended attributes.
fn supporting_file(call: &mut Call<'_>, at: At) -> Answer<Entry> {
    let Target::Entry(entry) = resolve_usable(call, at)? else { return fail(Errno::EOPNOTSUPP) };
    entry.inode()?;
    Ok(entry)
}

fn load_name(call: &Call<'_>, from: Ptr<Text>) -> Answer<Vec<u8>> {
    match call.load_text(from) {
        Ok(name) if (1..=MAX_NAME_BYTES).contains(&name.len()) => Ok(name),
        Ok(_) | Err(Errno::ENAMETOOLONG) => fail(Errno::ERANGE),
        Err(errno) => fail(errno),
    }
}

/// A caller without a buffer asks only for the length.
fn store(call: &Call<'_>, to: Ptr<u8>, len: usize, bytes: &[u8]) -> Answer {
    if len == 0 || bytes.is_empty() {
        return Ok(bytes.len() as u64);
    }
    let too_long = if len < MAX_TRANSFER_BYTES { Errno::ERANGE } else { Errno::E2BIG };
    require(bytes.len() <= len.min(MAX_TRANSFER_BYTES), too_long)?;
    call.store_all(to, bytes)
}
