//! The URLs of members, and the sockets that they stand for.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use super::OptionsError;

/// A URL: `http://HOST:PORT` or `unix://PATH`, and with TLS `https://HOST:PORT` or `unixs://PATH`.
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
        self.port().and(self.host().parse().ok())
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

    /// Whether this URL and another one may lead to the same listener. They do not if their ports
    /// or their addresses differ. A host name may stand for any address.
    pub(super) fn covers(&self, other: &Url) -> bool {
        let same_host = match (self.listen_address(), other.listen_address()) {
            (Ok(SocketAddress::Tcp(own)), Ok(SocketAddress::Tcp(other))) => {
                own.ip().is_unspecified() || own.ip() == other.ip()
            }
            _ => self.path() == other.path(),
        };
        self.port() == other.port() && same_host
    }

    /// Whether it stands for all addresses of a machine.
    pub(super) fn is_wildcard(&self) -> bool {
        matches!(self.listen_address(), Ok(SocketAddress::Tcp(it)) if it.ip().is_unspecified())
    }

    /// As in etcd, a server listens at an address, not at a name whose address may change.
    pub(crate) fn listen_address(&self) -> Result<SocketAddress, OptionsError> {
        let Target::Tcp { host, port } = &self.target else {
            return Ok(SocketAddress::Unix(self.path().expect("it is a Unix socket").to_owned()));
        };
        let address = match &host[..] {
            "localhost" => Ok(SocketAddr::from((Ipv4Addr::LOCALHOST, *port))),
            _ => format!("{host}:{port}").parse(),
        };
        address.map(SocketAddress::Tcp).map_err(|_| OptionsError::ListenHost(self.clone()))
    }
}

fn is_name(host: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    !host.is_empty() && host.chars().all(is_allowed)
}

impl FromStr for Url {
    type Err = OptionsError;

    /// As in etcd, spaces around the URL do not count.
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
        let (is_tls, target) = match text.trim().split_once(':') {
            Some((scheme @ ("http" | "https"), rest)) => (scheme == "https", tcp(rest)),
            Some((scheme @ ("unix" | "unixs"), rest)) => (scheme == "unixs", unix(rest)),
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
