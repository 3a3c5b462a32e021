//! Parses and checks certificates as Go's library does, since etcd's users have made theirs for it.

use std::fmt;
use std::net::IpAddr;

use tokio_rustls::rustls::pki_types::UnixTime;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::objects::{oid_registry, oid2sn};
use x509_parser::oid_registry::OID_X509_EXT_BASIC_CONSTRAINTS;
use x509_parser::public_key::PublicKey;
use x509_parser::x509::{SubjectPublicKeyInfo, X509Version};

/// For error messages: the keys with which ring can sign.
pub(crate) const SIGNING_KEYS_HINT: &str =
    "A member's own key can be RSA of 2048 to 4096 bits, ECDSA on P-256 or P-384, or Ed25519";
/// For error messages: the keys and signatures that ring can verify.
pub(super) const VERIFYING_KEYS_HINT: &str = "A member verifies RSA of 2048 to 8192 bits with \
    SHA-2, ECDSA on P-256 or P-384 with SHA-256 or SHA-384, and Ed25519";

/// The tag of a sequence in DER.
pub(crate) const SEQUENCE: u8 = 0x30;
/// The field that makes a certificate one of version 3.
const VERSION_3: [u8; 5] = [0xa0, 3, 2, 1, 2];
/// How much of a name goes into a message. Anybody can send a certificate, with any name.
const MAX_LOGGED_CHARS: usize = 200;

/// The side of a connection that presents a certificate.
#[derive(Clone, Copy, Debug)]
pub(super) enum Usage {
    Client,
    Server,
}

/// A parsed certificate. It is displayed as "the certificate" and its subject.
pub(crate) struct Certificate<'a> {
    der: &'a [u8],
    parsed: X509Certificate<'a>,
}

/// A certificate in the form that webpki takes at the end of a chain: of version 3, and not marked
/// as an authority. Go takes the other forms as well, and plain `openssl` commands make them.
pub(super) struct EndEntity<'a> {
    pub(super) der: Vec<u8>,
    /// The part of `der` that a signature would cover.
    pub(super) rewritten: Vec<u8>,
    /// The original bytes, which the issuer has signed.
    pub(super) signed: &'a [u8],
}

impl<'a> Certificate<'a> {
    pub(crate) fn parse(der: &'a [u8]) -> Result<Certificate<'a>, String> {
        match x509_parser::parse_x509_certificate(der) {
            Ok(([], parsed)) => Ok(Certificate { der, parsed }),
            Ok(_) => Err("a certificate has bytes behind its end".to_owned()),
            Err(error) => Err(format!("a certificate cannot be read: {error}")),
        }
    }

    pub(super) fn der(&self) -> &'a [u8] {
        self.der
    }

    /// The common name. Of several, Go takes the last.
    pub(crate) fn common_name(&self) -> Option<&str> {
        let name = self.parsed.subject().iter_common_name().last()?.as_str().ok();
        name.filter(|name| !name.is_empty())
    }

    pub(super) fn issuer(&self) -> String {
        quoted(&self.parsed.issuer().to_string())
    }

    pub(super) fn serial(&self) -> Vec<u8> {
        self.parsed.serial.to_bytes_be()
    }

