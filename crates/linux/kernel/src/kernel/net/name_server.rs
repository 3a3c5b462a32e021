//! The name server that each machine has, over UDP and TCP.
//!
//! It answers within the call that asks, and no fault strikes it. It holds no port, so a program can
//! still listen at port 53 of all addresses, as in Docker.

use std::net::{Ipv4Addr, SocketAddr};

use nix::errno::Errno;
use nix::libc;
use quorate_world::NodeId;
use quorate_world::trace::Kind;
use simple_dns::rdata::{PTR, RData};
use simple_dns::{CLASS, Name, OPCODE, Packet, PacketFlag, RCODE, ResourceRecord, TYPE};

use super::Network;
use super::address::Address;
use super::names::{NAME_SERVER, addresses_of, name_of, reason_for_absence};
use super::queue::{Envelope, IpHeader, Message};
use super::socket::{Payload, Socket};
use crate::kernel::ids::FileId;
use crate::kernel::world::{NameStatus, World};

const ENDPOINT: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(NAME_SERVER), 53);
/// Docker's.
const TTL_SECONDS: u32 = 600;
/// RFC 1035's limit for UDP. A resolver asks again over TCP for a longer answer.
const MAX_DATAGRAM_BYTES: usize = 512;
/// Where a header counts the records that follow the questions.
const RECORD_COUNTS: std::ops::Range<usize> = 6..12;

pub(super) fn is_name_server(world: &World, asker: NodeId, address: SocketAddr) -> bool {
    address == ENDPOINT && !world.config.machines[asker.index()].is_isolated()
}

impl Socket {
    pub(super) fn asks_name_server(&self, world: &World) -> bool {
        self.remote()
            .and_then(Address::internet)
            .is_some_and(|it| is_name_server(world, self.node, it))
    }
}

impl Network {
    pub(super) fn answer_datagram(
        &mut self,
        world: &mut World,
        id: FileId,
        from: SocketAddr,
        query: &[u8],
    ) {
        let Some(reply) = self.reply(world, self[id].node, query, MAX_DATAGRAM_BYTES) else {
            return;
        };
        let envelope = Envelope {
            from: Some(Address::Internet(ENDPOINT)),
            ip: IpHeader { local: Some(from.ip()), ..IpHeader::default() },
            is_packet: true,
            ..Envelope::default()
        };
        self.enqueue_datagram(id, Message::new(reply, envelope));
    }

    /// Accepts a connection, and closes it when the asker does.
    pub(super) fn answer_segment(&mut self, world: &mut World, id: FileId, payload: &Payload) {
        match payload {
            Payload::Open => self.establish(world, id),
            Payload::Close if self[id].is_open => {
                self[id].flow.has_fin = true;
                self.shut(id, true, false);
            }
            _ => {}
        }
    }

    /// Over TCP each message follows its length.
    pub(super) fn answer_stream(&mut self, world: &mut World, id: FileId, bytes: &[u8]) {
        let mut received = std::mem::take(&mut self[id].flow.partial_query);
        received.extend(bytes);
        let mut rest = &received[..];
        while let Some((len, body)) = rest.split_first_chunk()
            && let Some((query, next)) = body.split_at_checked(u16::from_be_bytes(*len).into())
        {
            let has_space = self[id].queue.bytes < self[id].receive_buffer();
            let reply = self.reply(world, self[id].node, query, u16::MAX.into());
            let Some(reply) = reply.filter(|_| has_space) else {
                return self.break_connection(world, id, Errno::ECONNRESET);
            };
            let framed = [&(reply.len() as u16).to_be_bytes()[..], &reply].concat();
            self[id].queue.push(Message::new(framed, Envelope::default()));
            self.notify(id, libc::EPOLLIN);
            rest = next;
        }
        self[id].flow.partial_query = rest.to_vec();
    }

