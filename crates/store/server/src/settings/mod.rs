//! The full configuration of a server: its [`Options`], and further settings.

mod addresses;
mod tls;

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use quorate_wal::WalOptions;

use crate::options::{Options, Url};
pub(crate) use addresses::{ListenAddress, PortKind};
pub(crate) use tls::TlsSettings;
pub use tls::{CertificateRules, TlsProtocol, TlsVersion};

/// etcd's default.
const DEFAULT_BCRYPT_COST: u32 = 10;

/// As often as members compare their data. A round over a full default quota takes seven minutes.
const DEFAULT_SCRUB_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// A server's settings. Begin with [`Settings::new`], and change fields from there.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// The member's identity, addresses and limits.
    pub options: Options,
    /// Whether the member refuses a change of the members that may leave the cluster without a
    /// quorum.
    pub strict_reconfig_check: bool,
    /// Whether the member, as it starts, makes itself the only member of its cluster.
    pub force_new_cluster: bool,
    /// Whether the member acknowledges writes without waiting for its disk to hold them.
    pub unsafe_no_fsync: bool,
    /// How often the member reads all of its files from the disk, to find damage before it needs
    /// them; `None` for never.
    pub scrub_interval: Option<Duration>,
    /// The size from which the log goes on in a new file, in bytes. It may change between starts.
    pub wal_segment_bytes: u64,
    /// Where the log is if etcd or `etcdutl` has written the data directory with `--wal-dir`. The
    /// member's own log is always in the data directory.
    pub etcd_wal_dir: Option<PathBuf>,
    /// A request that takes longer than this is logged.
    pub warning_unary_request_duration: Duration,
    /// A read of keys, or a step of the member, that takes longer than this is logged.
    pub warning_apply_duration: Duration,
    /// The cost of the hashes of new passwords, from 4 to 31. As in etcd, any other stands for 10.
    pub bcrypt_cost: u32,
    /// The URLs that serve the JSON gateway, health and metrics. If there are any,
    /// [`Options::listen_client_urls`] serve only gRPC.
    pub listen_client_http_urls: Vec<Url>,
    /// Whether the member serves the JSON gateway.
    pub enable_grpc_gateway: bool,
    /// The allowed `Host` headers of plain HTTP without TLS; an empty list allows any.
    pub host_whitelist: Vec<String>,
    /// The origins that CORS allows; an empty list allows any.
    pub cors: Vec<String>,
    /// How much memory the large answers to all reads may take together, in bytes. They are
    /// streamed, so each may be larger.
    pub list_memory_bytes: u64,
    /// How much memory the requests that have arrived only in part may take together, in bytes.
    #[doc(hidden)]
    pub upload_memory_bytes: usize,
    /// How much memory the answers that clients have not read may take together, in bytes.
    #[doc(hidden)]
    pub unread_memory_bytes: u64,
    /// The size above which a streamed answer is refused. [`Settings::new`] copies it from
    /// [`Options::max_answer_bytes`], unless that has its default.
    pub max_list_bytes: Option<u64>,
    /// The limits and timeouts of connections.
    pub connections: Connections,
    /// The versions and cipher suites of TLS.
    pub tls_protocol: TlsProtocol,
    /// The requirements for the certificates of clients.
    pub client_certificates: CertificateRules,
    /// The requirements for the certificates of peers.
    pub peer_certificates: CertificateRules,
    /// The certificate that the member presents when it dials peers, instead of the one in
    /// [`Options::peer_tls`].
    pub peer_client_cert_file: Option<PathBuf>,
    /// The private key of that certificate.
    pub peer_client_key_file: Option<PathBuf>,
    /// Whether a peer may connect from an address that its certificate does not name.
    pub peer_skip_client_san_verification: bool,
    /// The address from which the member dials others; without one, the system chooses.
    pub peer_local_address: Option<IpAddr>,
}

