//! Reads networks, and a service's names, addresses and ports.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

use super::ports;
use super::reader::{Reader, variables_at};
use crate::model::{Cidr, Link, Network, NetworkMode, Service, ServiceNetwork, Subnet};
use crate::problem::Result;
use crate::tree::Node;

/// The network of services that name none. It needs no definition.
const DEFAULT: &str = "default";

/// The networks that the services are on.
pub(crate) fn networks(
    reader: &mut Reader<'_>,
    services: &[Service],
) -> Result<BTreeMap<String, Network>> {
    let mut networks = BTreeMap::new();
    for service in services {
        for ServiceNetwork { network: key, .. } in &service.networks {
            if !networks.contains_key(key) {
                networks.insert(key.clone(), network(reader, key, service)?);
            }
        }
    }
    Ok(networks)
}

fn network(reader: &mut Reader<'_>, key: &str, user: &Service) -> Result<Network> {
    let place = user.place_of(&format!("networks.{key}"));
    if key == DEFAULT && reader.root.at("networks.default").is_none() {
        return Ok(Network {
            name: format!("{}_{key}", reader.project),
            subnets: Vec::new(),
            place,
        });
    }
    let definition = reader.resource("networks", key, &place)?;
    let mut subnets = Vec::new();
    for pool in definition.node.items_at("ipam.config")? {
        let subnet = pool.required("subnet")?;
        if subnet.text()?.contains(':') {
            let what = "a `subnet` of IPv6 is not simulated";
            reader.context.warn(&subnet.place, what, "containers reach each other only by IPv4");
            continue;
        }
        subnets.push(Subnet {
            subnet: cidr(subnet)?,
            ip_range: pool.optional("ip_range", cidr)?,
            gateway: address_at(pool, "gateway")?,
        });
    }
    Ok(Network { name: reader.real_name(definition)?, subnets, place: definition.place.clone() })
}

fn cidr(node: &Node) -> Result<Cidr> {
    node.parse("a range of addresses such as `10.5.0.0/24`", |text| {
        let (address, prefix) = text.split_once('/')?;
        let prefix: u8 = prefix.parse().ok().filter(|prefix| (1..=32).contains(prefix))?;
        let mask = Ipv4Addr::from(u32::MAX << (32 - prefix));
        Some(Cidr { address: address.parse::<Ipv4Addr>().ok()? & mask, prefix })
    })
}

fn address_at(node: &Node, key: &str) -> Result<Option<Ipv4Addr>> {
    if node.text_at(key)?.is_none() {
        return Ok(None);
    }
    node.optional(key, |node| node.parse("an address such as `10.5.0.2`", |text| text.parse().ok()))
}

pub(super) fn read(reader: &mut Reader<'_>, node: &Node, service: &mut Service) -> Result<()> {
    service.hostname = node.text_at("hostname")?;
    service.domainname = node.text_at("domainname")?;
    service.network_mode = node.optional("network_mode", mode)?.flatten();
    service.networks = attachments(node)?;
    match (&service.network_mode, service.networks.is_empty()) {
        (None, true) => service
            .networks
            .push(ServiceNetwork { network: DEFAULT.to_owned(), ..ServiceNetwork::default() }),
        (Some(_), false) => {
            let what = "`network_mode` and `networks` exclude each other";
            return Err(service.place_of("network_mode").problem(what, "remove one"));
        }
        _ => {}
    }
    for link in node.texts_at("links")? {
        let (other, alias) = link.split_once(':').unwrap_or((&link, &link));
        service.links.push(Link { service: other.to_owned(), alias: alias.to_owned() });
    }
    service.extra_hosts = extra_hosts(reader, node.items_at("extra_hosts")?)?;
    (service.ports, service.published) = ports::read(reader, node.items_at("ports")?)?;
    (service.expose, _) = ports::read(reader, node.items_at("expose")?)?;
    service.sysctls = variables_at(node, "sysctls")?;
    Ok(())
}

fn mode(node: &Node) -> Result<Option<NetworkMode>> {
    let text = node.text()?;
    Ok(Some(match text.split_once(':').unwrap_or((&text, "")) {
        ("", "") => return Ok(None),
        ("none", "") => NetworkMode::None,
        ("host", "") => NetworkMode::Host,
        ("bridge" | "default", "") => NetworkMode::Bridge,
        ("service", name) => NetworkMode::Service(name.to_owned()),
        _ => {
            let what = format!("`network_mode: {text}` is not simulated");
            return Err(node.place.problem(what, "put the service on `networks` of the project"));
        }
    }))
}

fn attachments(service: &Node) -> Result<Vec<ServiceNetwork>> {
    let mut ordered = BTreeMap::new();
    for entry in service.entries_at("networks")? {
        let number = |node: &Node| node.parse("a whole number", |text| text.parse::<i64>().ok());
        let priority = entry.node.optional("priority", number)?.unwrap_or(0);
        let attachment = ServiceNetwork {
            network: entry.key.clone(),
            aliases: entry.node.texts_at("aliases")?,
            ipv4_address: address_at(&entry.node, "ipv4_address")?,
        };
        ordered.insert((Reverse(priority), &entry.key), attachment);
    }
    Ok(ordered.into_values().collect())
}

fn extra_hosts(reader: &mut Reader<'_>, items: &[Node]) -> Result<BTreeMap<String, Ipv4Addr>> {
    let mut hosts = BTreeMap::new();
    for item in items {
        let text = item.text()?;
        let malformed = || item.expected("a name and an address, such as `db=10.5.0.2`");
        let parts = text.split_once('=').or(text.split_once(':'));
        let (name, addresses) = parts.filter(|(name, _)| !name.is_empty()).ok_or_else(malformed)?;
        for address in addresses.split(',').map(|address| address.trim_matches(['[', ']'])) {
            let instead = match address.parse() {
                Ok(address) if *hosts.entry(name.to_owned()).or_insert(address) == address => {
                    continue;
                }
                Ok(_) => "the name has only its first address",
                Err(_) if address == "host-gateway" => "no container can reach the host",
                Err(_) if address.parse::<Ipv6Addr>().is_ok() => {
                    "names have only addresses of IPv4"
                }
                Err(_) => return Err(malformed()),
            };
            let what = format!("`{name}={address}` of `extra_hosts` is not simulated");
            reader.context.warn(&item.place, what, instead);
        }
    }
    Ok(hosts)
}
