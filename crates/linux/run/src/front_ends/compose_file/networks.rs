//! Gives each container its addresses and its names.
//!
//! A container has an interface for each of its networks, from `eth0` on. Its service's name, its
//! `container_name`, its `hostname` and its aliases resolve to its address on the first network
//! that it shares with the caller. They do so in any case of letters, and also as `NAME.NETWORK`. A
//! service with replicas resolves to those that run, in an order that depends on the seed.
//!
//! The names are unknown while a container is down, and while its first start waits for a health
//! check or a job. The further waits that quorate adds to the order of starts hide no name.
//!
//! # Limits
//!
//! - A container keeps its addresses, where Docker may give it others at a restart.
//! - While it is stopped, its addresses and its published ports refuse connections. In Docker
//!   nothing answers at the address, and the proxy of a port may accept a connection and then close
//!   it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use quorate_compose::{Cidr, NetworkMode, Problem, Project, Service, ServiceNetwork, Subnet};
use quorate_linux::container::Attachment;

/// Docker takes networks of this size from 172.18.0.0 on.
const FIRST_SUBNET: Cidr = Cidr { address: Ipv4Addr::new(172, 18, 0, 0), prefix: 16 };
/// The machines that are no services have their addresses here.
const OTHER_MACHINES: Cidr = Cidr { address: Ipv4Addr::new(10, 0, 1, 0), prefix: 28 };

pub(super) struct Networks<'a> {
    project: &'a Project,
    /// By Docker's names of the networks.
    subnets: BTreeMap<String, Vec<Subnet>>,
    taken: BTreeSet<Ipv4Addr>,
}

fn size(range: Cidr) -> u64 {
    1 << (Ipv4Addr::BITS - u32::from(range.prefix))
}

fn contains(range: Cidr, address: Ipv4Addr) -> bool {
    u64::from(address.to_bits().wrapping_sub(range.address.to_bits())) < size(range)
}

fn nth(range: Cidr, offset: u64) -> Ipv4Addr {
    Ipv4Addr::from_bits(range.address.to_bits().wrapping_add(offset as u32))
}

impl<'a> Networks<'a> {
    pub(super) fn of(project: &'a Project) -> Networks<'a> {
        let declared = project.networks.values().filter(|network| !network.subnets.is_empty());
        let attached = project.services.iter().flat_map(|service| &service.networks);
        Networks {
            project,
            subnets: declared.map(|it| (it.name.clone(), it.subnets.clone())).collect(),
            taken: attached.filter_map(|it| it.ipv4_address).collect(),
        }
    }

    /// Keeps the subnets of an older version's containers, and gives nobody else their addresses.
    pub(super) fn reserve<'b>(&mut self, attachments: impl Iterator<Item = &'b Attachment>) {
        for &Attachment { ref network, address, prefix, .. } in attachments {
            let offset = u64::from(address.to_bits()) % size(Cidr { address, prefix });
            let first = Ipv4Addr::from_bits(address.to_bits() - offset as u32);
            let subnet =
                Subnet { subnet: Cidr { address: first, prefix }, ip_range: None, gateway: None };
            self.subnets.entry(network.clone()).or_insert_with(|| vec![subnet]);
            self.taken.insert(address);
        }
    }

    /// `own_names` are those of one container, which has the service's names too.
    pub(super) fn attach(
        &mut self,
        service: &Service,
        own_names: &[String],
    ) -> Result<Vec<Attachment>, Problem> {
        let links = self.project.services.iter().flat_map(|other| &other.links);
        let mut names = own_names.to_vec();
        names.push(service.name.clone());
        names.extend(links.filter(|it| it.service == service.name).map(|it| it.alias.clone()));
        let plain = ServiceNetwork::default();
        let wanted = match &service.network_mode {
            None => {
                let name = |it: &ServiceNetwork| self.project.networks[&it.network].name.clone();
                service.networks.iter().map(|it| (name(it), it)).collect()
            }
            Some(NetworkMode::Bridge) => vec![("bridge".to_owned(), &plain)],
            // Each machine needs an address, even if none of its interfaces has it.
            Some(NetworkMode::None) => vec![(format!("none-{}", own_names[0]), &plain)],
            Some(NetworkMode::Host | NetworkMode::Service(_)) => {
                return Err(service.place_of("network_mode").problem(
                    "this `network_mode` is not simulated: each container has a network stack of its own",
                    "remove the key, and let the services use each other's names",
                ));
            }
        };
        let attachment = |(network, settings): (String, &ServiceNetwork)| {
            let (address, prefix) =
                self.address_on(&network, settings.ipv4_address).ok_or_else(|| {
                    let place =
                        service.place_of(&format!("networks.{}.ipv4_address", settings.network));
                    let what = match settings.ipv4_address {
                        Some(address) => {
                            format!("no subnet of {network} has the `ipv4_address` {address}")
                        }
                        None => format!("{network} has no free address"),
                    };
                    place.problem(what, "correct `ipam.config.subnet` of the network")
                })?;
            let mut names = [&names[..], &settings.aliases].concat();
            let mut seen = BTreeSet::new();
            names.retain(|name| seen.insert(name.clone()));
            Ok(Attachment { network, address, prefix, names })
        };
        wanted.into_iter().map(attachment).collect()
    }

    /// An address with the prefix of its subnet.
    fn address_on(&mut self, network: &str, fixed: Option<Ipv4Addr>) -> Option<(Ipv4Addr, u8)> {
        if !self.subnets.contains_key(network) {
            // An external network has its subnet elsewhere.
            let around = |address: Ipv4Addr| Cidr {
                address: address & Ipv4Addr::new(255, 255, 0, 0),
                ..FIRST_SUBNET
            };
            let attached = self.project.services.iter().flat_map(|service| &service.networks);
            let mut on_it =
                attached.filter(|it| self.project.networks[&it.network].name == network);
            let subnet =
                on_it.find_map(|it| it.ipv4_address).map(around).or_else(|| self.free_subnet())?;
            self.subnets
                .insert(network.to_owned(), vec![Subnet { subnet, ip_range: None, gateway: None }]);
        }
        let found = self.subnets[network].iter().find_map(|it| {
            let address = fixed.or_else(|| self.free_address(it))?;
            contains(it.subnet, address).then_some((address, it.subnet.prefix))
        })?;
        self.taken.insert(found.0);
        Some(found)
    }

    fn free_subnet(&self) -> Option<Cidr> {
        let used = Vec::from_iter(self.subnets.values().flatten().map(|it| it.subnet));
        let starts =
            (0..1 << FIRST_SUBNET.prefix).map(|it| nth(FIRST_SUBNET, it * size(FIRST_SUBNET)));
        starts.map(|address| Cidr { address, ..FIRST_SUBNET }).find(|new| {
            !used.iter().any(|old| contains(*old, new.address) || contains(*new, old.address))
        })
    }

    fn free_address(&self, &Subnet { subnet, ip_range, gateway }: &Subnet) -> Option<Ipv4Addr> {
        let reserved =
            [subnet.address, gateway.unwrap_or(nth(subnet, 1)), nth(subnet, size(subnet) - 1)];
        let range = ip_range.unwrap_or(subnet);
        (0..size(range)).map(|offset| nth(range, offset)).find(|it| {
            !reserved.contains(it) && !self.taken.contains(it) && !contains(OTHER_MACHINES, *it)
        })
    }
}