/// The limits and timeouts of connections.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Connections {
    /// How many connections clients may have, if the process may open enough files.
    pub max_client_connections: u32,
    /// How many calls one connection of a client may have under way.
    pub max_concurrent_streams: u32,
    /// How long a new connection may take for its TLS handshake and its first bytes of HTTP.
    pub handshake_timeout: Duration,
    /// The member pings a client that has been silent for this long. HTTP/1.1 has no pings, so the
    /// member closes such a connection.
    pub keepalive_interval: Duration,
    /// How long a client may take to answer that ping.
    pub keepalive_timeout: Duration,
    /// Whether other sockets may listen at the same ports (`SO_REUSEPORT`).
    pub reuse_port: bool,
}

impl Default for Connections {
    /// The keepalive defaults are etcd's.
    fn default() -> Connections {
        Connections {
            max_client_connections: 65_536,
            max_concurrent_streams: 65_536,
            handshake_timeout: Duration::from_secs(10),
            keepalive_interval: Duration::from_secs(2 * 60 * 60),
            keepalive_timeout: Duration::from_secs(20),
            reuse_port: false,
        }
    }
}

impl Settings {
    /// These options, and etcd's defaults for the rest, with one exception: if the options name
    /// authorities for clients, [`CertificateRules::client_cert_auth`] is on for clients.
    #[must_use]
    pub fn new(options: Options) -> Settings {
        let client_cert_auth = options.client_tls.trusted_ca_file.is_some();
        let max_list_bytes = Some(options.max_answer_bytes)
            .filter(|bytes| *bytes != Options::DEFAULT_MAX_ANSWER_BYTES);
        Settings {
            options,
            list_memory_bytes: 256 << 20,
            // A member refuses writes anyway while as much waits for its disk.
            upload_memory_bytes: 256 << 20,
            unread_memory_bytes: 128 << 20,
            max_list_bytes,
            strict_reconfig_check: true,
            force_new_cluster: false,
            unsafe_no_fsync: false,
            scrub_interval: Some(DEFAULT_SCRUB_INTERVAL),
            wal_segment_bytes: WalOptions::default().segment_bytes,
            etcd_wal_dir: None,
            warning_unary_request_duration: Duration::from_millis(300),
            warning_apply_duration: Duration::from_millis(100),
            bcrypt_cost: DEFAULT_BCRYPT_COST,
            listen_client_http_urls: Vec::new(),
            enable_grpc_gateway: true,
            host_whitelist: Vec::new(),
            cors: Vec::new(),
            connections: Connections::default(),
            tls_protocol: TlsProtocol::default(),
            client_certificates: CertificateRules {
                client_cert_auth,
                ..CertificateRules::default()
            },
            peer_certificates: CertificateRules::default(),
            peer_client_cert_file: None,
            peer_client_key_file: None,
            peer_skip_client_san_verification: false,
            peer_local_address: None,
        }
    }

    pub(crate) fn valid_bcrypt_cost(&self) -> u32 {
        Some(self.bcrypt_cost).filter(|cost| (4..=31).contains(cost)).unwrap_or(DEFAULT_BCRYPT_COST)
    }

    /// A warning for each setting that gives up one of the cluster's guarantees.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        let risks = [
            (
                !self.strict_reconfig_check,
                "--strict-reconfig-check=false: a change of the members may leave the cluster \
                 without a quorum",
            ),
            (
                self.force_new_cluster,
                "--force-new-cluster: this member becomes the only one of its cluster, and writes \
                 that only the others have are lost; keep them stopped, and leave the flag out at \
                 the next start",
            ),
            (
                self.unsafe_no_fsync,
                "--unsafe-no-fsync: if the machine crashes or loses power, acknowledged writes are \
                 lost, and the data directory may be damaged",
            ),
            (
                self.bcrypt_cost != self.valid_bcrypt_cost(),
                "--bcrypt-cost is not from 4 to 31, so the cost is 10",
            ),
        ];
        let risks = risks.into_iter().filter(|(is_set, _)| *is_set);
        risks.map(|(_, warning)| warning.to_owned()).chain(self.tls_warnings())
    }
}
