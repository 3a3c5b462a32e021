mod names;

use nix::errno::Errno;
use nix::libc::{self, EPOLLHUP, EPOLLIN, EPOLLOUT, SOL_SOCKET};
use quorate_world::{Nanos, NodeId};

use super::{Address, Envelope, Family, Network, PIPE_BYTES, PassedFile, Protocol, State};
use crate::kernel::ids::FileId;
use crate::kernel::world::{KernelEvent, World};

const CLIENT: NodeId = NodeId(0);
const SERVER: NodeId = NodeId(1);
const IPV4: &str = "10.0.0.2:80";
const IPV6: &str = "[fd00::a00:2]:80";

struct Test {
    net: Network,
    world: World,
}

fn address(text: &str) -> Address {
    Address::Internet(text.parse().unwrap())
}

impl Test {
    fn new() -> Test {
        Test { net: Network::new(2, Vec::new()), world: World::for_tests() }
    }

    /// Delivers all that is due within some seconds.
    fn pass(&mut self, seconds: u64) {
        let end = self.world.now + Nanos::from_secs(seconds);
        while self.world.events.next_time().is_some_and(|next| next <= end)
            && let Some(KernelEvent::Network(event)) = self.world.next_event()
        {
            self.net.handle(&mut self.world, event);
        }
        self.world.now = end;
    }

    fn socket(&mut self, node: NodeId, protocol: Protocol, like: &str) -> FileId {
        let family = if like.starts_with('[') { Family::Ipv6 } else { Family::Ipv4 };
        self.net.add_socket(&mut self.world, node, family, protocol)
    }

    fn listener(&mut self, at: &str, options: &[(i32, i32)]) -> Result<FileId, Errno> {
        let id = self.socket(SERVER, Protocol::Tcp, at);
        for option in options {
            self.net.set_option(&mut self.world, id, *option, &[1, 0, 0, 0])?;
        }
        self.net.bind(&mut self.world, id, address(at))?;
        self.net.listen(&mut self.world, id, 1, [0; 3]).map(|()| id)
    }

    fn connect(&mut self, id: FileId, to: &str) -> Result<(), Errno> {
        self.net.connect(&mut self.world, id, Ok(Some(address(to))), [0; 3])
    }

    fn client(&mut self, to: &str) -> FileId {
        let id = self.socket(CLIENT, Protocol::Tcp, to);
        assert_eq!(self.connect(id, to), Err(Errno::EINPROGRESS));
        self.pass(1);
        id
    }

    /// The client's end, and the server's. The listener is gone.
    fn connection(&mut self, options: &[(i32, i32)]) -> (FileId, FileId) {
        let (listener, client) = (self.listener(IPV4, options).unwrap(), self.client(IPV4));
        let server = self.net.accept(listener).unwrap().unwrap();
        self.close(listener);
        (client, server)
    }

    fn send(&mut self, id: FileId, bytes: &[u8]) {
        self.net.send(&mut self.world, id, bytes, Envelope::default());
    }

    fn received(&self, id: FileId) -> Vec<u8> {
        self.net.peek(id, usize::MAX).map(|it| it.bytes).unwrap_or_default()
    }

    fn close(&mut self, id: FileId) {
        self.net.close(&mut self.world, id);
    }

    fn cut_power(&mut self, only_socket: FileId) {
        self.world.machines[SERVER.index()].has_power = false;
        self.close(only_socket);
        self.net.lose_power(&mut self.world, SERVER);
    }
}

#[test]
fn what_is_sent_before_a_close_arrives_in_order() {
    let mut test = Test::new();
    let (client, server) = test.connection(&[]);
    (0..200).for_each(|byte| test.send(client, &[byte; 100]));
    test.close(client);
    test.pass(1);
    assert_eq!(test.received(server), Vec::from_iter((0..200).flat_map(|byte| [byte; 100])));
    assert!(test.net[server].is_read_shut);
}

