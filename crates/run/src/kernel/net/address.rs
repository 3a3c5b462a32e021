//! Addresses of sockets, and their form as a `sockaddr`.

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::PathBuf;

use nix::errno::Errno;
use nix::libc;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Address {
    Internet(SocketAddrV4),
    Path(PathBuf),
    /// The name of a Unix socket that is no file, with its first zero. A socket without a name has
    /// an empty one.
    Abstract(Vec<u8>),
}

impl Address {
    pub(crate) const ANY: Address = Address::Internet(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0));

    /// `None` for `AF_UNSPEC`.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Option<Address>, Errno> {
        let (family, rest) = bytes.split_first_chunk().ok_or(Errno::EINVAL)?;
        Ok(Some(match (i32::from(u16::from_le_bytes(*family)), rest) {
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
            _ => return Err(Errno::EAFNOSUPPORT),
        }))
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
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

    pub(crate) fn internet(&self) -> Option<SocketAddrV4> {
        match self {
            Address::Internet(address) => Some(*address),
            _ => None,
        }
    }

    /// Whether a socket that is bound to this address receives packets for `other`.
    pub(crate) fn covers(&self, other: &Address) -> bool {
        match (self.internet(), other.internet()) {
            (Some(own), Some(other)) => {
                own.port() == other.port() && (own.ip().is_unspecified() || own == other)
            }
            _ => self == other,
        }
    }
}
