//! Each machine's interfaces and addresses, and the routes between them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use nix::libc::{IFF_BROADCAST, IFF_LOOPBACK, IFF_LOWER_UP, IFF_RUNNING, IFF_UP};
use quorate_engine::NodeId;

use crate::kernel::world::World;

/// A machine's address of IPv6 is this prefix, and its address of IPv4 in the last bits.
const IPV6_PREFIX: u128 = 0xfd00 << 112;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Interface {
    pub(crate) index: u32,
    pub(crate) name: &'static str,
    pub(crate) flags: i32,
    pub(crate) mtu: u32,
    pub(crate) hardware: [u8; 6],
    pub(crate) ipv4: Ipv4Addr,
    pub(crate) ipv6: Ipv6Addr,
}

impl Interface {
    pub(crate) fn is_loopback(&self) -> bool {
        self.flags & IFF_LOOPBACK != 0
    }

    /// Its addresses, each with the length of its prefix.
    pub(crate) fn addresses(&self) -> [(IpAddr, u8); 2] {
        [(self.ipv4.into(), 8), (self.ipv6.into(), if self.is_loopback() { 128 } else { 64 })]
    }

    /// Its address in the version of IP that another address has.
    pub(super) fn address_like(&self, other: IpAddr) -> IpAddr {
        self.addresses()[usize::from(other.is_ipv6())].0
    }
}

/// The loopback interface, and the one that leads to the other machines.
pub(crate) fn interfaces(world: &World, node: NodeId) -> [Interface; 2] {
    let ipv4 = world.config.machines[node.index()].address;
    let ([a, b, c, d], up) = (ipv4.octets(), IFF_UP | IFF_RUNNING | IFF_LOWER_UP);
    let loopback = Interface {
        index: 1,
        name: "lo",
        flags: up | IFF_LOOPBACK,
        mtu: 65_536,
        hardware: [0; 6],
        ipv4: Ipv4Addr::LOCALHOST,
        ipv6: Ipv6Addr::LOCALHOST,
    };
    let ethernet = Interface {
        index: 2,
        name: "eth0",
        flags: up | IFF_BROADCAST,
        mtu: 1500,
        hardware: [2, 0, a, b, c, d],
        ipv4,
        ipv6: (IPV6_PREFIX | u128::from(ipv4.to_bits())).into(),
    };
    [loopback, ethernet]
}

/// The machine that has an address, as seen from a machine.
pub(super) fn route(world: &World, from: NodeId, address: IpAddr) -> Option<NodeId> {
    if address.is_loopback() || address.is_unspecified() {
        return Some(from);
    }
    let mut nodes = (0..world.config.machines.len() as u32).map(NodeId);
    nodes.find(|node| interfaces(world, *node)[1].address_like(address) == address)
}
