//! Netlink, as far as it lists a machine's interfaces, addresses and routes.

use std::net::IpAddr;

use nix::errno::Errno;
use nix::libc::{self, RTM_GETADDR, RTM_GETLINK, RTM_GETROUTE};
use quorate_world::NodeId;

use super::Network;
use super::address::Address;
use super::interfaces::{Interface, interfaces, route_with_source};
use super::queue::{Envelope, Message};
use crate::kernel::ids::FileId;
use crate::kernel::world::World;

/// The size of an `nlmsghdr`.
const HEADER_BYTES: usize = 16;
/// The sizes of an `ifinfomsg` and of an `rtmsg`.
const LINK_BYTES: usize = 16;
const ROUTE_BYTES: usize = 12;
/// Answers that nobody reads are dropped beyond this number.
const MAX_QUEUED_ANSWERS: usize = 256;

impl Network {
    /// The port 0 asks for any.
    pub(super) fn bind_netlink(&mut self, id: FileId, port: u32) -> Result<(), Errno> {
        let own = Address::Netlink(if port == 0 { id.0.wrapping_neg() } else { port });
        let is_same = *self[id].local.get_or_insert(own.clone()) == own;
        if is_same || port == 0 { Ok(()) } else { Err(Errno::EINVAL) }
    }

    pub(super) fn answer_netlink(
        &mut self,
        world: &World,
        id: FileId,
        requests: &Message,
    ) -> Result<(), Errno> {
        self.bind_netlink(id, 0)?;
        let Address::Netlink(port) = self[id].name() else { return Err(Errno::EINVAL) };
        let node = self[id].node;
        let mut rest = &requests.bytes[..];
        while let Some(&len) = rest.first_chunk()
            && let len @ HEADER_BYTES.. = u32::from_le_bytes(len) as usize
            && let Some(request) = rest.get(..len)
            && self[id].queue.messages.len() < MAX_QUEUED_ANSWERS
        {
            for bytes in answer(world, node, request, port) {
                let from = Some(Address::Netlink(0));
                let envelope = Envelope { from, is_packet: true, ..Envelope::default() };
                self[id].queue.push(Message::new(bytes, envelope));
            }
            rest = rest.get(len.next_multiple_of(4)..).unwrap_or_default();
        }
        self.notify(id, libc::EPOLLIN);
        Ok(())
    }
}

/// The datagrams that answer a request.
fn answer(world: &World, node: NodeId, request: &[u8], port: u32) -> Vec<Vec<u8>> {
    let field = |at: usize| u16::from_le_bytes([request[at], request[at + 1]]);
    let (kind, is_dump) = (field(4), i32::from(field(6)) & libc::NLM_F_DUMP != 0);
    let message = |kind: u16, flags: i32, body: &[u8]| {
        let (len, flags) = ((HEADER_BYTES + body.len()) as u32, flags as u16);
        let start = [&len.to_le_bytes()[..], &kind.to_le_bytes(), &flags.to_le_bytes()].concat();
        [&start, &request[8..12], &port.to_le_bytes(), body].concat()
    };
    let wanted = request.get(HEADER_BYTES).map_or(libc::AF_UNSPEC, |family| (*family).into());
    let all = || interfaces(world, node);
    let ipv4 = all().map(|it| (it, (IpAddr::from(it.ipv4), it.prefix)));
    let ipv6 = all().filter_map(|it| it.ipv6().map(|(ip, prefix)| (it, (ip.into(), prefix))));
    let addresses =
        ipv4.chain(ipv6).filter(|(_, (ip, _))| [0, family(*ip).into()].contains(&wanted));
    let entries: Vec<Vec<u8>> = match kind {
        RTM_GETLINK if is_dump => all().map(|it| link(&it)).collect(),
        RTM_GETADDR if is_dump => addresses.map(|(it, own)| address(&it, own)).collect(),
        RTM_GETROUTE if is_dump => {
            let outward = addresses.filter(|(it, _)| !it.is_loopback());
            outward
                .flat_map(|(it, own)| default_route(&it).into_iter().chain([route(&it, own)]))
                .collect()
        }
        _ => {
            let status = |code: i32| {
                let body = [&code.to_le_bytes(), &request[..HEADER_BYTES]].concat();
                message(libc::NLMSG_ERROR as u16, 0, &body)
            };
            let wants_status = i32::from(field(6)) & libc::NLM_F_ACK != 0;
            return match single_entry(world, node, kind, &request[HEADER_BYTES..]) {
                Ok(entry) if wants_status => vec![message(kind - 2, 0, &entry), status(0)],
                Ok(entry) => vec![message(kind - 2, 0, &entry)],
                Err(errno) => vec![status(-(errno as i32))],
            };
        }
    };
    let entries = entries.iter().flat_map(|entry| message(kind - 2, libc::NLM_F_MULTI, entry));
    let done = message(libc::NLMSG_DONE as u16, libc::NLM_F_MULTI, &[0; 4]);
    [entries.collect(), done].into_iter().filter(|bytes| !bytes.is_empty()).collect()
}

