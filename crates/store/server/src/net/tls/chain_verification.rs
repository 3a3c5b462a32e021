//! Verifies a certificate's chain against the trusted certificate authorities.
//!
//! webpki builds the chain and checks its signatures and name constraints. Where its rules differ
//! from Go's, this module applies Go's: to the form of the leaf certificate, and to the root's
//! validity period and constraints, which webpki ignores.
//!
//! # Limits
//! There is no ECDSA on P-521 or with SHA-512, and an intermediate authority needs a certificate of
//! version 3. RSA keys of up to 8,192 bits are verified, but a member's own may have only 4,096.

use std::cell::Cell;
use std::path::Path;
use std::sync::OnceLock;

use tokio_rustls::rustls::DistinguishedName;
use tokio_rustls::rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm,
    TrustAnchor, UnixTime,
};
use tracing::warn;
use webpki::{EndEntityCert, Error, ExtendedKeyUsageValidator, KeyPurposeIdIter, VerifiedPath};

use super::TlsError;
use super::x509::{Certificate, Usage, VERIFYING_KEYS_HINT};

/// Trusted certificates.
#[derive(Debug, Default)]
pub(super) struct Authorities {
    certificates: Vec<CertificateDer<'static>>,
    /// `certificates` in webpki's form, in the same order.
    anchors: Vec<TrustAnchor<'static>>,
}

impl Authorities {
    pub(super) fn read(file: &Path) -> Result<Authorities, TlsError> {
        let mut authorities = Authorities::default();
        for certificate in super::certificates(file)? {
            let unreadable = |error| format!("a certificate cannot be read: {error}");
            authorities
                .add(certificate)
                .map_err(|error| super::refused(file, unreadable(error)))?;
        }
        Ok(authorities)
    }

    /// The system's authorities, or those that `SSL_CERT_FILE` and `SSL_CERT_DIR` name. The process
    /// reads them when it first needs them.
    pub(super) fn of_system() -> &'static Authorities {
        static SYSTEM: OnceLock<Authorities> = OnceLock::new();
        SYSTEM.get_or_init(|| {
            let (found, mut authorities) =
                (rustls_native_certs::load_native_certs(), Authorities::default());
            for error in found.errors {
                warn!("cannot read all of the system's authorities: {error}");
            }
            // Skips certificates that cannot be parsed.
            found.certs.into_iter().for_each(|certificate| drop(authorities.add(certificate)));
            authorities
        })
    }

    fn add(&mut self, certificate: CertificateDer<'static>) -> Result<(), Error> {
        self.anchors.push(webpki::anchor_from_trusted_cert(&certificate)?.to_owned());
        self.certificates.push(certificate);
        Ok(())
    }

    /// The names by which a client chooses among its certificates.
    pub(super) fn subjects(&self) -> Vec<DistinguishedName> {
        self.anchors.iter().map(|anchor| DistinguishedName::in_sequence(&anchor.subject)).collect()
    }

    /// Checks that the certificate is a trusted one, or has a chain to one.
    pub(super) fn verify(
        &self,
        (presented, intermediates): (&Certificate<'_>, &[CertificateDer<'_>]),
        algorithms: &[&dyn SignatureVerificationAlgorithm],
        usage: Usage,
        now: UnixTime,
    ) -> Result<(), String> {
        presented.check(usage, now)?;
        if self.certificates.iter().any(|trusted| **trusted == *presented.der()) {
            return Ok(());
        }
        let end_entity = presented.as_end_entity();
        let (rewritten, signed) = (&end_entity.rewritten[..], end_entity.signed);
        let algorithms =
            algorithms.iter().map(|&algorithm| AsSigned { algorithm, rewritten, signed });
        let algorithms: Vec<AsSigned<'_>> = algorithms.collect();
        let algorithms: Vec<&dyn SignatureVerificationAlgorithm> =
            algorithms.iter().map(|algorithm| algorithm as _).collect();
        let refusal = Cell::new(None);
        let check = |path: &VerifiedPath<'_>| {
            self.check_signers(path, usage, now).map_err(|why| {
                refusal.set(Some(why));
                Error::UnknownIssuer
            })
        };
        let der = CertificateDer::from(&end_entity.der[..]);
        let verified = EndEntityCert::try_from(&der).and_then(|first| {
            let (anchors, check) = (&self.anchors, Some(&check as _));
            first
                .verify_for_usage(&algorithms, anchors, intermediates, now, AnyUsage, None, check)
                .map(drop)
        });
        verified.map_err(|error| {
            refusal.take().unwrap_or_else(|| self.describe_error(presented, &error))
        })
    }

    fn check_signers(
        &self,
        path: &VerifiedPath<'_>,
        usage: Usage,
        now: UnixTime,
    ) -> Result<(), String> {
        let root = self.anchors.iter().position(|anchor| std::ptr::eq(anchor, path.anchor()));
        let root = self.certificates[root.expect("the chain ends at one of the anchors")].clone();
        let signers = path.intermediate_certificates().map(webpki::Cert::der).chain([root]);
        signers.enumerate().try_for_each(|(below, signer)| {
            let signer = Certificate::parse(&signer)?;
            signer.check(usage, now).and(signer.check_authority(below))
        })
    }

    fn describe_error(&self, presented: &Certificate<'_>, error: &Error) -> String {
        let issuer = presented.issuer();
        match error {
            Error::UnknownIssuer => {
                format!("{presented} is signed by {issuer}, an unknown authority")
            }
            Error::InvalidSignatureForPublicKey
            | Error::UnsupportedSignatureAlgorithmContext(_)
            | Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
                let trusted = self.certificates.iter().filter_map(|it| Certificate::parse(it).ok());
                let mut namesakes =
                    trusted.filter(|trusted| trusted.to_string().ends_with(&issuer));
                let key = namesakes.next().map(|it| format!(", whose key is {}", it.kind_of_key()));
                format!(
                    "{presented} has a signature ({}) that cannot be verified as that of \
                     {issuer}{}. {VERIFYING_KEYS_HINT}",
                    presented.kind_of_signature(),
                    key.unwrap_or_default()
                )
            }
            error => format!("{presented} has no valid chain to an authority: {error}"),
        }
    }
}

/// Verifies the signature of a rewritten certificate against the bytes that were signed.
#[derive(Debug)]
struct AsSigned<'a> {
    algorithm: &'a dyn SignatureVerificationAlgorithm,
    rewritten: &'a [u8],
    signed: &'a [u8],
}

impl SignatureVerificationAlgorithm for AsSigned<'_> {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let message = if message == self.rewritten { self.signed } else { message };
        self.algorithm.verify_signature(key, message, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}

/// Leaves extended key usages to [`Certificate::check`], which knows `anyExtendedKeyUsage`.
struct AnyUsage;

impl ExtendedKeyUsageValidator for AnyUsage {
    fn validate(&self, mut usages: KeyPurposeIdIter<'_, '_>) -> Result<(), Error> {
        usages.try_for_each(|usage| usage.map(drop))
    }
}
