//! Networks of containers, and the name server.

use std::net::Ipv4Addr;

use nix::errno::Errno;
use quorate_world::NodeId;
use simple_dns::rdata::RData;
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE};

use super::{Test, address};
use crate::container::{Attachment, Container};
use crate::kernel::config::{Config, MachineConfig};
use crate::kernel::ids::FileId;
use crate::kernel::net::{Envelope, Network, Protocol};
use crate::kernel::world::World;

const NAME_SERVER: &str = "127.0.0.11:53";
/// It is no container.
const PLAIN: NodeId = NodeId(0);
const PROXY: NodeId = NodeId(2);
/// It is on the network of the proxy, and on that of the databases.
const API: NodeId = NodeId(3);

fn application(databases: u8) -> Test {
    let mut config = Config::for_tests(1);
    let mut add = |service: &str, host: u8, networks: &[(&str, u8)]| {
        let networks = Vec::from_iter(networks.iter().map(|&(network, subnet)| Attachment {
            network: network.to_owned(),
            address: Ipv4Addr::new(172, 20, subnet, host),
            prefix: 20,
            names: vec![service.to_owned()],
        }));
        config.machines.push(MachineConfig {
            name: format!("{service}-{host}"),
            address: networks[0].address,
            container: Some(Container { networks, ..Container::default() }),
            ..config.machines[0].clone()
        });
    };
    add("proxy", 2, &[("front", 1)]);
    add("api", 3, &[("front", 1), ("back", 17)]);
    (0..databases).for_each(|number| add("db", 4 + number, &[("back", 17)]));
    Test { net: Network::new(config.machines.len(), Vec::new()), world: World::new(config) }
}

fn query(name: &str, kind: TYPE) -> Vec<u8> {
    let mut packet = Packet::new_query(7);
    packet.questions.push(Question::new(
        Name::new_unchecked(name),
        kind.into(),
        CLASS::IN.into(),
        false,
    ));
    packet.build_bytes_vec().unwrap()
}

impl Test {
    fn ask(&mut self, node: NodeId, query: Vec<u8>) -> Option<Vec<u8>> {
        let id = self.socket(node, Protocol::Udp, NAME_SERVER);
        let to = Ok(Some(address(NAME_SERVER)));
        self.net.send_datagram(&mut self.world, id, to, query, Envelope::default()).unwrap();
        let reply = self.net.peek(id, usize::MAX).map(|it| it.bytes);
        self.close(id);
        reply
    }

    /// The sorted answers, or else the code of the reply.
    fn look_up(&mut self, node: NodeId, name: &str, kind: TYPE) -> String {
        let bytes = self.ask(node, query(name, kind)).unwrap();
        let reply = Packet::parse(&bytes).unwrap();
        assert_eq!((reply.id(), reply.questions[0].qname.to_string()), (7, name.to_owned()));
        let mut answers = Vec::from_iter(reply.answers.iter().map(|it| match &it.rdata {
            RData::A(record) => Ipv4Addr::from(record.address).to_string(),
            RData::PTR(record) => record.0.to_string(),
            other => panic!("{other:?}"),
        }));
        answers.sort();
        if answers.is_empty() { format!("{:?}", reply.rcode()) } else { answers.join(" ") }
    }

    fn stream_to_name_server(&mut self) -> FileId {
        let id = self.socket(API, Protocol::Tcp, NAME_SERVER);
        assert_eq!(self.connect(id, NAME_SERVER), Err(Errno::EINPROGRESS));
        self.pass(0);
        assert_eq!(self.connect(id, NAME_SERVER), Ok(()));
        id
    }
}

#[test]
fn a_name_holds_on_its_networks_and_only_missing_hosts_are_noted() {
    let mut test = application(2);
    let cases = [
        (API, "dB", TYPE::A, "172.20.17.4 172.20.17.5"),
        (API, "db-5.back", TYPE::A, "172.20.17.5"),
        (API, "5.17.20.172.in-addr.arpa", TYPE::PTR, "db-5.back"),
        (API, "db", TYPE::AAAA, "NoError"),
        (API, "in-hosts-file", TYPE::AAAA, "NameError"),
        (API, "n0", TYPE::A, "10.0.0.1"),
        (API, "_grpc_config.db", TYPE::TXT, "NameError"),
        (NodeId(4), "api", TYPE::A, "172.20.17.3"),
        (PLAIN, "api", TYPE::A, "172.20.1.3"),
        (PLAIN, "api.back", TYPE::A, "172.20.17.3"),
        (PROXY, "5.17.20.172.in-addr.arpa", TYPE::PTR, "NameError"),
        (PROXY, "DB", TYPE::A, "NameError"),
        (PROXY, "_sip._udp.phone.test", TYPE::SRV, "NameError"),
    ];
    for (node, name, kind, expected) in cases {
        assert_eq!(test.look_up(node, name, kind), expected, "{name}");
    }
    assert_eq!(test.net.unknown_hosts, ["db", "phone.test"]);
}

