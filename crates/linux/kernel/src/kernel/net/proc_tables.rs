//! The tables of `/proc/net`, which `netstat`, `ss` and many health checks read.
//!
//! # Limits
//!
//! The counters of traffic are 0, and every socket belongs to root.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use nix::libc;
use quorate_world::NodeId;

use super::Network;
use super::address::{Address, Family, as_ipv6};
use super::interfaces::{Interface, ethernets, interfaces};
use super::socket::{Protocol, Socket, State};
use crate::kernel::ids::FileId;
use crate::kernel::world::World;

pub(crate) const PROC_TABLES: [&str; 12] = [
    "arp",
    "dev",
    "if_inet6",
    "ipv6_route",
    "raw",
    "raw6",
    "route",
    "tcp",
    "tcp6",
    "udp",
    "udp6",
    "unix",
];

const ARP_HEADING: &str =
    "IP address       HW type     Flags       HW address            Mask     Device\n";
const DEVICE_HEADING: &str = "Inter-|   Receive                                                \
    |  Transmit\n face |bytes    packets errs drop fifo frame compressed multicast\
    |bytes    packets errs drop fifo colls carrier compressed\n";
const ROUTE_HEADING: &str =
    "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n";
const INTERNET_HEADING: &str = "  sl  local_address rem_address   st tx_queue rx_queue \
    tr tm->when retrnsmt   uid  timeout inode\n";
const UNIX_HEADING: &str = "Num       RefCount Protocol Flags    Type St Inode Path\n";

/// Linux's numbers, which it shows for UDP too.
#[derive(Clone, Copy)]
enum TcpState {
    Established = 1,
    SynSent = 2,
    FinWait2 = 5,
    TimeWait = 6,
    Close = 7,
    CloseWait = 8,
    LastAck = 9,
    Listen = 10,
}

impl Network {
    /// The text of one of the [`PROC_TABLES`].
    pub(crate) fn proc_table(&self, world: &World, node: NodeId, name: &str) -> Option<String> {
        let all = interfaces(world, node);
        let (heading, rows) = match name {
            "arp" => (ARP_HEADING, Vec::new()),
            "dev" => (DEVICE_HEADING, all.map(device_row).collect()),
            "if_inet6" => ("", all.filter_map(ipv6_address_row).collect()),
            "ipv6_route" => ("", all.filter_map(ipv6_route_row).collect()),
            "raw" | "raw6" => (INTERNET_HEADING, Vec::new()),
            "route" => (ROUTE_HEADING, ethernets(world, node).flat_map(route_rows).collect()),
            "tcp" => (INTERNET_HEADING, self.internet_rows(node, Protocol::Tcp, Family::Ipv4)),
            "tcp6" => (INTERNET_HEADING, self.internet_rows(node, Protocol::Tcp, Family::Ipv6)),
            "udp" => (INTERNET_HEADING, self.internet_rows(node, Protocol::Udp, Family::Ipv4)),
            "udp6" => (INTERNET_HEADING, self.internet_rows(node, Protocol::Udp, Family::Ipv6)),
            "unix" => {
                let ids = self.ports[node.index()].unix.iter();
                (UNIX_HEADING, ids.map(|id| unix_row(*id, &self[*id])).collect())
            }
            _ => return None,
        };
        Some(heading.to_owned() + &rows.concat())
    }

    fn internet_rows(&self, node: NodeId, protocol: Protocol, family: Family) -> Vec<String> {
        let holders = self.ports[node.index()].holders.iter().map(|(_, id)| *id);
        let wanted =
            holders.filter(|id| (self[*id].protocol, self[*id].family) == (protocol, family));
        let rows = wanted.filter_map(|id| internet_row(id, &self[id]));
        rows.enumerate().map(|(number, row)| format!("{number:4}: {row}\n")).collect()
    }
}

/// Interfaces count no traffic.
fn device_row(interface: Interface<'_>) -> String {
    format!("{:>6}:{}\n", interface.name(), "       0".repeat(16))
}

fn ipv6_address_row(interface: Interface<'_>) -> Option<String> {
    let (ip, prefix) = interface.ipv6()?;
    let scope = if interface.is_loopback() { 0x10 } else { 0 };
    let name = interface.name();
    Some(format!(
        "{:032x} {:02x} {prefix:02x} {scope:02x} 80 {name:>8}\n",
        ip.to_bits(),
        interface.index
    ))
}

