//! The real binary, run as a user would run it.

mod campaigns;
mod check;
mod clusters;
mod common;
mod consistency;
mod convert;
mod deployments;
mod explain;
mod formats;
mod generate;
mod guide;
mod logs;
mod model;
mod porcupine;
mod record;
mod released;
mod restore;
mod run;
mod serve;
mod sim;
mod store;
mod trace;
mod usage;
mod wal;
