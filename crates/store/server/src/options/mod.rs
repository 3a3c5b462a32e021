//! The options of a server, and their validation.

mod auth_tokens;
mod url;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use quorate_member::layout::Layout;
use quorate_member::{Attributes, Config, Retention, Version};
use quorate_raft::NodeId;

use crate::ids;
pub use auth_tokens::{LoginTokens, SignedTokens};
pub(crate) use url::SocketAddress;
pub use url::Url;

/// A server's identity, addresses and limits.
#[derive(Clone, Debug)]
pub struct Options {
    /// The member's name, as in `initial_cluster`.
    pub name: String,
    /// The member's data directory. Created if it does not exist.
    pub data_dir: PathBuf,
    /// The URLs at which the member listens for clients; at least one.
    pub listen_client_urls: Vec<Url>,
    /// The URLs at which it listens for the other members; at least one.
    pub listen_peer_urls: Vec<Url>,
    /// All members that found the cluster, with their peer URLs. Like the next two options, this
    /// applies only to the member's first start, except that the member always offers its own URLs
    /// to the peers that it calls.
    pub initial_cluster: InitialCluster,
    /// Whether the members found the cluster now, or this member joins it.
    pub initial_state: InitialState,
    /// A token that distinguishes clusters whose members have the same addresses.
    pub initial_cluster_token: String,
    /// The heartbeat interval and the election timeout.
    pub timing: Timing,
    /// The number of applied entries after which a snapshot is taken; not 0.
    pub snapshot_count: u64,
    /// How large the store's readable history may be, in bytes; `None` for no limit.
    pub quota_bytes: Option<u64>,
    /// How much memory the answer to one request may take, in bytes. The default does not apply to
    /// lists, which are streamed: see
    /// [`Settings::max_list_bytes`](crate::Settings::max_list_bytes).
    pub max_answer_bytes: u64,
    /// The URLs at which clients reach the member; if there are none, those at which it listens.
    pub advertise_client_urls: Vec<Url>,
    /// The URLs that serve only health checks and metrics; may be empty.
    pub listen_metrics_urls: Vec<Url>,
    /// Further limits, which rarely need a change.
    pub limits: Limits,
    /// For connections of clients to `https` URLs.
    pub client_tls: Tls,
    /// For connections between members at `https` URLs.
    pub peer_tls: Tls,
}

/// Limits and intervals with etcd's defaults, which fit nearly every cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The largest request of a client, in bytes.
    pub max_request_bytes: usize,
    /// The largest number of operations in one list of a transaction.
    pub max_txn_operations: usize,
    /// The largest number of learners.
    pub max_learners: usize,
    /// The tokens that clients get when they log in.
    pub login_tokens: LoginTokens,
    /// How long a simple token stays valid without being used.
    pub auth_token_ttl: Duration,
    /// How often a watch without events is notified of its progress.
    pub watch_progress: Duration,
    /// How often members compare their data.
    pub comparison: Duration,
    /// How many entries of the log to keep behind a snapshot; `None` for half as many as between
    /// two snapshots.
    pub snapshot_keep: Option<u64>,
    /// How much history stays readable under automatic compaction; `None` for no automatic
    /// compaction.
    pub retention: Option<Retention>,
}

impl Default for Limits {
    fn default() -> Limits {
        let member = Config::new(NodeId(1), 1, None, 0);
        Limits {
            max_request_bytes: member.max_request_bytes,
            max_txn_operations: member.max_txn_operations,
            max_learners: member.max_learners,
            login_tokens: LoginTokens::Simple,
            auth_token_ttl: Duration::from_nanos(member.auth_token_ttl_ns),
            watch_progress: Duration::from_nanos(member.watch_progress_ns),
            comparison: Duration::from_nanos(member.compare_every_ns),
            snapshot_keep: None,
            retention: None,
        }
    }
}

