//! TLS for clients and peers, with certificates that may be replaced on the disk while the member
//! runs.
//!
//! Each connection checks whether the files have changed, and reads them again if so. If the new
//! files cannot be used, the old certificates stay in use, and the log reports that once.

mod chain_verification;
mod peer_address;
mod revocable_socket;
mod revocation;
mod verifier;
pub(crate) mod x509;

use std::io;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use rcgen::{CertificateParams, KeyPair};
use tokio_rustls::TlsStream;
use tokio_rustls::rustls::client::Resumption;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::NoServerSessionStorage;
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{
    self, CertificateError, ClientConfig, ServerConfig, SupportedCipherSuite, version,
};
use tracing::{info, warn};

use super::Socket;
use crate::mutex::lock;
use crate::settings::{TlsSettings, TlsVersion};
use chain_verification::Authorities;
use peer_address::PeerAddresses;
use revocable_socket::RevocableSocket;
use revocation::Revocations;
use verifier::{Trust, Verifier};
use x509::Certificate;

/// The versions of HTTP that a connection may use.
const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// Why certificates cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read.
    #[error("{}: {source}", path.display())]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// A file holds no certificate, or no key.
    #[error("{}: there is no {what} in it: {problem}", path.display())]
    Pem {
        /// The path of the file.
        path: PathBuf,
        /// The missing part: a certificate, or a key.
        what: &'static str,
        /// The reason.
        problem: String,
    },
    /// The certificate and the key do not belong together, or are refused.
    #[error("{}: {}", .0, describe_error(.1))]
    Refused(String, rustls::Error),
    /// A self-signed certificate cannot be generated.
    #[error("cannot generate a self-signed certificate: {0}")]
    Made(#[from] rcgen::Error),
}

/// The certificates of a member, for one kind of connections.
#[derive(Debug)]
pub(crate) struct Certificates {
    tls: TlsSettings,
    /// The self-signed certificate that was generated at the start, if no file is named.
    self_signed: Option<Arc<CertifiedKey>>,
    revocations: Option<Arc<Revocations>>,
    current: Mutex<LoadedConfigs>,
    pub(crate) peer_addresses: PeerAddresses,
}

#[derive(Debug)]
struct LoadedConfigs {
    /// The stamp of each file when it was read.
    read: Vec<Option<FileStamp>>,
    /// A member without a certificate can only dial.
    server: Option<Arc<ServerConfig>>,
    client: Arc<ClientConfig>,
}

impl Certificates {
    /// Reads the certificates, or generates one for the `addresses` at which the member listens.
    /// The member dials from `local_address`.
    pub(crate) fn open(
        tls: TlsSettings,
        addresses: &[IpAddr],
        local_address: Option<IpAddr>,
    ) -> Result<Arc<Certificates>, TlsError> {
        let self_signed =
            tls.is_automatic().then(|| generate_self_signed(addresses)).transpose()?;
        let revocations = tls.rules.crl_file.as_deref().map(Revocations::open).transpose()?;
        let current = Mutex::new(configure(&tls, self_signed.as_ref(), revocations.as_ref())?);
        let peer_addresses = PeerAddresses::new(local_address);
        Ok(Arc::new(Certificates { tls, self_signed, revocations, current, peer_addresses }))
    }

    pub(crate) fn server(&self) -> Arc<ServerConfig> {
        self.renewed().server.clone().expect("URLs with TLS need a certificate")
    }

    pub(super) fn client(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.renewed().client)
    }

    /// Makes a connection last only until a certificate that its other side has shown is revoked.
    pub(crate) fn until_revoked(&self, socket: TlsStream<Box<dyn Socket>>) -> Box<dyn Socket> {
        match self.revocations.as_ref().zip(socket.get_ref().1.peer_certificates()) {
            Some((revocations, chain)) => {
                let chain = chain.to_vec();
                Box::new(RevocableSocket::new(Box::new(socket), &chain, Arc::clone(revocations)))
            }
            None => Box::new(socket),
        }
    }

    fn renewed(&self) -> MutexGuard<'_, LoadedConfigs> {
        let mut current = lock(&self.current);
        let stamps = stamps(&self.tls);
        if stamps != current.read {
            current.read = stamps;
            match configure(&self.tls, self.self_signed.as_ref(), self.revocations.as_ref()) {
                Ok(renewed) => {
                    *current = renewed;
                    info!("took new certificates");
                }
                Err(error) => {
                    warn!("cannot reload the certificates, and keeps the old ones: {error}")
                }
            }
        }
        current
    }
}

/// Why a handshake has failed.
pub(crate) fn reason(error: &io::Error) -> String {
    let of_tls = error.get_ref().and_then(|inner| inner.downcast_ref());
    of_tls.map_or_else(|| error.to_string(), describe_error)
}

fn describe_error(error: &rustls::Error) -> String {
    match error {
        rustls::Error::InvalidCertificate(CertificateError::Other(ours)) => ours.to_string(),
        rustls::Error::General(ours) => ours.clone(),
        rustls::Error::NoCertificatesPresented => "it shows no certificate".to_owned(),
        rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType) => {
            "it does not speak TLS".to_owned()
        }
        rustls::Error::AlertReceived(alert) => format!("it ended the handshake with {alert:?}"),
        error => error.to_string(),
    }
}

/// Other providers are written in C, and take longer to build than all of quorate's server.
#[expect(deprecated, reason = "it has no key exchange that would withstand a quantum computer")]
pub(super) fn provider() -> CryptoProvider {
    ring::default_provider()
}

/// Identifies a version of a file: by its inode, its length, and the time of its last change.
type FileStamp = (u64, u64, i64, i64);

