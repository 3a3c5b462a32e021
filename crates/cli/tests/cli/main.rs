//! The real binary, run as a user would run it.

mod campaign_resume_and_merge;
mod check;
mod check_consistency_levels;
mod check_explanations;
mod common;
mod convert_history;
mod documented_formats;
mod failure_reports;
mod generate_history;
mod inspect_store;
mod json_logs;
mod model;
mod old_data_directory;
mod operators_guide;
mod porcupine;
mod record;
mod restore_and_migrate;
mod run_programs;
mod serve;
mod serve_deployments;
mod sim_replay_and_shrink;
mod slurm_and_kubernetes;
mod usage;
mod validate_trace;
mod wal;