/// Certificates, as files in PEM. The server reads them again when they have changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tls {
    /// The member's certificate chain.
    pub cert_file: Option<PathBuf>,
    /// The certificate's private key.
    pub key_file: Option<PathBuf>,
    /// The trusted authorities. Each client of the connection has to show a certificate that one of
    /// them has signed.
    pub trusted_ca_file: Option<PathBuf>,
    /// Generates a self-signed certificate at each start if no file is named.
    pub auto: bool,
}

impl Tls {
    /// Checks that `https` URLs have a certificate.
    pub(crate) fn check(&self, urls: &[Url]) -> Result<(), OptionsError> {
        if self.cert_file.is_some() != self.key_file.is_some() {
            return Err(OptionsError::HalfACertificate);
        }
        let has_one = self.cert_file.is_some() || self.auto;
        match urls.iter().find(|url| url.is_tls() && !has_one) {
            Some(url) => Err(OptionsError::NoCertificate(url.clone())),
            None => Ok(()),
        }
    }
}

/// A member's timeouts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// How often a leader sends heartbeats.
    pub heartbeat_interval: Duration,
    /// How long a follower waits for a heartbeat before it stands for election. The same at all
    /// members.
    pub election_timeout: Duration,
}

/// etcd's limit.
const MAX_ELECTION_TIMEOUT: Duration = Duration::from_secs(50);

/// Whether the cluster exists when a member starts for the first time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum InitialState {
    /// All members of [`Options::initial_cluster`] found it together.
    #[default]
    New,
    /// The cluster exists, and has added this member.
    Existing,
}

/// The founders of a cluster, by name, with the peer URLs of each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialCluster(BTreeMap<String, Vec<Url>>);

/// Why options are refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OptionsError {
    /// The string is not a valid [`Url`].
    #[error("'{0}' is not a valid URL of a member")]
    Url(String),
    /// An `https` URL has no certificate.
    #[error("{0} needs a certificate")]
    NoCertificate(Url),
    /// A certificate has no key, or the reverse.
    #[error("a certificate and its key belong together, and only one of them is named")]
    HalfACertificate,
    /// The host is a name, and the server needs an address to listen at.
    #[error("cannot listen at '{0}', whose host is a name")]
    ListenHost(Url),
    /// The string is not a list of members.
    #[error("'{0}' names no members")]
    InitialCluster(String),
    /// There is no URL to listen at.
    #[error("there is no address to listen at for {0}")]
    NoAddress(&'static str),
    /// The member is not among the founders.
    #[error("the initial cluster has no member '{name}', only {known}")]
    UnknownName {
        /// The member.
        name: String,
        /// The names of the founders.
        known: String,
    },
    /// Two founders have a URL in common.
    #[error("members of the initial cluster share their URLs")]
    SharedUrls,
    /// Elections would depose leaders after a few late heartbeats.
    #[error("an election timeout of {election:?} is less than five heartbeats of {heartbeat:?}")]
    Timing {
        /// The election timeout.
        election: Duration,
        /// The heartbeat interval.
        heartbeat: Duration,
        /// The shortest election timeout for this interval.
        least: Duration,
    },
    /// A cluster could be without a leader for minutes.
    #[error("an election timeout of {0:?} is too long")]
    LongElection(Duration),
    /// A limit is zero.
    #[error("{0} has to be at least 1")]
    Zero(&'static str),
    /// Two lists of URLs to listen at name the same socket.
    #[error("{0} is in two lists of URLs to listen at")]
    SharedSocket(Url),
    /// No cipher suite has this name.
    #[error("'{0}' is not a known cipher suite")]
    CipherSuite(String),
    /// The versions and the cipher suites exclude each other.
    #[error("--tls-min-version, --tls-max-version and --cipher-suites leave no version of TLS")]
    NoTlsVersion,
}

impl OptionsError {
    /// The remedy, unless it is obvious.
    #[must_use]
    pub fn remedy(&self) -> Option<String> {
        Some(match self {
            OptionsError::Url(_) => {
                "write http://HOST:PORT or https://HOST:PORT, or unix://PATH or unixs://PATH"
                    .to_owned()
            }
            OptionsError::NoCertificate(_) => {
                "name it and its key, or have one made (--auto-tls, --peer-auto-tls)".to_owned()
            }
            OptionsError::HalfACertificate => "name both".to_owned(),
            OptionsError::ListenHost(_) => {
                "name an IP address of this machine, or localhost".to_owned()
            }
            OptionsError::InitialCluster(_) => {
                "write NAME=http://HOST:PORT, with commas between members".to_owned()
            }
            OptionsError::NoAddress(_) => "name at least one URL".to_owned(),
            OptionsError::UnknownName { .. } => {
                "name this member there, or give it one of these names".to_owned()
            }
            OptionsError::SharedUrls => "give each its own".to_owned(),
            OptionsError::Timing { least, .. } => format!("make it at least {least:?}"),
            OptionsError::LongElection(_) => {
                format!("make it at most {MAX_ELECTION_TIMEOUT:?}")
            }
            OptionsError::SharedSocket(_) => "give each list its own ports".to_owned(),
            OptionsError::CipherSuite(_) => {
                "write names like TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256".to_owned()
            }
            OptionsError::NoTlsVersion => {
                "allow TLS1.3, or TLS1.2 and a suite with ECDHE and GCM or ChaCha20".to_owned()
            }
            OptionsError::Zero(_) => return None,
        })
    }
}

/// A member of the cluster, as the others know it before it runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InitialMember {
    pub(crate) id: NodeId,
    pub(crate) name: String,
    pub(crate) peer_urls: Vec<Url>,
}

