//! What a machine's programs offer to others, and who asks for it after they have ended.

use std::path::{Component, Path};

use quorate_world::NodeId;

use super::Network;
use super::address::Address;
use super::socket::{Protocol, State};
use crate::kernel::ids::FileId;
use crate::kernel::notices::{Notice, Service};
use crate::kernel::world::World;

impl Service {
    /// Whether a caller of this address means it.
    fn is_at(&self, address: &Address) -> bool {
        match (self, address) {
            (Service::Public(port) | Service::Local(port), Address::Internet(to)) => {
                *port == to.port()
            }
            (Service::Path(own), Address::Path(to, _)) => may_be_same(own, to),
            (Service::Abstract(own), Address::Abstract(to)) => own == to,
            _ => false,
        }
    }
}

/// The file may be gone, and either path may be relative. So only their ends can be compared.
fn may_be_same(one: &Path, other: &Path) -> bool {
    let pairs = one.components().rev().zip(other.components().rev());
    let is_dots = |part: &Component<'_>| matches!(part, Component::CurDir | Component::ParentDir);
    pairs
        .take_while(|(one, other)| !is_dots(one) && !is_dots(other))
        .all(|(one, other)| one == other)
}

impl Network {
    /// What a file offers, if it is such a socket.
    pub(in crate::kernel) fn service(&self, id: FileId) -> Option<Service> {
        let socket = self.sockets.get(&id)?;
        let is_udp_server = socket.protocol == Protocol::Udp && socket.remote.is_none();
        if !socket.has_listened && socket.state != State::Listening && !is_udp_server {
            return None;
        }
        match socket.local.clone()? {
            Address::Internet(own) if socket.binding.keeps_port => match socket.is_public() {
                true => Some(Service::Public(own.port())),
                false => Some(Service::Local(own.port())),
            },
            Address::Path(path, _) => Some(Service::Path(path)),
            Address::Abstract(name) => Some(Service::Abstract(name)),
            Address::Internet(_) | Address::Netlink(_) => None,
        }
    }

    pub(in crate::kernel) fn services(&self, node: NodeId) -> impl Iterator<Item = Service> {
        let ports = &self.ports[node.index()];
        let sockets = ports.receivers.iter().map(|(_, id)| id).chain(&ports.unix);
        sockets.filter_map(|id| self.service(*id))
    }

    /// From now on the simulation learns of those who ask for these in vain.
    pub(in crate::kernel) fn abandon(&mut self, node: NodeId, services: &[Service]) {
        self.ports[node.index()].abandoned.extend(services.iter().cloned());
    }

    /// A caller has found nobody at an address of a machine.
    pub(crate) fn note_unserved(&self, world: &mut World, node: NodeId, address: &Address) {
        let meant = self.ports[node.index()].abandoned.iter().filter(|it| it.is_at(address));
        world.notices.extend(meant.cloned().map(|service| Notice::Unserved { node, service }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relative_path_may_name_the_socket_of_an_absolute_one() {
        let others =
            ["/run/db/socket", "db/socket", "./socket", "../db/socket", "/run/nscd/socket"];
        let are_same = others.map(|it| may_be_same("/run/db/socket".as_ref(), it.as_ref()));
        assert_eq!(are_same, [true, true, true, true, false]);
    }
}
