//! The URLs of members, and the sockets that they stand for.

use std::fmt;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use quorate_member::calls::urls::{self, Address, Host, Target};

use super::OptionsError;

/// A URL: `http://HOST:PORT` or `unix://PATH`, and with TLS `https://HOST:PORT` or `unixs://PATH`.
/// Two URLs are equal only if they are spelt alike.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Url(urls::Url);

/// A socket at which a server can listen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SocketAddress {
    Tcp(SocketAddr),
    Unix(PathBuf),
}

impl Url {
    /// The plaintext URL of an address.
    #[must_use]
    pub fn of(address: SocketAddr) -> Url {
        let host = match address.ip() {
            IpAddr::V4(ip) => ip.to_string(),
            IpAddr::V6(ip) => format!("[{ip}]"),
        };
        Url(urls::Url { is_tls: false, target: Target::Tcp { host, port: address.port() } })
    }

    /// The host's address, if the URL has one and not a name.
    #[must_use]
    pub fn ip(&self) -> Option<IpAddr> {
        self.port().and(self.host().parse().ok()).map(|ip: IpAddr| ip.to_canonical())
    }

    /// The same URL with TLS, or without.
    pub(crate) fn with_tls(self, is_tls: bool) -> Url {
        Url(urls::Url { is_tls, ..self.0 })
    }

    pub(crate) fn is_tls(&self) -> bool {
        self.0.is_tls
    }

    /// See [`urls::Url::host`].
    pub(crate) fn host(&self) -> &str {
        self.0.host()
    }

    /// The port, unless the URL is that of a Unix socket.
    pub(crate) fn port(&self) -> Option<u16> {
        match self.0.target {
            Target::Tcp { port, .. } => Some(port),
            Target::Unix(_) => None,
        }
    }

    /// The file, if the URL is that of a Unix socket.
    pub(crate) fn path(&self) -> Option<&Path> {
        self.0.path()
    }

    /// The URI for requests on a connection that has been made to this URL.
    pub(crate) fn request_uri(&self) -> String {
        match &self.0.target {
            Target::Tcp { host, port } => format!("http://{host}:{port}"),
            Target::Unix(_) => "http://localhost".to_owned(),
        }
    }

    /// The socket that it stands for.
    pub(crate) fn address(&self) -> Address {
        self.0.address()
    }

    /// Whether both URLs are spellings of the same one.
    pub(crate) fn is_same(&self, other: &Url) -> bool {
        self.0.is_same(&other.0)
    }

    /// Whether two lists have the same URLs, in any order and spelling.
    pub(crate) fn are_same(ours: &[Url], theirs: &[Url]) -> bool {
        all_match(ours, theirs, Url::is_same)
    }

    /// Whether two lists have the same URLs, in any order and spelling. As in etcd, a name also
    /// stands for its addresses. This may block, but resolves only names that differ.
    #[doc(hidden)]
    #[must_use]
    pub fn resolve_alike(ours: &[Url], theirs: &[Url]) -> bool {
        let share_address = |one: &Url, other: &Url| match one.port() {
            Some(port) if (one.is_tls(), one.port()) == (other.is_tls(), other.port()) => {
                let addresses = resolve(one, port);
                resolve(other, port).iter().any(|address| addresses.contains(address))
            }
            _ => false,
        };
        Url::are_same(ours, theirs)
            || all_match(ours, theirs, |one, other| one.is_same(other) || share_address(one, other))
    }

    /// Whether this URL and another one may lead to the same listener. They do not if their ports
    /// or their addresses differ. A host name may stand for any address.
    pub(super) fn covers(&self, other: &Url) -> bool {
        match (self.address(), other.address()) {
            (Address::Tcp(Host::Ip(own), port), Address::Tcp(Host::Ip(other), other_port)) => {
                port == other_port && (own.is_unspecified() || own == other)
            }
            (Address::Tcp(_, port), Address::Tcp(_, other_port)) => port == other_port,
            (own, other) => own == other,
        }
    }

    /// Whether it stands for all addresses of a machine.
    pub(super) fn is_wildcard(&self) -> bool {
        self.ip().is_some_and(|ip| ip.is_unspecified())
    }

    /// As in etcd, a server listens at an address, not at a name whose address may change.
    pub(crate) fn listen_address(&self) -> Result<SocketAddress, OptionsError> {
        match self.address() {
            Address::Unix(path) => Ok(SocketAddress::Unix(path)),
            Address::Tcp(Host::Ip(ip), port) => Ok(SocketAddress::Tcp(SocketAddr::new(ip, port))),
            // An IPv6 address with a zone is no `IpAddr`.
            Address::Tcp(Host::Name(host), port) => format!("{host}:{port}")
                .parse()
                .map(SocketAddress::Tcp)
                .map_err(|_| OptionsError::ListenHost(self.clone())),
        }
    }
}

/// The addresses of a URL's host as the system resolves it; none if it cannot. This may block.
fn resolve(url: &Url, port: u16) -> Vec<Address> {
    let resolved = (url.host(), port).to_socket_addrs().into_iter().flatten();
    resolved.map(|it| Address::tcp(Host::Ip(it.ip().to_canonical()), it.port())).collect()
}

/// Whether each URL of either list matches one of the other.
fn all_match(ours: &[Url], theirs: &[Url], matches: impl Fn(&Url, &Url) -> bool) -> bool {
    let are_in = |urls: &[Url], list: &[Url]| {
        urls.iter().all(|url| list.iter().any(|listed| matches(url, listed)))
    };
    are_in(ours, theirs) && are_in(theirs, ours)
}

impl FromStr for Url {
    type Err = OptionsError;

    fn from_str(text: &str) -> Result<Url, OptionsError> {
        text.parse().map(Url).map_err(|_| OptionsError::Url(text.to_owned()))
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(text: &str) -> Vec<Url> {
        text.split(',').map(|url| url.parse().expect("a URL")).collect()
    }

    #[test]
    fn lists_are_compared_in_any_order_and_names_by_their_addresses() {
        let alike = |ours, theirs| Url::resolve_alike(&list(ours), &list(theirs));
        assert!(alike("http://[::1]:1,http://localhost:2", "http://127.0.0.1:2,http://[0::1]:1"));
        assert!(!alike("http://[::1]:1,http://[::1]:2", "http://[::1]:1"));
        assert!(!alike("http://[::1]:1", "http://[::1]:1,http://[::1]:2"));
        // To us this is a name. The system resolves it without asking anybody.
        assert!(alike("http://127.1:1", "http://127.0.0.1:1"));
        for other in ["http://127.0.0.2:1", "http://127.0.0.1:2", "https://127.0.0.1:1"] {
            assert!(!alike("http://127.1:1", other), "{other}");
        }
    }
}