impl InitialMember {
    pub(crate) fn as_known(&self) -> quorate_member::KnownMember {
        let peer_urls = self.peer_urls.iter().map(Url::to_string).collect();
        let attributes = Attributes { name: self.name.clone(), peer_urls, ..Attributes::default() };
        quorate_member::KnownMember { id: self.id, is_learner: false, attributes }
    }
}

/// Which member of which cluster a server runs.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    pub(crate) id: NodeId,
    pub(crate) cluster_id: u64,
    /// The members that are known before the log is read.
    pub(crate) members: Vec<InitialMember>,
    /// Whether the member joins the cluster, instead of founding it.
    pub(crate) joins: bool,
}

impl Options {
    /// The default of [`Options::max_answer_bytes`].
    pub const DEFAULT_MAX_ANSWER_BYTES: u64 = 256 << 20;

    /// Options for a founding member, with etcd's token, timeouts and limits, an unlimited store,
    /// and no TLS.
    #[must_use]
    pub fn founding(
        name: impl Into<String>,
        data_dir: impl Into<PathBuf>,
        client_url: Url,
        peer_url: Url,
        cluster: InitialCluster,
    ) -> Options {
        Options {
            name: name.into(),
            data_dir: data_dir.into(),
            listen_client_urls: vec![client_url],
            listen_peer_urls: vec![peer_url],
            initial_cluster: cluster,
            initial_state: InitialState::New,
            initial_cluster_token: "etcd-cluster".to_owned(),
            timing: Timing::default(),
            snapshot_count: 10_000,
            quota_bytes: None,
            max_answer_bytes: Options::DEFAULT_MAX_ANSWER_BYTES,
            advertise_client_urls: Vec::new(),
            listen_metrics_urls: Vec::new(),
            limits: Limits::default(),
            client_tls: Tls::default(),
            peer_tls: Tls::default(),
        }
    }

    /// Checks the options that apply to every start.
    pub(crate) fn check(&self) -> Result<(), OptionsError> {
        self.timing.check()?;
        if self.snapshot_count == 0 {
            return Err(OptionsError::Zero("the number of entries between two snapshots"));
        }
        self.client_tls.check(&self.listen_client_urls)?;
        self.client_tls.check(&self.listen_metrics_urls)?;
        self.peer_tls.check(&self.listen_peer_urls)?;
        for (urls, whom) in
            [(&self.listen_client_urls, "clients"), (&self.listen_peer_urls, "peers")]
        {
            if urls.is_empty() {
                return Err(OptionsError::NoAddress(whom));
            }
        }
        Ok(())
    }

