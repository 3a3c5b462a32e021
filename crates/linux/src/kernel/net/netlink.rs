//! Netlink, as far as it lists a machine's interfaces, addresses and routes.

use std::net::IpAddr;

use nix::errno::Errno;
use nix::libc::{self, RTM_GETADDR, RTM_GETLINK, RTM_GETROUTE};

use super::Network;
use super::address::Address;
use super::interfaces::{Interface, interfaces};
use super::queue::{Envelope, Message};
use crate::kernel::ids::FileId;
use crate::kernel::world::World;

/// The size of an `nlmsghdr`.
const HEADER_BYTES: usize = 16;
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
        let (interfaces, mut rest) = (interfaces(world, self[id].node), &requests.bytes[..]);
        while let Some(&len) = rest.first_chunk()
            && let len @ HEADER_BYTES.. = u32::from_le_bytes(len) as usize
            && let Some(request) = rest.get(..len)
            && self[id].queue.messages.len() < MAX_QUEUED_ANSWERS
        {
            for bytes in answer(&interfaces, request, port) {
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
fn answer(interfaces: &[Interface; 2], request: &[u8], port: u32) -> Vec<Vec<u8>> {
    let field = |at: usize| u16::from_le_bytes([request[at], request[at + 1]]);
    let (kind, is_dump) = (field(4), i32::from(field(6)) & libc::NLM_F_DUMP != 0);
    let message = |kind: u16, flags: i32, body: &[u8]| {
        let (len, flags) = ((HEADER_BYTES + body.len()) as u32, flags as u16);
        let start = [&len.to_le_bytes()[..], &kind.to_le_bytes(), &flags.to_le_bytes()].concat();
        [&start, &request[8..12], &port.to_le_bytes(), body].concat()
    };
    let wanted = request.get(HEADER_BYTES).map_or(libc::AF_UNSPEC, |family| (*family).into());
    let addresses = [0, 1].into_iter().flat_map(|at| interfaces.map(|it| (it, it.addresses()[at])));
    let addresses = addresses.filter(|(_, (ip, _))| [0, family(*ip).into()].contains(&wanted));
    let entries: Vec<Vec<u8>> = match kind {
        RTM_GETLINK if is_dump => interfaces.iter().map(link).collect(),
        RTM_GETADDR if is_dump => addresses.map(|(it, own)| address(&it, own)).collect(),
        RTM_GETROUTE if is_dump => {
            addresses.filter(|(it, _)| !it.is_loopback()).map(|(it, own)| route(&it, own)).collect()
        }
        _ => {
            // Of each four kinds the third asks, and the others change something.
            let errno = if kind % 4 == 2 { libc::EOPNOTSUPP } else { libc::EPERM };
            let body = [&(-errno).to_le_bytes(), &request[..HEADER_BYTES]].concat();
            return vec![message(libc::NLMSG_ERROR as u16, 0, &body)];
        }
    };
    let entries = entries.iter().flat_map(|entry| message(kind - 2, libc::NLM_F_MULTI, entry));
    let done = message(libc::NLMSG_DONE as u16, libc::NLM_F_MULTI, &[0; 4]);
    [entries.collect(), done].into_iter().filter(|bytes| !bytes.is_empty()).collect()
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
fn link(it: &Interface) -> Vec<u8> {
    const IF_OPER_UP: u8 = 6;
    let (kind, broadcast) =
        if it.is_loopback() { (libc::ARPHRD_LOOPBACK, 0) } else { (libc::ARPHRD_ETHER, 0xff) };
    [
        [u32::from(kind) << 16, it.index, it.flags as u32, 0].map(u32::to_le_bytes).concat(),
        attribute(libc::IFLA_IFNAME, format!("{}\0", it.name).as_bytes()),
        attribute(libc::IFLA_TXQLEN, &1000_u32.to_le_bytes()),
        attribute(libc::IFLA_OPERSTATE, &[IF_OPER_UP]),
        attribute(libc::IFLA_MTU, &it.mtu.to_le_bytes()),
        attribute(libc::IFLA_ADDRESS, &it.hardware),
        attribute(libc::IFLA_BROADCAST, &[broadcast; 6]),
    ]
    .concat()
}

/// An `ifaddrmsg` and its attributes.
fn address(it: &Interface, (ip, prefix): (IpAddr, u8)) -> Vec<u8> {
    let scope = if it.is_loopback() { libc::RT_SCOPE_HOST } else { libc::RT_SCOPE_UNIVERSE };
    let header = [[family(ip), prefix, libc::IFA_F_PERMANENT as u8, scope], it.index.to_le_bytes()];
    let mut parts = vec![header.concat(), attribute(libc::IFA_ADDRESS, &octets(ip))];
    if ip.is_ipv4() {
        let broadcast = (it.ipv4.to_bits() | u32::MAX >> prefix).to_be_bytes();
        parts.push(attribute(libc::IFA_LOCAL, &octets(ip)));
        parts.extend((!it.is_loopback()).then(|| attribute(libc::IFA_BROADCAST, &broadcast)));
        parts.push(attribute(libc::IFA_LABEL, format!("{}\0", it.name).as_bytes()));
    }
    parts.concat()
}

/// The `rtmsg` of an address's network, and its attributes.
fn route(it: &Interface, (ip, prefix): (IpAddr, u8)) -> Vec<u8> {
    let mut network = octets(ip);
    network[usize::from(prefix / 8)..].fill(0);
    let kind = [libc::RT_TABLE_MAIN, libc::RTPROT_KERNEL, libc::RT_SCOPE_LINK, libc::RTN_UNICAST];
    [
        [[family(ip), prefix, 0, 0], kind, [0; 4]].concat(),
        attribute(libc::RTA_DST, &network),
        attribute(libc::RTA_PREFSRC, &octets(ip)),
        attribute(libc::RTA_OIF, &it.index.to_le_bytes()),
    ]
    .concat()
}
