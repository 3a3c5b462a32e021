//! The TLS settings: versions, cipher suites, and the requirements for certificates.

use std::path::PathBuf;

use super::Settings;
use crate::options::{OptionsError, Tls};

/// The cipher suites of TLS 1.2 that a member has, by their names in Go and their numbers.
const CIPHER_SUITES: &[(&str, u16)] = &[
    ("TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", 0xc02b),
    ("TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", 0xc02c),
    ("TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", 0xcca9),
    ("TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", 0xcca9),
    ("TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", 0xc02f),
    ("TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", 0xc030),
    ("TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", 0xcca8),
    ("TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", 0xcca8),
];

/// The suites of TLS 1.3. As in etcd, they are on whether they are named or not.
const TLS_13_SUITES: &[&str] =
    &["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"];

/// The other suites that etcd takes. They lack forward secrecy or authenticated encryption.
const WEAK_SUITES: &[&str] = &[
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
    "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_RSA_WITH_AES_256_CBC_SHA",
    "TLS_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_RSA_WITH_RC4_128_SHA",
];

/// A version of TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum TlsVersion {
    /// TLS 1.2.
    Tls12,
    /// TLS 1.3.
    Tls13,
}

/// The versions and cipher suites of all connections with TLS.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TlsProtocol {
    /// The oldest version.
    pub min_version: TlsVersion,
    /// The newest version.
    pub max_version: TlsVersion,
    /// The suites for TLS 1.2, by etcd's names; an empty list allows all.
    pub cipher_suites: Vec<String>,
}

/// What a member requires of the certificates of its clients, or of its peers, beside a signature
/// of an authority.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CertificateRules {
    /// Whether callers need a certificate even if [`Tls::trusted_ca_file`] is not set; the system's
    /// authorities then decide. For clients, the common name in it is a login.
    pub client_cert_auth: bool,
    /// A list of revoked certificates, in DER or PEM. The member reads it again when it has
    /// changed.
    pub crl_file: Option<PathBuf>,
    /// A certificate needs one of these common names; an empty list allows any.
    pub allowed_common_names: Vec<String>,
    /// A certificate has to be valid for one of these hosts; an empty list allows any.
    pub allowed_hostnames: Vec<String>,
}

/// The effective TLS settings for clients, or for peers.
#[derive(Clone, Debug)]
pub(crate) struct TlsSettings {
    pub(crate) files: Tls,
    pub(crate) rules: CertificateRules,
    pub(crate) protocol: TlsProtocol,
    /// The certificate and the key for dialling, if they differ from those for listening.
    pub(crate) dialling_files: Option<(PathBuf, PathBuf)>,
}

impl Default for TlsProtocol {
    fn default() -> TlsProtocol {
        let (min_version, max_version) = (TlsVersion::Tls12, TlsVersion::Tls13);
        TlsProtocol { min_version, max_version, cipher_suites: Vec::new() }
    }
}

impl TlsProtocol {
    /// Whether the suite of TLS 1.2 with this number may be used.
    pub(crate) fn allows_suite(&self, number: u16) -> bool {
        let mut names = CIPHER_SUITES.iter().filter(|(_, known)| *known == number);
        self.cipher_suites.is_empty() || names.any(|(name, _)| self.names(name))
    }

    /// Whether the member speaks this version. Without a suite it cannot speak TLS 1.2.
    pub(crate) fn allows(&self, version: TlsVersion) -> bool {
        let has_suite = CIPHER_SUITES.iter().any(|(_, number)| self.allows_suite(*number));
        (self.min_version..=self.max_version).contains(&version)
            && (has_suite || version != TlsVersion::Tls12)
    }

    fn names(&self, suite: &str) -> bool {
        self.cipher_suites.iter().any(|named| named == suite)
    }

