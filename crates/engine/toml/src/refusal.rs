//! Carries a mistake and its remedy through serde, without joining them into one sentence.
//!
//! serde lets a type refuse a value only with something that implements `Display`. So a refusal
//! displays as `what; remedy` for any deserializer, and gives ours its two parts on request: the
//! format `{:-}` has only the mistake, and `{:+}` only the remedy. Other messages ignore these flags.

use std::fmt::{self, Display};

use quorate_base::Error;

struct Refusal(Error);

impl Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0.remedy {
            Some(_) if f.sign_minus() => f.write_str(&self.0.what),
            Some(remedy) if f.sign_plus() => f.write_str(remedy),
            _ => self.0.fmt(f),
        }
    }
}

/// The error with which an implementation of `Deserialize` refuses a value. [`read`](super::read)
/// keeps its remedy apart from the mistake, and adds the location.
pub fn refusal<E: serde::de::Error>(error: Error) -> E {
    E::custom(Refusal(error))
}

/// Undoes [`refusal`]. Any other message becomes an error without a remedy.
pub(super) fn to_error(message: &dyn Display) -> Error {
    let what = format!("{message:-}");
    if what == message.to_string() {
        return Error::new(what);
    }
    Error::with_remedy(what, format!("{message:+}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_parts_may_have_semicolons() {
        let error = Error::with_remedy("'a; b' is wrong", "write c; or d");
        assert_eq!(to_error(&Refusal(error.clone())), error);
        assert_eq!(to_error(&"a; b"), Error::new("a; b"));
    }

    #[test]
    fn another_deserializer_gets_the_whole_sentence() {
        let error: serde_json::Error = refusal(Error::with_remedy("it is wrong", "correct it"));
        assert_eq!(error.to_string(), "it is wrong; correct it");
    }
}