    /// The `SubjectPublicKeyInfo`.
    pub(crate) fn public_key(&self) -> &'a [u8] {
        self.parsed.tbs_certificate.subject_pki.raw
    }

    fn alternative_names(&self) -> &[GeneralName<'a>] {
        let extension = self.parsed.subject_alternative_name().ok().flatten();
        extension.map_or(&[], |extension| &extension.value.general_names)
    }

    pub(super) fn dns_names(&self) -> impl Iterator<Item = &str> {
        self.alternative_names().iter().filter_map(|name| match name {
            GeneralName::DNSName(name) => Some(*name),
            _ => None,
        })
    }

    pub(super) fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.alternative_names().iter().filter_map(|name| {
            let GeneralName::IPAddress(bytes) = *name else { return None };
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            v4.or(<[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok().map(|ip| ip.to_canonical())
        })
    }

    /// The certificate's subject alternative names, for messages.
    pub(super) fn hosts(&self) -> String {
        let addresses = self.addresses().map(|address| address.to_string());
        let hosts: Vec<String> = self.dns_names().map(str::to_owned).chain(addresses).collect();
        if hosts.is_empty() { "no host".to_owned() } else { quoted(&hosts.join(", ")) }
    }

    /// Whether the certificate is valid for a name or an address. The common name does not count.
    pub(super) fn is_valid_for(&self, host: &str) -> bool {
        if let Ok(address) = host.trim_matches(['[', ']']).parse::<IpAddr>() {
            return self.addresses().any(|own| own == address.to_canonical());
        }
        let host = host.strip_suffix('.').unwrap_or(host);
        let domain = host.split_once('.').map(|(_, domain)| domain);
        self.dns_names().any(|own| match (own.strip_prefix("*."), domain) {
            (Some(own), Some(domain)) => own.eq_ignore_ascii_case(domain),
            _ => own.eq_ignore_ascii_case(host),
        })
    }

    /// Checks the validity period and the extended key usage, as for every certificate of a chain.
    pub(super) fn check(&self, usage: Usage, now: UnixTime) -> Result<(), String> {
        let (validity, now) = (self.parsed.validity(), now.as_secs() as i64);
        if now < validity.not_before.timestamp() {
            return Err(format!("{self} is not valid before {}", validity.not_before));
        }
        if now > validity.not_after.timestamp() {
            return Err(format!("{self} expired on {}", validity.not_after));
        }
        let usages =
            self.parsed.extended_key_usage().map_err(|error| format!("{self}: {error}"))?;
        match (usages.map(|usages| usages.value), usage) {
            (Some(usages), Usage::Client) if !usages.any && !usages.client_auth => {
                Err(format!("{self} lacks the extended key usage clientAuth"))
            }
            (Some(usages), Usage::Server) if !usages.any && !usages.server_auth => {
                Err(format!("{self} lacks the extended key usage serverAuth"))
            }
            _ => Ok(()),
        }
    }

    /// Checks that the certificate is a CA whose path length allows `below` intermediates.
    pub(super) fn check_authority(&self, below: usize) -> Result<(), String> {
        let unreadable = |error| format!("{self}: {error}");
        let constraints = self.parsed.basic_constraints().map_err(unreadable)?.map(|it| it.value);
        let usage = self.parsed.key_usage().map_err(unreadable)?.map(|it| it.value);
        let is_old = self.parsed.version() != X509Version::V3;
        if !constraints.map_or(is_old, |constraints| constraints.ca)
            || usage.is_some_and(|usage| !usage.key_cert_sign())
        {
            return Err(format!("{self} may not sign others: it needs CA:TRUE and keyCertSign"));
        }
        match constraints.and_then(|constraints| constraints.path_len_constraint) {
            Some(max_depth) if below > max_depth as usize => {
                Err(format!("{self} allows only {max_depth} authorities below it"))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn kind_of_key(&self) -> String {
        kind_of_key(self.parsed.public_key())
    }

    /// The signature algorithm, for messages.
    pub(super) fn kind_of_signature(&self) -> String {
        let id = &self.parsed.signature_algorithm.algorithm;
        oid2sn(id, oid_registry()).map_or_else(|_| quoted(&id.to_id_string()), str::to_owned)
    }

    pub(super) fn as_end_entity(&self) -> EndEntity<'_> {
        let signed: &[u8] = self.parsed.tbs_certificate.as_ref();
        let original = content(signed);
        let mut fields = original.to_vec();
        let constraints = self.parsed.get_extension_unique(&OID_X509_EXT_BASIC_CONSTRAINTS);
        if let Ok(Some(constraints)) = constraints
            && let [SEQUENCE, _, 1, 1, 0xff, ..] = constraints.value
        {
            // The boolean `cA` is the fifth byte of the value, which is a part of the fields.
            fields[constraints.value.as_ptr().addr() - original.as_ptr().addr() + 4] = 0;
        }
        if original.first() != Some(&VERSION_3[0]) {
            fields.splice(0..0, VERSION_3);
        }
        let rewritten = element(SEQUENCE, &fields);
        let signature = content(self.der).get(signed.len()..).unwrap_or_default();
        EndEntity { der: element(SEQUENCE, &[&rewritten, signature].concat()), rewritten, signed }
    }
}

impl fmt::Display for Certificate<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the certificate {}", quoted(&self.parsed.subject().to_string()))
    }
}

/// The algorithm of a key, in words.
pub(crate) fn kind_of_key(key: &SubjectPublicKeyInfo<'_>) -> String {
    if let Ok(PublicKey::RSA(rsa)) = key.parsed() {
        let modulus = rsa.modulus.iter().skip_while(|byte| **byte == 0);
        return format!("RSA of {} bits", 8 * modulus.count());
    }
    let curve = key.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
    let id = curve.as_ref().unwrap_or(&key.algorithm.algorithm).to_id_string();
    let name = match &id[..] {
        "1.3.132.0.33" => "ECDSA on P-224",
        "1.2.840.10045.3.1.7" => "ECDSA on P-256",
        "1.3.132.0.34" => "ECDSA on P-384",
        "1.3.132.0.35" => "ECDSA on P-521",
        "1.3.101.112" => "Ed25519",
        "1.3.101.113" => "Ed448",
        _ => return format!("of the algorithm {}", quoted(&id)),
    };
    name.to_owned()
}

/// Truncates and escapes an untrusted string for the log.
fn quoted(text: &str) -> String {
    let presented: String = text.chars().take(MAX_LOGGED_CHARS).collect();
    format!("'{}'", presented.escape_debug())
}

/// An element of DER without its tag and its length.
pub(crate) fn content(element: &[u8]) -> &[u8] {
    let length_bytes = element.get(1).and_then(|first| first.checked_sub(0x80)).unwrap_or(0);
    element.get(2 + usize::from(length_bytes)..).unwrap_or_default()
}

/// Encodes an element of DER.
pub(crate) fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = content.len().to_be_bytes();
    let length = &length[content.len().leading_zeros() as usize / 8..];
    match content.len() {
        short @ ..0x80 => [&[tag, short as u8], content].concat(),
        _ => [&[tag, 0x80 | length.len() as u8], length, content].concat(),
    }
}