    fn check(&self) -> Result<(), OptionsError> {
        let known = CIPHER_SUITES.iter().map(|(name, _)| name).chain(TLS_13_SUITES);
        let known: Vec<&str> = known.chain(WEAK_SUITES).copied().collect();
        if let Some(unknown) = self.cipher_suites.iter().find(|it| !known.contains(&it.as_str())) {
            return Err(OptionsError::CipherSuite(unknown.clone()));
        }
        match self.allows(TlsVersion::Tls12) || self.allows(TlsVersion::Tls13) {
            true => Ok(()),
            false => Err(OptionsError::NoTlsVersion),
        }
    }

    fn warning(&self) -> Option<String> {
        if !self.cipher_suites.is_empty() && !self.allows(TlsVersion::Tls12) {
            let why = "--cipher-suites chooses among the suites of TLS 1.2 with ECDHE and GCM or \
                       ChaCha20; with these settings the member speaks TLS 1.3 alone";
            return Some(why.to_owned());
        }
        let weak: Vec<&str> = WEAK_SUITES.iter().copied().filter(|it| self.names(it)).collect();
        (!weak.is_empty()).then(|| {
            format!("--cipher-suites: the member does not have the weak {}", weak.join(", "))
        })
    }
}

impl TlsSettings {
    /// Whether the member makes its certificate itself.
    pub(crate) fn is_automatic(&self) -> bool {
        self.files.auto && self.files.cert_file.is_none()
    }

    /// Whether callers have to show a certificate.
    pub(crate) fn requires_certificates(&self) -> bool {
        self.files.trusted_ca_file.is_some() || self.rules.client_cert_auth
    }
}

impl Settings {
    pub(crate) fn client_tls(&self) -> TlsSettings {
        let mut tls = TlsSettings {
            files: self.options.client_tls.clone(),
            rules: self.client_certificates.clone(),
            protocol: self.tls_protocol.clone(),
            dialling_files: None,
        };
        // With an automatic certificate, etcd does not fall back on the system's authorities.
        tls.rules.client_cert_auth &= !tls.is_automatic() || tls.files.trusted_ca_file.is_some();
        tls
    }

    pub(crate) fn peer_tls(&self) -> TlsSettings {
        let mut tls = TlsSettings {
            files: self.options.peer_tls.clone(),
            rules: self.peer_certificates.clone(),
            protocol: self.tls_protocol.clone(),
            dialling_files: self
                .peer_client_cert_file
                .clone()
                .zip(self.peer_client_key_file.clone()),
        };
        // No authority has signed the automatic certificates of the other members.
        if tls.is_automatic() {
            (tls.files.trusted_ca_file, tls.rules) = (None, CertificateRules::default());
        }
        tls
    }

    pub(super) fn check_tls(&self) -> Result<(), OptionsError> {
        if self.peer_client_cert_file.is_some() != self.peer_client_key_file.is_some() {
            return Err(OptionsError::HalfACertificate);
        }
        self.tls_protocol.check()
    }

    /// A warning for each setting that restricts access less than it seems to.
    pub(super) fn tls_warnings(&self) -> Vec<String> {
        let options = &self.options;
        let mut warnings = Vec::from_iter(self.tls_protocol.warning());
        let clients = [&options.listen_client_urls[..], &self.listen_client_http_urls].concat();
        for (whom, prefix, urls, files, rules, effective) in [
            (
                "clients",
                "",
                &clients,
                &options.client_tls,
                &self.client_certificates,
                self.client_tls(),
            ),
            (
                "peers",
                "peer-",
                &options.listen_peer_urls,
                &options.peer_tls,
                &self.peer_certificates,
                self.peer_tls(),
            ),
        ] {
            if files.trusted_ca_file.is_none() && *rules == CertificateRules::default() {
                continue;
            }
            if effective.requires_certificates() {
                let plain = urls.iter().filter(|url| !url.is_tls());
                warnings.extend(plain.map(|url| {
                    format!("{url} has no TLS, so {whom} get in there without a certificate")
                }));
            } else {
                warnings.push(format!(
                    "{whom} get in without a certificate, whatever the other flags say about \
                     theirs; to require one, set --{prefix}cert-file and --{prefix}trusted-ca-file"
                ));
            }
        }
        warnings
    }
}