/// Answers a request that is no dump, as of `ip addr show eth0` and `ip route get`.
fn single_entry(world: &World, node: NodeId, kind: u16, body: &[u8]) -> Result<Vec<u8>, Errno> {
    match kind {
        RTM_GETLINK => {
            let (header, attributes) = body.split_at_checked(LINK_BYTES).ok_or(Errno::EINVAL)?;
            let name = find_attribute(attributes, libc::IFLA_IFNAME);
            let name = name.and_then(|name| name.split(|byte| *byte == 0).next());
            let is_meant = |it: &Interface<'_>| {
                header[4..8] == it.index.to_le_bytes() || name == Some(it.name().as_bytes())
            };
            interfaces(world, node).find(is_meant).map(|it| link(&it)).ok_or(Errno::ENODEV)
        }
        RTM_GETROUTE => {
            let to = body.get(ROUTE_BYTES..).and_then(|rest| find_attribute(rest, libc::RTA_DST));
            let to = to.ok_or(Errno::EINVAL)?;
            let ipv4 = <[u8; 4]>::try_from(to).map(IpAddr::from);
            let to = ipv4.or_else(|_| <[u8; 16]>::try_from(to).map(IpAddr::from));
            route_to(world, node, to.map_err(|_| Errno::EINVAL)?).ok_or(Errno::ENETUNREACH)
        }
        // Of each four kinds the third asks, and the others change something.
        _ if kind % 4 == 2 => Err(Errno::EOPNOTSUPP),
        _ => Err(Errno::EPERM),
    }
}

fn find_attribute(mut attributes: &[u8], wanted: u16) -> Option<&[u8]> {
    loop {
        let [len, kind] = attributes.as_chunks().0.first_chunk()?.map(u16::from_le_bytes);
        let value = attributes.get(4..len.into())?;
        if kind == wanted {
            return Some(value);
        }
        attributes = attributes.get(usize::from(len).next_multiple_of(4)..)?;
    }
}

fn family(ip: IpAddr) -> u8 {
    (if ip.is_ipv4() { libc::AF_INET } else { libc::AF_INET6 }) as u8
}

fn octets(ip: IpAddr) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    }
}

fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let mut bytes = [&(4 + value.len() as u16).to_le_bytes(), &kind.to_le_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

/// An `ifinfomsg` and its attributes.
fn link(it: &Interface<'_>) -> Vec<u8> {
    const IF_OPER_UP: u8 = 6;
    /// Those of `rtnl_link_stats`. Monitors take for granted that each link has them.
    const COUNTERS: usize = 24;
    let statistics = [
        attribute(libc::IFLA_STATS64, &[0; 8 * COUNTERS]),
        attribute(libc::IFLA_STATS, &[0; 4 * COUNTERS]),
    ];
    let broadcast = if it.is_loopback() { 0 } else { 0xff };
    [
        [u32::from(it.hardware_type()) << 16, it.index, it.flags as u32, 0]
            .map(u32::to_le_bytes)
            .concat(),
        attribute(libc::IFLA_IFNAME, format!("{}\0", it.name()).as_bytes()),
        attribute(libc::IFLA_TXQLEN, &1000_u32.to_le_bytes()),
        attribute(libc::IFLA_OPERSTATE, &[IF_OPER_UP]),
        attribute(libc::IFLA_MTU, &it.mtu.to_le_bytes()),
        attribute(libc::IFLA_ADDRESS, &it.hardware),
        attribute(libc::IFLA_BROADCAST, &[broadcast; 6]),
        statistics.concat(),
    ]
    .concat()
}

/// An `ifaddrmsg` and its attributes.
fn address(it: &Interface<'_>, (ip, prefix): (IpAddr, u8)) -> Vec<u8> {
    let scope = if it.is_loopback() { libc::RT_SCOPE_HOST } else { libc::RT_SCOPE_UNIVERSE };
    let header = [[family(ip), prefix, libc::IFA_F_PERMANENT as u8, scope], it.index.to_le_bytes()];
    let mut parts = vec![header.concat(), attribute(libc::IFA_ADDRESS, &octets(ip))];
    if ip.is_ipv4() {
        let broadcast = it.broadcast().octets();
        parts.push(attribute(libc::IFA_LOCAL, &octets(ip)));
        parts.extend((!it.is_loopback()).then(|| attribute(libc::IFA_BROADCAST, &broadcast)));
        parts.push(attribute(libc::IFA_LABEL, format!("{}\0", it.name()).as_bytes()));
    }
    parts.concat()
}

/// The `rtmsg` of an address's network, and its attributes.
fn route(it: &Interface<'_>, (ip, prefix): (IpAddr, u8)) -> Vec<u8> {
    let network = match ip {
        IpAddr::V4(_) => it.subnet().octets().to_vec(),
        IpAddr::V6(ip) => (ip.to_bits() & u128::MAX << (128 - prefix)).to_be_bytes().to_vec(),
    };
    let kind = [libc::RT_TABLE_MAIN, libc::RTPROT_KERNEL, libc::RT_SCOPE_LINK, libc::RTN_UNICAST];
    [
        [[family(ip), prefix, 0, 0], kind, [0; 4]].concat(),
        attribute(libc::RTA_DST, &network),
        attribute(libc::RTA_PREFSRC, &octets(ip)),
        attribute(libc::RTA_OIF, &it.index.to_le_bytes()),
    ]
    .concat()
}

fn default_route(it: &Interface<'_>) -> Option<Vec<u8>> {
    let kind = [libc::RT_TABLE_MAIN, libc::RTPROT_BOOT, libc::RT_SCOPE_UNIVERSE, libc::RTN_UNICAST];
    let parts = [
        [[libc::AF_INET as u8, 0, 0, 0], kind, [0; 4]].concat(),
        attribute(libc::RTA_GATEWAY, &it.gateway()?.octets()),
        attribute(libc::RTA_OIF, &it.index.to_le_bytes()),
    ];
    Some(parts.concat())
}

/// The route that packets for one address would take.
fn route_to(world: &World, node: NodeId, to: IpAddr) -> Option<Vec<u8>> {
    let source = route_with_source(world, node, to).map(|(_, source)| source);
    let is_used = |it: &Interface<'_>| source.map_or(it.gateway().is_some(), |own| it.has(own));
    let interface = interfaces(world, node).find(is_used)?;
    let gateway = interface.gateway().filter(|_| source.is_none());
    let kind =
        [libc::RT_TABLE_MAIN, libc::RTPROT_UNSPEC, libc::RT_SCOPE_UNIVERSE, libc::RTN_UNICAST];
    let parts = [
        [[family(to), 8 * octets(to).len() as u8, 0, 0], kind, libc::RTM_F_CLONED.to_le_bytes()]
            .concat(),
        attribute(libc::RTA_DST, &octets(to)),
        attribute(libc::RTA_OIF, &interface.index.to_le_bytes()),
        attribute(libc::RTA_PREFSRC, &octets(interface.address_like(to)?)),
        gateway.map(|it| attribute(libc::RTA_GATEWAY, &it.octets())).unwrap_or_default(),
    ];
    Some(parts.concat())
}
