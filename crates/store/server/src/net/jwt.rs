//! Signs and verifies JSON Web Tokens, with the keys and claims that etcd accepts.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "keys are files, and signed tokens say until when they are good"
)]

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jsonwebtoken::errors::{Error, ErrorKind};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation, decode, encode};
use quorate_auth::{AuthRevision, vouched};
use serde::Deserialize;
use serde_json::json;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, SubjectPublicKeyInfoDer};
use tonic::Status;
use x509_parser::prelude::{FromDer as _, SubjectPublicKeyInfo};

use super::tls::provider;
use super::tls::x509::{self, Certificate, SEQUENCE, SIGNING_KEYS_HINT};
use crate::options::{LoginTokens, SignedTokens};

/// The keys that sign and verify tokens. Without a signing key, it only verifies.
#[derive(Clone)]
pub(crate) struct Signer {
    algorithm: Algorithm,
    signs: Option<EncodingKey>,
    verifies: DecodingKey,
    validation: Validation,
    ttl: Duration,
}

/// The claims that etcd reads. Tokens may come from another issuer, so the times are optional, and
/// numbers may have a fraction.
#[derive(Deserialize)]
struct Claims {
    username: String,
    revision: f64,
    exp: Option<f64>,
    nbf: Option<f64>,
}

/// Why the keys for signed tokens cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LoginError {
    /// A file cannot be read.
    #[error("{}: {source}; name the key's file in --auth-token", path.display())]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// The file holds no key for this method.
    #[error(
        "{}: this is no key for {method}, or the two keys are no pair: {problem}. \
         {SIGNING_KEYS_HINT}",
        path.display()
    )]
    Key {
        /// The file.
        path: PathBuf,
        /// The method of signing.
        method: String,
        /// The reason.
        problem: Error,
    },
    /// The method is unknown.
    #[error(
        "--auth-token: 'sign-method={0}' is not supported; give HS, RS or PS with 256, 384 or 512, \
         ES256, ES384 or EdDSA (there is no ECDSA on P-521, which ES512 needs)"
    )]
    Method(String),
    /// A key is missing.
    #[error("--auth-token: {0}")]
    Missing(&'static str),
}

impl Signer {
    /// Reads the keys; `None` if the members issue tokens of their own.
    pub(crate) fn open(tokens: &LoginTokens) -> Result<Option<Signer>, LoginError> {
        let LoginTokens::Signed(SignedTokens { method, private_key, public_key, ttl }) = tokens
        else {
            return Ok(None);
        };
        let algorithm: Algorithm =
            method.parse().map_err(|_| LoginError::Method(method.clone()))?;
        let read = |path: &Path| {
            std::fs::read(path).map_err(|source| LoginError::File { path: path.to_owned(), source })
        };
        let no_key = |path: &Path| {
            let (path, method) = (path.to_owned(), method.clone());
            |problem| LoginError::Key { path, method, problem }
        };
        let (mut signs, mut verifies) = (None, None);
        let is_hmac = matches!(algorithm, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512);
        if let Some(path) = private_key {
            let (private, public) = key_pair(algorithm, &read(path)?).map_err(no_key(path))?;
            (signs, verifies) = (Some(private), Some((public, path)));
        }
        if let Some(path) = public_key.as_ref().filter(|_| !is_hmac) {
            verifies = Some((public_key_in(algorithm, &read(path)?).map_err(no_key(path))?, path));
        }
        let (verifies, path) = verifies.ok_or(LoginError::Missing(match is_hmac {
            true => "give the secret as priv-key=FILE",
            false => "give priv-key=FILE, or pub-key=FILE for a member that only verifies",
        }))?;
        let mut validation = Validation::new(algorithm);
        // `verify` checks the times, and etcd checks nothing else.
        validation.required_spec_claims.clear();
        (validation.validate_exp, validation.validate_aud) = (false, false);
        let signer = Signer { algorithm, signs, verifies, validation, ttl: *ttl };
        signer.try_keys().map_err(no_key(path))?;
        Ok(Some(signer))
    }

    /// Checks that the keys belong together: a signed token has to verify.
    fn try_keys(&self) -> Result<(), Error> {
        let Some(key) = &self.signs else { return Ok(()) };
        let token = self.token("", AuthRevision(0), key)?;
        decode::<Claims>(&token, &self.verifies, &self.validation).map(drop)
    }

    fn token(
        &self,
        user: &str,
        revision: AuthRevision,
        key: &EncodingKey,
    ) -> Result<String, Error> {
        let expires = now().saturating_add(self.ttl).as_secs();
        let claims = json!({ "username": user, "revision": revision.0, "exp": expires });
        encode(&Header::new(self.algorithm), &claims, key)
    }