    /// Whether the member has run before, so that [`Options::data_dir`] has its identity and its
    /// peers.
    #[must_use]
    pub fn has_data(&self) -> bool {
        self.data_dir.join(Layout::default().wal.as_str()).exists()
    }

    /// Derives the identity of a member that has no data yet.
    pub(crate) fn first_identity(&self) -> Result<Identity, OptionsError> {
        let members = &self.initial_cluster.0;
        let id_of = |urls: &[Url]| {
            let urls: Vec<String> = urls.iter().map(Url::to_string).collect();
            ids::member_id(&urls, &self.initial_cluster_token)
        };
        let founders: Vec<InitialMember> = members
            .iter()
            .map(|(name, urls)| InitialMember {
                id: id_of(urls),
                name: name.clone(),
                peer_urls: urls.clone(),
            })
            .collect();
        let Some(urls) = members.get(&self.name) else {
            let known = members.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
            return Err(OptionsError::UnknownName { name: self.name.clone(), known });
        };
        for (number, founder) in founders.iter().enumerate() {
            let mut earlier = founders[..number].iter().flat_map(|other| &other.peer_urls);
            if earlier.any(|taken| founder.peer_urls.iter().any(|url| url.is_same(taken))) {
                return Err(OptionsError::SharedUrls);
            }
        }
        Ok(Identity {
            id: id_of(urls),
            cluster_id: ids::cluster_id(founders.iter().map(|founder| founder.id)),
            members: founders,
            joins: self.initial_state == InitialState::Existing,
        })
    }

    /// This member's URLs in `initial_cluster` at which it listens, and which a peer can dial.
    pub(crate) fn heard_peer_urls(&self) -> Vec<Url> {
        let own = self.initial_cluster.0.get(&self.name).into_iter().flatten();
        own.filter(|url| self.listens_for_peers_at(url) && !url.is_wildcard()).cloned().collect()
    }

    /// Those of the advertised peer URLs at which this member does not listen itself.
    pub(crate) fn without_listener(&self, mut advertised: Vec<Url>) -> Vec<Url> {
        advertised.retain(|url| !self.listens_for_peers_at(url));
        advertised
    }

    fn listens_for_peers_at(&self, url: &Url) -> bool {
        self.listen_peer_urls.iter().any(|listens| listens.covers(url))
    }

    /// The member's configuration. `first_request_id` is that of [`Config`].
    pub(crate) fn member_config(&self, identity: &Identity, first_request_id: u64) -> Config {
        let Identity { id, cluster_id, members, joins } = identity;
        let founders = (!joins).then(|| members.iter().map(|founder| founder.id).collect());
        let election_timeout_ns = nanos(self.timing.election_timeout);
        let limits = &self.limits;
        let texts = |urls: &[Url]| urls.iter().map(Url::to_string).collect();
        let own = members.iter().find(|member| member.id == *id);
        let peer_urls = own.map_or(&[][..], |own| &own.peer_urls);
        Config {
            election_timeout_ns,
            // As in etcd, this is time for the request itself, and for an election in between.
            request_timeout_ns: 5_000_000_000 + 2 * election_timeout_ns,
            snapshot_every: self.snapshot_count,
            snapshot_keep: limits.snapshot_keep.unwrap_or(self.snapshot_count.div_ceil(2)),
            max_request_bytes: limits.max_request_bytes,
            max_txn_operations: limits.max_txn_operations,
            max_learners: limits.max_learners,
            auth_token_ttl_ns: nanos(limits.auth_token_ttl),
            watch_progress_ns: nanos(limits.watch_progress),
            compare_every_ns: nanos(limits.comparison),
            retention: limits.retention,
            quota_bytes: self.quota_bytes,
            max_answer_bytes: self.max_answer_bytes,
            attributes: Attributes {
                name: self.name.clone(),
                peer_urls: texts(peer_urls),
                client_urls: texts(match &self.advertise_client_urls[..] {
                    [] => &self.listen_client_urls,
                    advertised => advertised,
                }),
                version: Some(Version::OURS),
            },
            ..Config::new(*id, *cluster_id, founders, first_request_id)
        }
    }
}

