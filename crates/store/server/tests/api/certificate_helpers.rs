//! Makes certificates of any form, and speaks TLS with them as a client or as a peer.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use quorate_server::{Tls, Url};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DistinguishedName,
    DnType, IsCa, Issuer, KeyIdMethod, KeyPair, RevokedCertParams, SigningKey as _, date_time_ymd,
};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::CryptoProvider;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{
    ClientConfig, DEFAULT_VERSIONS, RootCertStore, SupportedProtocolVersion,
};

use crate::support::TEST_TIMEOUT;
use crate::tls_and_http::write;

/// A certificate with its key, and the authorities between it and the root.
pub(crate) struct Identity {
    pub(crate) chain: Vec<CertificateDer<'static>>,
    pub(crate) key: KeyPair,
    params: CertificateParams,
}

/// The fields of a certificate with this common name, which is valid for these hosts.
pub(crate) fn named(name: &str, hosts: &[&str]) -> CertificateParams {
    let hosts: Vec<String> = hosts.iter().map(ToString::to_string).collect();
    let mut params = CertificateParams::new(hosts).expect("these are hosts");
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params
}

/// The fields of a certificate for this machine.
pub(crate) fn local(name: &str) -> CertificateParams {
    named(name, &["127.0.0.1"])
}

/// The same, marked as an authority.
pub(crate) fn authority(name: &str) -> CertificateParams {
    with(local(name), |it| it.is_ca = IsCa::Ca(BasicConstraints::Unconstrained))
}

/// The same fields, with this serial number.
pub(crate) fn numbered(params: CertificateParams, serial: u64) -> CertificateParams {
    with(params, |it| it.serial_number = Some(serial.into()))
}

pub(crate) fn with<T>(mut value: T, change: impl FnOnce(&mut T)) -> T {
    change(&mut value);
    value
}

pub(crate) fn pem(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64_STANDARD.encode(der))
}

#[expect(deprecated, reason = "it is the server's")]
pub(crate) fn provider() -> CryptoProvider {
    tokio_rustls::rustls::crypto::ring::default_provider()
}

/// Encodes an element of DER of less than 64 KiB.
fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let [high, low] = (content.len() as u16).to_be_bytes();
    let length: &[u8] = match content.len() {
        ..0x80 => &[low],
        0x80..0x100 => &[0x81, low],
        _ => &[0x82, high, low],
    };
    [&[tag], length, content].concat()
}

impl Identity {
    pub(crate) fn self_signed(params: CertificateParams) -> Identity {
        let key = KeyPair::generate().expect("there is chance");
        let chain = vec![params.self_signed(&key).expect("it is signed").into()];
        Identity { chain, key, params }
    }

