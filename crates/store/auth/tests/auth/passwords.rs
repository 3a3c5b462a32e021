//! Stored hashes outlive a release, so each has to be the Argon2id that its text names.

use argon2::{Algorithm, Argon2, Block, ParamsBuilder, Version};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use quorate_auth::passwords::{Cost, hash, verify};

#[test]
fn a_hash_has_the_parameters_that_it_names() {
    let params = ParamsBuilder::new().m_cost(32).t_cost(3).p_cost(1).build().expect("valid costs");
    let mut memory = vec![Block::default(); params.block_count()];
    let mut digest = [0; 32];
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
        .hash_password_into_with_memory(b"secret", b"some salt", &mut digest, &mut memory[..])
        .expect("the salt is long enough");
    let salt = BASE64.encode("some salt");
    let expected = format!("$argon2id$v=19$m=32,t=3,p=1${salt}${}", BASE64.encode(digest));
    assert_eq!(hash("secret", b"some salt", Cost { memory_kib: 32, passes: 3 }), expected);
    assert!(verify("secret", &expected));
}
