//! Addresses of sockets, and their form in a program's memory.

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::PathBuf;

use nix::errno::Errno;
use nix::libc;

use crate::kernel::syscall_result::{Answer, fail, require};
use crate::tracee::Memory;

const MAX_ADDRESS_BYTES: u32 = 128;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::kernel) enum Address {
    Internet(SocketAddrV4),
    Path(PathBuf),
    /// The name of a Unix socket that is no file, with its first zero. A socket without a name has
    /// an empty one.
    Abstract(Vec<u8>),
}

impl Address {
    pub(super) const ANY: Address = Address::Internet(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0));

    /// `None` for `AF_UNSPEC`.
    pub(super) fn read(memory: Memory, address: u64, len: u64) -> Answer<Option<Address>> {
        require((2..=MAX_ADDRESS_BYTES).contains(&(len as u32)), Errno::EINVAL)?;
        let bytes = memory.read(address, len as u32 as usize)?;
        Ok(Some(match (i32::from(u16::from_le_bytes([bytes[0], bytes[1]])), &bytes[2..]) {
            (libc::AF_UNSPEC, _) => return Ok(None),
            (libc::AF_INET, &[high, low, a, b, c, d, ..]) => Address::Internet(SocketAddrV4::new(
                [a, b, c, d].into(),
                u16::from_be_bytes([high, low]),
            )),
            (libc::AF_UNIX, name @ ([] | [0, ..])) => Address::Abstract(name.to_vec()),
            (libc::AF_UNIX, path) => Address::Path(
                OsString::from_vec(path.iter().copied().take_while(|byte| *byte != 0).collect())
                    .into(),
            ),
            _ => return fail(Errno::EAFNOSUPPORT),
        }))
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let family = |family: i32| (family as u16).to_le_bytes();
        match self {
            Address::Internet(it) => {
                [&family(libc::AF_INET)[..], &it.port().to_be_bytes(), &it.ip().octets(), &[0; 8]]
                    .concat()
            }
            Address::Path(path) => {
                [&family(libc::AF_UNIX)[..], path.as_os_str().as_bytes(), &[0]].concat()
            }
            Address::Abstract(name) => [&family(libc::AF_UNIX)[..], name].concat(),
        }
    }

    pub(super) fn internet(&self) -> Option<SocketAddrV4> {
        match self {
            Address::Internet(address) => Some(*address),
            _ => None,
        }
    }

    /// Whether a socket that is bound to this address receives packets for `other`.
    pub(super) fn covers(&self, other: &Address) -> bool {
        match (self.internet(), other.internet()) {
            (Some(own), Some(other)) => {
                own.port() == other.port() && (own.ip().is_unspecified() || own == other)
            }
            _ => self == other,
        }
    }
}

/// Writes a value as far as the length at `len_at` allows, and its whole length there. A null
/// address is skipped.
pub(super) fn write_sized(memory: Memory, address: u64, len_at: u64, bytes: &[u8]) -> Answer {
    if address != 0 {
        let room = memory.read_u32(len_at)? as usize;
        memory.write(address, &bytes[..bytes.len().min(room)])?;
        memory.write_u32(len_at, bytes.len() as u32)?;
    }
    Ok(0)
}