    pub(crate) fn issuer(&self) -> Issuer<'_, &KeyPair> {
        Issuer::from_params(&self.params, &self.key)
    }

    pub(crate) fn sign(&self, params: CertificateParams) -> Identity {
        let key = KeyPair::generate().expect("there is chance");
        let own = params.signed_by(&key, &self.issuer()).expect("it is signed").into();
        let is_root = self.chain.len() == 1 && {
            let (_, parsed) = x509_parser::parse_x509_certificate(&self.chain[0]).expect("DER");
            parsed.subject() == parsed.issuer()
        };
        let above = if is_root { &[][..] } else { &self.chain };
        Identity { chain: [&[own], above].concat(), key, params }
    }

    /// A certificate of X.509 version 1, as `openssl x509 -req` makes it without extensions.
    pub(crate) fn sign_version_1(&self, name: &str) -> Identity {
        let mut identity = self.sign(named(name, &[]));
        let (_, parsed) = x509_parser::parse_x509_certificate(&identity.chain[0]).expect("DER");
        let signed: &[u8] = parsed.tbs_certificate.as_ref();
        let find =
            |part: &[u8]| signed.windows(part.len()).position(|it| it == part).expect("a part");
        let (version, key) = ([0xa0, 3, 2, 1, 2], parsed.public_key().raw);
        let signed = element(0x30, &signed[find(&version) + version.len()..find(key) + key.len()]);
        let behind = &identity.chain[0][4 + parsed.tbs_certificate.as_ref().len()..];
        let algorithm = &behind[..2 + usize::from(behind[1])];
        let signature = [vec![0], self.key.sign(&signed).expect("it is signed")].concat();
        let fields = [&signed[..], algorithm, &element(3, &signature)].concat();
        identity.chain[0] = element(0x30, &fields).into();
        identity
    }

    pub(crate) fn pem(&self) -> String {
        self.chain.iter().map(|certificate| pem("CERTIFICATE", certificate)).collect()
    }

    /// The files of the certificate and of its key.
    pub(crate) fn write(&self, folder: &Path, name: &str) -> (Option<PathBuf>, Option<PathBuf>) {
        let key = write(folder, &format!("{name}.key"), &self.key.serialize_pem());
        (Some(write(folder, &format!("{name}.crt"), &self.pem())), Some(key))
    }

    /// The files of a member that shows this certificate, and trusts those.
    pub(crate) fn files(&self, folder: &Path, trusted: &[&Identity]) -> Tls {
        let (cert_file, key_file) = self.write(folder, "own");
        let trusted: String = trusted.iter().map(|trusted| trusted.pem()).collect();
        let trusted_ca_file = (!trusted.is_empty()).then(|| write(folder, "trusted.crt", &trusted));
        Tls { cert_file, key_file, trusted_ca_file, auto: false }
    }

    pub(crate) fn resolver(&self) -> Arc<SingleCertAndKey> {
        let key = PrivateKeyDer::Pkcs8(self.key.serialize_der().into());
        let key = provider().key_provider.load_private_key(key).expect("it is a key");
        Arc::new(CertifiedKey::new(self.chain.clone(), key).into())
    }

    /// Whether a server with a certificate of this authority answers a client with the given
    /// identity.
    pub(crate) async fn admits(&self, url: &Url, shown: &Identity) -> bool {
        self.admits_with(url, shown, DEFAULT_VERSIONS, provider()).await
    }

    pub(crate) async fn admits_with(
        &self,
        url: &Url,
        shown: &Identity,
        versions: &[&'static SupportedProtocolVersion],
        provider: CryptoProvider,
    ) -> bool {
        let ask = async {
            let mut socket = self.connect(url, shown, versions, provider).await?;
            socket.write_all(b"GET /version HTTP/1.1\r\nhost: test\r\n\r\n").await?;
            io::Result::Ok(socket.read_u8().await? == b'H')
        };
        tokio::time::timeout(TEST_TIMEOUT, ask).await.expect("it decides").unwrap_or(false)
    }

    /// Connects to a server with a certificate of this authority.
    pub(crate) async fn connect(
        &self,
        url: &Url,
        shown: &Identity,
        versions: &[&'static SupportedProtocolVersion],
        provider: CryptoProvider,
    ) -> io::Result<TlsStream<TcpStream>> {
        let mut trusted = RootCertStore::empty();
        trusted.add(self.chain[0].clone()).expect("it is a certificate");
        let config = ClientConfig::builder_with_provider(Arc::new(provider));
        let config = config.with_protocol_versions(versions).expect("the provider has them");
        let config =
            config.with_root_certificates(trusted).with_client_cert_resolver(shown.resolver());
        let socket = TcpStream::connect(url.to_string().replace("https://", "")).await;
        let host = "127.0.0.1".try_into().expect("a host");
        TlsConnector::from(Arc::new(config)).connect(host, socket.expect("it listens")).await
    }

    /// This authority's list of the certificates with these serial numbers, in DER.
    pub(crate) fn revoking(&self, serials: &[u64]) -> Vec<u8> {
        let revoked = serials.iter().map(|serial| RevokedCertParams {
            serial_number: (*serial).into(),
            revocation_time: date_time_ymd(2020, 1, 1),
            reason_code: None,
            invalidity_date: None,
        });
        let list = CertificateRevocationListParams {
            this_update: date_time_ymd(2020, 1, 1),
            next_update: date_time_ymd(2020, 2, 1),
            crl_number: 1.into(),
            issuing_distribution_point: None,
            revoked_certs: revoked.collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        list.signed_by(&self.issuer()).expect("it is signed").der().to_vec()
    }
}
