//! The protocols of PostgreSQL and MySQL.
//!
//! Their libraries are made for one end of a connection, and bring its cryptography with them. An
//! observer has to read both ends, but only a few fields, so those are parsed here.

pub(crate) mod mysql;
mod mysql_results;
mod mysql_values;
pub(crate) mod postgres;
mod postgres_results;
mod postgres_values;
mod statements;