    /// Signs a token for a user, with the auth revision at which the password was checked.
    pub(crate) fn sign(&self, user: &str, revision: AuthRevision) -> Result<String, Status> {
        // etcd's text.
        let Some(key) = &self.signs else {
            return Err(Status::unknown("auth: token signing attempted with verify-only key"));
        };
        self.token(user, revision, key)
            .map_err(|error| Status::internal(format!("the token cannot be signed: {error}")))
    }

    /// Returns the verified identity of the token's user, if the token is valid, and the time that
    /// the token has left.
    pub(super) fn verify(&self, token: &str) -> Option<(String, Option<Duration>)> {
        let claims = decode::<Claims>(token, &self.verifies, &self.validation).ok()?.claims;
        let now = now().as_secs_f64();
        let is_current =
            claims.exp.is_none_or(|exp| now < exp) && claims.nbf.is_none_or(|nbf| now >= nbf);
        let identity = vouched(&claims.username, Some(AuthRevision(claims.revision as u64)));
        let left = claims.exp.and_then(|exp| Duration::try_from_secs_f64(exp - now).ok());
        is_current.then_some((identity, left))
    }
}

fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// The keys for signing and for verifying, from a secret, or from a private key in PKCS #1, PKCS #8
/// or SEC 1.
fn key_pair(algorithm: Algorithm, file: &[u8]) -> Result<(EncodingKey, DecodingKey), Error> {
    if matches!(algorithm, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) {
        return match file {
            [] => Err(invalid(())),
            secret => Ok((EncodingKey::from_secret(secret), DecodingKey::from_secret(secret))),
        };
    }
    let key = PrivateKeyDer::from_pem_slice(file).map_err(invalid)?;
    let loaded = provider().key_provider.load_private_key(key.clone_key()).map_err(invalid)?;
    let public = loaded.public_key().ok_or_else(|| invalid(()))?;
    let private = match (algorithm, &key) {
        (Algorithm::ES256 | Algorithm::ES384, PrivateKeyDer::Sec1(_)) => {
            EncodingKey::from_ec_der(&in_pkcs8(key.secret_der(), &public))
        }
        (Algorithm::ES256 | Algorithm::ES384, _) => EncodingKey::from_ec_der(key.secret_der()),
        (Algorithm::EdDSA, _) => EncodingKey::from_ed_der(key.secret_der()),
        _ => EncodingKey::from_rsa_pem(file)?,
    };
    Ok((private, decoding_key(algorithm, &public)?))
}

/// Wraps a key of SEC 1 for the library, which takes only PKCS #8: a version, the algorithm of the
/// public key, and the key as an octet string.
fn in_pkcs8(key: &[u8], public_key: &[u8]) -> Vec<u8> {
    let fields = x509::content(public_key);
    let algorithm = &fields[..2 + usize::from(fields[1])];
    x509::element(SEQUENCE, &[&[2, 1, 0], algorithm, &x509::element(4, key)].concat())
}

/// The key in a file with a public key or a certificate.
fn public_key_in(algorithm: Algorithm, file: &[u8]) -> Result<DecodingKey, Error> {
    if let Ok(certificate) = CertificateDer::from_pem_slice(file) {
        decoding_key(algorithm, Certificate::parse(&certificate).map_err(invalid)?.public_key())
    } else if let Ok(key) = SubjectPublicKeyInfoDer::from_pem_slice(file) {
        decoding_key(algorithm, &key)
    } else {
        DecodingKey::from_rsa_pem(file)
    }
}

/// The key of a `SubjectPublicKeyInfo`, if it is of the algorithm's kind.
fn decoding_key(algorithm: Algorithm, public_key: &[u8]) -> Result<DecodingKey, Error> {
    let (_, info) = SubjectPublicKeyInfo::from_der(public_key).map_err(invalid)?;
    let key = &info.subject_public_key.data;
    let kind = x509::kind_of_key(&info);
    match (algorithm, &kind[..]) {
        (Algorithm::ES256, "ECDSA on P-256") | (Algorithm::ES384, "ECDSA on P-384") => {
            Ok(DecodingKey::from_ec_der(key))
        }
        (Algorithm::EdDSA, "Ed25519") => Ok(DecodingKey::from_ed_der(key)),
        (Algorithm::ES256 | Algorithm::ES384 | Algorithm::EdDSA, _) => Err(invalid(())),
        _ if kind.starts_with("RSA") => Ok(DecodingKey::from_rsa_der(key)),
        _ => Err(invalid(())),
    }
}

fn invalid<E>(_: E) -> Error {
    ErrorKind::InvalidKeyFormat.into()
}
