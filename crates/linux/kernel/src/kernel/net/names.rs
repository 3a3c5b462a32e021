//! Which names a machine can look up, and the files that tell its resolver how.
//!
//! The names on a network, and that of a group, follow the [`NameStatus`] of their machines. A machine
//! that is on no such network always has its own name, as one in `/etc/hosts` does.

use std::net::Ipv4Addr;

use quorate_world::NodeId;

use super::interfaces::{ethernets, route};
use crate::container::Attachment;
use crate::kernel::config::{Config, MachineConfig};
use crate::kernel::world::{NameStatus, World};

/// Where Docker has its name server.
pub(super) const NAME_SERVER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 11);

const MACHINE_HOSTS: &str = "127.0.0.1 localhost\n::1 ip6-localhost\n";
const CONTAINER_HOSTS: &str = "127.0.0.1\tlocalhost\n\
    ::1\tlocalhost ip6-localhost ip6-loopback\n\
    fe00::0\tip6-localnet\n\
    ff00::0\tip6-mcastprefix\n\
    ff02::1\tip6-allnodes\n\
    ff02::2\tip6-allrouters\n";

/// The paths and texts of the files about a machine's name and those of others.
pub(crate) fn name_files(config: &Config, node: NodeId) -> [(&'static str, String); 3] {
    let machine = &config.machines[node.index()];
    [
        ("/etc/hostname", format!("{}\n", machine.hostname())),
        ("/etc/hosts", hosts_file(config, machine)),
        ("/etc/resolv.conf", resolver_file(machine)),
    ]
}

fn hosts_file(config: &Config, machine: &MachineConfig) -> String {
    let mut lines = Vec::new();
    if let Some(container) = &machine.container {
        lines.push(CONTAINER_HOSTS.to_owned());
        lines.extend(container.extra_hosts.iter().map(|(name, ip)| format!("{ip}\t{name}\n")));
        let domain = container.domainname.as_ref().map(|it| format!(".{it}")).unwrap_or_default();
        let name = format!("{}{domain}", machine.hostname());
        let short = name.split_once('.').map(|(first, _)| format!(" {first}")).unwrap_or_default();
        let others = container.networks.iter().skip(1).map(|it| it.address);
        let addresses =
            [machine.address].into_iter().chain(others).filter(|_| !container.is_isolated);
        lines.extend(addresses.map(|ip| format!("{ip}\t{name}{short}\n")));
    } else {
        lines.push(MACHINE_HOSTS.to_owned());
        // The names on networks may stand for several addresses, and are left to the name server.
        let unattached = config.machines.iter().filter(|it| it.attachments().is_empty());
        lines.extend(unattached.map(|it| format!("{} {}\n", it.address, it.name)));
    }
    lines.concat()
}

fn resolver_file(machine: &MachineConfig) -> String {
    if machine.is_isolated() {
        return "nameserver 127.0.0.1\n".to_owned();
    }
    // Resolvers would otherwise try each unknown name again in the domain of the machine's own.
    let search = if machine.hostname().contains('.') { "search .\n" } else { "" };
    format!("nameserver {NAME_SERVER}\n{search}options ndots:0\n")
}

/// One address of each machine that has a name now.
pub(crate) fn addresses_of(world: &World, asker: NodeId, name: &str) -> Vec<Ipv4Addr> {
    addresses_among(world, asker, name, NameStatus::Registered)
}

/// Why a name that has no address now has one at other times, if it does.
pub(crate) fn reason_for_absence(world: &World, asker: NodeId, name: &str) -> Option<NameStatus> {
    let mut reasons = [NameStatus::Stopped, NameStatus::NotStarted].into_iter();
    reasons.find(|status| !addresses_among(world, asker, name, *status).is_empty())
}

/// As in Docker, only the first of the asker's networks counts that knows the name.
fn addresses_among(world: &World, asker: NodeId, name: &str, status: NameStatus) -> Vec<Ipv4Addr> {
    if name.eq_ignore_ascii_case("localhost") {
        return vec![Ipv4Addr::LOCALHOST];
    }
    let all = &world.config.machines;
    let machines =
        (0..).map(NodeId).zip(all).filter(|(id, _)| status_for(world, asker, *id) == status);
    let machines = machines.map(|(_, machine)| machine);
    let on_networks = ethernets(world, asker).map(|own| {
        Vec::from_iter(machines.clone().filter_map(|it| address_on(own.network, it, name)))
    });
    let named = all.iter().filter(|it| it.attachments().is_empty() && is_called(it, name));
    let named = Vec::from_iter(named.map(|it| it.address));
    let members = machines.clone().filter(|it| is_in_group(it, name));
    let members = Vec::from_iter(members.map(|it| it.address));
    on_networks.chain([named, members]).find(|addresses| !addresses.is_empty()).unwrap_or_default()
}

/// A machine that asks is there, even if only for a command of quorate's.
fn status_for(world: &World, asker: NodeId, node: NodeId) -> NameStatus {
    if node == asker { NameStatus::Registered } else { world.machines[node.index()].name_status }
}

/// The address for which a machine has a name, on this network or else on any.
fn address_on(network: Option<&str>, machine: &MachineConfig, name: &str) -> Option<Ipv4Addr> {
    let attachments = machine.attachments().iter().filter(|_| !machine.is_isolated());
    let mut visible = attachments.filter(|it| network.is_none_or(|own| own == it.network));
    visible.find(|it| is_called_at(machine, it, name)).map(|it| it.address)
}

fn is_in_group(machine: &MachineConfig, name: &str) -> bool {
    machine.attachments().is_empty()
        && machine.group.as_ref().is_some_and(|group| group.eq_ignore_ascii_case(name))
}

fn is_called(machine: &MachineConfig, name: &str) -> bool {
    [&machine.name, machine.hostname()].iter().any(|own| own.eq_ignore_ascii_case(name))
}

/// Each name on a network also holds with a dot and the network's name behind it.
fn is_called_at(machine: &MachineConfig, attachment: &Attachment, name: &str) -> bool {
    let is_own = |name: &str| {
        is_called(machine, name) || attachment.names.iter().any(|it| it.eq_ignore_ascii_case(name))
    };
    let mut splits = name.match_indices('.').map(|(at, _)| (&name[..at], &name[at + 1..]));
    is_own(name)
        || splits.any(|(host, rest)| rest.eq_ignore_ascii_case(&attachment.network) && is_own(host))
}

/// The name that leads back to an address.
pub(super) fn name_of(world: &World, asker: NodeId, address: Ipv4Addr) -> Option<String> {
    if address == Ipv4Addr::LOCALHOST {
        return Some("localhost".to_owned());
    }
    let node = route(world, asker, address.into())?;
    let interface = ethernets(world, node).find(|it| it.ipv4 == address)?;
    let name = &world.config.machines[node.index()].name;
    let Some(network) = interface.network else { return Some(name.clone()) };
    (status_for(world, asker, node) == NameStatus::Registered).then(|| format!("{name}.{network}"))
}
