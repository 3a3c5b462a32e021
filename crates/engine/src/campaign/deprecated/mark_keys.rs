//! The keys of marks and counters as texts.
#![deprecated(note = "docs/formats.md has the keys")]

use crate::campaign::Counter;

/// The beginning of the marks that name a transient state and a kind of input that met it.
pub const PAIR_PREFIX: &str = "during:";
/// The key of [`Counter::NewStarts`].
pub const NEW_START: &str = Counter::NewStarts.key();
/// The key of [`Counter::Abridged`].
pub const ABRIDGED: &str = Counter::Abridged.key();
/// The key of [`Counter::NewFaultNs`].
pub const NEW_FAULT_NS: &str = Counter::NewFaultNs.key();
