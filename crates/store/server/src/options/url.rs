//! The URLs of members, and the sockets that they stand for.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use super::OptionsError;
use super::address::{Address, Host};

/// A URL: `http://HOST:PORT` or `unix://PATH`, and with TLS `https://HOST:PORT` or `unixs://PATH`.
/// Two URLs are equal only if they are spelt alike.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Url {
    is_tls: bool,
    target: Target,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    Tcp {
        host: String,
        port: u16,
    },
    /// All that follows the scheme's colon, as it was written: a member's id is a hash of its URLs.
    Unix(String),
}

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
        Url { is_tls: false, target: Target::Tcp { host, port: address.port() } }
    }

    /// The host's address, if the URL has one and not a name.
    #[must_use]
    pub fn ip(&self) -> Option<IpAddr> {
        self.port().and(self.host().parse().ok()).map(|ip: IpAddr| ip.to_canonical())
    }

    /// The same URL with TLS, or without.
    pub(crate) fn with_tls(self, is_tls: bool) -> Url {
        Url { is_tls, ..self }
    }

    pub(crate) fn is_tls(&self) -> bool {
        self.is_tls
    }

    /// The host that the server's certificate has to name. As in etcd, a Unix socket whose file is
    /// called `HOST:PORT` has that host.
    pub(crate) fn host(&self) -> &str {
        match &self.target {
            Target::Tcp { host, .. } => host.trim_matches(['[', ']']),
            Target::Unix(written) => {
                let host = written.trim_start_matches("//").rsplit_once(':').map(|(host, _)| host);
                host.filter(|host| is_name(host)).unwrap_or("localhost")
            }
        }
    }

    /// The port, unless the URL is that of a Unix socket.
    pub(crate) fn port(&self) -> Option<u16> {
        match self.target {
            Target::Tcp { port, .. } => Some(port),
            Target::Unix(_) => None,
        }
    }

    /// The file, if the URL is that of a Unix socket.
    pub(crate) fn path(&self) -> Option<&Path> {
        match &self.target {
            Target::Tcp { .. } => None,
            Target::Unix(written) => Some(Path::new(written.strip_prefix("//").unwrap_or(written))),
        }
    }

    /// The URI for requests on a connection that has been made to this URL.
    pub(crate) fn request_uri(&self) -> String {
        match &self.target {
            Target::Tcp { host, port } => format!("http://{host}:{port}"),
            Target::Unix(_) => "http://localhost".to_owned(),
        }
    }

    /// The socket that it stands for.
    pub(crate) fn address(&self) -> Address {
        match &self.target {
            Target::Tcp { host, port } => Address::tcp(Host::of(host), *port),
            Target::Unix(_) => Address::Unix(self.path().expect("it is a Unix socket").to_owned()),
        }
    }

    /// Whether both URLs are spellings of the same one.
    pub(crate) fn is_same(&self, other: &Url) -> bool {
        self.is_tls == other.is_tls && self.address() == other.address()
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
        let resolve = |url: &Url, port| Vec::from_iter(Address::resolve(url.host(), port));
        let share_address = |one: &Url, other: &Url| match one.port() {
            Some(port) if (one.is_tls, one.port()) == (other.is_tls, other.port()) => {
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

/// Whether each URL of either list matches one of the other.
fn all_match(ours: &[Url], theirs: &[Url], matches: impl Fn(&Url, &Url) -> bool) -> bool {
    let are_in = |urls: &[Url], list: &[Url]| {
        urls.iter().all(|url| list.iter().any(|listed| matches(url, listed)))
    };
    are_in(ours, theirs) && are_in(theirs, ours)
}

fn is_name(host: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    !host.is_empty() && host.chars().all(is_allowed)
}

impl FromStr for Url {
    type Err = OptionsError;

    /// As in etcd, spaces around the URL do not count, and neither does the case of its scheme.
    fn from_str(text: &str) -> Result<Url, OptionsError> {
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
        Ok(Url { is_tls, target: target.ok_or_else(|| OptionsError::Url(text.to_owned()))? })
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

#[cfg(test)]
mod tests {
    use super::*;

    fn urls(text: &str) -> Vec<Url> {
        text.split(',').map(|url| url.parse().expect("a URL")).collect()
    }

    #[test]
    fn urls_are_the_same_exactly_if_they_spell_one_address() {
        let groups = [
            "http://127.0.0.1:1,HTTP://LocalHost:01,http://[::ffff:127.0.0.1]:1,http://localhost.:1",
            "https://127.0.0.1:1,https://[::FFFF:7f00:1]:1",
            "http://127.0.0.1:2",
            "http://[::1]:1,http://[0:0:0:0:0:0:0:1]:1,http://[::0001]:1",
            "http://[2001:db8::a]:1,http://[2001:0DB8:0::A]:1",
            "http://0.0.0.0:1,http://[::]:1,http://[0::0]:1",
            "http://one.example:1,http://One.EXAMPLE.:1",
            "unix:///run/one,unix:/run/one,UNIX:///run//./one",
            "unix:///run/One",
        ];
        for (one, other) in groups.iter().flat_map(|one| groups.map(|other| (*one, other))) {
            for url in urls(one) {
                assert!(urls(other).iter().all(|it| it.is_same(&url) == (one == other)), "{url}");
            }
        }
    }

    #[test]
    fn lists_are_compared_in_any_order_and_names_by_their_addresses() {
        let alike = |ours, theirs| Url::resolve_alike(&urls(ours), &urls(theirs));
        assert!(alike("http://[::1]:1,http://localhost:2", "http://127.0.0.1:2,http://[0::1]:1"));
        assert!(!alike("http://[::1]:1,http://[::1]:2", "http://[::1]:1"));
        assert!(!alike("http://[::1]:1", "http://[::1]:1,http://[::1]:2"));
        // To us this is a name. The system resolves it without asking anybody.
        assert!(alike("http://127.1:1", "http://127.0.0.1:1"));
        for other in ["http://127.0.0.2:1", "http://127.0.0.1:2", "https://127.0.0.1:1"] {
            assert!(!alike("http://127.1:1", other), "{other}");
        }
    }

    #[test]
    fn urls_are_read_as_they_are_written() {
        for (text, host, path) in [
            ("http://127.0.0.1:2379", "127.0.0.1", None),
            ("http://[::1]:80", "::1", None),
            ("https://node-1.example:2380", "node-1.example", None),
            ("unix:///run/one.sock", "localhost", Some("/run/one.sock")),
            ("unix:/run/one.sock", "localhost", Some("/run/one.sock")),
            ("unixs://one.example:1", "one.example", Some("one.example:1")),
        ] {
            let url: Url = format!(" {text}\n").parse().expect("a URL");
            assert_eq!(url.to_string(), text);
            assert_eq!((url.host(), url.path()), (host, path.map(Path::new)), "{text}");
        }
        for text in [
            "127.0.0.1:2379",
            "http://127.0.0.1",
            "http://127.0.0.1:2379/",
            "http://:2379",
            "http://a b:2379",
            "http://::1:2379",
            "http:one:2379",
            "unix://",
        ] {
            assert_eq!(text.parse::<Url>(), Err(OptionsError::Url(text.to_owned())));
        }
    }
}
