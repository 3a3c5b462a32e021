//! The tokens that clients get when they log in, as an operator configures them.

use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use quorate_base::units::{Syntax, parse_duration};

/// The kind of tokens that clients get when they log in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum LoginTokens {
    /// Random tokens, which the members store.
    #[default]
    Simple,
    /// Signed tokens, which contain the user's name.
    Signed(SignedTokens),
}

/// The keys of signed tokens: JSON Web Tokens with etcd's claims.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignedTokens {
    /// The signing method's name, like `RS256`.
    pub method: String,
    /// The key to sign with, in PEM, or the secret of an HMAC. A member without it only verifies.
    pub private_key: Option<PathBuf>,
    /// The key to verify with, in PEM.
    pub public_key: Option<PathBuf>,
    /// How long a token is valid.
    pub ttl: Duration,
}

impl FromStr for LoginTokens {
    type Err = String;

    /// etcd's form: `simple`, or `jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m`.
    fn from_str(text: &str) -> Result<LoginTokens, String> {
        let mut parts = text.split(',');
        match parts.next() {
            Some("simple" | "") => return Ok(LoginTokens::Simple),
            Some("jwt") => {}
            _ => return Err(format!("'{text}' is not known; give 'simple' or 'jwt,…'")),
        }
        let ttl = Duration::from_secs(5 * 60);
        let mut tokens =
            SignedTokens { method: String::new(), private_key: None, public_key: None, ttl };
        for part in parts {
            match part.split_once('=') {
                Some(("sign-method", method)) => method.clone_into(&mut tokens.method),
                Some(("priv-key" | "pub-key" | "ttl", "")) => {}
                Some(("priv-key", file)) => tokens.private_key = Some(file.into()),
                Some(("pub-key", file)) => tokens.public_key = Some(file.into()),
                Some(("ttl", ttl)) => tokens.ttl = duration(ttl)?,
                _ => {
                    return Err(format!(
                        "'{part}' is not known; 'jwt' takes sign-method, priv-key, pub-key and ttl"
                    ));
                }
            }
        }
        match tokens.method.is_empty() {
            true => Err("'jwt' needs a sign-method, as 'jwt,sign-method=RS256,…'".to_owned()),
            false => Ok(LoginTokens::Signed(tokens)),
        }
    }
}

/// Reads a duration as Go writes it: `90s`, `1h30m`, `1.5h`.
fn duration(text: &str) -> Result<Duration, String> {
    parse_duration(text, Syntax::Lenient)
        .filter(|ttl| !ttl.is_zero())
        .ok_or_else(|| format!("'{text}' is no time; write 90s, 10m or 1h30m"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_life_of_a_token_is_read_as_etcd_writes_it() {
        for (text, seconds) in [
            ("90s", 90),
            ("10m", 600),
            ("1h30m", 5_400),
            ("1h0m5s", 3_605),
            ("1.5h", 5_400),
            ("2000ms", 2),
            (".5h", 1_800),
            ("1d", 86_400),
        ] {
            assert_eq!(duration(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        for text in ["", "0s", "5", "m", "1h30", "1y", "-5s", "5µ", "99999999999999999999s"] {
            assert!(duration(text).is_err(), "{text}");
        }
    }
}
