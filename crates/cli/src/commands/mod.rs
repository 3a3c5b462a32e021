//! The subcommands, each with its arguments and its `run`. `shrink` is in [`replay_and_shrink`],
//! `migrate` in [`restore_and_migrate`], `etcd-client` in [`record`], and `sim` in `quorate-cli-core`.

pub(crate) mod check;
pub(crate) mod convert_history;
pub(crate) mod generate_history;
pub(crate) mod inspect_store;
pub(crate) mod maelstrom;
pub(crate) mod model;
pub(crate) mod pack;
pub(crate) mod record;
pub(crate) mod replay_and_shrink;
pub(crate) mod restore_and_migrate;
pub(crate) mod run_programs;
pub(crate) mod serve;
pub(crate) mod validate_trace;
pub(crate) mod verify_certificate;
pub(crate) mod view;
pub(crate) mod wal;
