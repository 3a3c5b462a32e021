//! What all parts of quorate need to deal with their users, and with the machine.
//!
//! | module | owns |
//! | --- | --- |
//! | `error` | [`Error`]: what is wrong, where, and what to do |
//! | [`spelling`] | the name that a user may have meant |
//! | [`units`], [`counts`] | durations, sizes and numbers of things as text |
//! | [`wrapping`] | texts that fit a terminal |
//! | [`user_text`], [`program_name`] | the commands that a message names |
//! | [`advice`] | the settings that a message names, as flags or as the methods of a test |
//! | [`files`], [`encoding`] | text files as editors save them |
//! | [`secrets`] | the values that no saved or printed text may have |
//! | [`stopwatch`], `cancellation`, [`cgroup`] | the real time and the memory that work may take |

pub mod advice;
mod cancellation;
pub mod cgroup;
#[doc(hidden)]
pub mod clipping;
pub mod counts;
pub mod encoding;
mod error;
pub mod files;
pub mod program_name;
pub mod secrets;
pub mod spelling;
pub mod stopwatch;
pub mod units;
pub mod user_text;
pub mod wrapping;

pub use cancellation::Cancellation;
pub use error::{Error, ErrorKind, Location};
