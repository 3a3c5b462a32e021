//! Each machine's interfaces and addresses, and the routes between them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use nix::libc::{self, IFF_BROADCAST, IFF_LOOPBACK, IFF_LOWER_UP, IFF_RUNNING, IFF_UP};
use quorate_world::NodeId;

use crate::container::Attachment;
use crate::kernel::world::World;

/// A machine's address of IPv6 is this prefix, and its address of IPv4 in the last bits.
const IPV6_PREFIX: u128 = 0xfd00 << 112;
const FIRST_ETHERNET_INDEX: u32 = 2;
const UP: i32 = IFF_UP | IFF_RUNNING | IFF_LOWER_UP;

pub(super) const LOOPBACK: Interface<'static> = Interface {
    index: 1,
    flags: UP | IFF_LOOPBACK,
    mtu: 65_536,
    hardware: [0; 6],
    ipv4: Ipv4Addr::LOCALHOST,
    prefix: 8,
    ipv6: Some(Ipv6Addr::LOCALHOST),
    network: None,
};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Interface<'a> {
    pub(crate) index: u32,
    pub(crate) flags: i32,
    pub(crate) mtu: u32,
    pub(crate) hardware: [u8; 6],
    pub(crate) ipv4: Ipv4Addr,
    pub(super) prefix: u8,
    /// Docker's networks have no IPv6 by default.
    ipv6: Option<Ipv6Addr>,
    /// The network of containers to which it is attached.
    pub(super) network: Option<&'a str>,
}

impl<'a> Interface<'a> {
    fn unattached(ipv4: Ipv4Addr) -> Self {
        let [a, b, c, d] = ipv4.octets();
        Interface {
            index: FIRST_ETHERNET_INDEX,
            flags: UP | IFF_BROADCAST,
            mtu: 1500,
            hardware: [2, 0, a, b, c, d],
            ipv4,
            prefix: 8,
            ipv6: Some((IPV6_PREFIX | u128::from(ipv4.to_bits())).into()),
            network: None,
        }
    }

    fn attached(attachment: &'a Attachment, index: u32) -> Self {
        Interface {
            index,
            prefix: attachment.prefix.min(32),
            ipv6: None,
            network: Some(&attachment.network),
            ..Interface::unattached(attachment.address)
        }
    }

    pub(crate) fn name(&self) -> String {
        match self.index.checked_sub(FIRST_ETHERNET_INDEX) {
            Some(number) => format!("eth{number}"),
            None => "lo".to_owned(),
        }
    }

    pub(crate) fn is_loopback(&self) -> bool {
        self.flags & IFF_LOOPBACK != 0
    }

    pub(crate) fn hardware_type(&self) -> u16 {
        if self.is_loopback() { libc::ARPHRD_LOOPBACK } else { libc::ARPHRD_ETHER }
    }

    pub(crate) fn netmask(&self) -> Ipv4Addr {
        u32::MAX.unbounded_shl(32 - u32::from(self.prefix)).into()
    }

    pub(crate) fn broadcast(&self) -> Ipv4Addr {
        self.ipv4 | !self.netmask()
    }

    pub(super) fn subnet(&self) -> Ipv4Addr {
        self.ipv4 & self.netmask()
    }

    /// The gateway of the default route, if this interface has that. Nothing lies behind it, but
    /// programs choose their own address by it.
    pub(super) fn gateway(&self) -> Option<Ipv4Addr> {
        let is_default = self.network.is_some() && self.index == FIRST_ETHERNET_INDEX;
        is_default.then(|| self.subnet() | Ipv4Addr::from_bits(1))
    }

    /// Its address of IPv6, with the length of the prefix.
    pub(super) fn ipv6(&self) -> Option<(Ipv6Addr, u8)> {
        Some((self.ipv6?, if self.is_loopback() { 128 } else { 64 }))
    }

    /// Its address in the version of IP that another address has.
    pub(super) fn address_like(&self, other: IpAddr) -> Option<IpAddr> {
        if other.is_ipv4() { Some(self.ipv4.into()) } else { self.ipv6.map(IpAddr::from) }
    }

    pub(crate) fn has(&self, address: IpAddr) -> bool {
        self.address_like(address) == Some(address)
    }

    fn reaches(&self, other: &Interface<'_>) -> bool {
        self.network.zip(other.network).is_none_or(|(own, other)| own == other)
    }
}

/// The loopback interface, and those that lead to other machines.
pub(crate) fn interfaces(world: &World, node: NodeId) -> impl Iterator<Item = Interface<'_>> {
    [LOOPBACK].into_iter().chain(ethernets(world, node))
}

pub(super) fn ethernets(world: &World, node: NodeId) -> impl Iterator<Item = Interface<'_>> {
    let machine = &world.config.machines[node.index()];
    let only = machine.attachments().is_empty().then(|| Interface::unattached(machine.address));
    let numbered = machine.attachments().iter().zip(FIRST_ETHERNET_INDEX..);
    let attached = numbered.map(|(attachment, index)| Interface::attached(attachment, index));
    attached.chain(only).filter(|_| !machine.is_isolated())
}

/// The machine that has an address, if it is in the reach of another.
pub(crate) fn route(world: &World, from: NodeId, address: IpAddr) -> Option<NodeId> {
    route_with_source(world, from, address).map(|(node, _)| node)
}

/// The same, with the address from which packets go there.
pub(super) fn route_with_source(
    world: &World,
    from: NodeId,
    address: IpAddr,
) -> Option<(NodeId, IpAddr)> {
    if address.is_loopback() || address.is_unspecified() {
        return Some((from, LOOPBACK.address_like(address)?));
    }
    let all = (0..world.config.machines.len() as u32).map(NodeId);
    [from].into_iter().chain(all).find_map(|node| {
        let target = ethernets(world, node).find(|it| it.has(address))?;
        let own = ethernets(world, from).find(|it| it.reaches(&target))?;
        Some((node, own.address_like(address)?))
    })
}