fn ipv6_route_row(interface: Interface<'_>) -> Option<String> {
    let (ip, prefix) = interface.ipv6()?;
    let subnet = ip.to_bits() & u128::MAX << (128 - prefix);
    let any = Ipv6Addr::UNSPECIFIED.to_bits();
    let way = format!("{subnet:032x} {prefix:02x} {any:032x} 00 {any:032x}");
    Some(format!("{way} 00000100 00000001 00000000 {:08x} {:>8}\n", libc::RTF_UP, interface.name()))
}

fn route_rows(interface: Interface<'_>) -> Vec<String> {
    let row = |addresses: [Ipv4Addr; 3], flags: u16| {
        let [to, gateway, mask] = addresses.map(|it| hexadecimal(&it.octets()));
        format!("{}\t{to}\t{gateway}\t{flags:04X}\t0\t0\t0\t{mask}\t0\t0\t0\n", interface.name())
    };
    let any = Ipv4Addr::UNSPECIFIED;
    let default =
        interface.gateway().map(|it| row([any, it, any], libc::RTF_UP | libc::RTF_GATEWAY));
    let local = row([interface.subnet(), any, interface.netmask()], libc::RTF_UP);
    default.into_iter().chain([local]).collect()
}

/// Linux prints an address as words in the processor's order of bytes.
fn hexadecimal(address: &[u8]) -> String {
    let words = address.as_chunks().0.iter().map(|it| format!("{:08X}", u32::from_le_bytes(*it)));
    Vec::from_iter(words).concat()
}

/// `None` for a socket of TCP that is only bound.
fn state_of(socket: &Socket) -> Option<TcpState> {
    Some(match socket.state {
        State::Listening => TcpState::Listen,
        State::Connecting => TcpState::SynSent,
        State::Connected => match (socket.is_write_shut, socket.flow.has_fin) {
            (false, false) => TcpState::Established,
            (false, true) => TcpState::CloseWait,
            (true, false) => TcpState::FinWait2,
            (true, true) => TcpState::LastAck,
        },
        State::Unconnected if socket.protocol == Protocol::Udp => TcpState::Close,
        State::Unconnected if socket.flow.has_closed_first => TcpState::TimeWait,
        State::Unconnected => return None,
    })
}

fn internet_row(id: FileId, socket: &Socket) -> Option<String> {
    let shown = |address: SocketAddr| {
        let ip = match address.ip() {
            IpAddr::V4(ip) if socket.family == Family::Ipv4 => hexadecimal(&ip.octets()),
            ip => hexadecimal(&as_ipv6(ip)),
        };
        format!("{ip}:{:04X}", address.port())
    };
    let local = shown(socket.endpoint());
    let remote = shown(socket.remote().unwrap_or(&socket.family.unspecified()).internet()?);
    let state = state_of(socket)? as u8;
    let unread = socket.queue.bytes + socket.backlog.len();
    let inode = if socket.is_open && !socket.is_unaccepted { id.0 } else { 0 };
    // Timers and the state of congestion are those of a new socket, and UDP has dropped nothing.
    let rest = if socket.protocol == Protocol::Tcp { "100 0 0 10 0" } else { "0" };
    Some(format!(
        "{local} {remote} {state:02X} {:08X}:{unread:08X} 00:00000000 00000000     0        0 \
         {inode} 1 0000000000000000 {rest}",
        socket.unsent_bytes()
    ))
}

fn unix_row(id: FileId, socket: &Socket) -> String {
    const ACCEPTS_CONNECTIONS: u32 = 1 << 16;
    const SS_UNCONNECTED: u8 = 1;
    const SS_CONNECTED: u8 = 3;
    let flags = if socket.state == State::Listening { ACCEPTS_CONNECTIONS } else { 0 };
    let state = if socket.state == State::Connected { SS_CONNECTED } else { SS_UNCONNECTED };
    let kind = match socket.protocol {
        Protocol::UnixStream => libc::SOCK_STREAM,
        Protocol::UnixSeqpacket => libc::SOCK_SEQPACKET,
        _ => libc::SOCK_DGRAM,
    };
    let name = match &socket.local {
        Some(Address::Path(path, _)) => format!(" {}", path.display()),
        Some(Address::Abstract(name)) if !name.is_empty() => {
            format!(" {}", String::from_utf8_lossy(name).replace('\0', "@"))
        }
        _ => String::new(),
    };
    format!(
        "0000000000000000: 00000002 00000000 {flags:08X} {kind:04X} {state:02X} {:5}{name}\n",
        id.0
    )
}
