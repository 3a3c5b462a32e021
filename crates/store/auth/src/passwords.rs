//! Hashes of passwords, for drivers: they hash a new password before they propose it, and compare
//! hashes when a user logs in. Members see only the hash, as text.
//!
//! Argon2id, written in the PHC string format (`$argon2id$v=19$m=19456,t=2,p=1$salt$hash`), so that
//! each hash names its own parameters. No random numbers are drawn here: the caller passes the
//! salt.
//!
//! This is the drivers' work because it is slow, and needs randomness.

use argon2::{Algorithm, Argon2, Block, Params, Version};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;

const HASH_BYTES: usize = 32;
/// A client may store any hash, and verifying it takes the memory that it names. This is 2 GiB, the
/// most that RFC 9106 recommends for general use.
const MAX_MEMORY_KIB: u32 = 1 << 21;

/// The cost of computing a hash, for a driver as for an attacker who guesses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cost {
    /// Memory, in KiB.
    pub memory_kib: u32,
    /// The number of passes over it.
    pub passes: u32,
}

impl Cost {
    /// For servers: the least that OWASP recommends for Argon2id (Password Storage Cheat Sheet), a
    /// few hundredths of a second.
    pub const RECOMMENDED: Cost = Cost { memory_kib: 19 * 1024, passes: 2 };
    /// The minimum cost, a few microseconds, for simulations. It protects nothing.
    pub const MIN: Cost = Cost { memory_kib: 8, passes: 1 };
}

/// Hashes a password. `salt` should be 16 fresh random bytes.
///
/// # Panics
/// If the salt is shorter than 8 bytes, or Argon2 rejects the cost.
#[must_use]
pub fn hash(password: &str, salt: &[u8], cost: Cost) -> String {
    let digest = digest(password, salt, cost).expect("the salt is long enough, the cost possible");
    let Cost { memory_kib, passes } = cost;
    let (salt, digest) = (BASE64.encode(salt), BASE64.encode(digest));
    format!("$argon2id$v=19$m={memory_kib},t={passes},p=1${salt}${digest}")
}

/// Whether a password matches a hash. A malformed hash matches no password, and neither does one
/// that needs more than 2 GiB.
#[must_use]
pub fn verify(password: &str, hash: &str) -> bool {
    let Some((cost, salt, expected)) = parse(hash) else { return false };
    if cost.memory_kib > MAX_MEMORY_KIB {
        return false;
    }
    digest(password, &salt, cost).is_some_and(|digest| {
        // In constant time, so that the duration says nothing about how close a guess is.
        let differences =
            digest.iter().zip(&expected).fold(0, |all, (one, other)| all | one ^ other);
        expected.len() == HASH_BYTES && differences == 0
    })
}

fn digest(password: &str, salt: &[u8], cost: Cost) -> Option<[u8; HASH_BYTES]> {
    let params = Params::new(cost.memory_kib, cost.passes, 1, Some(HASH_BYTES)).ok()?;
    let mut memory = vec![Block::default(); params.block_count()];
    let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
    let mut digest = [0; HASH_BYTES];
    argon2
        .hash_password_into_with_memory(password.as_bytes(), salt, &mut digest, &mut memory[..])
        .ok()?;
    Some(digest)
}

fn parse(hash: &str) -> Option<(Cost, Vec<u8>, Vec<u8>)> {
    let (cost, rest) = hash.strip_prefix("$argon2id$v=19$m=")?.split_once('$')?;
    let (memory, passes) = cost.strip_suffix(",p=1")?.split_once(",t=")?;
    let cost = Cost { memory_kib: memory.parse().ok()?, passes: passes.parse().ok()? };
    let (salt, digest) = rest.split_once('$')?;
    Some((cost, BASE64.decode(salt).ok()?, BASE64.decode(digest).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_matches_only_its_own_hash() {
        for cost in [Cost::MIN, Cost::RECOMMENDED] {
            let right = hash("right", b"some salt", cost);
            assert!(verify("right", &right), "{right}");
            assert!(!verify("wrong", &right) && !verify("", &right), "{right}");
            assert_ne!(right, hash("right", b"more salt", cost));
        }
    }

    #[test]
    fn malformed_hashes_match_no_password() {
        let right = hash("right", b"some salt", Cost::MIN);
        let cut = &right[..right.len() - 4];
        let costly = right.replace("m=8,", "m=4294967295,");
        for text in ["", "#", "right", "$argon2id$v=19$m=8,t=1,p=1$$", cut, &costly] {
            assert!(!verify("right", text), "{text}");
        }
    }
}
