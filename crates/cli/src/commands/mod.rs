//! The subcommands, each with its arguments and its `run`. `shrink` is in [`replay`], `migrate` in
//! [`restore`], and `etcd-client` in [`record`].

pub(crate) mod check;
pub(crate) mod convert;
pub(crate) mod generate;
pub(crate) mod model;
pub(crate) mod record;
pub(crate) mod replay;
pub(crate) mod restore;
pub(crate) mod run;
pub(crate) mod serve;
pub(crate) mod sim;
pub(crate) mod store;
pub(crate) mod trace;
pub(crate) mod verify;
pub(crate) mod view;
pub(crate) mod wal;