#[test]
fn a_socket_asks_again_if_a_reset_has_taken_the_answer_to_its_request() {
    let mut test = Test::new();
    let listener = test.listener(IPV4, &[]).unwrap();
    let client = test.socket(CLIENT, Protocol::Tcp, IPV4);
    assert_eq!(test.connect(client, IPV4), Err(Errno::EINPROGRESS));
    while test.net[client].peer.is_none()
        && let Some(KernelEvent::Network(event)) = test.world.next_event()
    {
        test.net.handle(&mut test.world, event);
    }
    assert_eq!(test.net.reset_connections(&mut test.world, SERVER), 1);
    test.pass(2);
    assert_eq!(test.net[client].state, State::Connected);
    test.send(client, b"again");
    test.pass(1);
    let ends = [(); 2].map(|()| test.net.accept(listener).unwrap().unwrap());
    assert_eq!(test.received(ends[1]), b"again");
}

#[test]
fn a_socket_that_was_refused_can_connect_again() {
    let mut test = Test::new();
    let client = test.client(IPV4);
    assert_eq!(test.connect(client, IPV4), Err(Errno::ECONNREFUSED));
    test.listener(IPV4, &[]).unwrap();
    assert_eq!(test.listener(IPV4, &[]), Err(Errno::EADDRINUSE));
    assert_eq!(test.connect(client, IPV4), Err(Errno::EINPROGRESS));
    test.pass(1);
    assert_eq!(test.connect(client, IPV4), Ok(()));
}

#[test]
fn a_close_with_unread_bytes_resets_the_connection_behind_the_bytes_that_have_left() {
    let mut test = Test::new();
    let (client, server) = test.connection(&[]);
    test.send(client, b"unread");
    test.pass(1);
    test.send(server, b"answer");
    test.close(server);
    test.pass(1);
    assert_eq!(test.received(client), b"answer");
    assert_eq!(test.net[client].error, Some(Errno::ECONNRESET));
}

#[test]
fn a_machine_without_power_is_noticed_only_by_sending() {
    let mut test = Test::new();
    let (client, server) = test.connection(&[]);
    test.cut_power(server);
    test.pass(1000);
    assert_eq!(test.net.readiness(client), EPOLLOUT);
    test.send(client, b"anybody?");
    test.pass(1000);
    assert_eq!(test.net[client].error, Some(Errno::ETIMEDOUT));
}

#[test]
fn a_loss_of_power_keeps_the_packets_that_have_left_and_frees_the_ports() {
    let mut test = Test::new();
    let (client, server) = test.connection(&[]);
    test.send(server, b"answer");
    test.cut_power(server);
    test.listener(IPV4, &[]).unwrap();
    test.pass(1);
    assert_eq!(test.received(client), b"answer");
    assert!(!test.net[client].is_read_shut && !test.net.sockets.contains_key(&server));
}

#[test]
fn the_end_that_closes_first_keeps_its_port_for_a_minute() {
    let reuse = [(SOL_SOCKET, libc::SO_REUSEADDR)];
    for (old, new, is_kept) in
        [(&[][..], &reuse[..], true), (&reuse, &[], true), (&reuse, &reuse, false)]
    {
        let mut test = Test::new();
        let (client, server) = test.connection(old);
        for end in [server, client] {
            test.close(end);
            test.pass(29);
        }
        assert_eq!(test.listener(IPV4, new).is_err(), is_kept);
        test.pass(3);
        assert_eq!(test.listener(IPV4, new).is_ok(), is_kept);
    }
}

#[test]
fn a_full_backlog_lets_a_client_wait_until_it_has_space() {
    let mut test = Test::new();
    let listener = test.listener(IPV4, &[]).unwrap();
    let clients = [(); 3].map(|()| test.client(IPV4));
    let states = [State::Connected, State::Connected, State::Connecting];
    assert_eq!(clients.map(|id| test.net[id].state), states);
    test.net.accept(listener).unwrap();
    test.pass(4);
    assert_eq!(test.net[clients[2]].state, State::Connected);
}

