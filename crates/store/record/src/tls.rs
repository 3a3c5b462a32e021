//! The clients' side of TLS.

use std::path::Path;
use std::sync::Arc;

use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{self, CryptoProvider, WebPkiSupportedAlgorithms, ring};
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{
    self, CertificateError, ClientConfig, DigitallySignedStruct, InconsistentKeys, RootCertStore,
    SignatureScheme,
};

use crate::error::Error;
use crate::settings::Access;

/// Reads the certificates that `access` names.
pub(crate) fn connector(access: &Access) -> Result<TlsConnector, Error> {
    #[expect(deprecated, reason = "the other providers take long to build")]
    let provider = ring::default_provider();
    let provider = Arc::new(provider);
    let verifier = Verifier {
        algorithms: provider.signature_verification_algorithms,
        trusted: match access.insecure_skip_tls_verify {
            true => None,
            false => Some(Trusted::read(access.cacert.as_deref())?),
        },
    };
    let config = ClientConfig::builder_with_provider(Arc::clone(&provider));
    let config = config.with_safe_default_protocol_versions().expect("ring has these versions");
    let config = config.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match &access.identity {
        None => config.with_no_client_auth(),
        Some((file, key_file)) => {
            let key = PrivateKeyDer::from_pem_file(key_file);
            let key = key.map_err(|error| unreadable(key_file, "private key", error))?;
            let identity = identity(certificates(file)?, key, &provider).map_err(|error| {
                refused(file, format!("it cannot be used with {}: {error}", key_file.display()))
            })?;
            config.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity)))
        }
    };
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(Arc::new(config).into())
}

/// rustls would refuse a certificate of X.509 version 1 when it compares it with the key. etcd
/// accepts those, and `openssl x509 -req` makes them. Only the parser of trust anchors reads them.
fn identity(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, rustls::Error> {
    let key = provider.key_provider.load_private_key(key)?;
    let own = webpki::anchor_from_trusted_cert(&chain[0]).or(Err(CertificateError::BadEncoding))?;
    // An anchor has the key without its outermost tag and length.
    if key.public_key().is_some_and(|public| !public.ends_with(&own.subject_public_key_info)) {
        return Err(InconsistentKeys::KeyMismatch.into());
    }
    Ok(CertifiedKey::new(chain, key))
}

/// The certificates that vouch for members.
#[derive(Debug)]
struct Trusted {
    roots: RootCertStore,
    /// Those that the user has named. A member may show one of these as its own.
    named: Vec<CertificateDer<'static>>,
}

impl Trusted {
    fn read(file: Option<&Path>) -> Result<Trusted, Error> {
        let mut roots = RootCertStore::empty();
        let Some(file) = file else {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            return Ok(Trusted { roots, named: Vec::new() });
        };
        let named = certificates(file)?;
        for certificate in &named {
            roots.add(certificate.clone()).map_err(|error| refused(file, error.to_string()))?;
        }
        Ok(Trusted { roots, named })
    }
}

fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let found =
        CertificateDer::pem_file_iter(file).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    match found {
        Ok(found) if found.is_empty() => Err(pem::Error::NoItemsFound),
        found => found,
    }
    .map_err(|error| unreadable(file, "certificate", error))
}

fn unreadable(file: &Path, what: &str, error: pem::Error) -> Error {
    match error {
        pem::Error::Io(error) => refused(file, error.to_string()),
        error => refused(file, format!("there is no {what} in it: {error}")),
    }
}

fn refused(file: &Path, problem: String) -> Error {
    Error::Certificate { path: file.to_owned(), problem }
}

#[derive(Debug)]
struct Verifier {
    algorithms: WebPkiSupportedAlgorithms,
    /// `None` accepts every certificate whose key the member holds.
    trusted: Option<Trusted>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some(Trusted { roots, named }) = &self.trusted else {
            return Ok(ServerCertVerified::assertion());
        };
        let parsed = ParsedCertificate::try_from(certificate)?;
        let algorithms = self.algorithms.all;
        match verify_server_cert_signed_by_trust_anchor(
            &parsed,
            roots,
            intermediates,
            now,
            algorithms,
        ) {
            // `openssl req -x509` marks a self-signed certificate as a CA's, and etcd's clients
            // accept that. webpki objects only after it has checked the period of validity.
            Err(error) if is_ca_as_end_entity(&error) && named.contains(certificate) => {}
            chain => chain?,
        }
        verify_server_name(&parsed, name).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        crypto::verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        crypto::verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

fn is_ca_as_end_entity(error: &rustls::Error) -> bool {
    let rustls::Error::InvalidCertificate(CertificateError::Other(other)) = error else {
        return false;
    };
    matches!(other.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity))
}

#[cfg(test)]
#[expect(deprecated, reason = "the other providers take long to build")]
mod tests {
    use std::time::Duration;

    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, PublicKeyData as _};

    use super::*;

    /// It is valid for the name `one`, from 1975 to 4096.
    fn self_signed(is_ca: IsCa) -> CertificateDer<'static> {
        let mut parameters = CertificateParams::new(["one".to_owned()]).unwrap();
        parameters.is_ca = is_ca;
        parameters.self_signed(&KeyPair::generate().unwrap()).unwrap().into()
    }

    #[test]
    fn a_member_may_show_the_trusted_certificate_itself_while_that_is_valid_for_its_name() {
        for is_ca in [IsCa::NoCa, IsCa::Ca(BasicConstraints::Unconstrained)] {
            let own = self_signed(is_ca);
            let mut roots = RootCertStore::empty();
            roots.add(own.clone()).unwrap();
            let verifier = Verifier {
                algorithms: ring::default_provider().signature_verification_algorithms,
                trusted: Some(Trusted { roots, named: vec![own.clone()] }),
            };
            for (shown, name, year, is_accepted) in [
                (&own, "one", 2030, true),
                (&own, "two", 2030, false),
                (&own, "one", 5000, false),
                (&self_signed(is_ca), "one", 2030, false),
            ] {
                let now =
                    UnixTime::since_unix_epoch(Duration::from_secs((year - 1970) * 365 * 86_400));
                let result =
                    verifier.verify_server_cert(shown, &[], &name.try_into().unwrap(), &[], now);
                assert_eq!(result.is_ok(), is_accepted, "{name} in {year}: {result:?}");
            }
        }
    }

    /// An element of DER, of fewer than 128 bytes.
    fn sequence(parts: &[&[u8]]) -> Vec<u8> {
        let contents = parts.concat();
        [vec![0x30, contents.len() as u8], contents].concat()
    }

    #[test]
    fn a_clients_certificate_of_version_1_is_used_with_its_own_key_only() {
        let own = KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
        let serial = [2, 1, 1];
        let empty = sequence(&[]);
        let signed = sequence(&[&serial, &empty.repeat(4), &own.subject_public_key_info()]);
        let signature = [3, 1, 0];
        let chain = vec![CertificateDer::from(sequence(&[&signed, &empty, &signature]))];
        for (key, fits) in [(own, true), (KeyPair::generate().unwrap(), false)] {
            let key = key.serialize_der().try_into().unwrap();
            let error = identity(chain.clone(), key, &ring::default_provider()).err();
            assert_eq!(error, (!fits).then(|| InconsistentKeys::KeyMismatch.into()));
        }
    }
}
