//! The types of system calls' arguments, and how registers hold them.

use std::marker::PhantomData;

use nix::fcntl::{AtFlags, OFlag};
use nix::libc;
use nix::sched::CloneFlags;
use nix::sys::mman::{MapFlags, MsFlags, ProtFlags};
use nix::sys::socket::MsgFlags;
use nix::sys::wait::WaitPidFlag;

pub(super) trait Argument: Copy {
    fn decode(register: u64) -> Self;
}

/// A descriptor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fd(pub(super) u32);

/// A user or a group, or else -1.
#[derive(Clone, Copy, Debug)]
pub(super) struct Id(u32);

/// The address of a `T` in the caller's memory. As an `Option` it may be null.
#[derive(Debug)]
pub(super) struct Ptr<T> {
    pub(super) address: u64,
    target: PhantomData<T>,
}

/// The bytes up to a zero.
#[derive(Debug)]
pub(super) enum Text {}

/// An argument whose type depends on another one, such as the command of `fcntl`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Variant(u64);

impl Fd {
    /// The working directory, in the place of a descriptor.
    pub(super) const CWD: Fd = Fd(libc::AT_FDCWD as u32);

    pub(super) fn is_negative(self) -> bool {
        (self.0 as i32) < 0
    }
}

impl Id {
    pub(super) fn get(self) -> Option<u32> {
        (self.0 != u32::MAX).then_some(self.0)
    }
}

impl From<Fd> for u64 {
    fn from(fd: Fd) -> u64 {
        fd.0.into()
    }
}

impl<T> Ptr<T> {
    pub(super) fn at(address: u64) -> Ptr<T> {
        Ptr { address, target: PhantomData }
    }

    /// The field that begins this many bytes further on.
    pub(super) fn field<F>(self, offset: usize) -> Ptr<F> {
        Ptr::at(self.address.wrapping_add(offset as u64))
    }
}

impl<T> Clone for Ptr<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Ptr<T> {}

impl Variant {
    pub(super) fn get<T: Argument>(self) -> T {
        T::decode(self.0)
    }
}

impl<T> Argument for Ptr<T> {
    fn decode(register: u64) -> Self {
        Ptr::at(register)
    }
}

impl<T> Argument for Option<Ptr<T>> {
    fn decode(register: u64) -> Self {
        (register != 0).then(|| Ptr::at(register))
    }
}

/// Linux ignores the upper half of a register that holds 32 bits.
macro_rules! arguments {
    ($($($kind:ty),+ => |$register:ident| $value:expr;)*) => {$($(
        impl Argument for $kind {
            fn decode($register: u64) -> Self {
                $value
            }
        }
    )+)*};
}

arguments! {
    u64 => |register| register;
    u8, u32, i32, i64, usize => |register| register as Self;
    Fd, Id, Variant => |register| Self(register as _);
    AtFlags, CloneFlags, MapFlags, MsFlags, MsgFlags, OFlag, ProtFlags, WaitPidFlag
        => |register| Self::from_bits_retain(register as i32);
}