    /// `None` for what is too short for a header, or is a reply itself.
    fn reply(
        &mut self,
        world: &mut World,
        asker: NodeId,
        query: &[u8],
        max_bytes: usize,
    ) -> Option<Vec<u8>> {
        // Only the question matters, so no option of EDNS can make a query unreadable.
        let mut query = query.to_vec();
        query.get_mut(RECORD_COUNTS)?.fill(0);
        let mut reply = Packet::new_reply(u16::from_be_bytes(*query.first_chunk()?));
        reply.set_flags(PacketFlag::RECURSION_AVAILABLE);
        match Packet::parse(&query) {
            Ok(query) if query.has_flags(PacketFlag::RESPONSE) => return None,
            Ok(query) if query.opcode() != OPCODE::StandardQuery => {
                *reply.rcode_mut() = RCODE::NotImplemented;
            }
            Ok(query) if query.questions.len() == 1 => {
                if query.has_flags(PacketFlag::RECURSION_DESIRED) {
                    reply.set_flags(PacketFlag::RECURSION_DESIRED);
                }
                reply.questions = query.questions;
                self.add_answers(world, asker, &mut reply);
            }
            _ => *reply.rcode_mut() = RCODE::FormatError,
        }
        loop {
            let bytes = reply.build_bytes_vec_compressed().ok()?;
            if bytes.len() <= max_bytes {
                return Some(bytes);
            }
            reply.answers.pop()?;
            reply.set_flags(PacketFlag::TRUNCATION);
        }
    }

    /// A known name without records of the wanted type gets no error, since resolvers ask for IPv6
    /// too, and would give the name up.
    fn add_answers(&mut self, world: &mut World, asker: NodeId, reply: &mut Packet<'_>) {
        let question = reply.questions[0].clone();
        let labels = question.qname.as_bytes().map(|label| label.escape_ascii().to_string());
        let name = Vec::from_iter(labels).join(".").to_ascii_lowercase();
        let records = records_of(world, asker, &name);
        if records.is_empty() {
            *reply.rcode_mut() = RCODE::NameError;
            // Resolvers ask for IPv6 also if `/etc/hosts` has the name, with an address of IPv4.
            if question.qtype != TYPE::AAAA.into() {
                self.unknown_hosts.extend(missing_host(world, asker, &name).map(str::to_owned));
                note_absence(world, asker, &name);
            }
        }
        let record =
            |data| ResourceRecord::new(question.qname.clone(), CLASS::IN, TTL_SECONDS, data);
        reply.answers = records.into_iter().map(record).collect();
        reply
            .answers
            .retain(|it| it.match_qtype(question.qtype) && it.match_qclass(question.qclass));
        // Docker varies the order too, which spreads clients over replicas.
        if let count @ 2.. = reply.answers.len() {
            reply.answers.rotate_left(world.random(asker).below(count as u64) as usize);
        }
    }
}

fn records_of(world: &World, asker: NodeId, name: &str) -> Vec<RData<'static>> {
    let reversed = name.strip_suffix(".in-addr.arpa").and_then(|it| it.parse::<Ipv4Addr>().ok());
    let Some(reversed) = reversed else {
        return addresses_of(world, asker, name)
            .into_iter()
            .map(|it| RData::A(it.into()))
            .collect();
    };
    let host = name_of(world, asker, reversed.to_bits().swap_bytes().into());
    let host = host.and_then(|host| Name::new(&host).ok().map(Name::into_owned));
    Vec::from_iter(host.map(|host| RData::PTR(PTR(host))))
}

/// Says in the trace why a name of the cluster has no address, since a resolver's error does not.
fn note_absence(world: &mut World, asker: NodeId, name: &str) {
    let reason = match reason_for_absence(world, asker, name) {
        None | Some(NameStatus::Registered) => return,
        Some(NameStatus::NotStarted) => "has not started yet",
        Some(NameStatus::Stopped) => {
            world.machines[asker.index()].missed_name_at = Some(world.now);
            "is down"
        }
    };
    world.trace.step(world.now, asker, Kind::Run, |step| {
        step.note(format!("finds no address for {name}, which {reason}"), Vec::new());
    });
}

/// The host that a user would have to add for an unknown name. Libraries ask by themselves for the
/// names of addresses, and for such as `_grpc_config.HOST`.
fn missing_host<'a>(world: &World, asker: NodeId, name: &'a str) -> Option<&'a str> {
    let mut host = name;
    while let Some((_, rest)) = host.split_once('.').filter(|_| host.starts_with('_')) {
        host = rest;
    }
    let is_reverse = [".in-addr.arpa", ".ip6.arpa"].iter().any(|zone| host.ends_with(zone));
    let is_known = !addresses_of(world, asker, host).is_empty()
        || reason_for_absence(world, asker, host).is_some();
    (!host.is_empty() && !is_reverse && !is_known).then_some(host)
}
