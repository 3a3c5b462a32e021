//! Socket options. Those that only tune Linux are kept and shown, and have no effect.

use nix::errno::Errno;
use nix::libc::{self, IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, SOL_SOCKET};

use super::Network;
use super::address::Family;
use super::option_table::Kind;
use super::socket::{Protocol, Socket, State};
use crate::kernel::clocks::SECOND;
use crate::kernel::config::MachineConfig;
use crate::kernel::ids::FileId;
use crate::kernel::world::World;
use crate::sysctls::Sysctl;

/// Linux's default and largest size of a buffer, and the size to which those of TCP have grown.
const BUFFER_BYTES: i32 = 212_992;
const TCP_BUFFER_BYTES: i32 = 256 << 10;
const TCP_INFO_BYTES: usize = 232;
/// The options of TCP whose defaults a machine can change.
const OPTIONS_OF_SYSCTLS: [(Sysctl, i32); 4] = [
    (Sysctl::TcpKeepaliveTime, libc::TCP_KEEPIDLE),
    (Sysctl::TcpKeepaliveIntvl, libc::TCP_KEEPINTVL),
    (Sysctl::TcpKeepaliveProbes, libc::TCP_KEEPCNT),
    (Sysctl::TcpSynRetries, libc::TCP_SYNCNT),
];

impl Socket {
    /// A new socket can take them as its own options, since no program can change a sysctl.
    pub(super) fn apply_sysctls(&mut self, machine: &MachineConfig) {
        for (sysctl, name) in OPTIONS_OF_SYSCTLS {
            if let (Protocol::Tcp, Some(value)) = (self.protocol, machine.own_sysctl(sysctl)) {
                self.options.insert((IPPROTO_TCP, name), value.to_le_bytes().to_vec());
            }
        }
    }

    fn set_option(&mut self, level: i32, name: i32, value: &[u8]) -> Result<(), Errno> {
        let number = match value {
            [] if level == IPPROTO_IP => Ok(0),
            &[byte] | &[byte, _] | &[byte, _, _] if level == IPPROTO_IP => Ok(byte.into()),
            _ => value.first_chunk().map(|it| i32::from_le_bytes(*it)).ok_or(Errno::EINVAL),
        };
        if level == SOL_SOCKET && name != libc::SO_BINDTODEVICE {
            number?;
        }
        let is_ip = matches!(level, IPPROTO_IP | IPPROTO_IPV6);
        let number = match self.kind_of(level, name)? {
            Kind::ReadOnly(_) => return Err(Errno::ENOPROTOOPT),
            Kind::Flag if (level, name) == (IPPROTO_IPV6, libc::IPV6_V6ONLY) && self.is_bound() => {
                return Err(Errno::EINVAL);
            }
            Kind::Flag => (number? != 0).into(),
            Kind::Buffer(min) => (2 * (number? as u32).min(BUFFER_BYTES as u32) as i32).max(min),
            Kind::Number(..) if (level, name) == (SOL_SOCKET, libc::SO_RCVLOWAT) => {
                (number? as u32).clamp(1, i32::MAX as u32) as i32
            }
            Kind::Number(default, _) if is_ip && number == Ok(-1) => default,
            Kind::Number(_, valid) => {
                Some(number?).filter(|it| valid.contains(it)).ok_or(Errno::EINVAL)?
            }
            Kind::Structure(len) => {
                return self.set_structure(name, value.get(..len).ok_or(Errno::EINVAL)?);
            }
            Kind::Bytes(_) => {
                self.options.insert((level, name), value.to_vec());
                return Ok(());
            }
        };
        self.options.insert((level, name), number.to_le_bytes().to_vec());
        Ok(())
    }

    /// A `linger` or a `timeval`.
    fn set_structure(&mut self, name: i32, value: &[u8]) -> Result<(), Errno> {
        let mut value = value.to_vec();
        if let &[seconds, micros] = value.as_chunks().0 {
            if u64::from_le_bytes(micros) >= 1_000_000 {
                return Err(Errno::EDOM);
            } else if i64::from_le_bytes(seconds) < 0 {
                value = [0, 1].map(u64::to_le_bytes).concat();
            }
        } else if value[..4] == [0; 4] {
            // Switching it off leaves the time.
            value = self.option(SOL_SOCKET, name)?;
            value[0] = 0;
        } else {
            value[..4].copy_from_slice(&1_u32.to_le_bytes());
        }
        self.options.insert((SOL_SOCKET, name), value);
        Ok(())
    }