impl Timing {
    /// The bound is etcd's: with a shorter timeout, a few late heartbeats depose a leader.
    fn check(self) -> Result<(), OptionsError> {
        let (election, heartbeat) = (self.election_timeout, self.heartbeat_interval);
        if heartbeat.is_zero() {
            return Err(OptionsError::Zero("the heartbeat interval, in milliseconds,"));
        }
        if election > MAX_ELECTION_TIMEOUT {
            return Err(OptionsError::LongElection(election));
        }
        let least = heartbeat.saturating_mul(5);
        if election < least {
            return Err(OptionsError::Timing { election, heartbeat, least });
        }
        Ok(())
    }
}

impl Default for Timing {
    /// etcd's defaults: 100 ms and 1 s.
    fn default() -> Timing {
        Timing {
            heartbeat_interval: Duration::from_millis(100),
            election_timeout: Duration::from_millis(1_000),
        }
    }
}

pub(crate) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX / 4)
}

impl InitialCluster {
    /// A cluster of one member.
    #[must_use]
    pub fn alone(name: &str, peer_urls: &[Url]) -> InitialCluster {
        InitialCluster(BTreeMap::from([(name.to_owned(), peer_urls.to_vec())]))
    }

    /// The peer URLs of a founder, if there is one with this name.
    #[must_use]
    pub fn urls_of(&self, name: &str) -> Option<&[Url]> {
        self.0.get(name).map(Vec::as_slice)
    }
}

impl fmt::Display for InitialCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = self.0.iter().flat_map(|(name, urls)| urls.iter().map(move |url| (name, url)));
        for (number, (name, url)) in all.enumerate() {
            write!(f, "{}{name}={url}", if number > 0 { "," } else { "" })?;
        }
        Ok(())
    }
}

impl FromStr for InitialCluster {
    type Err = OptionsError;

