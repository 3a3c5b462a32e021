//! Reads the URLs of members, and tells what each stands for, whatever its spelling. Every
//! comparison of URLs or hosts goes through here.

// Unlike its counterpart in `std`, this module has only addresses, and no sockets.
use core::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use crate::api::error::Error;

/// A URL: `http://HOST:PORT` or `unix://PATH`, and with TLS `https://HOST:PORT` or `unixs://PATH`.
/// It keeps its spelling, since a member's id is a hash of that, as in etcd.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Url {
    /// Whether its scheme asks for TLS.
    pub is_tls: bool,
    /// Where it leads.
    pub target: Target,
}

/// Where a URL leads, as it was written.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// A port of a host.
    Tcp {
        /// A name or an address; one of IPv6 has its brackets.
        host: String,
        /// The port.
        port: u16,
    },
    /// A Unix socket, by all that follows the scheme's colon.
    Unix(String),
}

/// A socket in its one canonical form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Address {
    /// A port of a host.
    Tcp(Host, u16),
    /// The file of a Unix socket.
    Unix(PathBuf),
}

/// A host in its one canonical form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Host {
    /// Never an IPv4-mapped address.
    Ip(IpAddr),
    /// In lower case, and without a final dot.
    Name(String),
}

impl Url {
    /// The host that the server's certificate has to name. As in etcd, a Unix socket whose file is
    /// called `HOST:PORT` has that host.
    #[must_use]
    pub fn host(&self) -> &str {
        match &self.target {
            Target::Tcp { host, .. } => host.trim_matches(['[', ']']),
            Target::Unix(written) => {
                let host = written.trim_start_matches("//").rsplit_once(':').map(|(host, _)| host);
                host.filter(|host| is_name(host)).unwrap_or("localhost")
            }
        }
    }

    /// The file, if the URL is that of a Unix socket.
    #[must_use]
    pub fn path(&self) -> Option<&Path> {
        match &self.target {
            Target::Tcp { .. } => None,
            Target::Unix(written) => Some(Path::new(written.strip_prefix("//").unwrap_or(written))),
        }
    }

    /// The socket that it stands for.
    #[must_use]
    pub fn address(&self) -> Address {
        match &self.target {
            Target::Tcp { host, port } => Address::tcp(Host::of(host), *port),
            Target::Unix(_) => Address::Unix(self.path().expect("it is a Unix socket").to_owned()),
        }
    }

    /// Whether both URLs are spellings of the same one.
    #[must_use]
    pub fn is_same(&self, other: &Url) -> bool {
        self.is_tls == other.is_tls && self.address() == other.address()
    }
}

impl Address {
    /// As in Go, `localhost` is 127.0.0.1, and both `0.0.0.0` and `[::]` stand for all addresses.
    #[must_use]
    pub fn tcp(host: Host, port: u16) -> Address {
        let host = match host {
            Host::Name(name) if name == "localhost" => Host::Ip(Ipv4Addr::LOCALHOST.into()),
            Host::Ip(ip) if ip.is_unspecified() => Host::Ip(Ipv4Addr::UNSPECIFIED.into()),
            host => host,
        };
        Address::Tcp(host, port)
    }
}

impl Host {
    /// Reads a name or an address, with or without brackets.
    #[must_use]
    pub fn of(text: &str) -> Host {
        match text.trim_matches(['[', ']']).parse::<IpAddr>() {
            Ok(ip) => Host::Ip(ip.to_canonical()),
            Err(_) => Host::Name(text.trim_end_matches('.').to_ascii_lowercase()),
        }
    }
}

fn is_name(host: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    !host.is_empty() && host.chars().all(is_allowed)
}

impl FromStr for Url {
    type Err = Error;

    /// As in etcd, spaces around the URL do not count, and neither does the case of its scheme.
    fn from_str(text: &str) -> Result<Url, Error> {
        let tcp = |rest: &str| {
            let (host, port) = rest.strip_prefix("//")?.rsplit_once(':')?;
            let port = port.parse().ok()?;
            let is_host = is_name(host) || format!("{host}:{port}").parse::<SocketAddr>().is_ok();
            is_host.then(|| Target::Tcp { host: host.to_owned(), port })
        };
        let unix = |rest: &str| {
            (!rest.trim_start_matches('/').is_empty()).then(|| Target::Unix(rest.to_owned()))
        };
        let (scheme, rest) = text.trim().split_once(':').unwrap_or_default();
        let (is_tls, target) = match &scheme.to_ascii_lowercase()[..] {
            scheme @ ("http" | "https") => (scheme == "https", tcp(rest)),
            scheme @ ("unix" | "unixs") => (scheme == "unixs", unix(rest)),
            _ => (false, None),
        };
        Ok(Url { is_tls, target: target.ok_or(Error::BadUrls)? })
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let secure = if self.is_tls { "s" } else { "" };
        match &self.target {
            Target::Tcp { host, port } => write!(f, "http{secure}://{host}:{port}"),
            Target::Unix(written) => write!(f, "unix{secure}:{written}"),
        }
    }
}
