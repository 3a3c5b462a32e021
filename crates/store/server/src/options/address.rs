//! What a URL stands for, whatever its spelling. Every comparison of URLs or hosts goes through here.
//!
//! A [`Url`] keeps its spelling, since a member's id is a hash of it, as in etcd.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs as _};
use std::path::PathBuf;

/// A host in its one canonical form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Host {
    /// Never an IPv4-mapped address.
    Ip(IpAddr),
    /// In lower case, and without a final dot.
    Name(String),
}

impl Host {
    /// Reads a name or an address, with or without brackets.
    pub(crate) fn of(text: &str) -> Host {
        match text.trim_matches(['[', ']']).parse::<IpAddr>() {
            Ok(ip) => Host::Ip(ip.to_canonical()),
            Err(_) => Host::Name(text.trim_end_matches('.').to_ascii_lowercase()),
        }
    }
}

/// A socket in its one canonical form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Address {
    Tcp(Host, u16),
    Unix(PathBuf),
}

impl Address {
    /// As in Go, `localhost` is 127.0.0.1, and both `0.0.0.0` and `[::]` stand for all addresses.
    pub(super) fn tcp(host: Host, port: u16) -> Address {
        let host = match host {
            Host::Name(name) if name == "localhost" => Host::Ip(Ipv4Addr::LOCALHOST.into()),
            Host::Ip(ip) if ip.is_unspecified() => Host::Ip(Ipv4Addr::UNSPECIFIED.into()),
            host => host,
        };
        Address::Tcp(host, port)
    }

    /// The addresses of a host as the system resolves it; none if it cannot. This may block.
    pub(super) fn resolve(host: &str, port: u16) -> impl Iterator<Item = Address> {
        let resolved = (host, port).to_socket_addrs().into_iter().flatten();
        resolved.map(|it: SocketAddr| Address::tcp(Host::Ip(it.ip().to_canonical()), it.port()))
    }
}
