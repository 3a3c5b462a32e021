//! Identifies callers by a signed token (JWT), or by the name in their TLS certificate.
//!
//! A member trusts the identity that its own server has verified (`quorate_auth::vouched`). That
//! identity travels from the connection to the service in a header that begins with a secret of
//! this process, so that no client can forge it.

use std::sync::OnceLock;
use std::time::Duration;

use hyper::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use quorate_auth::vouched;
use tonic::metadata::{BinaryMetadataValue, MetadataMap};

use super::jwt::Signer;
use crate::credentials::without_scheme;

/// gRPC transmits binary headers in base64.
const IDENTITY_HEADER: &str = "quorate-vouched-bin";
/// Stands for the time of an identity that does not expire.
const FOR_EVER: u64 = u64::MAX;

/// The user that the client's certificate names, encoded as the value of the header.
#[derive(Clone, Debug, Default)]
pub(crate) struct CertificateUser(Option<HeaderValue>);

impl CertificateUser {
    /// As in etcd, a certificate needs no auth revision: the owner of its key is the user.
    pub(crate) fn named(name: &str) -> CertificateUser {
        CertificateUser(Some(header(&vouched(name, None), None)))
    }

    pub(crate) fn is_named(&self) -> bool {
        self.0.is_some()
    }
}

/// The secret with which each value of the header begins.
fn secret() -> &'static [u8; 16] {
    static SECRET: OnceLock<[u8; 16]> = OnceLock::new();
    SECRET.get_or_init(rand::random)
}

/// The secret, the nanoseconds for which the identity is valid, and the identity.
fn header(verified_identity: &str, valid_for: Option<Duration>) -> HeaderValue {
    let nanos = valid_for.and_then(|time| u64::try_from(time.as_nanos()).ok()).unwrap_or(FOR_EVER);
    let fields = [&secret()[..], &nanos.to_be_bytes(), verified_identity.as_bytes()];
    let value = BinaryMetadataValue::from_bytes(&fields.concat());
    HeaderValue::from_bytes(value.as_encoded_bytes()).expect("base64 can stand in a header")
}

/// Adds the header with the caller's verified identity, unless the caller has a simple token. A
/// token takes precedence over a certificate.
pub(crate) fn vouch(headers: &mut HeaderMap, user: &CertificateUser, signer: Option<&Signer>) {
    if signer.is_none() && !user.is_named() {
        return;
    }
    let identity = match headers.get("token").or_else(|| headers.get(AUTHORIZATION)) {
        Some(token) => signer.and_then(|signer| {
            let token = token.to_str().ok()?;
            let (identity, valid_for) = signer.verify(without_scheme(token))?;
            Some(header(&identity, valid_for))
        }),
        // A gateway in front of the member presents its own certificate, not its caller's.
        None if headers.contains_key("grpcgateway-accept") => None,
        None => user.0.clone(),
    };
    if let Some(identity) = identity {
        headers.insert(IDENTITY_HEADER, identity);
    }
}

/// The identity that [`vouch`] has added, and for how long it is valid.
pub(crate) fn verified_identity(metadata: &MetadataMap) -> Option<(String, Option<Duration>)> {
    let fields = metadata.get_bin(IDENTITY_HEADER)?.to_bytes().ok()?;
    let (nanos, identity) = fields.strip_prefix(&secret()[..])?.split_first_chunk()?;
    let nanos = Some(u64::from_be_bytes(*nanos)).filter(|nanos| *nanos != FOR_EVER);
    Some((String::from_utf8(identity.to_vec()).ok()?, nanos.map(Duration::from_nanos)))
}