#[test]
fn listeners_that_share_a_port_share_its_connections() {
    let (mut test, shares) = (Test::new(), [(SOL_SOCKET, libc::SO_REUSEPORT)]);
    let listeners = [(); 2].map(|()| test.listener(IPV4, &shares).unwrap());
    assert_eq!(test.listener(IPV4, &[]), Err(Errno::EADDRINUSE));
    (0..20).for_each(|_| _ = test.client(IPV4));
    assert_eq!(listeners.map(|id| test.net.readiness(id)), [EPOLLIN; 2]);
}

#[test]
fn a_listener_of_ipv6_takes_ipv4_too_unless_it_says_otherwise() {
    for options in [&[][..], &[(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY)]] {
        let mut test = Test::new();
        test.listener("[::]:80", options).unwrap();
        let clients = [IPV6, IPV4].map(|to| test.client(to));
        assert_eq!(
            clients.map(|id| test.net[id].state == State::Connected),
            [true, options.is_empty()]
        );
        assert_eq!(test.listener("0.0.0.0:80", &[]).is_err(), options.is_empty());
    }
}

#[test]
fn a_full_pipe_tells_its_writer_of_new_space() {
    let mut test = Test::new();
    let [reader, writer] = test.net.add_pipe(&mut test.world, CLIENT);
    test.send(writer, &[0; PIPE_BYTES]);
    assert_eq!(
        (test.net.readiness(writer), test.net.next_notification()),
        (0, Some((reader, EPOLLIN)))
    );
    test.net.consume(&mut test.world, reader, PIPE_BYTES);
    assert_eq!(test.net.next_notification(), Some((writer, EPOLLOUT)));
    test.close(writer);
    assert_eq!(test.net.readiness(reader), EPOLLHUP);
}

#[test]
fn unread_datagrams_hold_up_their_sender_and_their_descriptors() {
    let Test { net, world } = &mut Test::new();
    let [sender, receiver] = net.pair(world, CLIENT, Protocol::UnixDatagram, [0; 3]);
    let envelope =
        Envelope { files: vec![PassedFile::Simulated(FileId(99))], ..Envelope::default() };
    let send = || net.send_datagram(world, sender, Ok(None), vec![0; 50_000], envelope.clone());
    assert_eq!(std::iter::repeat_with(send).position(|it| it == Err(Errno::EAGAIN)), Some(5));
    assert_eq!((net.readiness(sender), net.next_released()), (0, None));
    net.close(world, receiver);
    assert_eq!((net.readiness(sender), net.released.len()), (EPOLLOUT, 5));
}

#[test]
fn a_connected_datagram_socket_learns_that_nobody_listens() {
    let mut test = Test::new();
    let id = test.socket(CLIENT, Protocol::Udp, IPV4);
    test.connect(id, IPV4).unwrap();
    test.net.send_datagram(&mut test.world, id, Ok(None), vec![1], Envelope::default()).unwrap();
    test.pass(1);
    assert_eq!(test.net[id].error, Some(Errno::ECONNREFUSED));
}

#[test]
fn netlink_lists_the_addresses_of_the_machine() {
    let Test { net, world } = &mut Test::new();
    let id = net.add_socket(world, SERVER, Family::Netlink, Protocol::Netlink);
    let request = [20, u32::from(libc::RTM_GETADDR) | 0x301 << 16, 7, 0, libc::AF_INET as u32];
    let request = request.map(u32::to_le_bytes).concat();
    net.send_datagram(world, id, Ok(None), request, Envelope::default()).unwrap();
    let list = net.peek(id, 4096).unwrap().bytes;
    for part in [&[127, 0, 0, 1], &[10, 0, 0, 2], b"eth0"] {
        assert!(list.windows(4).any(|it| it == part), "{list:?}");
    }
    net.consume(world, id, list.len());
    assert_eq!(net.peek(id, 4096).unwrap().bytes[4], libc::NLMSG_DONE as u8);
}

#[test]
fn a_socket_that_was_connected_never_listens() {
    let mut test = Test::new();
    let (client, server) = test.connection(&[]);
    for id in [client, server] {
        test.net.disconnect(&mut test.world, id);
        assert_eq!(test.net.listen(&mut test.world, id, 1, [0; 3]), Err(Errno::EINVAL));
    }
}
