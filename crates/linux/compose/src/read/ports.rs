//! Reads `ports` and `expose`.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use super::reader::Reader;
use crate::model::{Port, Protocol, Published};
use crate::problem::Result;
use crate::tree::{Node, Value};

type Ports = RangeInclusive<u16>;

/// One item of such a list.
struct Mapping {
    address: Option<IpAddr>,
    published: Option<Ports>,
    targets: Ports,
    protocol: Protocol,
}

/// The container's ports, and those of them that the host has at a known number.
pub(super) fn read(reader: &mut Reader<'_>, items: &[Node]) -> Result<(Vec<Port>, Vec<Published>)> {
    let mut ports = BTreeSet::new();
    let mut all_published = Vec::new();
    for item in items {
        let Mapping { address, published, targets, protocol } = match item.value {
            Value::Map(_) => long_form(item)?,
            _ => item.parse(
                "ports up to 65535, as in `80`, `8080:80` or `53/udp`, or a mapping with `target`",
                short_form,
            )?,
        };
        let count = targets.len();
        reader.context.budget.spend(count * size_of::<Published>(), &item.place)?;
        if published.as_ref().is_some_and(|it| count > 1 && it.len() != count) {
            let what = "the host and the container have different numbers of ports here";
            return Err(item.place.problem(what, "give two ranges of the same length"));
        }
        // At 0, Docker chooses any free port.
        let published = published.filter(|it| *it.start() > 0);
        for (offset, number) in targets.enumerate() {
            let target = Port { number, protocol };
            ports.insert(target);
            let Some(range) = published.clone() else { continue };
            let own = range.start() + offset as u16;
            let numbers = if count == 1 { range } else { own..=own };
            all_published.push(Published { address, numbers, target });
        }
    }
    Ok((ports.into_iter().collect(), all_published))
}

fn long_form(item: &Node) -> Result<Mapping> {
    let published = |node: &Node| node.parse("a port up to 65535", optional_range);
    let host_ip = |node: &Node| node.parse("an address such as `127.0.0.1`", optional_address);
    let protocol = |node: &Node| node.parse("`tcp` or `udp`", protocol);
    Ok(Mapping {
        address: item.optional("host_ip", host_ip)?.flatten(),
        published: item.optional("published", published)?.flatten(),
        targets: item.required("target")?.parse("a port up to 65535", port_range)?,
        protocol: item.optional("protocol", protocol)?.unwrap_or(Protocol::Tcp),
    })
}

/// Reads `[[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]`.
fn short_form(text: &str) -> Option<Mapping> {
    let mut parts = text.rsplitn(3, ':');
    let target = parts.next()?;
    let (numbers, name) = target.split_once('/').unwrap_or((target, ""));
    let published = optional_range(parts.next().unwrap_or_default())?;
    let address = optional_address(parts.next().unwrap_or_default())?;
    Some(Mapping { address, published, targets: port_range(numbers)?, protocol: protocol(name)? })
}

fn optional_address(text: &str) -> Option<Option<IpAddr>> {
    if text.is_empty() { Some(None) } else { text.trim_matches(['[', ']']).parse().ok().map(Some) }
}

fn optional_range(text: &str) -> Option<Option<Ports>> {
    if text.is_empty() { Some(None) } else { port_range(text).map(Some) }
}

fn port_range(text: &str) -> Option<Ports> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some(first.parse().ok()?..=last.parse().ok()?).filter(|range| !range.is_empty())
}

fn protocol(name: &str) -> Option<Protocol> {
    match name.to_lowercase().as_str() {
        "" | "tcp" => Some(Protocol::Tcp),
        "udp" => Some(Protocol::Udp),
        "sctp" => Some(Protocol::Sctp),
        _ => None,
    }
}
