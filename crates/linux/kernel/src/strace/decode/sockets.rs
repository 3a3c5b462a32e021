//! The formats of the addresses, messages and options of sockets.

use std::net::{Ipv4Addr, Ipv6Addr};

use nix::errno::Errno;
use nix::libc;

use super::constants::{family, ip_option, ipv6_option, message_flags, socket_option, tcp_option};
use super::strings::{buffer, filled_iovecs, quote};
use super::value::{Value, int, int_at};

pub(super) fn sockaddr(value: Value) -> Option<String> {
    let bytes =
        value.read((value.next as u32 as usize).min(size_of::<libc::sockaddr_storage>()))?;
    let (kind, rest) = bytes.split_first_chunk()?;
    let kind = u16::from_le_bytes(*kind);
    let fields = match i32::from(kind) {
        libc::AF_INET => ipv4_fields(rest),
        libc::AF_INET6 => ipv6_fields(rest),
        libc::AF_UNIX => unix_fields(rest),
        _ => Some(format!("sa_data={}", quote(rest, value.string_limit))),
    };
    let fields = fields.map(|it| format!(", {it}")).unwrap_or_default();
    Some(format!("{{sa_family={}{fields}}}", family(value.with(kind))?))
}

fn ipv4_fields(bytes: &[u8]) -> Option<String> {
    let (port, rest) = bytes.split_first_chunk()?;
    let host = Ipv4Addr::from(*rest.first_chunk::<4>()?);
    Some(format!("sin_port=htons({}), sin_addr=inet_addr(\"{host}\")", u16::from_be_bytes(*port)))
}

fn ipv6_fields(bytes: &[u8]) -> Option<String> {
    let (port, rest) = bytes.split_first_chunk()?;
    let (flow, rest) = rest.split_first_chunk()?;
    let (host, rest) = rest.split_first_chunk::<16>()?;
    Some(format!(
        "sin6_port=htons({}), sin6_flowinfo=htonl({}), inet_pton(AF_INET6, \"{}\", &sin6_addr), \
         sin6_scope_id={}",
        u16::from_be_bytes(*port),
        u32::from_be_bytes(*flow),
        Ipv6Addr::from(*host),
        u32::from_le_bytes(*rest.first_chunk()?),
    ))
}

fn unix_fields(bytes: &[u8]) -> Option<String> {
    Some(match bytes.split_first()? {
        (0, abstract_name) => format!("sun_path=@{}", quote(abstract_name, usize::MAX)),
        _ => format!("sun_path={}", quote(bytes.split(|byte| *byte == 0).next()?, usize::MAX)),
    })
}

/// For a value whose length the call has stored at the next argument.
fn with_stored_len(value: Value) -> Option<Value> {
    Some(value.with_len(value.with(value.next).load::<u32>()?.into()))
}

pub(super) fn filled_sockaddr(value: Value) -> Option<String> {
    sockaddr(with_stored_len(value)?)
}

pub(super) fn msghdr(value: Value) -> Option<String> {
    filled_msghdr(Value { result: u64::MAX, ..value })
}

pub(super) fn filled_msghdr(value: Value) -> Option<String> {
    let [name, name_len, parts, count, _, control_len, flags] = value.load::<[u64; 7]>()?;
    Some(format!(
        "{{msg_name={}, msg_namelen={}, msg_iov={}, msg_iovlen={count}, \
         msg_controllen={control_len}, msg_flags={}}}",
        value.with(name).with_len(name_len).show(sockaddr),
        name_len as u32,
        value.with(parts).with_len(count).show(filled_iovecs),
        message_flags(value.with(flags))?,
    ))
}

pub(super) fn option_name(value: Value) -> Option<String> {
    match value.registers[1] as i32 {
        libc::SOL_SOCKET => socket_option(value),
        libc::SOL_TCP => tcp_option(value),
        libc::SOL_IP => ip_option(value),
        libc::SOL_IPV6 => ipv6_option(value),
        _ => int(value),
    }
}

pub(super) fn option_value(value: Value) -> Option<String> {
    if value.next as usize == size_of::<i32>() { int_at(value) } else { buffer(value) }
}

pub(super) fn filled_option_value(value: Value) -> Option<String> {
    let [_, level, name, ..] = value.registers.map(|it| it as i32);
    match (level, name, value.load::<i32>()) {
        (libc::SOL_SOCKET, libc::SO_ERROR, Some(errno @ 1..)) => {
            Some(format!("[{:?}]", Errno::from_raw(errno)))
        }
        _ => option_value(with_stored_len(value)?),
    }
}
