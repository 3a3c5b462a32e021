//! The subcommands, each with its arguments and its `run`. `shrink` is in [`replay_and_shrink`].
//! Those that need the feature `store` are in [`store`].

pub(crate) mod check;
mod cluster_args;
pub(crate) mod convert_history;
pub(crate) mod generate_history;
mod known_failures;
pub(crate) mod maelstrom;
pub(crate) mod pack;
pub(crate) mod replay_and_shrink;
pub(crate) mod run_programs;
pub(crate) mod schema;
pub(crate) mod test_command;
pub(crate) mod verify_certificate;
pub(crate) mod view;

#[cfg(feature = "store")]
pub(crate) mod store;
#[cfg(not(feature = "store"))]
pub(crate) mod without_store;
#[cfg(not(feature = "store"))]
pub(crate) use without_store as store;
