//! The flags of `quorate serve` about connections and TLS.

use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Args, ValueEnum};
use quorate_cli_core::flag_value_parsers::{parse_count, parse_duration};
use quorate_server::{Settings, Tls, TlsVersion, Url};

use super::parse;

#[derive(Debug, Args)]
#[command(next_help_heading = "Connections")]
pub(super) struct ConnectionArgs {
    /// URLs that serve the JSON gateway, health and metrics, comma-separated; with them,
    /// --listen-client-urls serve only gRPC
    #[arg(long, value_name = "URL", value_delimiter = ',', value_parser = parse::<Url>)]
    listen_client_http_urls: Vec<Url>,
    /// Serve the JSON gateway under /v3/
    #[arg(long, value_name = "BOOL", default_value = "true", action = ArgAction::Set)]
    enable_grpc_gateway: bool,
    /// The allowed Host headers of HTTP requests without TLS, comma-separated [default: any]
    #[arg(long, value_name = "HOST", value_delimiter = ',')]
    host_whitelist: Vec<String>,
    /// The origins whose pages may use the JSON gateway from a browser, comma-separated [default:
    /// any]
    #[arg(long, value_name = "ORIGIN", value_delimiter = ',')]
    cors: Vec<String>,
    /// How many connections clients may have; fewer if the process may not open that many files
    #[arg(long, value_name = "N", default_value = "65536", value_parser = parse_count::<NonZeroU32>)]
    max_client_connections: NonZeroU32,
    /// How many concurrent calls one client connection may have
    #[arg(long, value_name = "N", default_value = "65536", value_parser = parse_count::<NonZeroU32>)]
    max_concurrent_streams: NonZeroU32,
    /// Ping a client that has been idle for this long; close an idle HTTP/1.1 connection
    #[arg(long, value_name = "DURATION", default_value = "2h", value_parser = parse_duration)]
    grpc_keepalive_interval: Duration,
    /// Close a connection that does not answer a ping within this time
    #[arg(long, value_name = "DURATION", default_value = "20s", value_parser = parse_duration)]
    grpc_keepalive_timeout: Duration,
    /// Let other sockets listen at the same ports (SO_REUSEPORT)
    #[arg(long)]
    socket_reuse_port: bool,
    /// Dial other members from the first non-loopback address in --initial-advertise-peer-urls, as
    /// etcd's feature gate SetMemberLocalAddr does
    #[arg(long)]
    set_member_local_addr: bool,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "TLS")]
