use std::net::SocketAddrV4;

use nix::errno::Errno;
use nix::libc::{self, EPOLLHUP, EPOLLIN, EPOLLOUT};
use quorate_engine::NodeId;

use super::{Address, Network, PIPE_BYTES, Protocol, State};
use crate::kernel::ids::FileId;
use crate::kernel::world::{Event, World};

const CLIENT: NodeId = NodeId(0);
const SERVER: NodeId = NodeId(1);

fn started() -> (Network, World) {
    (Network::new(2), World::for_tests())
}

fn server_address() -> Address {
    Address::Internet(SocketAddrV4::new([10, 0, 0, 2].into(), 80))
}

/// Delivers all that is under way.
fn settle(net: &mut Network, world: &mut World) {
    while let Some(Event::Network(event)) = world.next_event() {
        net.handle(world, event);
    }
}

fn listener(net: &mut Network, world: &mut World) -> Result<FileId, Errno> {
    let id = net.add_socket(world, SERVER, Protocol::Tcp);
    net.bind(world, id, server_address())?;
    net.listen(world, id).map(|()| id)
}

fn client(net: &mut Network, world: &mut World) -> FileId {
    let id = net.add_socket(world, CLIENT, Protocol::Tcp);
    net.connect(world, id, server_address()).unwrap();
    settle(net, world);
    id
}

/// The client's end, and the server's.
fn connection(net: &mut Network, world: &mut World) -> (FileId, FileId) {
    let listener = listener(net, world).unwrap();
    let client = client(net, world);
    (client, net[listener].accept().unwrap())
}

#[test]
fn what_is_sent_before_a_close_arrives_in_order() {
    let (net, world) = &mut started();
    let (client, server) = connection(net, world);
    (0..200).for_each(|byte| net.send(world, client, &[byte; 100]));
    net.close(world, client);
    settle(net, world);
    assert_eq!(net[server].received(), Vec::from_iter((0..200).flat_map(|byte| [byte; 100])));
    assert!(net[server].is_read_shut);
}

#[test]
fn a_port_without_a_listener_refuses_and_one_with_a_listener_is_in_use() {
    let (net, world) = &mut started();
    let client = client(net, world);
    assert_eq!((net[client].state, net[client].error), (State::Broken, Some(Errno::ECONNREFUSED)));
    listener(net, world).unwrap();
    assert_eq!(listener(net, world), Err(Errno::EADDRINUSE));
}

#[test]
fn a_close_with_unread_bytes_resets_the_connection() {
    let (net, world) = &mut started();
    let (client, server) = connection(net, world);
    net.send(world, client, b"unread");
    settle(net, world);
    net.close(world, server);
    settle(net, world);
    assert_eq!(net[client].error, Some(Errno::ECONNRESET));
}

#[test]
fn a_machine_without_power_is_noticed_only_by_sending() {
    let (net, world) = &mut started();
    let (client, server) = connection(net, world);
    world.machines[SERVER.index()].has_power = false;
    net.close(world, server);
    net.lose_power(SERVER);
    settle(net, world);
    assert_eq!(net.readiness(client), EPOLLOUT);
    net.send(world, client, b"anybody?");
    settle(net, world);
    assert_eq!(net[client].error, Some(Errno::ETIMEDOUT));
}

#[test]
fn a_loss_of_power_keeps_the_packets_that_have_left() {
    let (net, world) = &mut started();
    let (client, server) = connection(net, world);
    net.send(world, server, b"answer");
    world.machines[SERVER.index()].has_power = false;
    net.close(world, server);
    net.lose_power(SERVER);
    settle(net, world);
    assert_eq!(net[client].received(), b"answer");
    assert!(!net[client].is_read_shut && !net.sockets.contains_key(&server));
}

#[test]
fn a_full_pipe_tells_its_writer_of_new_space() {
    let (net, world) = &mut started();
    let [reader, writer] = net.pair(world, CLIENT, Protocol::PIPE);
    net.send(world, writer, &[0; PIPE_BYTES]);
    assert_eq!((net.readiness(writer), net.next_notification()), (0, Some((reader, EPOLLIN))));
    net.consume(world, reader, PIPE_BYTES);
    assert_eq!(net.next_notification(), Some((writer, EPOLLOUT)));
    net.close(world, writer);
    assert_eq!(net.readiness(reader), EPOLLHUP);
}

#[test]
fn a_connected_datagram_socket_learns_that_nobody_listens() {
    let (net, world) = &mut started();
    let id = net.add_socket(world, CLIENT, Protocol::Udp);
    net.connect(world, id, server_address()).unwrap();
    net.send_datagram(world, id, net.default_destination(id), b"hello".to_vec()).unwrap();
    settle(net, world);
    let error = net[id].option(libc::SOL_SOCKET, libc::SO_ERROR, 4);
    assert_eq!(error, libc::ECONNREFUSED.to_le_bytes());
}