    /// etcd's form: `a=http://10.0.0.1:2380,b=http://10.0.0.2:2380`. A repeated name adds another
    /// URL of the same member.
    fn from_str(text: &str) -> Result<InitialCluster, OptionsError> {
        let mut members: BTreeMap<String, Vec<Url>> = BTreeMap::new();
        // Scripts that build the list often leave a comma at its end.
        for member in text.split(',').map(str::trim).filter(|member| !member.is_empty()) {
            let (name, url) = member
                .split_once('=')
                .filter(|(name, _)| !name.is_empty())
                .ok_or_else(|| OptionsError::InitialCluster(text.to_owned()))?;
            members.entry(name.to_owned()).or_default().push(url.parse()?);
        }
        if members.is_empty() {
            return Err(OptionsError::InitialCluster(text.to_owned()));
        }
        Ok(InitialCluster(members))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(name: &str, cluster: &str) -> Options {
        let client_url = "http://localhost:0".parse().expect("a URL");
        let peer_url = "http://127.0.0.1:2380".parse().expect("a URL");
        let cluster = cluster.parse().expect("a cluster");
        Options::founding(name, "unused", client_url, peer_url, cluster)
    }

    /// The error with its remedy.
    fn words(error: &OptionsError) -> String {
        format!("{error}; {}", error.remedy().unwrap_or_default())
    }

    #[test]
    fn advertised_peer_urls_without_a_listener_are_recognized() {
        for (listens, own, is_covered) in [
            ("http://127.0.0.1:2380", "http://127.0.0.1:2380", true),
            ("http://localhost:2380", "http://127.0.0.1:2380", true),
            ("http://0.0.0.0:2380", "http://10.0.0.1:2380", true),
            ("http://[::]:2380", "http://10.0.0.1:2380", true),
            ("http://10.0.0.1:2380", "http://one.example:2380", true),
            ("http://10.0.0.1:2380", "http://[::ffff:10.0.0.1]:2380", true),
            ("http://127.0.0.1:2380", "http://127.0.0.1:2480", false),
            ("http://0.0.0.0:2380", "http://10.0.0.1:2480", false),
            ("http://127.0.0.1:2380", "http://10.0.0.1:2380", false),
            ("http://10.0.0.1:2380", "http://one.example:2480", false),
            ("unix:///run/one", "unix:/run/one", true),
            ("unix:///run/one", "unix:///run/two", false),
        ] {
            let mut options = options("a", "a=http://10.0.0.1:2380");
            options.listen_peer_urls = vec![listens.parse().expect("a URL")];
            let own: Url = own.parse().expect("a URL");
            let unheard = if is_covered { vec![] } else { vec![own.clone()] };
            assert_eq!(options.without_listener(vec![own.clone()]), unheard, "{listens} and {own}");
        }
    }

    #[test]
    fn all_members_derive_the_same_cluster() {
        let cluster = "a=http://127.0.0.1:1,b=http://127.0.0.1:2,c=http://127.0.0.1:3";
        let turned = "c=http://127.0.0.1:3, a=http://127.0.0.1:1,,b=http://127.0.0.1:2,";
        let identity = |name, cluster| options(name, cluster).first_identity().expect("a member");
        let (a, b) = (identity("a", cluster), identity("b", turned));
        assert_eq!((a.cluster_id, &a.members), (b.cluster_id, &b.members));
        assert_ne!(a.id, b.id);
        assert!(a.members.iter().any(|founder| founder.id == a.id));
    }

    #[test]
    fn options_that_do_not_go_together_are_refused() {
        let good = || options("a", "a=http://127.0.0.1:1,b=http://127.0.0.1:2");
        let check = |options: &Options| {
            crate::Settings::new(options.clone()).addresses().and(options.first_identity())
        };
        assert!(check(&good()).is_ok());
        let refused = |change: &dyn Fn(&mut Options)| {
            let mut options = good();
            change(&mut options);
            words(&check(&options).expect_err("it is refused"))
        };
        let message = refused(&|options| options.name = "c".to_owned());
        assert!(message.contains("no member 'c', only a, b"), "{message}");
        for cluster in ["a=http://h:1,b=http://h:1", "a=http://h:1,b=http://h:2,b=http://H:1"] {
            let cluster: InitialCluster = cluster.parse().expect("a cluster");
            let message = refused(&|options| options.initial_cluster = cluster.clone());
            assert!(message.contains("share their URLs"), "{message}");
        }
        let message =
            refused(&|options| options.timing.heartbeat_interval = Duration::from_secs(1));
        assert!(message.contains("make it at least 5s"), "{message}");
        let message = refused(&|options| options.listen_peer_urls.clear());
        assert!(message.contains("no address to listen at for peers"), "{message}");
        let message = refused(&|options| {
            options.listen_client_urls = vec!["http://example:1".parse().expect("a URL")];
        });
        assert!(message.contains("name an IP address"), "{message}");
        let message = refused(&|options| {
            options.listen_client_urls = vec!["https://127.0.0.1:1".parse().expect("a URL")];
        });
        assert!(message.contains("https://127.0.0.1:1 needs a certificate"), "{message}");
        let message = refused(&|options| options.peer_tls.key_file = Some("key.pem".into()));
        assert!(message.contains("name both"), "{message}");
        let message = refused(&|options| options.snapshot_count = 0);
        assert!(message.contains("at least 1"), "{message}");
        for text in ["", "a", "=http://h:1", ","] {
            text.parse::<InitialCluster>().expect_err(text);
        }
    }
}
