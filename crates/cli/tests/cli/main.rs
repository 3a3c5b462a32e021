//! The real binary, run as a user would run it.

mod campaigns;
mod check;
mod check_explanations;
mod common;
mod consistency;
mod convert;
mod documented_formats;
mod generate;
mod json_logs;
mod model;
mod old_data_directory;
mod operators_guide;
mod porcupine;
mod record;
mod restore;
mod run;
mod serve;
mod serve_deployments;
mod sim;
mod slurm_and_kubernetes;
mod store;
mod trace;
mod usage;
mod wal;
