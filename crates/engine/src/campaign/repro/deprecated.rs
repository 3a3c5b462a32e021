//! Repro files of schedules that have the released trait.
#![expect(deprecated, reason = "this module serves that trait")]

use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Expected, ReproError, decode, encode, load};
use crate::campaign::deprecated::{Adapter, Schedule};
use crate::document::DocumentError;

/// Like [`encode`].
#[deprecated(note = "use `encode`")]
pub fn to_text<S: Schedule + Serialize>(schedule: &S, expected: &Expected) -> String {
    encode(&Adapter::new(schedule.clone()), expected)
}

/// Like [`load`].
#[deprecated(note = "use `load`")]
pub fn read<S: Schedule + DeserializeOwned>(path: &Path) -> Result<(S, Expected), ReproError> {
    let (schedule, expected) = load::<Adapter<S>>(path)?;
    Ok((schedule.into_inner(), expected))
}

/// Like [`decode`].
#[deprecated(note = "use `decode`")]
pub fn parse<S: Schedule + DeserializeOwned>(
    file: &str,
    text: &str,
) -> Result<(S, Expected), DocumentError> {
    let (schedule, expected) = decode::<Adapter<S>>(file, text)?;
    Ok((schedule.into_inner(), expected))
}
