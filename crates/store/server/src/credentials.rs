//! Passwords and bearer tokens. Passwords are hashed by bcrypt, as in etcd, so that they stay valid
//! when a store moves between etcd and quorate.

use tonic::Status;

/// The number of bytes that bcrypt reads; it ignores the rest of a longer password.
const BCRYPT_BYTES: usize = 72;

/// The hash of a new password. One that bcrypt would cut short is refused, with etcd's code and
/// text.
pub(crate) fn hash(password: &str, salt: [u8; 16], cost: u32) -> Result<String, Status> {
    if password.len() > BCRYPT_BYTES {
        return Err(Status::unknown("bcrypt: password length exceeds 72 bytes"));
    }
    let hashed = bcrypt::hash_with_salt(password, cost, salt).expect("the cost is valid");
    Ok(hashed.format_for_version(bcrypt::Version::TwoA))
}

/// Whether a hash belongs to this password. As in etcd, only the first 72 bytes count for bcrypt:
/// older etcds took longer passwords, and cut them short. A store may also hold hashes by Argon2,
/// which earlier releases made of long passwords.
pub(crate) fn verify(password: &str, hash: &str) -> bool {
    if hash.starts_with("$2") {
        return bcrypt::verify(password, hash).unwrap_or(false);
    }
    quorate_auth::passwords::verify(password, hash)
}

/// Strips the prefix that a token may have in HTTP's `Authorization` header.
pub(crate) fn without_scheme(token: &str) -> &str {
    token.strip_prefix("Bearer ").unwrap_or(token)
}

#[cfg(test)]
mod tests {
    use quorate_auth::passwords::Cost;

    use super::*;

    #[test]
    fn a_password_fits_its_own_hash_alone() {
        for password in ["secret", ""] {
            let hash = hash(password, [7; 16], 5).expect("it is short");
            assert!(hash.starts_with("$2a$05$"), "{hash}");
            assert!(verify(password, &hash));
            assert!(!verify("secre", &hash) && !verify(&format!("{password}x"), &hash));
        }
        assert!(!verify("secret", "") && !verify("secret", "$2a$10$"));
    }

    #[test]
    fn a_long_password_cannot_be_set_and_logs_in_by_its_first_72_bytes() {
        let long = "x".repeat(80);
        assert!(hash(&long[..73], [7; 16], 5).is_err());
        let of_72 = hash(&long[..72], [7; 16], 5).expect("bcrypt reads all of it");
        assert!(verify(&long, &of_72) && !verify(&long[..71], &of_72));
    }

    #[test]
    fn a_stored_hash_by_argon2_still_counts_in_full() {
        let long = "x".repeat(80);
        let stored = quorate_auth::passwords::hash(&long, &[7; 16], Cost::RECOMMENDED);
        assert!(verify(&long, &stored) && !verify(&long[..72], &stored));
    }
}
