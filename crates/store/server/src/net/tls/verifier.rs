//! Accepts or refuses the certificate of a client or a peer, during the handshake.

use std::sync::Arc;

use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use tokio_rustls::rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme,
};

use super::chain_verification::Authorities;
use super::revocation::Revocations;
use super::x509::{Certificate, Usage, VERIFYING_KEYS_HINT};
use crate::settings::CertificateRules;

/// The authorities that may sign a certificate.
#[derive(Debug)]
pub(super) enum Trust {
    Named(Authorities),
    System,
    /// Members have self-signed certificates. Their traffic is encrypted, but another machine could
    /// impersonate a member.
    Anybody,
}

/// As in etcd, the same rules hold for a peer that dials and for one that is dialled.
#[derive(Debug)]
pub(super) struct Verifier {
    trust: Trust,
    rules: CertificateRules,
    revocations: Option<Arc<Revocations>>,
    subjects: Vec<DistinguishedName>,
    algorithms: WebPkiSupportedAlgorithms,
}

type VerifySignature = fn(
    &[u8],
    &CertificateDer<'_>,
    &DigitallySignedStruct,
    &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error>;

impl Verifier {
    pub(super) fn new(
        trust: Trust,
        rules: CertificateRules,
        revocations: Option<Arc<Revocations>>,
    ) -> Verifier {
        let subjects = match &trust {
            Trust::Named(authorities) => authorities.subjects(),
            Trust::System | Trust::Anybody => Vec::new(),
        };
        let algorithms = super::provider().signature_verification_algorithms;
        Verifier { trust, rules, revocations, subjects, algorithms }
    }

    /// Checks the certificate of a client, or that of a server which was dialled as `host`.
    fn verify(
        &self,
        (presented, intermediates): (&[u8], &[CertificateDer<'_>]),
        host: Option<&str>,
        now: UnixTime,
    ) -> Result<(), String> {
        let authorities = match &self.trust {
            Trust::Named(authorities) => authorities,
            Trust::System => Authorities::of_system(),
            Trust::Anybody => return Ok(()),
        };
        let presented = Certificate::parse(presented)?;
        let usage = if host.is_some() { Usage::Server } else { Usage::Client };
        authorities.verify((&presented, intermediates), self.algorithms.all, usage, now)?;
        if let Some(host) = host.filter(|host| !presented.is_valid_for(host)) {
            return Err(format!("{presented} is valid for {}, not for {host}", presented.hosts()));
        }
        if let Some(revocations) = &self.revocations {
            revocations.check(&presented)?;
            for intermediate in intermediates {
                revocations.check(&Certificate::parse(intermediate)?)?;
            }
        }
        let CertificateRules { allowed_common_names: names, allowed_hostnames: hosts, .. } =
            &self.rules;
        if !names.is_empty() && !names.iter().any(|name| presented.common_name() == Some(name)) {
            return Err(format!(
                "{presented} has none of the allowed common names: {}",
                names.join(", ")
            ));
        }
        if !hosts.is_empty() && !hosts.iter().any(|host| presented.is_valid_for(host)) {
            return Err(format!(
                "{presented} is valid for none of the allowed hosts: {}",
                hosts.join(", ")
            ));
        }
        Ok(())
    }

    /// Checks that the other side has the certificate's key.
    fn verify_signature(
        &self,
        verify: VerifySignature,
        message: &[u8],
        presented: &[u8],
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let presented = Certificate::parse(presented).map_err(refusal)?;
        verify(message, &presented.as_end_entity().der.into(), signed, &self.algorithms).map_err(|_| {
            refusal(format!(
                "the handshake's signature cannot be verified with the key of {presented}, which \
                 is {}. {VERIFYING_KEYS_HINT}",
                presented.kind_of_key()
            ))
        })
    }

    /// P-521 cannot be verified, and is offered last all the same: a client with such a key would
    /// otherwise show no certificate, and the log could not name the reason.
    fn schemes(&self) -> Vec<SignatureScheme> {
        [self.algorithms.supported_schemes(), vec![SignatureScheme::ECDSA_NISTP521_SHA512]].concat()
    }
}

fn refusal(why: String) -> Error {
    let why: Box<dyn std::error::Error + Send + Sync> = why.into();
    CertificateError::Other(OtherError(why.into())).into()
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.subjects
    }

    fn verify_client_cert(
        &self,
        presented: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verify((presented, intermediates), None, now).map_err(refusal)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        presented: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verify_signature(verify_tls12_signature, message, presented, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        presented: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verify_signature(verify_tls13_signature, message, presented, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes()
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verify((presented, intermediates), Some(&host.to_str()), now).map_err(refusal)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        presented: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verify_signature(verify_tls12_signature, message, presented, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        presented: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verify_signature(verify_tls13_signature, message, presented, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes()
    }
}
