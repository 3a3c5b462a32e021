//! The subcommands, each with its arguments and its `run`. `shrink` is in [`replay_and_shrink`].
//! Those that need the feature `store` are in [`store`].

mod caller_args;
mod cluster_args;
mod coverage_args;
pub(crate) mod crash_command;
pub(crate) mod doctor;
mod known_failures;
mod machine_variables;
pub(crate) mod maelstrom;
mod output_folder;
pub(crate) mod pack;
pub(crate) mod replay_and_shrink;
pub(crate) mod run_programs;
pub(crate) mod schema;
pub(crate) mod test_command;

#[cfg(feature = "store")]
pub(crate) mod store;
#[cfg(not(feature = "store"))]
pub(crate) mod without_store;
#[cfg(not(feature = "store"))]
pub(crate) use without_store as store;
