//! The size of a heavy test: small enough for each edit, or full for the night.

use std::env;

/// `quick`, or `full` if the variable `QUORATE_FULL_SIZE` is 1.
pub fn size<T>(quick: T, full: T) -> T {
    match env::var("QUORATE_FULL_SIZE").unwrap_or_default().as_str() {
        "" | "0" => quick,
        "1" => full,
        other => panic!("QUORATE_FULL_SIZE={other}: give 1 or 0"),
    }
}