fn stamp(file: &Path) -> Option<FileStamp> {
    let found = std::fs::metadata(file).ok()?;
    Some((found.ino(), found.len(), found.mtime(), found.mtime_nsec()))
}

fn stamps(tls: &TlsSettings) -> Vec<Option<FileStamp>> {
    let files = [&tls.files.cert_file, &tls.files.key_file, &tls.files.trusted_ca_file];
    let dialling = tls.dialling_files.iter().flat_map(|(certificate, key)| [certificate, key]);
    files.into_iter().flatten().chain(dialling).map(|file| stamp(file)).collect()
}

/// Neither side resumes sessions, so that every connection has its certificate checked.
fn configure(
    tls: &TlsSettings,
    self_signed: Option<&Arc<CertifiedKey>>,
    revocations: Option<&Arc<Revocations>>,
) -> Result<LoadedConfigs, TlsError> {
    let read = stamps(tls);
    let listening = match (&tls.files.cert_file, &tls.files.key_file) {
        (Some(certificate), Some(key)) => Some(identity(certificate, key)?),
        _ => self_signed.cloned(),
    };
    let dialling = match &tls.dialling_files {
        Some((certificate, key)) => Some(identity(certificate, key)?),
        None => listening.clone(),
    };
    let trust = match &tls.files.trusted_ca_file {
        Some(file) => Trust::Named(Authorities::read(file)?),
        None if tls.is_automatic() => Trust::Anybody,
        None => Trust::System,
    };
    let verifier = Arc::new(Verifier::new(trust, tls.rules.clone(), revocations.cloned()));

    let mut provider = provider();
    provider.cipher_suites.retain(|suite| {
        matches!(suite, SupportedCipherSuite::Tls13(_))
            || tls.protocol.allows_suite(suite.suite().into())
    });
    let provider = Arc::new(provider);
    let versions = [(TlsVersion::Tls13, &version::TLS13), (TlsVersion::Tls12, &version::TLS12)];
    let versions = versions.into_iter().filter(|(version, _)| tls.protocol.allows(*version));
    let versions: Vec<_> = versions.map(|(_, version)| version).collect();
    let refused = |error| TlsError::Refused("the versions of TLS".to_owned(), error);

    let server = ServerConfig::builder_with_provider(Arc::clone(&provider));
    let server = server.with_protocol_versions(&versions).map_err(refused)?;
    let server = match tls.requires_certificates() {
        true => server.with_client_cert_verifier(verifier.clone()),
        false => server.with_no_client_auth(),
    };
    let server = listening.map(|identity| {
        let mut server = server.with_cert_resolver(Arc::new(SingleCertAndKey::from(identity)));
        server.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).to_vec();
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        Arc::new(server)
    });

    let client = ClientConfig::builder_with_provider(provider);
    let client = client.with_protocol_versions(&versions).map_err(refused)?;
    let client = client.dangerous().with_custom_certificate_verifier(verifier);
    let mut client = match dialling {
        Some(identity) => {
            client.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity)))
        }
        None => client.with_no_client_auth(),
    };
    client.alpn_protocols = vec![PROTOCOLS[0].to_vec()];
    client.resumption = Resumption::disabled();
    Ok(LoadedConfigs { read, server, client: Arc::new(client) })
}

/// Reads a chain of certificates and the first one's key. rustls would refuse a certificate of
/// version 1 when it compares the two, so that happens here.
fn identity(file: &Path, key_file: &Path) -> Result<Arc<CertifiedKey>, TlsError> {
    let chain = certificates(file)?;
    let key = PrivateKeyDer::from_pem_file(key_file).map_err(of_file(key_file, "private key"))?;
    let own = Certificate::parse(&chain[0]).map_err(|why| refused(file, why))?;
    let key = provider().key_provider.load_private_key(key).map_err(|_| {
        let kind = own.kind_of_key();
        refused(
            key_file,
            format!(
                "the key cannot be used; that of the certificate is {kind}. {}",
                x509::SIGNING_KEYS_HINT
            ),
        )
    })?;
    if key.public_key().is_some_and(|public| *public != *own.public_key()) {
        return Err(refused(file, format!("{} is not its key", key_file.display())));
    }
    Ok(Arc::new(CertifiedKey::new(chain, key)))
}

fn refused(file: &Path, why: String) -> TlsError {
    TlsError::Refused(file.display().to_string(), rustls::Error::General(why))
}

fn of_file(path: &Path, what: &'static str) -> impl Fn(pem::Error) -> TlsError {
    let path = path.to_owned();
    move |error| match error {
        pem::Error::Io(source) => TlsError::File { path: path.clone(), source },
        error => TlsError::Pem { path: path.clone(), what, problem: error.to_string() },
    }
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let wrong = of_file(path, "certificate");
    let found: Vec<_> = CertificateDer::pem_file_iter(path)
        .map_err(&wrong)?
        .collect::<Result<_, _>>()
        .map_err(&wrong)?;
    if found.is_empty() { Err(wrong(pem::Error::NoItemsFound)) } else { Ok(found) }
}

/// Generates a self-signed certificate for these addresses and `localhost`.
fn generate_self_signed(addresses: &[IpAddr]) -> Result<Arc<CertifiedKey>, TlsError> {
    let names = addresses.iter().map(IpAddr::to_string).chain(["localhost".to_owned()]);
    let key = KeyPair::generate()?;
    let certificate = CertificateParams::new(names.collect::<Vec<_>>())?.self_signed(&key)?;
    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    let self_signed = CertifiedKey::from_der(vec![certificate.der().clone()], key, &provider());
    self_signed
        .map(Arc::new)
        .map_err(|error| TlsError::Refused("the certificate".to_owned(), error))
}