pub(super) struct TlsArgs {
    /// The certificate for https URLs of --listen-client-urls, in PEM; it may be renewed while the
    /// member runs
    #[arg(long, value_name = "FILE")]
    cert_file: Option<PathBuf>,
    /// The private key of --cert-file
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// The CA certificates for clients: each client needs a certificate that one of them has signed
    #[arg(long, value_name = "FILE")]
    trusted_ca_file: Option<PathBuf>,
    /// Require certificates from clients, and log a gRPC client without a token in as the user of
    /// its certificate's common name. Without --trusted-ca-file, the system's authorities decide
    #[arg(long)]
    client_cert_auth: bool,
    /// A list of revoked certificates of clients, in DER or PEM; it may be renewed while the member
    /// runs
    #[arg(long, value_name = "FILE")]
    client_crl_file: Option<PathBuf>,
    /// The allowed common names of client certificates, comma-separated
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    client_cert_allowed_cn: Vec<String>,
    /// The allowed host names of client certificates, comma-separated
    #[arg(long, value_name = "HOST", value_delimiter = ',')]
    client_cert_allowed_hostname: Vec<String>,
    /// Make a certificate for https URLs of --listen-client-urls at each start
    #[arg(long)]
    auto_tls: bool,
    /// The certificate for https URLs of --listen-peer-urls, which the member also presents when it
    /// dials other members
    #[arg(long, value_name = "FILE")]
    peer_cert_file: Option<PathBuf>,
    /// The private key of --peer-cert-file
    #[arg(long, value_name = "FILE")]
    peer_key_file: Option<PathBuf>,
    /// Another certificate to present when the member dials other members
    #[arg(long, value_name = "FILE")]
    peer_client_cert_file: Option<PathBuf>,
    /// The private key of --peer-client-cert-file
    #[arg(long, value_name = "FILE")]
    peer_client_key_file: Option<PathBuf>,
    /// The CA certificates for members: each needs a certificate that one of them has signed
    /// [default: the system's, for members that this one dials]
    #[arg(long, value_name = "FILE")]
    peer_trusted_ca_file: Option<PathBuf>,
    /// Require certificates from members that dial this one, even without --peer-trusted-ca-file
    #[arg(long)]
    peer_client_cert_auth: bool,
    /// A list of revoked certificates of members, like --client-crl-file
    #[arg(long, value_name = "FILE")]
    peer_crl_file: Option<PathBuf>,
    /// The allowed common names of peer certificates, comma-separated
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    peer_cert_allowed_cn: Vec<String>,
    /// The allowed host names of peer certificates, comma-separated
    #[arg(long, value_name = "HOST", value_delimiter = ',')]
    peer_cert_allowed_hostname: Vec<String>,
    /// Let a member connect from an address that its certificate does not name
    #[arg(long)]
    peer_skip_client_san_verification: bool,
    /// Make a certificate for https URLs of --listen-peer-urls at each start; the certificates of
    /// other members are not verified
    #[arg(long)]
    peer_auto_tls: bool,
    /// The cipher suites for TLS 1.2, comma-separated [default: those with ECDHE and GCM or
    /// ChaCha20]
    #[arg(long, value_name = "SUITE", value_delimiter = ',')]
    cipher_suites: Vec<String>,
    /// The oldest version of TLS
    #[arg(long, value_name = "VERSION", default_value = "TLS1.2")]
    tls_min_version: Version,
    /// The newest version of TLS
    #[arg(long, value_name = "VERSION", default_value = "TLS1.3")]
    tls_max_version: Version,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Version {
    #[value(name = "TLS1.2")]
    Tls12,
    #[value(name = "TLS1.3")]
    Tls13,
}

impl From<Version> for TlsVersion {
    fn from(version: Version) -> TlsVersion {
        match version {
            Version::Tls12 => TlsVersion::Tls12,
            Version::Tls13 => TlsVersion::Tls13,
        }
    }
}

impl ConnectionArgs {
    /// Copies the flags to `settings`. `peer_urls` are this member's advertised peer URLs.
    pub(super) fn apply(&self, settings: &mut Settings, peer_urls: &[Url]) {
        settings.listen_client_http_urls.clone_from(&self.listen_client_http_urls);
        settings.enable_grpc_gateway = self.enable_grpc_gateway;
        settings.host_whitelist = trimmed(&self.host_whitelist);
        settings.cors = trimmed(&self.cors);
        let connections = &mut settings.connections;
        connections.max_client_connections = self.max_client_connections.get();
        connections.max_concurrent_streams = self.max_concurrent_streams.get();
        connections.keepalive_interval = self.grpc_keepalive_interval;
        connections.keepalive_timeout = self.grpc_keepalive_timeout;
        connections.reuse_port = self.socket_reuse_port;
        if self.set_member_local_addr {
            let mut addresses = peer_urls.iter().filter_map(Url::ip);
            settings.peer_local_address =
                addresses.find(|ip| !ip.is_loopback() && !ip.is_unspecified());
        }
    }
}

impl TlsArgs {
    pub(super) fn of_clients(&self) -> Tls {
        Tls {
            cert_file: self.cert_file.clone(),
            key_file: self.key_file.clone(),
            trusted_ca_file: self.trusted_ca_file.clone(),
            auto: self.auto_tls,
        }
    }

    pub(super) fn of_peers(&self) -> Tls {
        Tls {
            cert_file: self.peer_cert_file.clone(),
            key_file: self.peer_key_file.clone(),
            trusted_ca_file: self.peer_trusted_ca_file.clone(),
            auto: self.peer_auto_tls,
        }
    }

    /// Copies the flags for which [`Tls`] has no field to `settings`.
    pub(super) fn apply(&self, settings: &mut Settings) {
        let clients = &mut settings.client_certificates;
        clients.client_cert_auth = self.client_cert_auth;
        clients.crl_file.clone_from(&self.client_crl_file);
        clients.allowed_common_names = trimmed(&self.client_cert_allowed_cn);
        clients.allowed_hostnames = trimmed(&self.client_cert_allowed_hostname);
        let peers = &mut settings.peer_certificates;
        peers.client_cert_auth = self.peer_client_cert_auth;
        peers.crl_file.clone_from(&self.peer_crl_file);
        peers.allowed_common_names = trimmed(&self.peer_cert_allowed_cn);
        peers.allowed_hostnames = trimmed(&self.peer_cert_allowed_hostname);
        settings.peer_client_cert_file.clone_from(&self.peer_client_cert_file);
        settings.peer_client_key_file.clone_from(&self.peer_client_key_file);
        settings.peer_skip_client_san_verification = self.peer_skip_client_san_verification;
        let protocol = &mut settings.tls_protocol;
        protocol.cipher_suites = trimmed(&self.cipher_suites);
        protocol.cipher_suites.retain(|suite| !suite.is_empty());
        protocol.min_version = self.tls_min_version.into();
        protocol.max_version = self.tls_max_version.into();
    }
}

fn trimmed(items: &[String]) -> Vec<String> {
    items.iter().map(|item| item.trim().to_owned()).collect()
}
