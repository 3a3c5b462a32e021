//! Linearizability of the models `register` and `kv`. Each tries a polynomial method first, and
//! falls back on [`crate::linearization_search`].
//!
//! | model | entry | polynomial methods |
//! | --- | --- | --- |
//! | registers and counters | `register` | `register_zones`, `counter_bounds` |
//! | texts | `kv` | `append_order`, `garbage_reads` |
//! | transactions on texts | `multi_key`, with `state_interning` | [`crate::transactions`] |
//!
//! `witness` returns the order itself, and `streaming` checks a history while it is read.
//!
//! Linearizability is local, so each key is checked by itself unless transactions span several.

mod append_order;
mod counter_bounds;
pub(crate) mod garbage_reads;
pub(crate) mod kv;
pub(crate) mod multi_key;
pub(crate) mod register;
mod register_zones;
mod state_interning;
pub(crate) mod streaming;
pub(crate) mod witness;
