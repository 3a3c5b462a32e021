//! Addresses of sockets, and their form as a `sockaddr`.

use std::ffi::OsStr;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;

use nix::errno::Errno;
use nix::libc;

const MAX_UNIX_NAME_BYTES: usize = 108;

/// The source and the destination of packets.
pub(super) type Addresses = (SocketAddr, SocketAddr);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    Unix = libc::AF_UNIX as isize,
    Ipv4 = libc::AF_INET as isize,
    Ipv6 = libc::AF_INET6 as isize,
    Netlink = libc::AF_NETLINK as isize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Address {
    /// An address of IPv4 is one of IPv4 here, also if a socket of IPv6 has it.
    Internet(SocketAddr),
    /// The path is as the program has given it, and the number is that of its inode.
    Path(PathBuf, u64),
    /// The name of a Unix socket that is no file, with its first zero. A socket without a name has
    /// an empty one.
    Abstract(Vec<u8>),
    Netlink(u32),
}

impl Family {
    /// The address of a socket that has none.
    pub(crate) fn unspecified(self) -> Address {
        match self {
            Family::Unix => Address::Abstract(Vec::new()),
            Family::Ipv4 => Address::Internet((Ipv4Addr::UNSPECIFIED, 0).into()),
            Family::Ipv6 => Address::Internet((Ipv6Addr::UNSPECIFIED, 0).into()),
            Family::Netlink => Address::Netlink(0),
        }
    }
}

impl Address {
    /// The first field of a `sockaddr`.
    pub(crate) fn family_of(bytes: &[u8]) -> Result<i32, Errno> {
        Ok(u16::from_le_bytes(*bytes.first_chunk().ok_or(Errno::EINVAL)?).into())
    }

    /// Reads an address for a socket of a family. The caller has to look up the inode of a path.
    pub(crate) fn decode(bytes: &[u8], family: Family) -> Result<Address, Errno> {
        let (is_own, rest) = (Address::family_of(bytes)? == family as i32, &bytes[2..]);
        let internet = |ip: IpAddr| {
            let address = (ip.to_canonical(), u16::from_be_bytes([rest[0], rest[1]])).into();
            is_own.then_some(Address::Internet(address)).ok_or(Errno::EAFNOSUPPORT)
        };
        match (family, rest) {
            (Family::Ipv4, &[_, _, a, b, c, d, ..]) if rest.len() >= 14 => {
                internet([a, b, c, d].into())
            }
            (Family::Ipv6, [_, _, _, _, _, _, ip @ ..]) => {
                internet(IpAddr::from(*ip.first_chunk::<16>().ok_or(Errno::EINVAL)?))
            }
            _ if !is_own || rest.len() > MAX_UNIX_NAME_BYTES => Err(Errno::EINVAL),
            (Family::Unix, [] | [0, ..]) => Ok(Address::Abstract(rest.to_vec())),
            (Family::Unix, _) => {
                let path = rest.split(|byte| *byte == 0).next().unwrap_or(rest);
                Ok(Address::Path(OsStr::from_bytes(path).into(), 0))
            }
            (Family::Netlink, &[_, _, a, b, c, d, _, _, _, _, ..]) => {
                Ok(Address::Netlink(u32::from_le_bytes([a, b, c, d])))
            }
            _ => Err(Errno::EINVAL),
        }
    }

    /// The address as a socket of a family shows it.
    pub(crate) fn encode(&self, family: Family) -> Vec<u8> {
        let rest = match self {
            Address::Internet(it) => match it.ip() {
                IpAddr::V4(ip) if family == Family::Ipv4 => {
                    [&it.port().to_be_bytes()[..], &ip.octets(), &[0; 8]].concat()
                }
                ip => [&it.port().to_be_bytes()[..], &[0; 4], &as_ipv6(ip), &[0; 4]].concat(),
            },
            Address::Path(path, _) => [path.as_os_str().as_bytes(), &[0]].concat(),
            Address::Abstract(name) => name.clone(),
            Address::Netlink(port) => [&[0; 2][..], &port.to_le_bytes(), &[0; 4]].concat(),
        };
        [&(family as u16).to_le_bytes()[..], &rest].concat()
    }

    pub(crate) fn internet(&self) -> Option<SocketAddr> {
        match self {
            Address::Internet(address) => Some(*address),
            _ => None,
        }
    }

    pub(crate) fn is_unnamed(&self) -> bool {
        matches!(self, Address::Abstract(name) if name.is_empty())
    }
}

/// The bytes of an address, with one of IPv4 mapped into IPv6.
pub(super) fn as_ipv6(ip: IpAddr) -> [u8; 16] {
    match ip {
        IpAddr::V4(ip) => ip.to_ipv6_mapped().octets(),
        IpAddr::V6(ip) => ip.octets(),
    }
}
