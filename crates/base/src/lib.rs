//! What all parts of quorate need to deal with their users.
//!
//! | module | owns |
//! | --- | --- |
//! | `error` | [`Error`]: what is wrong, where, and what to do |
//! | [`spelling`] | the name that a user may have meant |
//! | [`units`] | durations and sizes as text |
//! | [`user_text`], [`program_name`] | the commands that a message names |
//! | [`files`], [`encoding`] | text files as editors save them |

pub mod encoding;
mod error;
pub mod files;
pub mod program_name;
pub mod spelling;
pub mod units;
pub mod user_text;

pub use error::{Error, ErrorKind, Location};
