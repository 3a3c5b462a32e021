//! Identifies callers that show no token of the members' own: by a signed token (JWT), or by the
//! name in the client's certificate.
//!
//! Members trust their own server's statement about it (`quorate_auth::vouched`). The statement
//! travels from the connection to the service in a header that begins with a secret of this
//! process, so that no client can forge it.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "keys are files, and signed tokens say until when they are good"
)]

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::extract::{Request, State};
use axum::http::{HeaderValue, header::AUTHORIZATION};
use axum::middleware::Next;
use axum::response::Response;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation, decode, encode};
use quorate_auth::{AuthRevision, vouched};
use serde::{Deserialize, Serialize};
use tonic::Status;
use tonic::metadata::{BinaryMetadataValue, MetadataMap};

use crate::api::without_scheme;
use crate::options::{LoginTokens, SignedTokens};

/// gRPC transmits binary headers in base64.
const VOUCHED: &str = "quorate-vouched-bin";

/// The name in the certificate of this connection's client.
#[derive(Clone, Debug, Default)]
pub(crate) struct Peer(pub(crate) Option<Arc<str>>);

impl Peer {
    /// The common name in a certificate, if it has one.
    pub(crate) fn of(certificate: &[u8]) -> Peer {
        let name = x509_parser::parse_x509_certificate(certificate).ok().and_then(|(_, read)| {
            let name = read.subject().iter_common_name().next()?.as_str().ok()?;
            Some(Arc::from(name))
        });
        Peer(name)
    }
}

/// The keys that sign and verify tokens. Without a signing key, it only verifies.
#[derive(Clone)]
pub(crate) struct Signer {
    algorithm: Algorithm,
    signs: Option<EncodingKey>,
    verifies: DecodingKey,
    ttl: Duration,
}

/// The contents of a token: etcd's claims.
#[derive(Serialize, Deserialize)]
struct Claims {
    username: String,
    revision: u64,
    exp: u64,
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
    #[error("{}: this is no key for {method}: {problem}", path.display())]
    Key {
        /// The file.
        path: PathBuf,
        /// The method of signing.
        method: String,
        /// The reason.
        problem: jsonwebtoken::errors::Error,
    },
    /// The method is unknown.
    #[error(
        "--auth-token: 'sign-method={0}' is not known; give one of HS256, RS256, PS256, ES256, EdDSA, or their longer forms"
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
            let path = path.to_owned();
            std::fs::read(&path).map_err(|source| LoginError::File { path, source })
        };
        let no_key = |path: &Path| {
            let (path, method) = (path.to_owned(), method.clone());
            |problem| LoginError::Key { path, method, problem }
        };
        let (signs, verifies) = match algorithm {
            Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512 => {
                let path = private_key
                    .as_deref()
                    .ok_or(LoginError::Missing("give the secret as priv-key=FILE"))?;
                let secret = read(path)?;
                (Some(EncodingKey::from_secret(&secret)), DecodingKey::from_secret(&secret))
            }
            _ => {
                let path = public_key
                    .as_deref()
                    .ok_or(LoginError::Missing("give the public key as pub-key=FILE"))?;
                let pem = read(path)?;
                let verifies = match algorithm {
                    Algorithm::ES256 | Algorithm::ES384 => DecodingKey::from_ec_pem(&pem),
                    Algorithm::EdDSA => DecodingKey::from_ed_pem(&pem),
                    _ => DecodingKey::from_rsa_pem(&pem),
                };
                let verifies = verifies.map_err(no_key(path))?;
                let signs = private_key.as_deref().map(|path| {
                    let pem = read(path)?;
                    let signs = match algorithm {
                        Algorithm::ES256 | Algorithm::ES384 => EncodingKey::from_ec_pem(&pem),
                        Algorithm::EdDSA => EncodingKey::from_ed_pem(&pem),
                        _ => EncodingKey::from_rsa_pem(&pem),
                    };
                    signs.map_err(no_key(path))
                });
                (signs.transpose()?, verifies)
            }
        };
        let signer = Signer { algorithm, signs, verifies, ttl: *ttl };
        signer.try_keys().map_err(no_key(public_key.as_deref().unwrap_or(Path::new(""))))?;
        Ok(Some(signer))
    }

    /// Checks that the keys belong together: a signed token has to verify.
    fn try_keys(&self) -> Result<(), jsonwebtoken::errors::Error> {
        let Some(key) = &self.signs else { return Ok(()) };
        let token = encode(&Header::new(self.algorithm), &self.claims("", AuthRevision(0)), key)?;
        decode::<Claims>(&token, &self.verifies, &Validation::new(self.algorithm)).map(drop)
    }

    fn claims(&self, user: &str, revision: AuthRevision) -> Claims {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let exp = (now + self.ttl).as_secs();
        Claims { username: user.to_owned(), revision: revision.0, exp }
    }

    /// Signs a token for a user, with the revision of the users at which the password was checked.
    pub(crate) fn sign(&self, user: &str, revision: AuthRevision) -> Result<String, Status> {
        // etcd's text.
        let Some(key) = &self.signs else {
            return Err(Status::unknown("auth: token signing attempted with verify-only key"));
        };
        encode(&Header::new(self.algorithm), &self.claims(user, revision), key)
            .map_err(|error| Status::internal(format!("the token cannot be signed: {error}")))
    }

    /// The statement for members about the user of a token, if the token is valid.
    fn verify(&self, token: &str) -> Option<String> {
        let mut validation = Validation::new(self.algorithm);
        validation.leeway = 0;
        let claims = decode::<Claims>(token, &self.verifies, &validation).ok()?.claims;
        Some(vouched(&claims.username, Some(AuthRevision(claims.revision))))
    }
}

/// The secret at the beginning of every statement of this process.
fn secret() -> &'static [u8; 16] {
    static SECRET: OnceLock<[u8; 16]> = OnceLock::new();
    SECRET.get_or_init(rand::random)
}

/// Identifies the caller, unless it shows a token of a member.
pub(crate) async fn identify(
    State(signer): State<Option<Arc<Signer>>>,
    mut request: Request,
    next: Next,
) -> Response {
    let headers = request.headers();
    let shown = headers.get("token").or_else(|| headers.get(AUTHORIZATION));
    let says = match (shown, &signer) {
        (Some(token), Some(signer)) => {
            token.to_str().ok().and_then(|token| signer.verify(without_scheme(token)))
        }
        (Some(_), None) => None,
        // As in etcd, a certificate needs no revision: the owner of its key is the user.
        (None, _) => {
            let peer = request.extensions().get::<Peer>();
            peer.and_then(|Peer(name)| name.as_deref()).map(|name| vouched(name, None))
        }
    };
    if let Some(says) = says {
        let value = BinaryMetadataValue::from_bytes(&[&secret()[..], says.as_bytes()].concat());
        let value = HeaderValue::from_bytes(value.as_encoded_bytes());
        request.headers_mut().insert(VOUCHED, value.expect("base64 can stand in a header"));
    }
    next.run(request).await
}

/// The statement about the caller that [`identify`] has added.
pub(crate) fn statement(metadata: &MetadataMap) -> Option<String> {
    let statement = metadata.get_bin(VOUCHED)?.to_bytes().ok()?;
    String::from_utf8(statement.strip_prefix(&secret()[..])?.to_vec()).ok()
}
