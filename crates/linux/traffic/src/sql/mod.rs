//! The protocols of PostgreSQL and MySQL.
//!
//! An observer reads both ends of a connection, but only a few fields, so those are parsed here.
//! `postgres-protocol` 0.6 parses only what a server sends. `pgwire` 0.43 parses both ends, but needs
//! Rust 1.89. `mysql_common` 0.38 would add its hashes, big numbers and `regex` to every build.

pub(crate) mod mysql;
pub(crate) mod mysql_results;
pub(crate) mod mysql_values;
pub(crate) mod postgres;
pub(crate) mod postgres_results;
mod postgres_values;
pub(crate) mod statements;
