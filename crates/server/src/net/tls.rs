//! TLS for clients and peers, with certificates that may be replaced on the disk while the member
//! runs.
//!
//! Each connection checks whether the files have changed, and reads them again if so. If the new
//! files cannot be used, the old certificates stay in use, and the log reports that once.

use std::io;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use rcgen::{CertificateParams, KeyPair};
use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::crypto::{
    CryptoProvider, ring, verify_tls12_signature, verify_tls13_signature,
};
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{
    self, ClientConfig, DigitallySignedStruct, RootCertStore, ServerConfig, SignatureScheme,
};
use tracing::{info, warn};

use crate::options::Tls;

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
    #[error("{0}: {1}")]
    Refused(String, rustls::Error),
    /// No certificate can be made.
    #[error("no certificate can be made: {0}")]
    Made(#[from] rcgen::Error),
}

/// The certificates of a member, for one kind of connections.
#[derive(Debug)]
pub(crate) struct Certificates {
    tls: Tls,
    /// The certificate that was made at the start, if no file is named.
    made: Option<Identity>,
    current: Mutex<Current>,
}

#[derive(Debug)]
struct Current {
    /// The stamp of each file when it was read.
    read: Vec<Option<Stamp>>,
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

/// A chain of certificates and the first one's key.
#[derive(Debug)]
struct Identity {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

impl Certificates {
    /// Reads the certificates, or makes one for these addresses; `None` without TLS.
    pub(crate) fn open(
        tls: &Tls,
        addresses: &[IpAddr],
    ) -> Result<Option<Arc<Certificates>>, TlsError> {
        let made = match (&tls.cert_file, tls.auto) {
            (Some(_), _) => None,
            (None, true) => Some(make(addresses)?),
            (None, false) => return Ok(None),
        };
        let (server, client) = configure(tls, made.as_ref())?;
        let current = Mutex::new(Current { read: changed(tls), server, client });
        Ok(Some(Arc::new(Certificates { tls: tls.clone(), made, current })))
    }

    pub(crate) fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.renewed().server)
    }

    pub(crate) fn client(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.renewed().client)
    }

    fn renewed(&self) -> std::sync::MutexGuard<'_, Current> {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        let changed = changed(&self.tls);
        if changed != current.read {
            current.read = changed;
            match configure(&self.tls, self.made.as_ref()) {
                Ok((server, client)) => {
                    (current.server, current.client) = (server, client);
                    info!("took new certificates");
                }
                Err(error) => warn!("goes on with the certificates that it has: {error}"),
            }
        }
        current
    }
}

impl Clone for Identity {
    fn clone(&self) -> Identity {
        Identity { chain: self.chain.clone(), key: self.key.clone_key() }
    }
}

/// Other providers are written in C, and take longer to build than all of quorate's server.
#[expect(deprecated, reason = "it has no key exchange that would withstand a quantum computer")]
fn provider() -> CryptoProvider {
    ring::default_provider()
}

fn files(tls: &Tls) -> impl Iterator<Item = &Path> {
    let files = [&tls.cert_file, &tls.key_file, &tls.trusted_ca_file];
    files.into_iter().filter_map(|file| file.as_deref())
}

/// Identifies a version of a file: by its inode, and the time of its last change.
type Stamp = (u64, i64, i64);

fn changed(tls: &Tls) -> Vec<Option<Stamp>> {
    let stamp = |file: &Path| {
        let found = std::fs::metadata(file).ok()?;
        Some((found.ino(), found.mtime(), found.mtime_nsec()))
    };
    files(tls).map(stamp).collect()
}

fn configure(
    tls: &Tls,
    made: Option<&Identity>,
) -> Result<(Arc<ServerConfig>, Arc<ClientConfig>), TlsError> {
    let provider = Arc::new(provider());
    let identity = match (made, &tls.cert_file, &tls.key_file) {
        (Some(made), ..) => made.clone(),
        (None, Some(cert), Some(key)) => {
            Identity { chain: certificates(cert)?, key: private_key(key)? }
        }
        _ => unreachable!("a certificate comes with its key"),
    };
    let whose = tls
        .cert_file
        .as_ref()
        .map_or("the certificate".to_owned(), |file| file.display().to_string());
    let refused = |error| TlsError::Refused(whose.clone(), error);
    let mut trusted = RootCertStore::empty();
    if let Some(file) = &tls.trusted_ca_file {
        for certificate in certificates(file)? {
            trusted.add(certificate).map_err(refused)?;
        }
    }
    let trusted = Arc::new(trusted);

    let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(refused)?;
    let server = if trusted.is_empty() {
        server.with_no_client_auth()
    } else {
        let verifier = WebPkiClientVerifier::builder_with_provider(
            Arc::clone(&trusted),
            Arc::clone(&provider),
        );
        let verifier =
            verifier.build().map_err(|error| refused(rustls::Error::General(error.to_string())))?;
        server.with_client_cert_verifier(verifier)
    };
    let Identity { chain, key } = identity.clone();
    let mut server = server.with_single_cert(chain, key).map_err(refused)?;
    server.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).to_vec();

    let client = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(refused)?;
    let client = if trusted.is_empty() {
        client.dangerous().with_custom_certificate_verifier(Arc::new(Anybody(provider)))
    } else {
        client.with_root_certificates(trusted)
    };
    let Identity { chain, key } = identity;
    let mut client = client.with_client_auth_cert(chain, key).map_err(refused)?;
    client.alpn_protocols = vec![PROTOCOLS[0].to_vec()];
    Ok((Arc::new(server), Arc::new(client)))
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

fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    PrivateKeyDer::from_pem_file(path).map_err(of_file(path, "private key"))
}

/// Makes a certificate that only names its addresses.
fn make(addresses: &[IpAddr]) -> Result<Identity, TlsError> {
    let names = addresses.iter().map(IpAddr::to_string).chain(["localhost".to_owned()]);
    let key = KeyPair::generate()?;
    let certificate = CertificateParams::new(names.collect::<Vec<_>>())?.self_signed(&key)?;
    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    Ok(Identity { chain: vec![certificate.der().clone()], key })
}

/// Accepts any member's certificate, since no authority is configured, as with etcd's automatic
/// certificates. Connections are encrypted, but an attacker could answer in a member's place.
#[derive(Debug)]
struct Anybody(Arc<CryptoProvider>);

impl ServerCertVerifier for Anybody {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(
            message,
            certificate,
            signed,
            &self.0.signature_verification_algorithms,
        )
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(
            message,
            certificate,
            signed,
            &self.0.signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
