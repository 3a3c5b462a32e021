//! The caller's settings: how to reach a cluster, and the bounds of the workload.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use http::Uri;

/// How clients reach a cluster.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Access {
    /// The members' addresses for clients; at least one.
    pub endpoints: Vec<Endpoint>,
    /// A client gives up on a request, and on its connection, after this time.
    pub timeout: Duration,
    /// The CA certificates that verify the members, instead of the system's.
    pub cacert: Option<PathBuf>,
    /// The files of the clients' certificate and of its key.
    pub identity: Option<(PathBuf, PathBuf)>,
    /// Whether any certificate of a member is accepted.
    pub insecure_skip_tls_verify: bool,
    /// The user that the clients log in as.
    pub user: Option<User>,
}

impl Access {
    /// Access without certificates and without a user.
    #[must_use]
    pub const fn new(endpoints: Vec<Endpoint>, timeout: Duration) -> Self {
        Self {
            endpoints,
            timeout,
            cacert: None,
            identity: None,
            insecure_skip_tls_verify: false,
            user: None,
        }
    }

    /// An endpoint without a scheme uses TLS if any option of TLS is set, as with etcdctl.
    pub(crate) fn uses_tls(&self, endpoint: &Endpoint) -> bool {
        let has_options =
            self.cacert.is_some() || self.identity.is_some() || self.insecure_skip_tls_verify;
        endpoint.is_https.unwrap_or(has_options)
    }
}

/// A user of the cluster.
#[derive(Clone)]
pub struct User {
    pub(crate) name: String,
    pub(crate) password: String,
}

impl User {
    /// The user with this name and password.
    #[must_use]
    pub fn new(name: impl Into<String>, password: impl Into<String>) -> Self {
        Self { name: name.into(), password: password.into() }
    }
}

impl fmt::Debug for User {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("User").field("name", &self.name).finish_non_exhaustive()
    }
}

/// A member's address for clients: `HOST:PORT`, with or without `http://` or `https://`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    is_https: Option<bool>,
    /// An IPv6 address is in brackets.
    host: String,
    port: u16,
}

impl Endpoint {
    /// The host and the port, as a resolver takes them.
    pub(crate) fn address(&self) -> (&str, u16) {
        (self.host.trim_matches(['[', ']']), self.port)
    }
}

impl FromStr for Endpoint {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let refused = || {
            format!(
                "'{text}' is not an endpoint: write HOST:PORT, http://HOST:PORT or https://HOST:PORT"
            )
        };
        let uri: Uri = text.trim().parse().map_err(|_| refused())?;
        let is_https = match uri.scheme_str() {
            None => None,
            Some("http") => Some(false),
            Some("https") => Some(true),
            Some(_) => return Err(refused()),
        };
        let is_plain = matches!(uri.path(), "" | "/") && !text.contains(['@', '?', '#']);
        match (uri.host(), uri.port_u16()) {
            (Some(host), Some(port @ 1..)) if is_plain && !host.is_empty() => {
                Ok(Self { is_https, host: host.to_owned(), port })
            }
            _ => Err(refused()),
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// The bounds within which the seed chooses what clients do.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Workload {
    /// Decides the mix of operations and, together with a client's number, that client's
    /// operations.
    pub seed: u64,
    /// How many clients there are; at least one.
    pub clients: u32,
    /// The mean time between an answer and the client's next request.
    pub think: Duration,
    /// How many keys there are, at least one; the seed chooses if it is `None`.
    pub keys: Option<u32>,
    /// The prefix of all keys.
    pub prefix: String,
    /// Features that the clients use for every seed, unless `without` lists them.
    pub with: Vec<Feature>,
    /// Features that the clients never use.
    pub without: Vec<Feature>,
}

impl Workload {
    /// A workload that leaves nothing out.
    #[must_use]
    pub const fn new(seed: u64, clients: u32, think: Duration) -> Self {
        Self {
            seed,
            clients,
            think,
            keys: None,
            prefix: String::new(),
            with: Vec::new(),
            without: Vec::new(),
        }
    }
}

/// A part of etcd's API that clients can leave out, so that a known bug in it does not hide others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Feature {
    /// Reads that a member answers by itself.
    SerializableReads,
    /// Reads at a given revision.
    OldRevisions,
    /// Transactions, except the one of the final round.
    Transactions,
    /// Leases.
    Leases,
    /// Renewals of leases.
    KeepAlive,
    /// Queries of a lease's remaining TTL.
    TimeToLive,
    /// Watches.
    Watches,
    /// Watches without a start revision.
    WatchesFromNow,
    /// Requests for progress notifications, single or periodic.
    ProgressRequests,
    /// Compactions.
    Compaction,
    /// Defragmentations.
    Defragmentation,
    /// Deletions of keys, except by the end of a lease.
    Deletions,
}

impl Feature {
    const NAMES: [(Self, &str); 12] = [
        (Self::SerializableReads, "serializable-reads"),
        (Self::OldRevisions, "old-revisions"),
        (Self::Transactions, "transactions"),
        (Self::Leases, "leases"),
        (Self::KeepAlive, "keep-alive"),
        (Self::TimeToLive, "time-to-live"),
        (Self::Watches, "watches"),
        (Self::WatchesFromNow, "watches-from-now"),
        (Self::ProgressRequests, "progress-requests"),
        (Self::Compaction, "compaction"),
        (Self::Defragmentation, "defragmentation"),
        (Self::Deletions, "deletions"),
    ];

    /// The names that [`FromStr`] takes.
    pub fn names() -> impl Iterator<Item = &'static str> {
        Self::NAMES.into_iter().map(|(_, name)| name)
    }
}

impl FromStr for Feature {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::NAMES.into_iter().find(|(_, name)| *name == text);
        found.map(|(feature, _)| feature).ok_or_else(|| {
            format!("'{text}' is none of {}", Self::names().collect::<Vec<_>>().join(", "))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_is_a_host_and_a_port_with_or_without_a_scheme() {
        for (text, is_https, address) in [
            ("10.0.0.1:2379", None, ("10.0.0.1", 2379)),
            ("http://etcd-0.example:80/", Some(false), ("etcd-0.example", 80)),
            ("https://[::1]:2379", Some(true), ("::1", 2379)),
        ] {
            let endpoint: Endpoint = text.parse().unwrap();
            assert_eq!((endpoint.is_https, endpoint.address()), (is_https, address), "{text}");
        }
        for text in ["", "host", ":1", "h:0", "h:65536", "unix://h:1", "http://h:1/v3", "a@h:1"] {
            assert!(text.parse::<Endpoint>().is_err(), "{text}");
        }
    }
}
