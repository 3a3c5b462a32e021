//! Socket options, and the `ioctl` queries about sockets and network interfaces.

use std::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;
use nix::libc::{self, SOL_SOCKET};
use rustix::process::{getgid, getuid};

use super::address::Address;
use super::socket::{Protocol, Socket, State};
use super::tcp::BUFFER_BYTES;
use crate::kernel::Kernel;
use crate::kernel::descriptors::FileId;
use crate::kernel::syscall_result::{Answer, Call, fail, require};
use crate::kernel::time::nanoseconds;

const MAX_OPTION_BYTES: u32 = 1024;
/// An `ifreq` is a name and a value.
const NAME_BYTES: usize = 16;
const REQUEST_BYTES: usize = 40;

impl Socket {
    pub(super) fn number_option(&self, level: i32, name: i32) -> Option<u32> {
        Some(u32::from_le_bytes(*self.options.get(&(level, name))?.first_chunk()?))
    }

    /// `SO_RCVTIMEO` or `SO_SNDTIMEO`, in nanoseconds.
    pub(super) fn timeout(&self, name: i32) -> Option<u64> {
        let fields: &[[u8; 8]; 2] =
            self.options.get(&(SOL_SOCKET, name))?.as_chunks().0.first_chunk()?;
        nanoseconds(fields.map(u64::from_le_bytes), 1000).ok().filter(|timeout| *timeout > 0)
    }

    /// Whether closing it resets its connection.
    pub(super) fn is_aborting(&self) -> bool {
        self.options
            .get(&(SOL_SOCKET, libc::SO_LINGER))
            .is_some_and(|linger| *linger == 1_u64.to_le_bytes())
    }

    pub(super) fn set_aborting(&mut self) {
        self.options.insert((SOL_SOCKET, libc::SO_LINGER), 1_u64.to_le_bytes().to_vec());
    }
}

impl Kernel {
    /// Any option can be set. Those that only tune Linux have no effect.
    pub(in crate::kernel) fn setsockopt(
        &mut self,
        call: Call,
        id: FileId,
        [level, name, value, len]: [u64; 4],
    ) -> Answer {
        require(len as u32 <= MAX_OPTION_BYTES, Errno::EINVAL)?;
        let value = call.memory.read(value, len as u32 as usize)?;
        self.socket(id).options.insert((level as i32, name as i32), value);
        self.start_keep_alive(id);
        Ok(0)
    }

    pub(in crate::kernel) fn getsockopt(
        &mut self,
        call: Call,
        id: FileId,
        [level, name, address, len_at]: [u64; 4],
    ) -> Answer {
        let (socket, room) =
            (self.socket(id), call.memory.read_u32(len_at)?.min(MAX_OPTION_BYTES) as usize);
        let number = |number: i32| number.to_le_bytes().to_vec();
        let mut value = match (level as i32, name as i32) {
            (SOL_SOCKET, libc::SO_ERROR) => {
                number(socket.error.take().map_or(0, |errno| errno as i32))
            }
            (SOL_SOCKET, libc::SO_TYPE) if socket.protocol.has_datagrams() => {
                number(libc::SOCK_DGRAM)
            }
            (SOL_SOCKET, libc::SO_TYPE) => number(libc::SOCK_STREAM),
            (SOL_SOCKET, libc::SO_DOMAIN) if socket.protocol.is_internet() => number(libc::AF_INET),
            (SOL_SOCKET, libc::SO_DOMAIN) => number(libc::AF_UNIX),
            (SOL_SOCKET, libc::SO_PROTOCOL) if socket.protocol == Protocol::Tcp => {
                number(libc::IPPROTO_TCP)
            }
            (SOL_SOCKET, libc::SO_ACCEPTCONN) => number((socket.state == State::Listening).into()),
            (SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => number(BUFFER_BYTES as i32),
            (SOL_SOCKET, libc::SO_PEERCRED) => {
                [1, getuid().as_raw(), getgid().as_raw()].map(u32::to_le_bytes).concat()
            }
            key if socket.options.contains_key(&key) => socket.options[&key].clone(),
            (SOL_SOCKET, libc::SO_LINGER | libc::SO_RCVTIMEO | libc::SO_SNDTIMEO)
            | (libc::IPPROTO_TCP, libc::TCP_INFO) => vec![0; room],
            (libc::IPPROTO_IP, libc::IP_OPTIONS) => Vec::new(),
            _ => number(0),
        };
        value.truncate(room);
        call.memory.write(address, &value)?;
        call.memory.write_u32(len_at, value.len() as u32)?;
        Ok(0)
    }

    pub(in crate::kernel) fn socket_ioctl(
        &mut self,
        call: Call,
        id: FileId,
        request: u64,
        argument: u64,
    ) -> Answer {
        let socket = self.socket(id);
        let count = match request {
            libc::FIONREAD => {
                socket.datagrams.front().map_or(socket.bytes.len(), |(_, bytes)| bytes.len())
            }
            libc::TIOCOUTQ => socket.flow.bytes,
            _ if socket.is_pipe() => return fail(Errno::ENOTTY),
            _ => return self.interface_ioctl(call, request, argument),
        };
        call.memory.write_u32(argument, count as u32)?;
        Ok(0)
    }

    fn interface_ioctl(&mut self, call: Call, request: u64, argument: u64) -> Answer {
        let interfaces = [("lo", Ipv4Addr::LOCALHOST), ("eth0", self.machine(call.node).address)];
        let encode = |ip: Ipv4Addr| Address::Internet(SocketAddrV4::new(ip, 0)).encode();
        if request == libc::SIOCGIFCONF {
            let describe = |(name, ip)| {
                [format!("{name:\0<NAME_BYTES$}").into_bytes(), encode(ip), vec![0; 8]].concat()
            };
            let ([room, address], mut list) =
                (call.memory.read_words(argument)?, interfaces.map(describe).concat());
            if address != 0 {
                list.truncate(room as u32 as usize / REQUEST_BYTES * REQUEST_BYTES);
                call.memory.write(address, &list)?;
            }
            return Ok(call.memory.write_u32(argument, list.len() as u32).map(|()| 0)?);
        }
        require(request >> 8 == libc::SIOCGIFCONF >> 8, Errno::ENOTTY)?;
        let name = call.memory.read_c_string(argument)?;
        let index =
            interfaces.iter().position(|(own, _)| own.as_bytes() == name).ok_or(Errno::ENODEV)?;
        let number = |number: i32| number.to_le_bytes().to_vec();
        let value = match request {
            libc::SIOCGIFINDEX => number(index as i32 + 1),
            libc::SIOCGIFFLAGS => number(
                libc::IFF_UP | libc::IFF_RUNNING | if index == 0 { libc::IFF_LOOPBACK } else { 0 },
            ),
            libc::SIOCGIFMTU => number(1500),
            libc::SIOCGIFADDR => encode(interfaces[index].1),
            libc::SIOCGIFNETMASK => encode(Ipv4Addr::new(255, 0, 0, 0)),
            libc::SIOCGIFHWADDR => vec![0; 16],
            _ => return fail(Errno::EINVAL),
        };
        call.memory.write(argument + NAME_BYTES as u64, &value)?;
        Ok(0)
    }
}