    /// The value of an option.
    pub(crate) fn option(&self, level: i32, name: i32) -> Result<Vec<u8>, Errno> {
        if let Some(value) = self.options.get(&(level, name)) {
            return Ok(value.clone());
        } else if (self.protocol, level, name) == (Protocol::Tcp, IPPROTO_TCP, libc::TCP_INFO) {
            return Ok(self.tcp_info());
        }
        let has_level = matches!(level, SOL_SOCKET | IPPROTO_IP)
            || level == self.number(SOL_SOCKET, libc::SO_PROTOCOL);
        let number = match self.kind_of(level, name) {
            Err(_) if self.family == Family::Ipv4 && !has_level => return Err(Errno::EOPNOTSUPP),
            Err(errno) => return Err(errno),
            Ok(Kind::Flag) => 0,
            Ok(Kind::Number(number, _) | Kind::ReadOnly(number)) => number,
            Ok(Kind::Buffer(_)) => self.default_buffer(),
            Ok(Kind::Structure(len)) => return Ok(vec![0; len]),
            Ok(Kind::Bytes(bytes)) => return Ok(bytes.to_vec()),
        };
        Ok(number.to_le_bytes().to_vec())
    }

    /// The state, the size of segments, the time of a round trip and the window of a `tcp_info`.
    fn tcp_info(&self) -> Vec<u8> {
        let mut info = vec![0; TCP_INFO_BYTES];
        info[0] = match (self.state, self.is_write_shut, self.flow.has_fin) {
            (State::Connected, false, false) => 1,
            (State::Connecting, ..) => 2,
            (State::Connected, true, false) => 4 + u8::from(self.flow.segments.is_empty()),
            (State::Unconnected, ..) => 7,
            (State::Connected, false, true) => 8,
            (State::Connected, true, true) => 9,
            (State::Listening, ..) => 10,
        };
        let segment = self.number(IPPROTO_TCP, libc::TCP_MAXSEG);
        for (at, value) in [(8, 200_000), (16, segment), (20, segment), (68, 1000), (80, 10)] {
            info[at..at + 4].copy_from_slice(&value.to_le_bytes());
        }
        info
    }

    fn stored(&self, level: i32, name: i32) -> Option<i32> {
        Some(i32::from_le_bytes(*self.options.get(&(level, name))?.first_chunk()?))
    }

    pub(super) fn number(&self, level: i32, name: i32) -> i32 {
        self.stored(level, name).unwrap_or_else(|| match self.kind_of(level, name) {
            Ok(Kind::Number(number, _) | Kind::ReadOnly(number)) => number,
            _ => 0,
        })
    }

    pub(crate) fn is_on(&self, level: i32, name: i32) -> bool {
        self.stored(level, name).is_some_and(|value| value != 0)
    }

    pub(super) fn is_ipv6_only(&self) -> bool {
        self.is_on(IPPROTO_IPV6, libc::IPV6_V6ONLY)
    }

    fn default_buffer(&self) -> i32 {
        if self.protocol == Protocol::Tcp { TCP_BUFFER_BYTES } else { BUFFER_BYTES }
    }

    pub(super) fn send_buffer(&self) -> usize {
        self.stored(SOL_SOCKET, libc::SO_SNDBUF).unwrap_or(self.default_buffer()) as usize
    }

    pub(super) fn receive_buffer(&self) -> usize {
        self.stored(SOL_SOCKET, libc::SO_RCVBUF).unwrap_or(self.default_buffer()) as usize
    }

    /// `SO_RCVLOWAT`.
    pub(crate) fn min_read_bytes(&self) -> usize {
        self.stored(SOL_SOCKET, libc::SO_RCVLOWAT).unwrap_or(1) as usize
    }

    /// The hop limit and the traffic class of its packets.
    pub(super) fn ip_fields(&self, is_ipv4: bool) -> (u8, u8) {
        let (level, hops, class) = match is_ipv4 {
            true => (IPPROTO_IP, libc::IP_TTL, libc::IP_TOS),
            false => (IPPROTO_IPV6, libc::IPV6_UNICAST_HOPS, libc::IPV6_TCLASS),
        };
        (self.number(level, hops) as u8, self.number(level, class) as u8)
    }

    /// `SO_RCVTIMEO` or `SO_SNDTIMEO`, in nanoseconds.
    pub(crate) fn timeout(&self, name: i32) -> Option<u64> {
        let fields = self.options.get(&(SOL_SOCKET, name))?.as_chunks().0.first_chunk()?;
        let [seconds, micros] = fields.map(u64::from_le_bytes);
        let timeout = seconds.saturating_mul(SECOND).saturating_add(micros * 1000);
        (timeout > 0).then_some(timeout)
    }

    /// Whether closing it resets its connection, since it lingers for no time.
    pub(super) fn is_aborting(&self) -> bool {
        self.options
            .get(&(SOL_SOCKET, libc::SO_LINGER))
            .is_some_and(|it| *it == 1_u64.to_le_bytes())
    }
}

impl Network {
    pub(crate) fn set_option(
        &mut self,
        world: &mut World,
        id: FileId,
        (level, name): (i32, i32),
        value: &[u8],
    ) -> Result<(), Errno> {
        let before = self.readiness(id);
        self[id].set_option(level, name, value)?;
        self.start_keep_alive(world, id);
        let new = self.readiness(id) & !before;
        self.notifications.extend((new != 0).then_some((id, new)));
        Ok(())
    }
}