#[test]
fn packets_leave_by_the_shared_network_or_not_at_all() {
    let mut test = application(1);
    let cases = [
        (API, "172.20.17.4:80", Errno::EINPROGRESS, "172.20.17.3"),
        (API, "172.20.1.2:80", Errno::EINPROGRESS, "172.20.1.3"),
        (API, "10.0.0.1:80", Errno::EINPROGRESS, "172.20.1.3"),
        (PLAIN, "172.20.17.3:80", Errno::EINPROGRESS, "10.0.0.1"),
        (PROXY, "172.20.17.3:80", Errno::ENETUNREACH, "0.0.0.0"),
    ];
    for (node, to, errno, source) in cases {
        let id = test.socket(node, Protocol::Tcp, to);
        assert_eq!(test.connect(id, to), Err(errno), "{to}");
        assert_eq!(test.net[id].endpoint().ip().to_string(), source);
    }
    assert_eq!(test.net.unknown_hosts, ["172.20.17.3:80"]);
}

#[test]
fn the_default_route_gives_a_source_and_leads_nowhere() {
    let mut test = application(1);
    let id = test.socket(PROXY, Protocol::Udp, NAME_SERVER);
    test.connect(id, "172.20.17.4:80").unwrap();
    assert_eq!(test.net[id].endpoint().ip().to_string(), "172.20.1.2");
    assert!(test.net.unknown_hosts.is_empty());
    let sent = test.net.send_datagram(&mut test.world, id, Ok(None), vec![1], Envelope::default());
    assert_eq!(sent, Err(Errno::ENETUNREACH));
    let table = test.net.proc_table(&test.world, API, "route").unwrap();
    assert!(table.contains("eth0\t00000000\t010014AC\t0003"), "{table}");
    assert!(table.contains("eth1\t001014AC\t00000000\t0001\t0\t0\t0\t00F0FFFF"), "{table}");
}

#[test]
fn a_long_answer_is_truncated_in_a_datagram_and_whole_over_tcp() {
    let mut test = application(40);
    let query = query("db", TYPE::A);
    let short = test.ask(API, query.clone()).unwrap();
    assert!(short.len() <= 512 && Packet::parse(&short).unwrap().has_flags(PacketFlag::TRUNCATION));
    let id = test.stream_to_name_server();
    let two = [&[0, query.len() as u8], &query[..]].concat().repeat(2);
    two.chunks(3).for_each(|part| test.net.send(&mut test.world, id, part, Envelope::default()));
    let replies = test.net.peek(id, usize::MAX).unwrap().bytes;
    for reply in replies.chunks(replies.len() / 2) {
        assert_eq!(Packet::parse(&reply[2..]).unwrap().answers.len(), 40);
    }
    test.net.shutdown(&mut test.world, id, nix::libc::SHUT_WR).unwrap();
    test.pass(0);
    assert_eq!(test.net.has_ended(id, true), Ok(true));
}

#[test]
fn a_damaged_query_gets_a_well_formed_reply_or_none() {
    let mut test = application(1);
    let whole = query("db.back", TYPE::A);
    for at in 0..whole.len() {
        let reply = test.ask(API, whole[..at].to_vec());
        let code = reply.map(|it| Packet::parse(&it).unwrap().rcode());
        assert_eq!(code, (at >= 12).then_some(RCODE::FormatError));
        for byte in 0..=u8::MAX {
            let mut damaged = whole.clone();
            damaged[at] = byte;
            assert!(test.ask(API, damaged).is_none_or(|it| Packet::parse(&it).is_ok()));
        }
    }
    assert!(test.net.unknown_hosts.iter().all(|name| !name.contains(char::is_control)));
    let id = test.stream_to_name_server();
    test.net.send(&mut test.world, id, &[0; 5], Envelope::default());
    assert_eq!(test.net[id].error, Some(Errno::ECONNRESET));
}
